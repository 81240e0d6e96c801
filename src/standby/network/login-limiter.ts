/**
 * Limits the logins in progress from this server to each other site. The restart checks of thousands of
 * tenants would otherwise exceed the other side's limit on handshakes, and evict each other for as long as
 * they retry.
 *
 * Every login is really attempted, so no tenant takes another's result for its own. While the site responds
 * to none, each failure starts several more, so a dead site delays the last by a few timeouts, and a slow
 * site is not flooded.
 */
import { isObError } from '../../base/errors.ts';
import { type Ranked, RankedQueue } from '../../base/ranked-queue.ts';
import { isSilence } from '../../base/silence.ts';
import { checkLoginsMax } from '../limits.ts';

interface Line {
  running: number;
  responses: number;
  /** Each tenant adds at most a few entries. */
  readonly waiting: RankedQueue<() => void>;
}

export class LoginLimiter {
  readonly #lines = new Map<string, Line>();

  async run<Value>(site: string, login: () => Promise<Value>, urgency?: Ranked): Promise<Value> {
    const line = this.#lines.get(site) ?? { running: 0, responses: 0, waiting: new RankedQueue() };
    this.#lines.set(site, line);
    if (line.running < checkLoginsMax) line.running += 1;
    else await new Promise<void>(start => line.waiting.add(start, urgency));
    const { responses } = line;
    let isSilent = false;
    try {
      return await login();
    } catch (error) {
      isSilent = isObError(error) && isSilence(error);
      throw error;
    } finally {
      line.running -= 1;
      if (!isSilent) line.responses += 1;
      const seemsDead = line.responses === responses;
      const next = line.waiting.take(seemsDead ? checkLoginsMax : checkLoginsMax - line.running);
      line.running += next.length;
      for (const start of next) start();
      if (line.running === 0) this.#lines.delete(site);
    }
  }
}
