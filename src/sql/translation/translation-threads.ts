/**
 * Lexes and translates large statements in threads, so that they do not block the event loop. Threads start
 * on demand and end when idle. A tenant uses one thread at a time, and tenants take turns, so one bulk load
 * cannot delay the large statements of the others. Each tenant's queue is bounded.
 */
import { MessageChannel } from 'node:worker_threads';
import { ObError, reviveError } from '../../base/errors.ts';
import type { Clock } from '../../platform/clock.ts';
import { JobPool, type Runner, type RunnerEvents } from '../../platform/job-pool.ts';
import { startThread } from '../../platform/thread.ts';
import { translationIdleMs, translationsWaitingMax, translationThreadsMax } from '../limits.ts';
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

export class TranslationThreads {
  readonly #pool: JobPool<Job, Reply>;

  constructor(clock: Clock) {
    this.#pool = new JobPool({
      clock,
      runnersMax: translationThreadsMax,
      runnersPerOwnerMax: 1,
      idleMs: translationIdleMs,
      start: startTranslator,
      lost: why => new ObError('OBS_SQL_READ_LOST', { why }),
    });
  }

  /** Rejects with what the dialect throws, and with OBS_TENANT_OVERLOADED. */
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

function startTranslator({ onReply, onExit }: RunnerEvents<Reply>): Runner<Job> {
  const { port1: lookups, port2 } = new MessageChannel();
  const signal = new Int32Array(new SharedArrayBuffer(4));
  const workerData: ThreadData = { lookups: port2, signal };
  const worker = startThread('./thread', import.meta.url, { workerData, transferList: [port2] });
  let context: DialectContext | undefined;
  worker.on('message', (message: ThreadMessage) => {
    if (message.kind === 'lookup') {
      lookups.postMessage(context?.[message.method](message.name));
      Atomics.store(signal, 0, 1);
      Atomics.notify(signal, 0);
    } else {
      context = undefined;
      worker.unref();
      onReply(message);
    }
  });
  // Typically its heap is exhausted, which on the main thread would have ended the process.
  worker.on('error', error => onExit(String(error)));
  worker.on('exit', code => onExit(`its thread exited with ${code}`));
  return {
    send: job => {
      context = job.context;
      worker.ref();
      worker.postMessage(job.order);
    },
    kill: () => void worker.terminate(),
  };
}
