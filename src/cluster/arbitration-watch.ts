/**
 * The failure detector for this server's log streams that have an arbiter. It probes the servers of their
 * other replicas and passes the verdicts to the streams. It also tells the streams whether the root service
 * is reachable and under which conditions replicas are degraded.
 *
 * A server that responds reports the health of each of its replicas. A server whose machine refuses the
 * connection is dead. A server that does not respond is dead if the arbiter or a third server responds, since
 * that shows that this server is not the isolated one. Otherwise the verdict is `unknown`, which triggers
 * nothing (A2). A probe that timed out because this process was slow is ignored.
 */
import { isObError, type ObError } from '../base/errors.ts';
import type { LogState } from '../base/log-access.ts';
import type { MonoMs, NodeId, TenantId } from '../base/scalars.ts';
import type { Verdict } from '../palf/inputs.ts';
import { Periodic } from '../platform/periodic.ts';
import type { ServicePorts } from '../platform/service-ports.ts';
import type { LocalReplica, LocalReplicas } from '../replica/lifecycle/local-replicas.ts';
import { arbiterCalls } from '../rpc/arbiter-calls.ts';
import { type ResponseOf, toServer } from '../rpc/call-table.ts';
import type { NodeCalls } from '../rpc/node-calls.ts';
import { type ArbitrationSettings, timeoutMsOf } from './arbitration.ts';
import { clusterCalls } from './calls.ts';
import { arbitrationProbeMs, arbitrationProbeTimeoutMs, probeSilenceMs } from './limits.ts';
import { sysTenant } from './root/root-state.ts';

export interface ArbitrationWatchOptions extends ServicePorts {
  readonly self: NodeId;
  readonly calls: NodeCalls;
  readonly replicas: LocalReplicas;
  readonly settings: () => ArbitrationSettings;
  /** Returns the servers that are known to be stopped. */
  readonly stopped: () => ReadonlySet<NodeId>;
  readonly servers: () => readonly NodeId[];
  /** True if the local disk has no space for more log. */
  readonly isFull: () => boolean;
  readonly isRootReachable: () => boolean;
}

type Health = ResponseOf<typeof clusterCalls, 'node.health'>;

/** The probe state of one server. */
interface Probed {
  health: Health | null;
  verdict: 'alive' | 'dead' | 'unknown';
  isAsked: boolean;
  /** The time since which it has not responded, or null if it responds. */
  silentSince: MonoMs | null;
}

export class ArbitrationWatch {
  readonly #options: ArbitrationWatchOptions;
  readonly #probed = new Map<NodeId, Probed>();
  readonly #stopServing: () => void;
  readonly #takeChanged: () => Iterable<TenantId>;
  /** The tenants whose stream has an arbiter. */
  readonly #arbitrated = new Set<TenantId>();
  #arbiterAnsweredAt: MonoMs | null = null;
  readonly #probes: Periodic;
  #lookedAt: MonoMs;

  constructor(options: ArbitrationWatchOptions) {
    this.#options = options;
    this.#probes = new Periodic(options.clock, arbitrationProbeMs, () => this.#look());
    this.#lookedAt = options.clock.now();
    this.#takeChanged = options.replicas.changes();
    this.#stopServing = clusterCalls.serve(options.calls, {
      'node.health': () => this.#health(),
      'node.hears': () => ({ nodes: this.#heard() }),
      'node.arbiter': () => ({ active: this.hearsArbiter }),
    });
  }

  start(): void {
    this.#probes.start();
  }

  stop(): void {
    this.#probes.stop();
    this.#stopServing();
  }

  /** The arbiter answered this server within the last seconds. */
  get hearsArbiter(): boolean {
    const at = this.#arbiterAnsweredAt;
    return at !== null && this.#options.clock.now() - at < 2 * probeSilenceMs;
  }

  /** The result of the latest probes of a server. */
  verdictOnServer(node: NodeId): Probed['verdict'] {
    return this.#probed.get(node)?.verdict ?? 'unknown';
  }

