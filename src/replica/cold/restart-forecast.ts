/**
 * Predicts the restart check of a cold primary, so that `status` can report it without a wake. Pure. It
 * gives the check's own decision the answers that the root service has heard on the tenant's behalf.
 */
import { judgeRestart, type UnconfirmedSite } from '../../role/fencing/restart-verdict.ts';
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
  const location = entry.archived?.location ?? null;
  const watermark = head.archives[watermarkKeyOf(entry) ?? ''];
  // A tenant that the watermark cannot clear reads the archive itself, which works where the watermark does.
  const isReadable = watermark !== undefined && isArchiveRead(watermark);
  // A doubted tenant's standby has reported a promotion. Any other that owes an answer is away.
  const problem = isDoubted ? null : { code: 'OBS_PEER_UNREACHABLE' };
  const isPromised = peer !== null && !isDoubted && head.promised?.[peer] === location;
  const decision = excusedFor(head.decisions ?? [], id);
  const excused = decision && {
    sites: decision.sites,
    archive: location !== null && decision.archives.includes(location),
  };

  const verdict = judgeRestart<UnconfirmedSite>(
    {
      standbys: peer === null ? [] : [{ site: peer, hasConfirmed: confirmedBy !== null }],
      unconfirmed: peer !== null && owesStandbyCheck(entry, head) ? [{ site: peer, problem }] : [],
      archive: isReadable || (location === null && !isUnclaimed) ? 'confirmed' : 'unreadable',
      isOlder: false,
      hasObjection: false,
    },
    {
      // The archive may have been lost with the site from which the tenant was taken over.
      waiver: { sites: 'none', archive: entry.takenIn === head.run },
      isArchiveCleared: isUnclaimed,
      isEnrolled: lease !== null,
      lease,
      excused: excused ?? undefined,
      promisedBy: isPromised ? [peer] : [],
    },
  );
  if (verdict.kind === 'open' || (verdict.kind === 'ask-archive' && isReadable)) return passingCheck;
  return {
    site: verdict.unexcused.sites[0]?.site ?? null,
    archive: verdict.unexcused.archive ? location : null,
    isPending: (verdict.missing.sites.length === 0 || isPromised) && (watermark?.problem ?? null) === null,
    isWithheld: decision?.isWithheld === true,
  };
}
