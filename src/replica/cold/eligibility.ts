/** Decides whether an idle tenant may become cold. Any tenant that has work to do, or is not of the plainest kind, stays warm. Pure. */
import type { TenantInfo } from '../../api/tenant-types.ts';
import { scnUnlimited } from '../../base/scalars.ts';
import type { RoleView } from '../../role/core.ts';
import { isDeferred } from '../../role/deferred.ts';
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
  if (!isHealthy || view.running !== null || !isAtRest(view.row) || isProtected(view.row)) return false;
  if ([...registered, ...info.followers.map(({ site }) => site)].some(site => site !== peer)) return false;
  return info.role === 'PRIMARY' ? isShipped(info, peer) && isArchived(info) : follows(info, peer);
}

const isAtRest = (row: RoleRow): boolean =>
  !isDeferred(row) &&
  row.switchoverStatus === 'NORMAL' &&
  row.recoveryUntilScn === scnUnlimited &&
  [row.operation, row.sealed, row.fenced, row.unfenced, row.unfencedArchive, row.leaving, row.group].every(
    part => part === null || part === undefined,
  );

function isProtected(row: RoleRow): boolean {
  const { mode, lease, promise, pending } = protectionOf(row);
  return mode !== 'maximum-performance' || lease !== null || promise !== undefined || pending !== undefined;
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
