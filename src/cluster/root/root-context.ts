/** State shared by the components of the root service: its rows, server liveness, calls to servers, and its lifetime. */
import { isSurvivable, ObError } from '../../base/errors.ts';
import { type MonoMs, monoMs, type NodeId, type TenantId } from '../../base/scalars.ts';
import { type Clock, sleep } from '../../platform/clock.ts';
import type { Logger } from '../../platform/logger.ts';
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

export interface RootServiceOptions {
  readonly clusterId: string;
  readonly self: NodeId;
  /** the proposal under which the sys tenant leads here */
  readonly epoch: number;
  readonly store: RootStore;
  readonly arbitration: ArbitrationStore;
  readonly tenants: SysStore;
  readonly sys: StoredTenant;
  readonly calls: NodeCalls;
  readonly leaders: LeaderCalls;
  readonly clock: Clock;
  readonly logger: Logger;
  /** the servers that the cluster was made of, and the sys tenant's replicas among them, for when there are no rows yet */
  readonly first: { readonly servers: readonly NewServer[]; readonly sysReplicas: readonly Assignment[] };
  /** what a new server must have in common with this one */
  readonly version: string;
  readonly leaseMs: number;
  readonly clusterName: string;
  /** the key of the sys tenant's credentials, for a server that joins */
  readonly sealJoinKey: () => string;
  /** seals what an order carries that is nobody else's to read */
  readonly seal: (value: object) => string;
  /** of new logs */
  readonly blockBytes: number;
  /** a step is durably begun: tests stop the process here */
  readonly reached: (point: string) => void;
  readonly onFatal: (error: unknown) => void;
}

/** How often it looks whether what it waits for has come. */
const rootPollMs = 100;

/** Begun with a leadership of the sys tenant and ended with it. */
export class RootContext {
  readonly options: RootServiceOptions;
  readonly watch: ServerWatch;
  readonly rootState: RootState;
  readonly tasks: RootTasks;
  readonly arbiters: ArbitrationSweep;
  #over = false;

  constructor(options: RootServiceOptions) {
    const { clusterId, self, epoch, store, arbitration, tenants, sys, calls, leaders, clock, onFatal } =
      options;
    this.options = options;
    this.watch = new ServerWatch(clock.now());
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

  /** Differs from an earlier value if a row, a report or the set of live servers may have changed since. */
  get stamp(): string {
    const { rootState, watch } = this;
    return [
      rootState.version,
      watch.version,
      ...rootState.servers.map(({ nodeId }) => rootState.isAlive(nodeId)),
    ].join();
  }

  end(): void {
    this.#over = true;
    this.tasks.stop();
  }

  /** A server that was not heard yet is neither alive nor dead: resolves when each is one of the two. */
  async untilHeard(): Promise<void> {
    await this.until(serverSilenceMs, () => this.rootState.heardFromAll());
  }

  /** One of many that are looked after: what fails for it is tried at the next look, and keeps nobody else waiting. */
  async attempt(of: Readonly<Record<string, string | number>>, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      const { code, message } = error;
      this.options.logger.warn({ ...of, code, error: message }, 'root service operation failed; retrying');
    }
  }

  /** False when it did not come true in time. Throws OBS_CLUSTER_NOT_LEADER when the leadership ends meanwhile. */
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
