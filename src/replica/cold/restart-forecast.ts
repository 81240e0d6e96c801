/**
 * Predicts the restart check of a cold primary, so that `status` can report it without a wake. Pure. It
 * follows `role/fencing/restart-check.ts`, from what the root service has heard on the tenant's behalf.
 */
import type { ServerGrant } from '../../role/observer/lease-share.ts';
import {
  type ColdArchive,
  type ColdEntry,
  type ColdHead,
  restartCheckWaiverOf,
  watermarkKeyOf,
} from '../../sys/cold-record.ts';
import { excusedFor } from '../../sys/open-decisions.ts';

/** What the check would wait for if the tenant woke now. It would pass if both are null. */
export interface RestartForecast {
  /** The id of its standby's site. */
  readonly site: string | null;
  /** The location of its archive, without keys. */
  readonly archive: string | null;
  /** The root service has not yet given up its first attempts to read that archive. */
  readonly isPending: boolean;
  /** The site's decision to open has left the tenant out. */
  readonly isWithheld: boolean;
}

const passingCheck: RestartForecast = {
  site: null,
  archive: null,
  isPending: false,
  isWithheld: false,
};

export function owesStandbyCheck(entry: ColdEntry, head: ColdHead): boolean {
  // The restart check does not wait for the primary that this site has replaced.
  if (entry.owes?.fence) return false;
  const { hasServed, confirmedBy } = restartCheckWaiverOf(entry, head);
  return (
    entry.role === 'PRIMARY' && !entry.isOrdered && entry.peer !== null && !hasServed && confirmedBy === null
  );
}

export const isArchiveRead = ({ problem, upTo }: ColdArchive): boolean => problem === null && upTo > 0;

/** `lease` is the site's lease, while this server holds it. */
export function forecastRestartCheck(
  entry: ColdEntry,
  head: ColdHead,
  lease: Pick<ServerGrant, 'peer' | 'isAssured'> | null,
): RestartForecast {
  const { hasServed, isUnclaimed, confirmedBy } = restartCheckWaiverOf(entry, head);
  if (entry.role !== 'PRIMARY' || hasServed) return passingCheck;
  const { id, peer, isDoubted = false } = entry;

  const isAssured = !isDoubted && lease?.isAssured === true;
  const site = owesStandbyCheck(entry, head) && !isAssured ? peer : null;

  const watermark = head.archives[watermarkKeyOf(entry) ?? ''];
  const problem = watermark?.problem ?? null;
  // A tenant that the watermark cannot clear reads the archive itself, which works where the watermark does.
  const isReadable = watermark !== undefined && isArchiveRead(watermark);
  const isLeased = peer !== null && lease?.peer === peer;
  const awaitsArchive = !isUnclaimed && !isReadable && !isLeased && entry.takenIn !== head.run;
  const archive = awaitsArchive ? (entry.archived?.location ?? null) : null;

  const isPromised =
    peer !== null && !isDoubted && head.promised?.[peer] === (entry.archived?.location ?? null);
  if (isPromised && (confirmedBy !== null || isUnclaimed || isReadable)) return passingCheck;

  const excused = excusedFor(head.decisions ?? [], id);
  return {
    site: site !== null && !isDoubted && excused?.sites.includes(site) === true ? null : site,
    archive: archive !== null && excused?.archives.includes(archive) === true ? null : archive,
    isPending: (site === null || isPromised) && problem === null,
    isWithheld: excused?.isWithheld === true,
  };
}
