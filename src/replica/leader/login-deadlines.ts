/**
 * Chooses how long the login of a role request may take. The short deadline of a probe keeps a dead site from
 * delaying anything, but a login on a slow link never meets it. A site that is known to be alive gets longer.
 */
import type { Clock } from '../../platform/clock.ts';
import type { ControlRequest } from '../../role/protocol/control-ops.ts';
import { peerHandshakeTimeoutMs } from '../../standby/limits.ts';

interface LoginDeadlinesOptions {
  readonly clock: Clock;
  readonly probeMs: () => number;
  /** The log subscription to that site is open. */
  readonly isSubscribed: (address: string) => boolean;
  /** A failover weighs the signs of life itself, and must not be slower for a site that has just died. */
  readonly isFailingOver: () => boolean;
}

/** A login shows that a site is alive until the next slow one has had time to follow. */
const aliveMs = 2 * peerHandshakeTimeoutMs;

export class LoginDeadlines {
  readonly #options: LoginDeadlinesOptions;
  readonly #aliveUntil = new Map<string, number>();
  #notices = 0;

  constructor(options: LoginDeadlinesOptions) {
    this.#options = options;
  }

  /** A login at that site, or from it, has shown that it is alive. */
  loggedIn(address: string): void {
    const now = this.#options.clock.now();
    for (const [each, until] of this.#aliveUntil) if (until <= now) this.#aliveUntil.delete(each);
    this.#aliveUntil.set(address, now + aliveMs);
  }

  next(address: string, op: ControlRequest['op']): number {
    const { clock, probeMs, isSubscribed, isFailingOver } = this.#options;
    const isAlive = isSubscribed(address) || clock.now() < (this.#aliveUntil.get(address) ?? 0);
    // A replaced primary has no reason to log in here, so every third notice allows for a slow link.
    const isPatient = op === 'fence-notice' ? ++this.#notices % 3 === 0 : isAlive && !isFailingOver();
    return isPatient ? Math.max(probeMs(), peerHandshakeTimeoutMs) : probeMs();
  }
}
