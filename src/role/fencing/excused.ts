/**
 * Remembers, across the rounds of one restart check, what the witnesses have said against opening. Pure.
 *
 * A decision to open excuses only silence. Must never open a tenant against what a witness has said, even if
 * that witness has become unreachable since.
 */
import type { SilentSite } from '../protocol/control-ops.ts';

export class ExcuseGuard {
  /** The sites whose last response was that they are primary, or are being promoted. */
  #rivals: readonly string[] = [];

  /** Call once in each round, with the sites that have not confirmed. Says why no decision may apply. */
  objection(isOlder: boolean, unconfirmed: readonly SilentSite[]): string | undefined {
    this.#rivals = unconfirmed
      .filter(({ site, problem }) => problem === null || this.#rivals.includes(site))
      .map(({ site }) => site);
    if (isOlder) return 'a standby or the archive has shown that its data is an older copy';
    const [rival] = this.#rivals;
    return rival === undefined
      ? undefined
      : `site ${rival} has reported that it is primary or being promoted`;
  }
}
