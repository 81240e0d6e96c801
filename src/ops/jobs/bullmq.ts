/**
 * The queue over Redis: every server of the site is a worker. Redis holds only run ids. This module is loaded
 * only if `jobs.redisUrl` is set.
 *
 * Any failure closes all connections, and the next attempt opens new ones. The problem is reported until a
 * job has travelled through Redis to this server's worker, because a Redis that answers may still refuse the
 * queue's commands.
 *
 * Must never log or report the URL or an error object of the Redis client: both can contain the password.
 */
import { addAbortListener, once } from 'node:events';
import { Queue, Worker } from 'bullmq';
import { Redis, type RedisOptions } from 'ioredis';
import { isObError, ObError } from '../../base/errors.ts';
import { type Clock, within } from '../../platform/clock.ts';
import type { Logger } from '../../platform/logger.ts';
import { tlsNames } from '../../platform/net.ts';
import { redisBlockSeconds, redisCallMs, redisCheckMs, redisLockMs } from './limits.ts';
import type { JobQueue, RunHandler } from './queue.ts';

export interface BullQueueOptions {
  readonly url: string;
  /** Sites that share a Redis have separate queues. */
  readonly siteId: string;
  readonly concurrency: number;
  readonly handler: RunHandler;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly lockMs?: number;
}

interface RunJob {
  readonly runId: number;
}

/** No run has this id. */
const probeRunId = 0;

const causes: Readonly<Record<string, string>> = {
  READONLY: 'it is a read-only replica (READONLY)',
  OOM: 'it is out of memory (OOM)',
  CLUSTERDOWN: 'it is in cluster mode, and the cluster is down (CLUSTERDOWN)',
};

/** ioredis sends no server name by itself. */
function tlsOptionsOf(url: string): Pick<RedisOptions, 'tls'> {
  const { protocol, hostname } = new URL(url);
  return protocol === 'rediss:' ? { tls: tlsNames(hostname.replace(/^\[|\]$/g, '')) } : {};
}

export class BullQueue implements JobQueue {
  readonly backend = 'bullmq';
  readonly #options: BullQueueOptions;
  readonly #address: string;
  readonly #closing = new AbortController();
  readonly #running: Promise<void>;
  /** Aborted with the first failure of the current connections. */
  #attempt = new AbortController();
  #queue: Queue<RunJob> | null = null;
  #worker: Worker<RunJob> | null = null;
  #problem: ObError | null = null;

  constructor(options: BullQueueOptions) {
    this.#options = options;
    this.#address = new URL(options.url).host;
    this.#running = this.#run();
  }

  get problem(): ObError | null {
    return this.#problem;
  }

  async offer(runId: number): Promise<void> {
    const attempt = this.#attempt;
    await this.#add(`run-${runId}`, runId).catch((error: unknown) => attempt.abort(error));
  }

  close(): Promise<void> {
    this.#closing.abort();
    this.#attempt.abort();
    return this.#running;
  }

