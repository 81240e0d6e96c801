/**
 * The root service, which runs on the leader of the sys tenant. It receives heartbeats, maintains the rows of
 * servers and replicas, runs the tasks that move replicas, and executes operator commands. It starts and
 * stops with the leadership; all work in progress is stored in its rows.
 *
 * How the control plane's work stays small with many tenants:
 * - This service reads and sweeps only the tenants whose rows or reports have changed. A server's death or
 *   return causes one pass over all.
 * - Servers (`topology-feed.ts`) and proxies receive the changes since their last revision, and everything
 *   after a gap.
 * - A new tenant needs only one election, because no majority of its replicas exists before the one in its
 *   primary zone (`placement.ts`).
 * - Up to 64 changes of the sys tenant share a commit (`sys/sys-session.ts`). Queries do not queue behind
 *   changes, except those of a tenant's own rows, which are read in bulk.
 * - Every server polls for cold records and API tokens, and gets the last result while that is current
 *   (`sys/polled-queries.ts`).
 */
import { isSurvivable, ObError } from '../../base/errors.ts';
import { mustBeSupported } from '../../base/release.ts';
import { type MonoMs, monoMs, type NodeId } from '../../base/scalars.ts';
import { Periodic } from '../../platform/periodic.ts';
import { onTick, tickMs } from '../../platform/tick.ts';
import { readoptMs, serverSilenceMs } from '../limits.ts';
import type { Report, ReportResponse, ServerDescription, ServerEntry } from '../topology.ts';
import { LeaseCheck } from './lease-check.ts';
import { RootArbitration } from './root-arbitration.ts';
import { RootBalance } from './root-balance.ts';
import { RootContext, type RootServiceOptions } from './root-context.ts';
import { RootJoins } from './root-joins.ts';
import { RootServers } from './root-servers.ts';
import type { RootState } from './root-state.ts';
import { RootSweeps } from './root-sweeps.ts';
import { RootTenants } from './root-tenants.ts';
import { TopologyFeed } from './topology-feed.ts';

export class RootService {
  readonly joins: RootJoins;
  readonly servers: RootServers;
  readonly tenants: RootTenants;
  readonly arbitration: RootArbitration;
  readonly balancer: RootBalance;
  readonly feed = new TopologyFeed();
  readonly #context: RootContext;
  readonly #sweeps: RootSweeps;
  readonly #leaseCheck: LeaseCheck;
  readonly #ticks: Periodic;
  #arbiterProblem: ObError | null = null;
  /** When the next adoption request to the arbiter is due. */
  #readoptAt: MonoMs = monoMs(0);

  private constructor(options: RootServiceOptions) {
    this.#context = new RootContext(options);
    this.joins = new RootJoins(this.#context);
    this.servers = new RootServers(this.#context);
    this.arbitration = new RootArbitration(this.#context);
    this.tenants = new RootTenants(this.#context, this.arbitration);
    this.balancer = new RootBalance(this.#context);
    this.#sweeps = new RootSweeps(this.#context);
    this.#leaseCheck = new LeaseCheck(options.leaseMs, options.logger);
    this.#ticks = new Periodic(onTick(options.clock), tickMs, () => this.#tick(), options.onFatal);
  }

  /** Creates the initial rows if there are none, and starts the service. */
  static async start(options: RootServiceOptions): Promise<RootService> {
    const root = new RootService(options);
    await root.rootState.refresh();
    if (await root.#sweeps.makeFirstRows()) await root.rootState.refresh();
    root.#ticks.start();
    return root;
  }

  /** Running work ends by itself: another leader now owns the rows, and further commands are refused. */
  stop(): void {
    this.#ticks.stop();
    this.#context.end();
  }

  get rootState(): RootState {
    return this.#context.rootState;
  }

  /** A heartbeat. Throws OBS_CLUSTER_NO_SUCH_SERVER for a removed server, and OBS_RELEASE_TOO_OLD. */
  async report(heartbeat: Report): Promise<ReportResponse> {
    const { watch, rootState, options, now } = this.#context;
    const { server, leaseMs, replicas, events } = heartbeat;
    const { nodeId } = server;
    const known = rootState.server(nodeId);
    if (known === undefined) throw new ObError('OBS_CLUSTER_NO_SUCH_SERVER', { address: server.address });
    mustBeSupported(`server ${server.address}`, server.version);
    const hasOtherLease = watch.leaseMs(nodeId) !== leaseMs;
    const hasOtherDescription = !isReported(known, server);
    watch.hear(nodeId, leaseMs, now);
    const isTaken = replicas !== null && watch.report(nodeId, replicas, now);
    this.#leaseCheck.look(heartbeat, now);
    if (events.length > 0) await options.arbitration.addServerEvents(server.address, events);
    if (hasOtherDescription) await options.store.updateServer(server);
    if (hasOtherLease || hasOtherDescription) await rootState.refreshCluster();
    return { isTaken, page: this.feed.firstPage(heartbeat.revision, rootState.topology) };
  }

  /** Returns the time since a server's last heartbeat, or null if this leader has received none. */
  silentMs(node: NodeId): number | null {
    return this.#context.watch.silentMs(node, this.#context.now);
  }

  /** Resolves when every server has reported or has timed out. */
  async settled(): Promise<void> {
    await this.#context.until(serverSilenceMs + tickMs, () => this.rootState.heardFromAll());
  }

  async #tick(): Promise<void> {
    const { rootState, tasks, arbiters, watch, options, now } = this.#context;
    watch.look(now);
    for (const work of [
      () => rootState.retryFailedReads(),
      () => this.#sweeps.noteStatuses(),
      () => this.#sweeps.orderReplicas(),
      () => this.#sweeps.moveAway(),
      async () => this.balancer.startIfDue(),
      () => this.joins.probeSilent(),
      () => this.tenants.removeHalfMade(),
      () => this.#readopt(),
      () => arbiters.dropReplaced(),
    ]) {
      if (this.#context.over) return;
      try {
        await work();
      } catch (error) {
        // The next tick, or the next leader, retries the work.
        if (!isSurvivable(error)) throw error;
        options.logger.warn(
          { code: error.code, error: error.message },
          'root service operation failed; retrying',
        );
      }
    }
    tasks.run(rootState.runningJobs);
    arbiters.look();
  }

  /**
   * Repeats the adoption periodically: the arbiter may have missed a change of the lease, and the status
   * shows its health.
   */
  async #readopt(): Promise<void> {
    const { now } = this.#context;
    if (this.rootState.arbitration === null || now < this.#readoptAt) return;
    this.#readoptAt = monoMs(now + readoptMs);
    try {
      await this.arbitration.readopt();
      this.#arbiterProblem = null;
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      this.#arbiterProblem = error;
    }
  }

  /** Why this server cannot use the arbiter now, or null if it responds. */
  get arbiterProblem(): ObError | null {
    return this.#arbiterProblem;
  }
}

const isReported = (known: ServerEntry, told: ServerDescription): boolean =>
  known.address === told.address &&
  known.zone === told.zone &&
  known.region === told.region &&
  known.startTime === told.startTime &&
  known.version === told.version &&
  known.sqlAddress === told.sqlAddress &&
  known.peerAddress === told.peerAddress &&
  known.httpAddress === told.httpAddress;
