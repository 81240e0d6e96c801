/**
 * Runs potentially unbounded reads in separate processes. A SQLite statement can be stopped only by terminating what runs it,
 * and a tenant's worker serves many other tenants. Each read has a timeout and is cancelled when its client disconnects.
 *
 * These reads see the current state of the file and do not know what is committed; the session checks that afterwards. The
 * number of processes is bounded and each runs one read. One tenant cannot take them all, and its reads are rejected when too
 * many of them are waiting.
 */
import type { ChildProcess } from 'node:child_process';
import { ObError, reviveError } from '../../base/errors.ts';
import { type Clock, nodeClock, type Timer } from '../../platform/clock.ts';
import { startProcess } from '../../platform/process.ts';
import type { Parameter, PlannedSchema, StatementResult } from '../engine.ts';
import {
  longReadProcessesMax,
  longReadProcessesPerTenantMax,
  longReadRestMs,
  longReadsWaitingMax,
} from '../limits.ts';
import type { ErrorMessage } from '../worker-messages.ts';

export interface LongReadOrder {
  readonly path: string;
  readonly sql: string;
  readonly parameters: readonly Parameter[];
  readonly rowsMax: number;
  readonly plannedFor?: PlannedSchema | undefined;
}

export type LongReadAnswer =
  | { readonly kind: 'answer'; readonly result: StatementResult }
  | { readonly kind: 'failure'; readonly error: ErrorMessage };

export interface LongRead {
  readonly answer: Promise<StatementResult>;
  /** Cancels the read. `answer` rejects with `reason` unless it has already settled. */
  cancel(reason: Error): void;
}

interface Job {
  readonly order: LongReadOrder;
  readonly settle: (outcome: StatementResult | Error) => void;
  settled: boolean;
  reader: Reader | undefined;
}

interface Reader {
  readonly child: ChildProcess;
  /** Resolves when the process has exited and its files are closed. */
  readonly gone: Promise<void>;
  job: Job | undefined;
  restTimer: Timer | undefined;
}

export class LongReads {
  readonly #clock: Clock;
  readonly #readers = new Set<Reader>();
  readonly #jobs = new Set<Job>();

  constructor(clock: Clock = nodeClock) {
    this.#clock = clock;
  }

  /** Throws OBS_TENANT_OVERLOADED. The answer rejects with OBS_SQL_TIMEOUT after `limitMs`. */
  start(tenant: string, order: LongReadOrder, limitMs: number): LongRead {
    const count = [...this.#jobs].filter(other => other.order.path === order.path).length;
    if (count >= longReadProcessesPerTenantMax + longReadsWaitingMax) {
      throw new ObError('OBS_TENANT_OVERLOADED', {
        tenant,
        count,
        what: 'long-running reads',
      });
    }
    const { promise, resolve, reject } = Promise.withResolvers<StatementResult>();
    const timer = this.#clock.after(limitMs, () =>
      this.#cancel(job, new ObError('OBS_SQL_TIMEOUT', { ms: limitMs })),
    );
    const job: Job = {
      order,
      settled: false,
      reader: undefined,
      settle: outcome => {
        job.settled = true;
        timer.cancel();
        this.#jobs.delete(job);
        if (outcome instanceof Error) reject(outcome);
        else resolve(outcome);
      },
    };
    this.#jobs.add(job);
    this.#assign();
    return { answer: promise, cancel: reason => this.#cancel(job, reason) };
  }

  /** Ends all reads of a database; resolves when none of these processes has its file open. */
  async end(path: string, reason: Error): Promise<void> {
    for (const job of this.#jobs) if (job.order.path === path) this.#cancel(job, reason);
    // This includes the process of a read that was cancelled earlier, which may still have the file open.
    const readers = [...this.#readers].filter(({ job }) => job?.order.path === path);
    await Promise.all(readers.map(({ gone }) => gone));
  }

  /** Ends the processes. Every tenant must have been closed before. */
  async close(): Promise<void> {
    const readers = [...this.#readers];
    for (const { child } of readers) child.kill('SIGKILL');
    await Promise.all(readers.map(({ gone }) => gone));
  }

  #cancel(job: Job, reason: Error): void {
    if (job.settled) return;
    job.settle(reason);
    job.reader?.child.kill('SIGKILL');
  }

  #assign(): void {
    for (const job of this.#jobs) {
      if (job.reader !== undefined) continue;
      const running = [...this.#readers].filter(other => other.job?.order.path === job.order.path);
      if (running.length >= longReadProcessesPerTenantMax) continue;
      let reader = [...this.#readers].find(({ job: busy, child }) => busy === undefined && !child.killed);
      try {
        if (reader === undefined && this.#readers.size < longReadProcessesMax) reader = this.#startReader();
        if (reader === undefined) return;
        reader.restTimer?.cancel();
        reader.restTimer = undefined;
        reader.job = job;
        job.reader = reader;
        reader.child.send(job.order);
      } catch (error) {
        // The system cannot start a process now. One that started without a channel reports its own exit.
        const why = error instanceof Error ? error.message : String(error);
        job.settle(new ObError('OBS_SQL_READ_LOST', { why }, error));
      }
    }
  }

  #startReader(): Reader {
    const child = startProcess('./long-read-process', import.meta.url);
    const { promise: gone, resolve } = Promise.withResolvers<void>();
    const reader: Reader = { child, gone, job: undefined, restTimer: undefined };
    this.#readers.add(reader);
    const ended = (why: string): void => {
      if (!this.#readers.delete(reader)) return;
      reader.restTimer?.cancel();
      if (reader.job?.settled === false) reader.job.settle(new ObError('OBS_SQL_READ_LOST', { why }));
      resolve();
      this.#assign();
    };
    child.on('message', (answer: LongReadAnswer) => this.#answered(reader, answer));
    child.on('error', error => ended(error.message));
    child.on('exit', (code, signal) =>
      ended(`the process for long-running reads exited with ${signal ?? code}`),
    );
    return reader;
  }

  #answered(reader: Reader, answer: LongReadAnswer): void {
    const { job } = reader;
    if (job === undefined || job.settled) return;
    reader.job = undefined;
    job.settle(answer.kind === 'answer' ? answer.result : reviveError(answer.error));
    reader.restTimer = this.#clock.after(longReadRestMs, () => reader.child.kill('SIGKILL'));
    this.#assign();
  }
}
