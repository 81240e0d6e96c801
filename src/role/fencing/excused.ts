/**
 * How the restart check applies the site's decision to open without the witnesses that are away. Pure.
 *
 * The decision excuses only silence. Must never open a tenant against what a witness has said, even if that
 * witness has become unreachable since.
 */
import type { ObError } from '../../base/errors.ts';
import { isSilence } from '../../base/silence.ts';
import type { Excused } from '../procedure.ts';
import type { SilentSite } from '../protocol/control-ops.ts';

/**
 * Whether the decision covers everything that a round of the check still waits for.
 *
 * The root service ends the decision for a witness that responds, but a tenant that starts with its site can
 * get here first (W26). So a site that responds without a leader is not excused, and neither is an archive
 * with a damaged manifest. Either may hide a failover that took place after the decision.
 */
export function areExcused(
  excused: Excused | undefined,
  archiveError: Pick<ObError, 'code'> | null,
  sites: readonly SilentSite[],
): boolean {
  if (excused === undefined) return false;
  if (archiveError !== null && (!excused.archive || archiveError.code === 'OBS_ARCHIVE_CORRUPT'))
    return false;
  return sites.every(
    ({ site, problem }) => excused.sites.includes(site) && problem !== null && isSilence(problem),
  );
}

/** Remembers, across the rounds of one check, what the witnesses have said against opening. */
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
