/** Tracks the statement that a connection runs, for the process list, and logs it if it was slow. */
import type { StatementInfo } from '../api/status/overview-types.ts';
import { isObError } from '../base/errors.ts';
import { shownStatementsMax } from '../base/limits.ts';
import type { Clock } from '../platform/clock.ts';
import type { Logger } from '../platform/logger.ts';
import {
  keptSlowLineMs,
  keptSlowLinesMax,
  slowLinesMax,
  slowLinesPerTenantMax,
  slowLogWindowMs,
  slowStatementMs,
} from './limits.ts';
import type { Session } from './session.ts';
import { loggedText } from './shown-text.ts';

/** Limits a server's lines about slow statements, so that one tenant cannot use them all. */
export class SlowLog {
  readonly #logger: Logger;
  /** The tenant of each line in the current window. */
  #tenants: string[] = [];
  #windowEndMs = Number.NEGATIVE_INFINITY;
  #omitted = 0;
  /** Oldest first. */
  readonly #kept: { readonly tenant: string; readonly atMs: number; readonly line: StatementInfo }[] = [];

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  add(tenant: string, nowMs: number, fields: () => StatementInfo): void {
    if (nowMs >= this.#windowEndMs) [this.#tenants, this.#windowEndMs] = [[], nowMs + slowLogWindowMs];
    const own = this.#tenants.filter(each => each === tenant);
    if (this.#tenants.length >= slowLinesMax || own.length >= slowLinesPerTenantMax) {
      this.#omitted += 1;
      return;
    }
    this.#tenants.push(tenant);
    const line = fields();
    if (this.#kept.push({ tenant, atMs: nowMs, line }) > keptSlowLinesMax) this.#kept.shift();
    // The logger adds its own time.
    const { time: _time, ...logged } = line;
    this.#logger.info({ tenant, ...logged, omitted: this.#omitted || undefined }, 'slow statement');
    this.#omitted = 0;
  }

  /** The newest first. */
  recent(tenant: string, nowMs: number): StatementInfo[] {
    return this.#kept
      .filter(each => each.tenant === tenant && nowMs - each.atMs < keptSlowLineMs)
      .slice(-shownStatementsMax)
      .map(({ line }) => line)
      .reverse();
  }
}

/** A command with one statement needs no clock reading beyond the two that its connection passes. */
export class RunningStatement {
  /** With its values, and so with any password. */
  text: string | undefined;
  readonly #session: Pick<Session, 'owner' | 'settings'>;
  readonly #log: SlowLog;
  readonly #clock: Clock;
  #startMs = 0;

  constructor(session: Pick<Session, 'owner' | 'settings'>, log: SlowLog, clock: Clock) {
    this.#session = session;
    this.#log = log;
    this.#clock = clock;
  }

  beginCommand(nowMs: number): void {
    this.#startMs = nowMs;
  }

  /** Ends the previous statement of the same command. */
  begin(text: string): void {
    if (this.text !== undefined) this.end(this.#clock.now());
    this.text = text;
  }

  end(nowMs: number, error?: unknown): void {
    const { text } = this;
    const ms = nowMs - this.#startMs;
    this.text = undefined;
    this.#startMs = nowMs;
    if (ms >= slowStatementMs && text !== undefined) this.#logSlow(text, ms, error);
  }

  #logSlow(text: string, ms: number, error: unknown): void {
    const { owner, settings } = this.#session;
    this.#log.add(owner.tenant.name, this.#clock.now(), () => ({
      time: this.#clock.wall(),
      user: owner.user,
      connection: owner.connectionId,
      ms: Math.round(ms),
      statement: loggedText(text, settings.dialect === 'sqlite', error),
      code: isObError(error) ? error.code : undefined,
    }));
  }
}
