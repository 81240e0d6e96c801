/** The shared state of the root service: its rows, server liveness, calls to servers, and lifetime. */
import { isSurvivable, ObError } from '../../base/errors.ts';
import { type MonoMs, monoMs, type NodeId, type TenantId } from '../../base/scalars.ts';
import { sleep } from '../../platform/clock.ts';
import type { ServicePorts } from '../../platform/service-ports.ts';
import type { LeaderCalls } from '../../rpc/leader-calls.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import type { StoredTenant, SysStore } from '../../sys/sys-store.ts';
import { serverSilenceMs } from '../limits.ts';
import type { ArbitrationStore } from './arbitration-store.ts';
import { ArbitrationSweep } from './arbitration-sweep.ts';
import type { Assignment } from './placement.ts';
import { RootState } from './root-state.ts';
import type { NewServer, RootStore } from './root-store.ts';
import { RootTasks } from './root-tasks.ts';
import { ServerWatch } from './server-watch.ts';

export interface RootServiceOptions extends ServicePorts {
  readonly clusterId: string;
  readonly self: NodeId;
  /** The proposal under which this server leads the sys tenant. */
  readonly epoch: number;
  readonly store: RootStore;
  readonly arbitration: ArbitrationStore;
  readonly tenants: SysStore;
  readonly sys: StoredTenant;
  readonly calls: NodeCalls;
  readonly leaders: LeaderCalls;
  /** The bootstrap servers and the sys tenant's replicas among them, used while there are no rows. */
  readonly first: { readonly servers: readonly NewServer[]; readonly sysReplicas: readonly Assignment[] };
  /** A joining server must match these three values. */
  readonly version: string;
  readonly leaseMs: number;
  readonly clusterName: string;
  /** Encrypts the key of the sys tenant's credentials for a joining server. */
  readonly sealJoinKey: () => string;
  /** The block size of new logs. */
  readonly blockBytes: number;
  /** Called after a step has durably begun. Tests stop the process here. */
  readonly reached: (point: string) => void;
}

/** The polling interval of `until`. */
const rootPollMs = 100;

/** A context lasts for one leader term of the sys tenant. */
export class RootContext {
  readonly options: RootServiceOptions;
  readonly watch: ServerWatch;
  readonly rootState: RootState;
  readonly tasks: RootTasks;
  readonly arbiters: ArbitrationSweep;
  readonly #markedSets: Set<TenantId>[] = [];
  #over = false;

  constructor(options: RootServiceOptions) {
    const { clusterId, self, epoch, store, arbitration, tenants, sys, calls, leaders, clock, onFatal } =
      options;
    this.options = options;
    const onChange = (tenant: TenantId): void => {
      for (const marked of this.#markedSets) marked.add(tenant);
    };
    this.watch = new ServerWatch(clock.now(), onChange);
    this.rootState = new RootState({
      clusterId,
      self,
      epoch,
      store,
      arbitration,
      tenants: ids => tenants.tenants(ids),
      sys,
      watch: this.watch,
      clock,
      onChange,
    });
    const onEnd = (tenant: TenantId): Promise<void> => this.rootState.refreshTenant(tenant);
    this.tasks = new RootTasks({
      epoch,
      store,
      rootState: this.rootState,
      calls,
      leaders,
      clock,
      onEnd,
      onFatal,
    });
    this.arbiters = new ArbitrationSweep(this);
  }

  get now(): MonoMs {
    return this.options.clock.now();
  }

  get over(): boolean {
    return this.#over;
  }

  /** The set gains each tenant whose rows or reports change. A sweep removes those that it finishes. */
  markedTenants(): Set<TenantId> {
    const marked = new Set<TenantId>();
    this.#markedSets.push(marked);
    return marked;
  }

  end(): void {
    this.#over = true;
    this.tasks.stop();
  }

  /** Waits until every server is known to be alive or dead. One that has not reported yet is neither. */
  async untilHeard(): Promise<void> {
    await this.until(serverSilenceMs, () => this.rootState.heardFromAll());
  }

  /** Runs one item of a sweep. A failure is logged and left to the next sweep, so it blocks no other. */
  async attempt(of: Readonly<Record<string, string | number>>, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      const { code, message } = error;
      this.options.logger.warn({ ...of, code, error: message }, 'root service operation failed; retrying');
    }
  }

  /** Polls `isTrue`, and returns false on timeout. Throws OBS_CLUSTER_NOT_LEADER if the term ends. */
  async until(ms: number, isTrue: () => boolean | Promise<boolean>): Promise<boolean> {
    const { clock, self } = this.options;
    const deadline = monoMs(clock.now() + ms);
    while (!(await isTrue())) {
      if (this.#over)
        throw new ObError('OBS_CLUSTER_NOT_LEADER', { what: 'the root service', self, node: null });
      if (clock.now() >= deadline) return false;
      await sleep(clock, rootPollMs);
    }
    return true;
  }
}