  async #add(jobId: string, runId: number): Promise<void> {
    await this.#queue?.add('run', { runId }, { jobId, removeOnComplete: true, removeOnFail: true });
  }

  async #run(): Promise<void> {
    while (!this.#closing.signal.aborted) {
      const attempt = new AbortController();
      this.#attempt = attempt;
      // The worker's blocking connection is a duplicate of this one, with the same timeouts.
      const redis = new Redis(this.#options.url, {
        ...tlsOptionsOf(this.#options.url),
        lazyConnect: true,
        enableReadyCheck: false,
        maxRetriesPerRequest: null,
        commandTimeout: redisCallMs,
        connectTimeout: redisCallMs,
        disconnectTimeout: 0,
        retryStrategy: null,
      });
      redis.on('error', (error: unknown) => attempt.abort(error));
      this.#serve(redis, attempt).catch((error: unknown) => attempt.abort(error));
      await once(attempt.signal, 'abort');
      if (!this.#closing.signal.aborted) this.#report(attempt.signal.reason);
      // Not awaited: BullMQ may wait for a Redis that is down.
      void Promise.allSettled([this.#worker?.close(true), this.#queue?.close()]);
      this.#worker = null;
      this.#queue = null;
      redis.disconnect();
      await this.#pause(this.#closing.signal);
    }
  }

  /** Ends only by throwing. */
  async #serve(redis: Redis, attempt: AbortController): Promise<never> {
    const { siteId, concurrency, handler, clock, logger, lockMs = redisLockMs } = this.#options;
    const { signal } = attempt;
    await redis.connect();
    // In cluster mode a script may use the keys of one slot only, which the braces select.
    const isCluster = /^cluster_enabled:1/m.test(await redis.info('cluster'));
    const prefix = isCluster ? `obstandby:{${siteId}}` : `obstandby:${siteId}`;
    await this.#check(redis, prefix);
    signal.throwIfAborted();

    let hasDelivered = false;
    const deliver = async ({ data: { runId } }: { readonly data: RunJob }): Promise<void> => {
      hasDelivered = true;
      if (runId !== probeRunId) await handler(runId);
    };
    const fail = (error: Error): void => {
      if (!isLostJob(error)) attempt.abort(error);
    };
    const shared = { prefix, connection: redis, skipVersionCheck: true };
    this.#queue = new Queue<RunJob>('jobs', shared).on('error', fail);
    this.#worker = new Worker<RunJob>('jobs', deliver, {
      ...shared,
      concurrency,
      lockDuration: lockMs,
      stalledInterval: lockMs,
      drainDelay: redisBlockSeconds,
      runRetryDelay: redisCheckMs,
    }).on('error', fail);

    for (const probeId = `probe-${clock.wall()}`; ;) {
      if (!hasDelivered) await this.#add(probeId, probeRunId);
      await this.#pause(signal);
      await this.#check(redis, prefix);
      signal.throwIfAborted();
      if (!hasDelivered || this.#problem === null) continue;
      logger.info({ address: this.#address }, 'Redis is usable again');
      this.#problem = null;
    }
  }

  async #check(redis: Redis, prefix: string): Promise<void> {
    const policy = /^maxmemory_policy:(\S+)/m.exec(await redis.info('memory'))?.[1] ?? 'noeviction';
    if (policy !== 'noeviction')
      throw new ObError('OBS_JOB_REDIS_EVICTS', { address: this.#address, policy });
    // A write, so that a read-only or full Redis is reported while no job is due.
    await redis.set(`${prefix}:alive`, '1', 'PX', redisCallMs);
  }

  async #pause(signal: AbortSignal): Promise<void> {
    if (signal.aborted) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    using _listener = addAbortListener(signal, () => resolve());
    await within(this.#options.clock, redisCheckMs, promise);
  }

  #report(error: unknown): void {
    const problem = isObError(error) ? error : catalogued(this.#address, error);
    if (problem.code !== this.#problem?.code)
      this.#options.logger.warn({ code: problem.code, error: problem.message }, 'jobs are delayed');
    this.#problem = problem;
  }
}

/** BullMQ's own errors about a job or a lock that is gone. The scheduler offers such a run again. */
const isLostJob = (error: Error & { readonly code?: unknown }): boolean =>
  typeof error.code === 'number' || error.message.startsWith('could not renew lock');

/** Copies only the error's code: a reply may quote the command, and so the password. */
function catalogued(address: string, error: unknown): ObError {
  const { code, message = '' } = error as { readonly code?: string; readonly message?: string };
  if (/^(WRONGPASS|NOAUTH|NOPERM|ERR ACL|ERR The user executing)/.test(message))
    return new ObError('OBS_JOB_REDIS_DENIED', { address });
  if (/^(MOVED|ASK|CROSSSLOT)\b|in cluster mode/.test(message))
    return new ObError('OBS_JOB_REDIS_CLUSTER', { address });
  const why = code ?? /^[A-Z]{3,}\b/.exec(message)?.[0] ?? 'no response';
  return new ObError('OBS_JOB_REDIS_UNAVAILABLE', { address, why: causes[why] ?? why });
}
