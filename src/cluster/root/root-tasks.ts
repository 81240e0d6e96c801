/**
 * The running tasks of the root service, at most one per tenant. Each has a driver, which makes its
 * observations and sends its commands through this module.
 *
 * Must never start a task while a server that has not reported yet may be alive: the task would treat it as
 * dead, choose other servers, and orphan its replicas.
 */
import { isSurvivable, ObError } from '../../base/errors.ts';
import { rootOrderMs } from '../../base/limits.ts';
import type { NodeId, TenantId } from '../../base/scalars.ts';
import type { Clock } from '../../platform/clock.ts';
import type { ReplicaSpec } from '../../replica/lifecycle/local-replicas.ts';
import { toLeader, toServer } from '../../rpc/call-table.ts';
import type { LeaderCalls } from '../../rpc/leader-calls.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import { clusterCalls, type ReplicaLook, type StreamLook } from '../calls.ts';
import { promoteLagBytesMax } from '../limits.ts';
import { parseLocality } from '../locality.ts';
import type { Revision } from '../topology.ts';
import type { LocalityAction, LocalitySight, LocalityTask, StreamSight } from './locality-core.ts';
import { LocalityDriver } from './locality-driver.ts';
import type { RootState } from './root-state.ts';
import type { RootJob, RootStore } from './root-store.ts';

export interface RootTasksOptions {
  readonly epoch: number;
  readonly store: RootStore;
  readonly rootState: RootState;
  readonly calls: NodeCalls;
  readonly leaders: LeaderCalls;
  readonly clock: Clock;
  /** Called when a task has finished or was replaced. */
  readonly onEnd: (tenant: TenantId) => Promise<void>;
  readonly onFatal: (error: unknown) => void;
}

export class RootTasks {
  readonly #options: RootTasksOptions;
  readonly #drivers = new Map<number, LocalityDriver>();
  #looks = 0;
  #stopped = false;

  constructor(options: RootTasksOptions) {
    this.#options = options;
  }

  /** Starts the stored tasks that are not running, once every server is known to be alive or dead. */
  run(jobs: readonly RootJob[]): void {
    const { rootState } = this.#options;
    if (!rootState.heardFromAll()) return;
    // A partly created or partly dropped tenant is removed as a whole instead.
    for (const job of jobs) if (rootState.withId(job.tenantId)?.status === 'NORMAL') this.start(job);
  }

