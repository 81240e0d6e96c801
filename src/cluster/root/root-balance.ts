/**
 * Carries out the plan of `balance-plan.ts`, on request or on a schedule. A replica moves by an ordinary
 * task, which the next root service leader continues. The plan itself is not stored, because planning again
 * finds the moves that remain.
 */
import type {
  BalanceOperations,
  BalanceOutcome,
  BalanceSchedule,
  ServerShare,
} from '../../api/cluster/balance-operations.ts';
import type { Progress } from '../../api/tenant-types.ts';
import { must } from '../../base/assert.ts';
import { isSurvivable, ObError } from '../../base/errors.ts';
import type { NodeId, TenantId } from '../../base/scalars.ts';
import { calendarOf } from '../../platform/calendar.ts';
import { toServer } from '../../rpc/call-table.ts';
import { clusterCalls } from '../calls.ts';
import { localityWaitMs, serverSilenceMs } from '../limits.ts';
import type { ServerEntry } from '../topology.ts';
import { type BalancedTenant, type Move, planBalance } from './balance-plan.ts';
import { transferLeader } from './leader-transfer.ts';
import type { RootContext } from './root-context.ts';
import { sysTenant } from './root-state.ts';

const stopped = (why: string): ObError => new ObError('OBS_BALANCE_STOPPED', { why });

export class RootBalance implements BalanceOperations {
  readonly #context: RootContext;
  #running: AbortController | undefined;
  /** The next scheduled run, in milliseconds since 1970. */
  #dueAt: number | undefined;

  constructor(context: RootContext) {
    this.#context = context;
  }

