/**
 * Ends a session's running statement at its timeout or on request, on the main thread. A statement can be
 * stopped only once its worker has reported that it runs long, so a request that comes earlier is kept until
 * then.
 */
import { ObError } from '../../base/errors.ts';
import type { Clock, Timer } from '../../platform/clock.ts';

/** A statement that has been running in a worker for a while, and has interrupt checks. */
export interface LongStatement {
  /** Makes it fail with OBS_SQL_INTERRUPTED, unless it finishes first. */
  interrupt(): void;
  /** How long the statement may occupy its worker. */
  readonly msMax: number | undefined;
}

export class StatementLimit {
  /** The text of the running statement. */
  sql: string | undefined;
  readonly #clock: Clock;
  #timeoutMs: number | undefined;
  #reason: Error | undefined;
  #running: LongStatement | undefined;
  #timer: Timer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Why the statement was asked to end. */
  get reason(): Error | undefined {
    return this.#reason;
  }

  begin(sql: string, timeoutMs: number | undefined): void {
    this.sql = sql;
    this.#timeoutMs = timeoutMs;
    this.#reason = undefined;
  }

  runsLong(statement: LongStatement): void {
    this.#running = statement;
    if (this.#reason !== undefined) statement.interrupt();
    const ms = Math.min(this.#timeoutMs ?? Number.POSITIVE_INFINITY, statement.msMax ?? timerMsMax);
    this.#timer ??= this.#clock.after(ms, () => this.interrupt(new ObError('OBS_SQL_TIMEOUT', { ms })));
  }

  interrupt(reason: Error): void {
    this.#reason ??= reason;
    this.#running?.interrupt();
  }

  end(): void {
    this.sql = undefined;
    this.#running = undefined;
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}

const timerMsMax = 2 ** 31 - 1;
