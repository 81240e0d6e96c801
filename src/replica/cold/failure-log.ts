/** Logs the failures of work that is repeated, once for each cause and not for each tenant or attempt. */
import { isSurvivable, type ObError } from '../../base/errors.ts';
import type { TenantHost } from '../host.ts';
import { sameFailureLoggedMs } from '../limits.ts';

export class FailureLog {
  readonly #host: Pick<TenantHost, 'clock' | 'logger'>;
  readonly #subject: string;
  readonly #loggedAt = new Map<string, number>();

  constructor(host: Pick<TenantHost, 'clock' | 'logger'>, subject: string = 'cold tenants') {
    this.#host = host;
    this.#subject = subject;
  }

  /** `what` completes "failed to", and names no tenant. */
  note(what: string, error: ObError): void {
    const { clock, logger } = this.#host;
    const cause = `${what} ${error.code}`;
    if (clock.now() - (this.#loggedAt.get(cause) ?? Number.NEGATIVE_INFINITY) < sameFailureLoggedMs) return;
    this.#loggedAt.set(cause, clock.now());
    logger.warn({ ...error.toJSON() }, `${this.#subject}: failed to ${what}`);
  }

  /** Notes a survivable failure, and turns it into undefined. */
  attempt<Value>(what: string, work: Promise<Value>): Promise<Value | undefined> {
    return work.catch((error: unknown) => {
      if (!isSurvivable(error)) throw error;
      this.note(what, error);
      return undefined;
    });
  }
}