  #look(): void {
    const { clock, replicas, settings, isRootReachable } = this.#options;
    const now = clock.now();
    // A stalled process could not receive responses, so the stall does not count as silence.
    if (now - this.#lookedAt > 2 * arbitrationProbeMs)
      for (const probed of this.#probed.values()) if (probed.silentSince !== null) probed.silentSince = now;
    this.#lookedAt = now;
    const { arbiter, policy } = settings();
    if (arbiter !== null) this.#askArbiter(arbiter.nodeId);
    const reachable = isRootReachable();
    const wanted = new Set<NodeId>();
    for (const id of new Set([...this.#takeChanged(), ...this.#arbitrated])) {
      const replica = replicas.find(id);
      this.#arbitrated.delete(id);
      if (replica === undefined) continue;
      const { config } = replica.state();
      if (config.arbiter === null) continue;
      this.#arbitrated.add(id);
      const isSys = replica.tenantId === sysTenant.id;
      const timeoutMs = timeoutMsOf(settings(), replica.tenantId);
      // The root service itself cannot wait for the root service.
      replica.inform({ kind: 'set-arbitration', timeoutMs, policy: isSys ? 'LS_POLICY' : policy });
      replica.inform({ kind: 'root-service', reachable });
      for (const node of [...config.members, ...config.degraded]) {
        if (node === this.#options.self) continue;
        // Streams get the verdict when the probe ends, because a repeated old verdict would count as a new
        // one.
        wanted.add(node);
      }
    }
    for (const node of this.#probed.keys()) if (!wanted.has(node)) this.#probed.delete(node);
    for (const node of wanted) this.#probe(node);
  }

  // --- verdicts ---

  #verdictOn(node: NodeId, { tenantId }: LocalReplica): Verdict {
    const probed = this.#probed.get(node);
    if (probed === undefined) return 'unknown';
    if (probed.verdict !== 'alive') return probed.verdict;
    if (this.#options.stopped().has(node)) return 'stopped';
    if (probed.health?.isFull === true) return 'disk-full';
    return probed.health?.working.has(tenantId) === true ? 'alive' : 'rebuilding';
  }

  #probe(node: NodeId): void {
    let probed = this.#probed.get(node);
    if (probed === undefined) {
      probed = { health: null, verdict: 'unknown', isAsked: false, silentSince: null };
      this.#probed.set(node, probed);
    }
    if (probed.isAsked) return;
    const asked = probed;
    asked.isAsked = true;
    clusterCalls
      .ask(toServer(this.#options.calls, node), 'node.health', {})
      .then(
        health => {
          asked.health = health;
          asked.silentSince = null;
          this.#judge(node, asked, 'alive');
        },
        (error: unknown) => this.#onSilence(node, asked, error),
      )
      .catch(this.#options.onFatal)
      .finally(() => {
        asked.isAsked = false;
      });
  }

  async #onSilence(node: NodeId, probed: Probed, error: unknown): Promise<void> {
    if (!isObError(error)) throw error;
    const now = this.#options.clock.now();
    probed.silentSince ??= now;
    if (isRefused(error)) {
      this.#judge(node, probed, 'dead');
      return;
    }
    if (now - probed.silentSince < probeSilenceMs - arbitrationProbeTimeoutMs) {
      if (probed.verdict === 'alive') this.#judge(node, probed, 'unknown');
      return;
    }
    this.#judge(node, probed, (await this.#isAnybodyThere(node)) ? 'dead' : 'unknown');
  }

  #judge(node: NodeId, probed: Probed, verdict: Probed['verdict']): void {
    if (probed.verdict !== verdict)
      this.#options.logger.info({ node, verdict }, 'server health verdict changed');
    probed.verdict = verdict;
    for (const id of this.#arbitrated) {
      const replica = this.#options.replicas.find(id);
      if (replica === undefined) continue;
      const { members, degraded, arbiter } = replica.state().config;
      if (arbiter === null || !(members.includes(node) || degraded.includes(node))) continue;
      replica.inform({ kind: 'verdict', node, verdict: this.#verdictOn(node, replica) });
    }
  }

  /** True if the arbiter or a third server responds. Otherwise this server may be the isolated one. */
  async #isAnybodyThere(silent: NodeId): Promise<boolean> {
    const { self, calls, servers, settings } = this.#options;
    const { arbiter } = settings();
    const third = servers().filter(node => node !== self && node !== silent);
    const replies = [
      ...(arbiter === null ? [] : [this.#probeArbiter(arbiter.nodeId)]),
      ...third.map(node => clusterCalls.ask(toServer(calls, node), 'node.hears', {})),
    ];
    return Promise.any(replies).then(
      () => true,
      () => false,
    );
  }

  #probeArbiter(node: NodeId): Promise<unknown> {
    const limits = { timeoutMs: arbitrationProbeTimeoutMs };
    return arbiterCalls.ask(toServer(this.#options.calls, node), 'arbiter.hears', {}, limits);
  }

  #askArbiter(node: NodeId): void {
    void this.#probeArbiter(node).then(
      () => {
        this.#arbiterAnsweredAt = this.#options.clock.now();
      },
      (error: unknown) => {
        if (!isObError(error)) this.#options.onFatal(error);
      },
    );
  }

  // --- requests from other servers ---

  #health(): { isFull: boolean; working: TenantId[] } {
    const { replicas, isFull } = this.#options;
    const works = ({ isImpaired, isStuck }: LogState) => !isImpaired && !isStuck;
    const working = replicas.all().filter(replica => works(replica.state()));
    return { isFull: isFull(), working: working.map(({ tenantId }) => tenantId) };
  }

  #heard(): NodeId[] {
    return [...this.#probed].flatMap(([node, { verdict }]) => (verdict === 'alive' ? [node] : []));
  }
}

/** A refused connection shows that the machine is up and the process is gone. */
const isRefused = ({ code, details }: ObError): boolean =>
  code === 'OBS_NODE_UNREACHABLE' && String(details['why']).includes('ECONNREFUSED');
