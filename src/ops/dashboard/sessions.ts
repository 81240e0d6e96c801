/**
 * Browser logins. A holder of the API token obtains a code, which one browser can exchange for a session,
 * once. A session is its expiry time signed with the API token: it survives a restart of the server, and a
 * new token ends all sessions. A logout removes the cookie, and this server refuses a copy until it restarts.
 */
import { createHmac, randomBytes } from 'node:crypto';
import type { Clock } from '../../platform/clock.ts';
import { isSameSecret } from '../../platform/same-secret.ts';
import { endedSessionsMax, loginCodeMs, loginCodesMax, sessionMs } from '../limits.ts';

export class Sessions {
  readonly #token: string;
  readonly #clock: Clock;
  /** Maps each signed code to its expiry on the monotonic clock, oldest first. */
  readonly #codes = new Map<string, number>();
  /** Oldest first. */
  readonly #ended = new Set<string>();

  constructor(token: string, clock: Clock) {
    this.#token = token;
    this.#clock = clock;
  }

  issueCode(): string {
    const code = randomBytes(24).toString('base64url');
    const [oldest] = this.#codes.keys();
    if (oldest !== undefined && this.#codes.size >= loginCodesMax) this.#codes.delete(oldest);
    this.#codes.set(this.#sign(`code ${code}`), this.#clock.now() + loginCodeMs);
    return code;
  }

  /** Returns a session; null if the code is unknown, used or expired. */
  redeem(code: string): string | null {
    const key = this.#sign(`code ${code}`);
    const expiry = this.#codes.get(key);
    this.#codes.delete(key);
    if (expiry === undefined || this.#clock.now() > expiry) return null;
    return this.#sessionUntil(Math.floor(this.#clock.wall() / 1_000) + sessionMs);
  }

  isValid(session: string): boolean {
    if (this.#ended.has(session)) return false;
    const expiry = Number.parseInt(session, 10);
    return isSameSecret(session, this.#sessionUntil(expiry)) && expiry * 1_000 > this.#clock.wall();
  }

  end(session: string): void {
    const [oldest] = this.#ended;
    if (oldest !== undefined && this.#ended.size >= endedSessionsMax) this.#ended.delete(oldest);
    this.#ended.add(session);
  }

  #sessionUntil(expiry: number): string {
    return `${expiry}.${this.#sign(`session ${expiry}`)}`;
  }

  #sign(text: string): string {
    return createHmac('sha256', this.#token).update(text).digest('base64url');
  }
}
