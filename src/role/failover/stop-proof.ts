/**
 * Decides whether a primary that shows no sign of life is proved to have stopped. Pure.
 *
 * Must never take silence for that proof (W42). A primary behind a broken link is silent too, and goes on
 * acknowledging writes.
 */
import { ObError } from '../../base/errors.ts';
import { wasRefused } from '../../base/silence.ts';

export interface StopEvidence {
  /** The lease of the primary's site has ended, or the failover waits until it has. */
  readonly isLeased: boolean;
  /** The primary has responded that it has stopped for this site's claim. */
  readonly hasYielded: boolean;
  /** How the probe failed at each site that may be primary. */
  readonly failures: readonly ObError[];
  /** The primary's archive could be read, and shows no new write. */
  readonly isArchiveSilent: boolean;
}

/** Says why there is no proof, or returns null if there is one. */
export function whyUnproven({
  isLeased,
  hasYielded,
  failures,
  isArchiveSilent,
}: StopEvidence): string | null {
  if (isLeased || hasYielded) return null;
  if (failures.length === 0) return 'this site has no address at which to probe it';
  const unclear = failures.find(failure => !wasRefused(failure));
  if (unclear !== undefined) return `a broken network would give the same result (${unclear.message})`;
  return isArchiveSilent
    ? null
    : 'its addresses refuse connections, but no shared archive confirms that it is down';
}

export const stopUnproven = (tenant: string, why: string): ObError =>
  new ObError('OBS_ROLE_STOP_UNPROVEN', { tenant, why });
