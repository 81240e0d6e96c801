/** Decides whether an idle tenant may become cold. Only the simplest kind may, if it has no work. Pure. */
import type { LeaderReport, LedState } from '../../api/status/tenant-state.ts';
import { scnUnlimited } from '../../base/scalars.ts';
import type { RoleView } from '../../role/core.ts';
import { hasPendingWork } from '../../role/pending-work.ts';
import { isSettledWith } from '../../role/protection/cold.ts';
import { protectionOf } from '../../role/protection/record.ts';
import type { RoleRow } from '../../role/row.ts';
import type { ColdDebts } from '../../sys/cold-record.ts';

export interface CoolingCase {
  readonly view: RoleView;
  readonly state: LedState;
  /** The ids of the sites that a restart check would ask. */
  readonly registered: readonly string[];
  /** The one other site that cools with this one, or null. */
  readonly peer: string | null;
  /** What the tenant may leave undone, because its other site or its archive is away. */
  readonly owes?: ColdDebts | undefined;
}

/** Null if the tenant may cool. A reason names no tenant, so that `status` can count those that share it. */
export function whyWarm({ view, state, registered, peer, owes = {} }: CoolingCase): string | null {
  const { report, advice } = state;
  const isExpected = owes.archive && advice?.code === 'archive-unavailable';
  if (
    (advice !== null && !isExpected) ||
    report.aheadSeconds !== undefined ||
    report.writesRefused !== null ||
    report.settling
  )
    return 'it needs attention, or is still opening';
  if (report.group !== undefined) return 'it is in a group';
  if (view.running !== null || !isAtRest(owes.fence ? { ...view.row, unfenced: null } : view.row))
    return 'it has a recovery target, or work that is left from a role change';
  if (owes.standby && !isSettledWith(protectionOf(view.row), null))
    return 'its standby is away, and its protection mode or automatic failover depends on it';
  if (!isProtectionSettled(view.row, report, peer)) return 'its protection mode is not in force';
  if ([...registered, ...report.followers.map(({ site }) => site)].some(site => site !== peer))
    return 'it has several standbys, a cascaded one, or one that is away';
  if (report.role !== 'PRIMARY')
    return follows(report, peer, owes)
      ? null
      : 'it is delayed, is not connected to its primary, or could not take over';
  const isAlone = !report.followers.some(({ connected }) => connected);
  if (!(owes.standby ? isAlone : isShipped(report, peer)))
    return 'its standby is not connected, or lacks log';
  return owes.archive || isArchived(report) ? null : 'its archive is not running, or lacks log';
}

const isAtRest = (row: RoleRow): boolean =>
  !hasPendingWork(row) && row.switchoverStatus === 'NORMAL' && row.recoveryUntilScn === scnUnlimited;

/** A standby's record is only a copy, which the site poll keeps current. */
function isProtectionSettled(row: RoleRow, { protection }: LeaderReport, peer: string | null): boolean {
  const record = protectionOf(row);
  if (row.role !== 'PRIMARY') return true;
  // The site poll reports the stored mode, which a failover may have ended without changing it.
  const { mode } = row.protection ?? record;
  return protection?.level === mode && protection.problem === null && isSettledWith(record, peer);
}

const isShipped = ({ followers, log }: LeaderReport, peer: string | null): boolean =>
  followers.length === (peer === null ? 0 : 1) &&
  followers.every(({ connected, ackedLsn }) => connected && ackedLsn === log.endLsn);

const isArchived = ({ logMode, archive, log }: LeaderReport): boolean =>
  logMode === 'NOARCHIVELOG' ||
  (archive?.state === 'DOING' && archive.fault === undefined && archive.archivedLsn === log.endLsn);

const follows = ({ standby, followers }: LeaderReport, peer: string | null, owes: ColdDebts): boolean =>
  peer !== null &&
  standby?.transport === 'network' &&
  standby.syncStatus === 'NORMAL' &&
  standby.applyDelayMs === 0 &&
  (standby.obstacle === undefined || (owes.archive === true && standby.obstacle.kind === 'refused')) &&
  !followers.some(({ connected }) => connected);
