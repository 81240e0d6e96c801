/**
 * Decides what an idle primary may leave undone when it cools during an outage. Pure. Must never allow a debt
 * unless the root service will see that outage end (Z13).
 */
import type { WallMicros } from '../../base/scalars.ts';
import type { RoleRow } from '../../role/row.ts';
import type { ColdDebts, ColdHead } from '../../sys/cold-record.ts';
import { awayAfterMs } from './limits.ts';

export interface OutageCase {
  readonly row: RoleRow;
  readonly peer: string | null;
  /** Null if the tenant is not archived. */
  readonly archive: {
    /** Names its watermark. */
    readonly key: string;
    readonly isUnavailable: boolean;
    /** The previous primary archived there too. */
    readonly isShared: boolean;
  } | null;
}

/** The site that has yet to acknowledge this site's failover. */
export function oldPrimaryOf({ unfenced, openings, certificate }: RoleRow): string | undefined {
  if (unfenced?.site !== 'unknown') return unfenced?.site;
  return openings.find(({ epoch }) => epoch === certificate?.oldEpoch)?.site;
}

export function debtsOf(
  { row, peer, archive }: OutageCase,
  head: ColdHead,
  now: WallMicros,
): ColdDebts | undefined {
  const contact = head.contacts[peer ?? ''];
  const isPeerAway = contact !== undefined && now - contact.time > awayAfterMs * 1_000;
  // A root service that reaches the archive would wake the tenant again at once.
  const isArchiveAway = archive?.isUnavailable === true && head.archives[archive.key]?.problem !== null;
  // The standby's record must have a debt to the archive too, so its site must have been in contact.
  const isUnderstood = peer === null || contact !== undefined;
  // Without a shared archive, only the tenant's own notices can stop an old primary that still runs.
  const isClaimSeen = archive !== null && archive.isShared && !archive.isUnavailable;
  const debts: ColdDebts = {
    ...(isPeerAway && { standby: true }),
    ...(isPeerAway && isClaimSeen && oldPrimaryOf(row) === peer && { fence: true }),
    ...(isArchiveAway && isUnderstood && { archive: true }),
  };
  return Object.keys(debts).length === 0 ? undefined : debts;
}
