/**
 * Lexes and translates large statements in threads, so that they do not block the event loop. Threads start
 * on demand and end when idle. A tenant uses one thread at a time, and tenants take turns, so one bulk load
 * cannot delay the large statements of the others. Each tenant's queue is bounded.
 *
 * A thread whose heap nears V8's limit is ended, and only its statement fails. A lower `resourceLimits` would
 * not do: if a large allocation crosses that limit, V8 aborts the whole process.
 */
import { getHeapStatistics } from 'node:v8';
import { MessageChannel } from 'node:worker_threads';
import { ObError, reviveError } from '../../base/errors.ts';
import type { Clock, Timer } from '../../platform/clock.ts';
import { JobPool, type Runner, type RunnerEvents } from '../../platform/job-pool.ts';
import { startThread } from '../../platform/thread.ts';
import {
  translationHeapCheckMs,
  translationHeapShare,
  translationIdleMs,
  translationsWaitingMax,
  translationThreadsMax,
} from '../limits.ts';
import type { SessionDialect } from '../native/tenant-dialect.ts';
import type { DialectContext } from '../plan.ts';
import {
  sessionOf,
  type ThreadData,
  type ThreadMessage,
  type TranslationOrder,
  type TranslationResults,
} from './messages.ts';

interface Job {
  readonly order: TranslationOrder;
  readonly context: DialectContext;
}

type Reply = Exclude<ThreadMessage, { kind: 'lookup' }>;

const heapFull = 'its heap is full';

export class TranslationThreads {
  readonly #pool: JobPool<Job, Reply>;

  constructor(
    clock: Clock,
    heapBytesMax: number = translationHeapShare * getHeapStatistics().heap_size_limit,
  ) {
    this.#pool = new JobPool({
      clock,
      runnersMax: translationThreadsMax,
      runnersPerOwnerMax: 1,
      idleMs: translationIdleMs,
      start: events => startTranslator(events, clock, heapBytesMax),
      lost: why =>
        why === heapFull
          ? new ObError('OBS_SQL_TRANSLATION_MEMORY', { max: Math.floor(heapBytesMax / 2 ** 20) })
          : new ObError('OBS_SQL_READ_LOST', { why }),
    });
  }

  /** Rejects with what the dialect throws, OBS_TENANT_OVERLOADED or OBS_SQL_TRANSLATION_MEMORY. */
  async run<Name extends keyof TranslationResults>(
    job: Name,
    dialect: SessionDialect,
    text: string,
    context: DialectContext,
  ): Promise<TranslationResults[Name]> {
    const { tenant } = context;
    const count = this.#pool.count(tenant);
    if (count >= translationsWaitingMax)
      throw new ObError('OBS_TENANT_OVERLOADED', {
        tenant,
        count,
        what: 'large statements waiting to be parsed',
      });
    const order = { job, dialect, text, session: sessionOf(context) };
    const reply = await this.#pool.run(tenant, { order, context }).answer;
    if (reply.kind === 'result') return reply.value as TranslationResults[Name];
    throw reply.kind === 'refused' ? reviveError(reply.error) : reply.error;
  }

  close(): void {
    void this.#pool.close(new ObError('OBS_SQL_SERVER_SHUTDOWN'));
  }
}

function startTranslator(
  { onReply, onExit }: RunnerEvents<Reply>,
  clock: Clock,
  heapBytesMax: number,
): Runner<Job> {
  const { port1: lookups, port2 } = new MessageChannel();
  const signal = new Int32Array(new SharedArrayBuffer(4));
  const workerData: ThreadData = { lookups: port2, signal };
  const worker = startThread('./thread', import.meta.url, { workerData, transferList: [port2] });
  let running: Job | undefined;
  let nextCheck: Timer | undefined;
  let isFull = false;
  const watchHeap = (job: Job): void => {
    nextCheck = clock.after(translationHeapCheckMs, () => void checkHeap(job));
  };
  const checkHeap = async (job: Job): Promise<void> => {
    // It rejects if the thread is not running.
    const heap = await worker.getHeapStatistics().catch(() => undefined);
    if (running !== job) return;
    isFull = (heap?.used_heap_size ?? 0) > heapBytesMax;
    if (isFull) await worker.terminate();
    else watchHeap(job);
  };
  const endJob = (): void => {
    running = undefined;
    nextCheck?.cancel();
  };
  worker.on('message', (message: ThreadMessage) => {
    // After a reply, the pool would give the next job to this thread, which is ending.
    if (isFull) return;
    if (message.kind === 'lookup') {
      lookups.postMessage(running?.context[message.method](message.name));
      Atomics.store(signal, 0, 1);
      Atomics.notify(signal, 0);
    } else {
      endJob();
      worker.unref();
      onReply(message);
    }
  });
  worker.on('error', (error: NodeJS.ErrnoException) =>
    onExit(error.code === 'ERR_WORKER_OUT_OF_MEMORY' ? heapFull : String(error)),
  );
  worker.on('exit', code => {
    endJob();
    onExit(isFull ? heapFull : `its thread exited with ${code}`);
  });
  return {
    send: job => {
      running = job;
      worker.ref();
      worker.postMessage(job.order);
      watchHeap(job);
    },
    kill: () => void worker.terminate(),
  };
}
