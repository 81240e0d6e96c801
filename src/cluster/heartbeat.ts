/**
 * A server's side of the heartbeat. It reports the replicas that have changed, and applies the changes of the
 * topology from the response.
 */
import { mustBeSupported } from '../base/release.ts';
import type { TenantId } from '../base/scalars.ts';
import type { LocalReplica, LocalReplicas } from '../replica/lifecycle/local-replicas.ts';
import type { Route } from '../rpc/call-table.ts';
import { clusterCalls } from './calls.ts';
import { reportedReplicasMax } from './limits.ts';
import {
  isNewer,
  type ReplicaChanges,
  type ReplicaReport,
  type Report,
  type TopologyPage,
} from './topology.ts';
import { TopologyCopy } from './topology-copy.ts';

type Heartbeat = Omit<Report, 'replicas' | 'revision'>;

export class HeartbeatSender {
  readonly topology = new TopologyCopy();
  readonly #replicas: LocalReplicas;
  /** The last report of each replica that the root service received, as JSON. */
  readonly #reported = new Map<TenantId, string>();
  /** The replicas that may have changed since that report. */
  readonly #unsure = new Set<TenantId>();
  /** The number of the last report that the root service accepted, or null if it needs all replicas. */
  #acknowledged: number | null = null;
  #number = 0;
  #isReporting = false;

  constructor(replicas: LocalReplicas) {
    this.#replicas = replicas;
  }

  mayHaveChanged(tenant: TenantId): void {
    this.#unsure.add(tenant);
  }

  /**
   * May be called concurrently; only one of the calls reports replicas. Throws what `route` throws, and
   * OBS_RELEASE_TOO_OLD.
   */
  async send(route: Route<'root'>, heartbeat: Heartbeat): Promise<void> {
    if (this.#isReporting) await this.#exchange(route, heartbeat, null);
    else await this.#report(route, heartbeat);
  }

  async #report(route: Route<'root'>, heartbeat: Heartbeat): Promise<void> {
    this.#isReporting = true;
    try {
      for (let isDone = false; !isDone;) {
        const changes = this.#takeChanges();
        const isTaken = await this.#exchange(route, heartbeat, changes).catch((error: unknown) => {
          for (const id of [...changes.gone, ...changes.changed.map(each => each.tenantId)])
            this.#unsure.add(id);
          throw error;
        });
        this.#acknowledged = isTaken ? changes.number : null;
        for (const report of changes.changed) this.#reported.set(report.tenantId, JSON.stringify(report));
        for (const id of changes.gone) this.#reported.delete(id);
        isDone = isTaken && changes.isComplete;
      }
    } finally {
      this.#isReporting = false;
    }
  }

  #takeChanges(): ReplicaChanges {
    if (this.#acknowledged === null) {
      this.#reported.clear();
      for (const id of this.#replicas.ids()) this.#unsure.add(id);
    }
    const changed: ReplicaReport[] = [];
    const gone: TenantId[] = [];
    for (const id of this.#unsure) {
      if (changed.length + gone.length >= reportedReplicasMax) break;
      this.#unsure.delete(id);
      const replica = this.#replicas.find(id);
      const report = replica === undefined ? undefined : reportOf(replica);
      if (JSON.stringify(report) === this.#reported.get(id)) continue;
      if (report === undefined) gone.push(id);
      else changed.push(report);
    }
    this.#number += 1;
    return {
      after: this.#acknowledged,
      number: this.#number,
      changed,
      gone,
      isComplete: this.#unsure.size === 0,
    };
  }

  /** Resolves with whether the root service took the changes. */
  async #exchange(
    route: Route<'root'>,
    heartbeat: Heartbeat,
    replicas: ReplicaChanges | null,
  ): Promise<boolean> {
    const before = this.topology.current;
    const body = { ...heartbeat, replicas, revision: before?.revision ?? null };
    const { page, isTaken } = await clusterCalls.ask(route, 'root.report', body);
    if (page === null) return isTaken;
    const { base, head } = page;
    const root = head.servers.find(({ nodeId }) => nodeId === head.root);
    if (root !== undefined) mustBeSupported(`server ${root.address}`, root.version);
    const pages: TopologyPage[] = [page];
    for (let after = page.next; after !== null; after = pages.at(-1)?.next ?? null)
      pages.push(await clusterCalls.ask(route, 'root.topology', { base, revision: head.revision, after }));
    if (!this.#isNews(head)) return isTaken;
    const tenants = pages.flatMap(each => each.tenants);
    const removed = pages.flatMap(each => each.removed);
    // A concurrent heartbeat may have advanced the topology, so apply the pages to their original base.
    this.topology.apply(head, { tenants, removed }, base === null ? [] : before?.tenants);
    return isTaken;
  }

  #isNews({ revision }: TopologyPage['head']): boolean {
    const { current } = this.topology;
    return current === null || isNewer(revision, current.revision);
  }
}

function reportOf(replica: LocalReplica): ReplicaReport {
  const state = replica.state();
  const { config } = state;
  const isActive = replica.cold?.speaks ?? state.isActive;
  return {
    tenantId: replica.tenantId,
    replicaId: replica.replicaId,
    leads: isActive,
    members: isActive ? [...config.members] : [],
    learners: isActive ? [...config.learners] : [],
    degraded: isActive ? [...config.degraded] : [],
    arbiter: isActive ? config.arbiter : null,
    ...(replica.cold && { isCold: true }),
    // One that only awaits its election knows its members, and votes.
    ...(replica.isDormant === true && config.members.length === 0 ? { isUnopened: true } : {}),
  };
}
