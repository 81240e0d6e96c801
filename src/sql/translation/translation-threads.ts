/**
 * Lexes and translates large statements in threads, so that they do not block the event loop. Threads start on demand and
 * end when idle. A tenant uses one thread at a time, and tenants take turns, so one bulk load cannot delay the large statements
 * of the others. Each tenant's queue is bounded.
 */
import { MessageChannel, type MessagePort, type Worker } from 'node:worker_threads';
import { must } from '../../base/assert.ts';
import { ObError, reviveError } from '../../base/errors.ts';
import type { Clock, Timer } from '../../platform/clock.ts';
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
  readonly resolve: (value: never) => void;
  readonly reject: (error: unknown) => void;
}

interface Thread {
  readonly worker: Worker;
  readonly lookups: MessagePort;
  readonly signal: Int32Array;
  job: Job | undefined;
  idleTimer: Timer | undefined;
}

export class TranslationThreads {
  readonly #clock: Clock;
  readonly #threads = new Set<Thread>();
  /** by tenant, in the order of their turns; no queue is empty */
  readonly #waiting = new Map<string, Job[]>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Rejects with what the dialect throws, and with OBS_TENANT_OVERLOADED. */
  run<Name extends keyof TranslationResults>(
    job: Name,
    dialect: SessionDialect,
    text: string,
    context: DialectContext,
  ): Promise<TranslationResults[Name]> {
    return new Promise((resolve, reject) => {
      const { tenant } = context;
      const queue = this.#waiting.get(tenant) ?? [];
      if (queue.length >= translationsWaitingMax) {
        const what = 'large statements waiting to be parsed';
        throw new ObError('OBS_TENANT_OVERLOADED', { tenant, count: queue.length, what });
      }
      queue.push({ order: { job, dialect, text, session: sessionOf(context) }, context, resolve, reject });
      this.#waiting.set(tenant, queue);
      this.#assign();
    });
  }

  close(): void {
    const error = new ObError('OBS_SQL_SERVER_SHUTDOWN');
    for (const job of [...this.#waiting.values()].flat()) job.reject(error);
    this.#waiting.clear();
    for (const thread of this.#threads) this.#end(thread, error);
  }

  #assign(): void {
    for (const [tenant, queue] of this.#waiting) {
      const threads = [...this.#threads];
      if (threads.some(({ job }) => job?.context.tenant === tenant)) continue;
      const free = threads.find(({ job }) => job === undefined);
      if (free === undefined && threads.length >= translationThreadsMax) return;
      const job = must(queue.shift(), 'a waiting job');
      // The tenant goes to the end of the line.
      this.#waiting.delete(tenant);
      if (queue.length > 0) this.#waiting.set(tenant, queue);
      try {
        const thread = free ?? this.#start();
        thread.idleTimer?.cancel();
        thread.job = job;
        thread.worker.ref();
        thread.worker.postMessage(job.order);
      } catch (error) {
        job.reject(lost(error));
      }
    }
  }

  #start(): Thread {
    const { port1, port2 } = new MessageChannel();
    const signal = new Int32Array(new SharedArrayBuffer(4));
    const workerData: ThreadData = { lookups: port2, signal };
    const worker = startThread('./thread', import.meta.url, { workerData, transferList: [port2] });
    const thread: Thread = { worker, lookups: port1, signal, job: undefined, idleTimer: undefined };
    this.#threads.add(thread);
    worker.on('message', (message: ThreadMessage) => this.#receive(thread, message));
    // Typically its heap is exhausted, which on the main thread would have ended the process.
    worker.on('error', error => {
      this.#end(thread, lost(error));
      this.#assign();
    });
    return thread;
  }

  #receive(thread: Thread, message: ThreadMessage): void {
    const { job } = thread;
    if (job === undefined) return;
    if (message.kind === 'lookup') {
      thread.lookups.postMessage(job.context[message.method](message.name));
      Atomics.store(thread.signal, 0, 1);
      Atomics.notify(thread.signal, 0);
      return;
    }
    if (message.kind === 'result') job.resolve(message.value as never);
    else job.reject(message.kind === 'refused' ? reviveError(message.error) : message.error);
    thread.job = undefined;
    thread.worker.unref();
    thread.idleTimer = this.#clock.after(translationIdleMs, () => this.#end(thread));
    this.#assign();
  }

  #end(thread: Thread, reason?: ObError): void {
    this.#threads.delete(thread);
    thread.idleTimer?.cancel();
    thread.job?.reject(reason);
    thread.job = undefined;
    thread.lookups.close();
    void thread.worker.terminate();
  }
}

const lost = (cause: unknown): ObError =>
  new ObError('OBS_SQL_READ_LOST', { why: cause instanceof Error ? cause.message : String(cause) }, cause);
