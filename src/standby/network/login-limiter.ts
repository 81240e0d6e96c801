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
import { isSilence } from '../../base/silence.ts';
import { checkLoginsMax } from '../limits.ts';

interface Line {
  running: number;
  responses: number;
  /** The logins that have ended without a response since the last one. */
  silences: number;
  /** Each tenant adds at most a few entries. */
  readonly waiting: { readonly tenant: object | undefined; readonly start: () => void }[];
}

export class LoginLimiter {
  readonly #lines = new Map<string, Line>();

  /** Logins queue for a site that responds. A dead site does not count: sparing it would help nobody. */
  get hasBacklog(): boolean {
    return [...this.#lines.values()].some(
      ({ waiting, silences }) => waiting.length > 0 && silences < 2 * checkLoginsMax,
    );
  }

  /** Moves that tenant's waiting logins to the front. */
  hurry(tenant: object): void {
    for (const { waiting } of this.#lines.values()) {
      const index = waiting.findIndex(each => each.tenant === tenant);
      if (index > 0) waiting.unshift(...waiting.splice(index, 1));
    }
  }

  async run<Value>(site: string, login: () => Promise<Value>, tenant?: object): Promise<Value> {
    const line = this.#lines.get(site) ?? { running: 0, responses: 0, silences: 0, waiting: [] };
    this.#lines.set(site, line);
    if (line.running < checkLoginsMax) line.running += 1;
    else await new Promise<void>(start => line.waiting.push({ tenant, start }));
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
      line.silences = isSilent ? line.silences + 1 : 0;
      const seemsDead = line.responses === responses;
      const next = line.waiting.splice(0, seemsDead ? checkLoginsMax : checkLoginsMax - line.running);
      line.running += next.length;
      for (const { start } of next) start();
      if (line.running === 0) this.#lines.delete(site);
    }
  }
}
