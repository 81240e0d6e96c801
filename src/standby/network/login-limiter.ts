/**
 * Limits the logins in progress from this server to each other site. The restart checks of thousands of tenants would otherwise
 * exceed the other side's limit on handshakes, and evict each other for as long as they retry.
 *
 * Every login is really attempted, so no tenant takes another's result for its own. When one gets no response, all that wait begin
 * at once: a dead site delays each of them by one timeout, not by those of the whole queue.
 */
import { isObError } from '../../base/errors.ts';
import { isSilence } from '../../base/silence.ts';
import { checkLoginsMax } from '../limits.ts';

interface Line {
  running: number;
  /** at most a few for each tenant */
  readonly waiting: (() => void)[];
}

export class LoginLimiter {
  readonly #lines = new Map<string, Line>();

  async run<Value>(site: string, login: () => Promise<Value>): Promise<Value> {
    const line = this.#lines.get(site) ?? { running: 0, waiting: [] };
    this.#lines.set(site, line);
    if (line.running < checkLoginsMax) line.running += 1;
    else await new Promise<void>(start => line.waiting.push(start));
    let isSilent = false;
    try {
      return await login();
    } catch (error) {
      isSilent = isObError(error) && isSilence(error);
      throw error;
    } finally {
      line.running -= 1;
      const next = line.waiting.splice(0, isSilent ? line.waiting.length : checkLoginsMax - line.running);
      line.running += next.length;
      for (const start of next) start();
      if (line.running === 0) this.#lines.delete(site);
    }
  }
}