  readonly balance: BalanceOperations['balance'] = async ({ planOnly, parallel }, progress = () => {}) => {
    const { rootState } = this.#context;
    await this.#context.untilHeard();
    this.#mustHaveAllServers();
    const busy = await this.#busyTenants();
    if (planOnly) return this.#outcome(await this.#plan(busy));
    if (this.#running !== undefined) throw stopped('another balance is running');
    this.#running = new AbortController();
    try {
      for (const { kind, tenantId } of rootState.runningJobs)
        if (kind === 'MOVE_REPLICAS') await this.#untilMoved(tenantId);
      const first = await this.#plan(busy);
      const replicas = first.moves.filter(({ kind }) => kind === 'replica');
      await this.#perform(replicas, parallel, progress);
      // A task chooses the successor of a leader that it removes, so the leaders are planned again.
      const leaders = (await this.#plan(busy)).moves.filter(({ kind }) => kind === 'leader');
      await this.#perform(leaders, parallel, progress);
      const { before: after } = await this.#plan(busy);
      return this.#outcome({ before: first.before, moves: [...replicas, ...leaders], after });
    } finally {
      this.#running = undefined;
    }
  };

  readonly scheduleBalance: BalanceOperations['scheduleBalance'] = async schedule => {
    const { options, rootState } = this.#context;
    const dueAt = calendarOf(schedule)(options.clock.wall() / 1_000, 0);
    const value = JSON.stringify(schedule.when === 'off' ? null : schedule);
    await options.arbitration.setParameter({ tenantId: 0, name: 'balance_schedule', value });
    await rootState.refreshCluster();
    this.#dueAt = dueAt;
    if (schedule.when === 'off') this.#running?.abort(stopped('it was turned off'));
  };

  /** Starts a scheduled run that is due, without waiting for it. */
  startIfDue(): void {
    const { clock, onFatal } = this.#context.options;
    const [schedule, now] = [this.#schedule, clock.wall() / 1_000];
    if (schedule === null || now < (this.#dueAt ?? 0)) return;
    const isDue = this.#dueAt !== undefined && this.#running === undefined;
    this.#dueAt = calendarOf(schedule)(now, 0);
    const run = async (): Promise<void> => void (await this.balance({ ...schedule, planOnly: false }));
    if (isDue) this.#context.attempt({ operation: 'cluster-balance' }, run).catch(onFatal);
  }

  get #schedule(): BalanceSchedule | null {
    const stored = this.#context.rootState.parameters.find(({ name }) => name === 'balance_schedule');
    return JSON.parse(stored?.value ?? 'null') as BalanceSchedule | null;
  }

  /** A cluster that lacks a server needs its capacity, and its tenants their remaining replicas. */
  #mustHaveAllServers(): void {
    const absent = this.#context.rootState.seenServers(null).find(({ takes }) => !takes);
    if (absent !== undefined)
      throw stopped(`server ${this.#server(absent.node).address} is down, stopped or being removed`);
  }

  #server(node: NodeId): ServerEntry {
    const server = this.#context.rootState.server(node);
    if (server === undefined) throw stopped('a server was removed');
    return server;
  }

  async #busyTenants(): Promise<ReadonlySet<string>> {
    const { rootState, options } = this.#context;
    const ask = ({ nodeId }: ServerEntry): Promise<readonly string[]> =>
      clusterCalls.ask(toServer(options.calls, nodeId), 'node.busy', {}).catch((error: unknown) => {
        if (!isSurvivable(error)) throw error;
        // The tenants of a server that does not respond count as idle.
        return [];
      });
    return new Set((await Promise.all(rootState.servers.map(ask))).flat());
  }

  /** Plans from fresh reports, without the tenants whose replicas another task is changing. */
  async #plan(busy: ReadonlySet<string>): Promise<Plan> {
    const { rootState, watch, now } = this.#context;
    await this.#context.until(serverSilenceMs, () =>
      rootState.servers.every(({ nodeId }) => (watch.reportedAt(nodeId) ?? now) > now),
    );
    const before = rootState.tenants
      .filter(({ id, status }) => id !== sysTenant.id && status === 'NORMAL' && !rootState.runningJob(id))
      .map(({ id, name }): BalancedTenant => {
        const replicas = rootState.replicasOf(id);
        const voters = replicas.filter(({ type }) => type === 'F').map(({ node }) => node);
        const hosts = rootState.seenServers(id).filter(({ node }) => voters.includes(node));
        // Moving the leader of a cold tenant would only wake it.
        const leads = (node: NodeId): boolean => {
          const report = watch.replicas(node).get(id);
          return report?.leads === true && report.isCold !== true;
        };
        const best = Math.min(...hosts.map(({ priority }) => priority));
        return {
          name,
          voters,
          learners: replicas.filter(({ type }) => type !== 'F').map(({ node }) => node),
          leader: voters.find(leads) ?? null,
          leaderZones: hosts.filter(({ priority }) => priority === best).map(({ zone }) => zone),
          isBusy: busy.has(name),
        };
      });
    return {
      before,
      ...planBalance(new Map(rootState.servers.map(({ nodeId, zone }) => [nodeId, zone])), before),
    };
  }

  /** The moves of one tenant run in order. After a failure no further move starts. */
  async #perform(moves: readonly Move[], parallel: number, progress: Progress): Promise<void> {
    const running = must(this.#running, 'a balance is running');
    const tenants = Map.groupBy(moves, ({ tenant }) => tenant).values();
    let done = 0;
    const work = async (): Promise<void> => {
      for (const ofTenant of tenants)
        for (const move of ofTenant) {
          running.signal.throwIfAborted();
          const started = this.#context.now;
          await this.#move(move);
          const step = `${move.kind} ${++done} of ${moves.length}`;
          const detail = `${move.tenant} to ${this.#server(move.to).address}`;
          this.#context.options.logger.info({ ...move }, 'moved to balance the cluster');
          progress({ step, site: '', state: 'done', detail, ms: this.#context.now - started });
        }
    };
    await Promise.all(
      Array.from({ length: parallel }, () => work().catch((error: unknown) => running.abort(error))),
    );
    running.signal.throwIfAborted();
  }

  async #move({ kind, tenant: name, from, to }: Move): Promise<void> {
    const { rootState, options, tasks } = this.#context;
    this.#mustHaveAllServers();
    const server = this.#server(to);
    const tenant = rootState.named(name);
    // The tenant may have been dropped or altered since the plan was made.
    if (tenant?.status !== 'NORMAL') return;
    if (kind === 'replica') {
      await options.store.moveReplica(tenant.id, from, to, options.clock.wall());
      await rootState.refreshTenant(tenant.id);
      tasks.run(rootState.jobsOf(tenant.id));
      await this.#untilMoved(tenant.id);
    } else if (rootState.replicasOf(tenant.id).some(({ node, type }) => node === to && type === 'F'))
      await transferLeader(this.#context, tenant, server);
  }

  async #untilMoved(id: TenantId): Promise<void> {
    const { rootState } = this.#context;
    const hasEnded = await this.#context.until(localityWaitMs, () => {
      if (!this.#context.over) this.#mustHaveAllServers();
      return rootState.runningJob(id)?.kind !== 'MOVE_REPLICAS';
    });
    if (!hasEnded) throw stopped(`a replica of tenant '${rootState.withId(id)?.name}' is still moving`);
  }

  #outcome({ before, moves, after }: Plan): BalanceOutcome {
    return {
      moves: moves.map(move => ({
        ...move,
        from: this.#server(move.from).address,
        to: this.#server(move.to).address,
      })),
      servers: this.#context.rootState.servers.map(({ nodeId, address, zone }) => ({
        address,
        zone,
        before: shareOf(nodeId, before),
        after: shareOf(nodeId, after),
      })),
      schedule: this.#schedule,
    };
  }
}

type Plan = ReturnType<typeof planBalance> & { readonly before: readonly BalancedTenant[] };

const shareOf = (node: NodeId, tenants: readonly BalancedTenant[]): ServerShare => ({
  replicas: tenants.filter(({ voters }) => voters.includes(node)).length,
  leaders: tenants.filter(({ leader }) => leader === node).length,
  busyLeaders: tenants.filter(({ leader, isBusy }) => isBusy && leader === node).length,
});
