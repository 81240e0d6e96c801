/**
 * The background jobs of one server: its queue, its worker, and the scheduler while this server leads the sys
 * tenant. A worker asks the scheduler before it executes a run and reports to it afterwards, whichever server
 * that is by then.
 *
 * Nothing else in the server waits for this service.
 */
import type { JobRun } from '../../api/cluster/job-types.ts';
import { failureOf, isObError, isSurvivable, reviveError } from '../../base/errors.ts';
import { type NodeId, nodeId } from '../../base/scalars.ts';
import { notRootLeader } from '../../cluster/not-leader.ts';
import type { LoadShedder } from '../../platform/load-shedder.ts';
import type { ServicePorts } from '../../platform/service-ports.ts';
import { toRoot, toServer } from '../../rpc/call-table.ts';
import type { LeaderCalls } from '../../rpc/leader-calls.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import type { SysSession } from '../../sys/sys-session.ts';
import { showsDamage } from '../archive-maintenance.ts';
import { opsCalls } from '../calls.ts';
import type { EventLog } from '../events/event-log.ts';
import { runOfBackup, type UnscheduledBackup } from './assignment.ts';
import { EmbeddedQueue } from './embedded.ts';
import { executeJob, type JobOperations } from './job-kinds.ts';
import { JobStore } from './job-store.ts';
import type { JobQueue, RunHandler } from './queue.ts';
import { Scheduler, type SchedulerOptions } from './scheduler.ts';

export interface JobSettings {
  readonly redisUrl: string | null;
  readonly concurrency: number;
}

export interface JobServiceOptions extends ServicePorts {
  readonly settings: JobSettings;
  readonly self: NodeId;
  readonly address: () => string;
  readonly clusterId: string;
  readonly calls: NodeCalls;
  readonly leaders: LeaderCalls;
  readonly operations: JobOperations;
  readonly events: Pick<EventLog, 'record'>;
  /** Called at the root service when a restore test has found a tenant's archive damaged. */
  readonly onDamage: (tenant: string) => void;
  /** The site's retention window, or 0 if it keeps everything. Asked only at the root service. */
  readonly retentionMs: () => number;
  /** What retention keeps of the tenant's archive, given the window of its schedule. Null if everything. */
  readonly keepMs: (tenant: string, ownMs: number | null) => Promise<number | null>;
  readonly load?: LoadShedder | undefined;
}

export class JobService {
  /** Called on the scheduler's server when the end of a run is stored. */
  onFinished: (run: JobRun) => void = () => {};
  readonly #options: JobServiceOptions;
  readonly #executing = new Set<number>();
  #queue: Promise<JobQueue> | null = null;
  #scheduler: Scheduler | null = null;
  #isStopped = false;

