/**
 * Tracks connection errors with other nodes for the operator. Errors are counted by node and code, kept for
 * the status, and each is logged at most once a minute.
 */
import type { ErrorCode } from '../base/catalogue.ts';
import type { ObError } from '../base/errors.ts';
import type { MonoMs, WallMicros } from '../base/scalars.ts';
import type { Clock } from '../platform/clock.ts';
import type { Logger } from '../platform/logger.ts';
import { nodeRefusalLogMs, nodeRefusalsMax } from './limits.ts';

export interface NodeProblem {
  /** A node id, or the address of an unauthenticated node. */
  readonly who: string;
  readonly code: ErrorCode;
  readonly message: string;
  readonly times: number;
  /** The time of the last occurrence. */
  readonly at: WallMicros;
}

interface Counted extends NodeProblem {
  loggedAt: MonoMs;
  loggedTimes: number;
}

export class ProblemLog {
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** Ordered with the most recent last. */
  readonly #problems = new Map<string, Counted>();

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  note(who: string, error: ObError): void {
    const key = `${error.code} ${who}`;
    const now = this.#clock.now();
    const before = this.#problems.get(key);
    this.#problems.delete(key);
    if (before === undefined && this.#problems.size >= nodeRefusalsMax) {
      const [oldest] = this.#problems.keys();
      if (oldest !== undefined) this.#problems.delete(oldest);
    }
    const problem: Counted = {
      who,
      code: error.code,
      message: error.message,
      times: (before?.times ?? 0) + 1,
      at: this.#clock.wall(),
      loggedAt: before?.loggedAt ?? now,
      loggedTimes: before?.loggedTimes ?? 0,
    };
    this.#problems.set(key, problem);
    if (before !== undefined && now - before.loggedAt < nodeRefusalLogMs) return;
    const context = { err: error, who, times: problem.times - problem.loggedTimes };
    problem.loggedAt = now;
    problem.loggedTimes = problem.times;
    if (error.kind === 'unavailable') this.#logger.info(context, 'cluster connection error');
    else this.#logger.warn(context, 'cluster connection error');
  }

  view(): NodeProblem[] {
    return [...this.#problems.values()].map(({ who, code, message, times, at }) => ({
      who,
      code,
      message,
      times,
      at,
    }));
  }
}
