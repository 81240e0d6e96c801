/**
 * The background jobs of one server: its queue, its worker, and the scheduler while this server leads the sys
 * tenant. A worker asks the scheduler before it executes a run and reports to it afterwards, whichever server
 * that is by then.
 *
 * Nothing else in the server waits for this service.
 */
import { z } from 'zod';
import { type JobRun, jobOutcomes } from '../../api/cluster/job-types.ts';
import { failureOf, isObError, isSurvivable, reviveError } from '../../base/errors.ts';
import { rootCallMs } from '../../base/limits.ts';
import { type NodeId, nodeId, sysTenantId, wallMicros } from '../../base/scalars.ts';
import { notRootLeader } from '../../cluster/not-leader.ts';
import type { LoadShedder } from '../../platform/load-shedder.ts';
import type { ServicePorts } from '../../platform/service-ports.ts';
import type { LeaderCalls } from '../../rpc/leader-calls.ts';
import { parseBody } from '../../rpc/node-body.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import type { SysSession } from '../../sys/sys-session.ts';
import { showsDamage } from '../archive-maintenance.ts';
import type { EventLog } from '../events/event-log.ts';
import { type Assignment, runOfBackup, type UnscheduledBackup } from './assignment.ts';
import { EmbeddedQueue } from './embedded.ts';
import { executeJob, type JobOperations } from './job-kinds.ts';
import { JobStore } from './job-store.ts';
import { workerCallMs } from './limits.ts';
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

const ofRun = z.object({ runId: z.int() });
const beginRequest = ofRun.extend({ node: z.string(), address: z.string() });
const finishRequest = ofRun.extend({
  attempt: z.int(),
  report: z.object({
    outcome: z.enum(jobOutcomes),
    detail: z.string(),
    error: z.object({ code: z.string(), message: z.string(), hint: z.string() }).nullable(),
    isTransient: z.boolean(),
    wasVain: z.boolean().optional(),
  }),
});
const time = z.int().transform(wallMicros);
const backupRequest = z.object({
  tenant: z.string(),
  backupId: z.string(),
  isManual: z.boolean(),
  startTime: time,
  endTime: time,
  address: z.string(),
});

export class JobService {
  /** Called on the scheduler's server when the end of a run is stored. */
  onFinished: (run: JobRun) => void = () => {};
  readonly #options: JobServiceOptions;
  readonly #executing = new Set<number>();
  #queue: Promise<JobQueue> | null = null;
  #scheduler: Scheduler | null = null;
  #isStopped = false;

  constructor(options: JobServiceOptions) {
    const { calls } = options;
    this.#options = options;
    calls.onRequest('jobs.begin', async body => {
      const { runId, ...worker } = parseBody(beginRequest, body);
      const assignment = await this.scheduler().begin(runId, worker);
      if (assignment?.kind !== 'retention') return { assignment };
      return {
        assignment: { ...assignment, keepMs: await options.keepMs(assignment.tenant, assignment.keepMs) },
      };
    });
    calls.onRequest('jobs.finish', async body => {
      const { runId, attempt, report } = parseBody(finishRequest, body);
      await this.scheduler().finish(runId, attempt, report);
      return {};
    });
    calls.onRequest('jobs.backup', async body => {
      const { address, ...backup } = parseBody(backupRequest, body);
      await this.scheduler().addToHistory(runOfBackup(backup, address));
      return {};
    });
    calls.onRequest('jobs.holds', body =>
      Promise.resolve({ holds: this.#executing.has(parseBody(ofRun, body).runId) }),
    );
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
    const { address, onFatal } = this.#options;
    failureOf(this.#askScheduler('jobs.backup', { ...backup, address: address() }, false)).catch(onFatal);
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
    if (this.#isStopped || this.#executing.has(runId)) return;
    this.#executing.add(runId);
    try {
      await load?.admit('background jobs');
      const response = await this.#askScheduler('jobs.begin', { runId, node, address: address() });
      const { assignment } = response as { readonly assignment: Assignment | null };
      if (assignment === null) return;
      const report = await executeJob(operations, assignment);
      // A shutdown fails operations in many ways; the run is left for the next worker.
      if (this.#isStopped && report.outcome === 'failed') return;
      await this.#askScheduler('jobs.finish', { runId, attempt: assignment.attempt, report });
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

  #askScheduler(op: string, body: object, repeatable = true): Promise<unknown> {
    const options = { findMs: workerCallMs, timeoutMs: workerCallMs, repeatable };
    return this.#options.leaders.ask(sysTenantId, 'the root service', op, body, options);
  }

  async #holds(node: NodeId, runId: number): Promise<boolean> {
    try {
      const response = await this.#options.calls.request(
        node,
        'jobs.holds',
        { runId },
        { timeoutMs: rootCallMs },
      );
      return (response as { readonly holds: boolean }).holds;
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
    this.onFinished(run);
  }
}
