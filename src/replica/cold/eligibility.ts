/** Decides whether an idle tenant may become cold. Only the simplest kind may, if it has no work. Pure. */
import type { TenantInfo } from '../../api/tenant-types.ts';
import { scnUnlimited } from '../../base/scalars.ts';
import type { RoleView } from '../../role/core.ts';
import { hasPendingWork } from '../../role/pending-work.ts';
import { isSettledWith } from '../../role/protection/cold.ts';
import { protectionOf } from '../../role/protection/record.ts';
import type { RoleRow } from '../../role/row.ts';

export interface CoolingCase {
  readonly view: RoleView;
  /** The leader's status. */
  readonly info: TenantInfo;
  /** The ids of the sites that a restart check would ask. */
  readonly registered: readonly string[];
  /** The one other site that cools with this one, or null. */
  readonly peer: string | null;
}

export function mayCool({ view, info, registered, peer }: CoolingCase): boolean {
  const isHealthy = info.nextStep === null && info.writesRefused === null && !info.settling;
  if (!isHealthy || view.running !== null || !isAtRest(view.row)) return false;
  if (!isProtectionSettled(view.row, info, peer)) return false;
  if ([...registered, ...info.followers.map(({ site }) => site)].some(site => site !== peer)) return false;
  return info.role === 'PRIMARY' ? isShipped(info, peer) && isArchived(info) : follows(info, peer);
}

const isAtRest = (row: RoleRow): boolean =>
  !hasPendingWork(row) && row.switchoverStatus === 'NORMAL' && row.recoveryUntilScn === scnUnlimited;

/** A standby's record is only a copy, which the beat keeps current. */
function isProtectionSettled(row: RoleRow, { protection }: TenantInfo, peer: string | null): boolean {
  const record = protectionOf(row);
  if (row.role !== 'PRIMARY') return true;
  // The beat reports the stored mode, which a failover by release 0.1.0 has ended without changing it.
  const { mode } = row.protection ?? record;
  return protection?.level === mode && protection.problem === null && isSettledWith(record, peer);
}

const isShipped = ({ followers, log }: TenantInfo, peer: string | null): boolean =>
  followers.length === (peer === null ? 0 : 1) &&
  followers.every(({ connected, ackedLsn }) => connected && ackedLsn === log.endLsn);

const isArchived = ({ logMode, archive, log }: TenantInfo): boolean =>
  logMode === 'NOARCHIVELOG' ||
  (archive?.state === 'DOING' && archive.fault === undefined && archive.archivedLsn === log.endLsn);

const follows = ({ standby, followers }: TenantInfo, peer: string | null): boolean =>
  peer !== null &&
  standby?.transport === 'network' &&
  standby.syncStatus === 'NORMAL' &&
  standby.applyDelayMs === 0 &&
  standby.obstacle === undefined &&
  !followers.some(({ connected }) => connected);