  constructor(options: JobServiceOptions) {
    this.#options = options;
    opsCalls.serve(options.calls, {
      'jobs.begin': async ({ runId, ...worker }) => {
        const assignment = await this.scheduler().begin(runId, worker);
        if (assignment?.kind !== 'retention') return { assignment };
        const keepMs = await options.keepMs(assignment.tenant, assignment.keepMs);
        return { assignment: { ...assignment, keepMs } };
      },
      'jobs.finish': async ({ runId, attempt, report }) => {
        await this.scheduler().finish(runId, attempt, report);
        return {};
      },
      'jobs.backup': async ({ address, ...backup }) => {
        await this.scheduler().addToHistory(runOfBackup(backup, address));
        return {};
      },
      'jobs.holds': ({ runId }) => ({ holds: this.#executing.has(runId) }),
    });
  }

  start(): void {
    this.#openQueue().catch(this.#options.onFatal);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await (await this.#queue)?.close();
  }

  /** Runs the scheduler until the returned function is called, which closes the session. */
  async lead(
    openSession: () => SysSession,
    tenants: SchedulerOptions['tenants'],
    isRecovering: () => boolean,
  ): Promise<() => Promise<void>> {
    const { settings, clock, logger, onFatal } = this.#options;
    const scheduler = new Scheduler({
      queue: await this.#openQueue(),
      store: new JobStore(openSession()),
      tenants,
      holds: (node, runId) => this.#holds(nodeId(node), runId),
      isRecovering,
      concurrency: settings.concurrency,
      retentionMs: this.#options.retentionMs(),
      clock,
      logger,
      onFinished: run => this.#finished(run),
      onFatal,
    });
    this.#scheduler = scheduler;
    return () => {
      this.#scheduler = null;
      return scheduler.stop();
    };
  }

  /** Throws OBS_CLUSTER_NOT_LEADER unless the scheduler runs here. */
  scheduler(): Scheduler {
    if (this.#scheduler !== null) return this.#scheduler;
    throw notRootLeader(this.#options.self, this.#options.leaders);
  }

  /** Does not wait. If the scheduler cannot be reached, only the archive lists the backup. */
  addToHistory(backup: UnscheduledBackup): void {
    const { address, leaders, onFatal } = this.#options;
    failureOf(opsCalls.ask(toRoot(leaders), 'jobs.backup', { ...backup, address: address() })).catch(onFatal);
  }

  /** Null unless the scheduler runs here. */
  problemCounts(): ReturnType<Scheduler['problemCounts']> | null {
    return this.#scheduler?.problemCounts() ?? null;
  }

  #openQueue(): Promise<JobQueue> {
    const { settings, clusterId: siteId, clock, logger, onFatal } = this.#options;
    const { redisUrl: url, concurrency } = settings;
    const handler: RunHandler = runId => this.#execute(runId).catch(onFatal);
    this.#queue ??=
      url === null
        ? Promise.resolve(new EmbeddedQueue(handler))
        : import('./bullmq.ts').then(
            ({ BullQueue }) => new BullQueue({ url, siteId, concurrency, handler, clock, logger }),
          );
    return this.#queue;
  }

  async #execute(runId: number): Promise<void> {
    const { self: node, address, operations, load, logger } = this.#options;
    const root = toRoot(this.#options.leaders);
    if (this.#isStopped || this.#executing.has(runId)) return;
    this.#executing.add(runId);
    try {
      await load?.admit('background jobs');
      const { assignment } = await opsCalls.ask(root, 'jobs.begin', { runId, node, address: address() });
      if (assignment === null) return;
      const report = await executeJob(operations, assignment);
      // A shutdown fails operations in many ways; the run is left for the next worker.
      if (this.#isStopped && report.outcome === 'failed') return;
      await opsCalls.ask(root, 'jobs.finish', { runId, attempt: assignment.attempt, report });
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      if (!this.#isStopped)
        logger.warn(
          { runId, code: error.code },
          'cannot start or report a job run; the scheduler will offer it again',
        );
    } finally {
      this.#executing.delete(runId);
    }
  }

  async #holds(node: NodeId, runId: number): Promise<boolean> {
    try {
      return (await opsCalls.ask(toServer(this.#options.calls, node), 'jobs.holds', { runId })).holds;
    } catch (error) {
      if (!isObError(error)) throw error;
      return false;
    }
  }

  #finished(run: JobRun): void {
    const { id: runId, tenant, kind, state, detail, error } = run;
    const { logger, events } = this.#options;
    if (error === null) logger.info({ runId, tenant, kind, detail }, `job ${state}`);
    else {
      logger.error({ runId, tenant, kind, code: error.code, error: error.message }, 'job failed');
      events.record({ module: 'JOB', event: 'FAILED', tenant, detail: { kind, runId, code: error.code } });
      if (kind === 'restore-test' && showsDamage(reviveError(error))) this.#options.onDamage(tenant);
    }
    if (kind === 'restore-test' && (error !== null || state === 'succeeded'))
      events.record({
        module: 'RESTORE',
        event: error === null ? 'PASSED' : 'FAILED',
        tenant,
        detail: error === null ? { runId, result: detail } : { runId, code: error.code },
      });
    this.onFinished(run);
  }
}
