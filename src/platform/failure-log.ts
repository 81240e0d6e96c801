/** Logs the failures of work that is repeated, once for each cause and not for each tenant or attempt. */
import { isSurvivable, type ObError } from '../base/errors.ts';
import type { ServicePorts } from './service-ports.ts';

/** A lasting failure is logged again after this long. */
export const sameFailureLoggedMs = 600_000;

export class FailureLog {
  readonly #ports: Pick<ServicePorts, 'clock' | 'logger'>;
  readonly #subject: string;
  readonly #loggedAt = new Map<string, number>();

  constructor(ports: Pick<ServicePorts, 'clock' | 'logger'>, subject: string) {
    this.#ports = ports;
    this.#subject = subject;
  }

  /** `what` completes "failed to", and names no tenant. `tenant` is one of those that are affected. */
  note(what: string, error: ObError, tenant?: string): void {
    const { clock, logger } = this.#ports;
    const cause = `${what} ${error.code}`;
    if (clock.now() - (this.#loggedAt.get(cause) ?? Number.NEGATIVE_INFINITY) < sameFailureLoggedMs) return;
    this.#loggedAt.set(cause, clock.now());
    logger.warn(
      { ...error.toJSON(), ...(tenant !== undefined && { tenant }) },
      `${this.#subject}: failed to ${what}`,
    );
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