  /** Also starts the task of a tenant that this leader is creating. Call when all servers are known. */
  start(job: RootJob): void {
    if (job.status !== 'INPROGRESS' || this.#drivers.has(job.id) || this.#stopped) return;
    this.#drivers.set(job.id, this.#drive(job));
  }

  /** Call when the task's target has changed. */
  look(job: number): void {
    this.#drivers.get(job)?.look();
  }

  /** Stops sending commands, without waiting for those in flight. */
  stop(): void {
    this.#stopped = true;
    for (const driver of this.#drivers.values()) driver.stop();
  }

  /** Observes a stream through its leader. No earlier command can take effect after this. */
  async lookAtStream(
    tenant: TenantId,
  ): Promise<{ readonly look: StreamLook; readonly fence: Revision } | null> {
    const { leaders, epoch } = this.#options;
    const fence = { epoch, number: ++this.#looks };
    const body = { tenantId: tenant, fence };
    try {
      return { look: await clusterCalls.ask(toLeader(leaders, tenant), 'stream.look', body), fence };
    } catch (error) {
      if (error instanceof ObError && error.kind === 'unavailable') return null;
      throw error;
    }
  }

  #drive(job: RootJob): LocalityDriver {
    const { store, clock, onEnd, onFatal } = this.#options;
    let seen: { readonly look: StreamLook; readonly fence: Revision } | null = null;
    const driver = new LocalityDriver({
      clock,
      observe: async () => {
        const stored = await store.runningJob(job.tenantId);
        if (stored === null || stored.id !== job.id) return null;
        seen = await this.lookAtStream(job.tenantId);
        return { task: taskOf(stored), sight: await this.#sight(stored, seen?.look ?? null) };
      },
      perform: action => this.#perform(job, action, seen),
      note: detail => store.noteProgress(job.id, detail, clock.wall()),
    });
    const end = async (): Promise<void> => {
      await driver.ended;
      this.#drivers.delete(job.id);
      if (!this.#stopped) await onEnd(job.tenantId);
    };
    end().catch((error: unknown) => {
      // The leader has moved or is unreachable. The next observation finds the current state.
      if (!isSurvivable(error)) onFatal(error);
    });
    return driver;
  }

  async #sight(job: RootJob, look: StreamLook | null): Promise<LocalitySight> {
    const { rootState, store } = this.#options;
    const rows = await store.replicas([job.tenantId]);
    const nodes = new Set([
      ...rows.map(({ node }) => node),
      ...(look?.members ?? []),
      ...(look?.learners ?? []),
      ...(look?.degraded ?? []),
    ]);
    const looks = await this.#lookAtReplicas(
      job.tenantId,
      [...nodes].filter(node => rootState.isAlive(node)),
    );
    return {
      servers: rootState.seenServers(job.tenantId).map(server => ({
        ...server,
        // A server that sends heartbeats but did not answer this request cannot be sent commands.
        alive: server.alive && (!nodes.has(server.node) || looks.has(server.node)),
      })),
      stream: look === null ? null : streamSight(look, looks),
      rows,
      present: new Map(
        [...looks].flatMap(([node, found]) => (found === null ? [] : [[node, found.replicaId]])),
      ),
    };
  }

  /** Maps each node to its replica, or to null if it has none. Nodes that did not respond are absent. */
  async #lookAtReplicas(
    tenant: TenantId,
    nodes: readonly NodeId[],
  ): Promise<ReadonlyMap<NodeId, ReplicaLook | null>> {
    const { calls } = this.#options;
    const body = { tenantId: tenant };
    const answers = await Promise.allSettled(
      nodes.map(node => clusterCalls.ask(toServer(calls, node), 'replica.look', body)),
    );
    const looks = new Map<NodeId, ReplicaLook | null>();
    for (const [index, answer] of answers.entries()) {
      const node = nodes[index];
      if (node !== undefined && answer.status === 'fulfilled') looks.set(node, answer.value);
    }
    return looks;
  }

  async #perform(
    job: RootJob,
    action: LocalityAction,
    seen: { readonly look: StreamLook; readonly fence: Revision } | null,
  ): Promise<void> {
    const { store, calls, clock, rootState } = this.#options;
    const { tenantId } = job;
    if (this.#stopped)
      throw new ObError('OBS_CLUSTER_STALE_ORDER', {
        what: 'this server is no longer the root service leader',
      });
    switch (action.kind) {
      case 'assign':
        return store.assign(job, action.revision, action.choices, clock.wall());
      case 'finish':
        await store.finish(job, action.revision, clock.wall());
        return rootState.refreshTenant(tenantId);
      case 'create': {
        const tenant = rootState.withId(tenantId);
        if (tenant === undefined || seen === null)
          throw new ObError('OBS_CLUSTER_STALE_ORDER', { what: 'create a replica' });
        const spec: ReplicaSpec = {
          replicaId: action.replicaId,
          tenant,
          blockBytes: seen.look.blockBytes,
          priority: rootState.seenServers(tenantId).find(({ node }) => node === action.node)?.priority ?? 0,
          birth: {
            members: [...seen.look.members],
            learners: [...seen.look.learners, action.node],
            since: seen.look.version,
          },
        };
        await clusterCalls.ask(toServer(calls, action.node), 'replica.create', spec);
        return;
      }
      case 'drop':
        await store.noteDropping(action.replicaId);
        await clusterCalls.ask(toServer(calls, action.node), 'replica.drop', {
          tenantId,
          replicaId: action.replicaId,
        });
        return;
      case 'change':
      case 'transfer': {
        if (seen === null) throw new ObError('OBS_CLUSTER_STALE_ORDER', { what: 'reconfigure a log stream' });
        const { look, fence } = seen;
        const leader = toServer(calls, look.leader);
        if (action.kind === 'transfer')
          await clusterCalls.ask(
            leader,
            'stream.transfer',
            { tenantId, to: action.to },
            { timeoutMs: rootOrderMs },
          );
        else {
          const { change, version } = action;
          await clusterCalls.ask(leader, 'stream.change', { tenantId, fence, change, version });
        }
        return;
      }
    }
  }
}

const taskOf = ({ target, revision, replicas }: RootJob): LocalityTask => ({
  target: parseLocality(target),
  revision,
  replicas,
});

function streamSight(look: StreamLook, looks: ReadonlyMap<NodeId, ReplicaLook | null>): StreamSight {
  const caughtUp = [...looks].flatMap(([node, found]) =>
    found !== null && !found.isImpaired && look.endLsn - found.endLsn <= promoteLagBytesMax ? [node] : [],
  );
  const { leader, version, members, learners, degraded, arbiter } = look;
  return { leader, version, members, learners, degraded, arbiter, caughtUp: new Set(caughtUp) };
}
