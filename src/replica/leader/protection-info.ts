/** A tenant's protection mode and level, as its leader reports them. */
import type { ProtectionInfo } from '../../api/site/protection-types.ts';
import type { RoleDriver } from '../../role/driver.ts';
import { isDegraded, protectionOf, settingOf } from '../../role/protection/record.ts';
import { holdsWrites } from '../../role/row.ts';
import type { FollowerView } from '../../standby/network/peer-tenant.ts';
import { protectionRenewMs } from '../limits.ts';
import type { PrimaryProtection } from './primary-protection.ts';
import type { StandbyProtection } from './standby-protection.ts';

export interface ProtectionParts {
  readonly role: RoleDriver;
  readonly protection: PrimaryProtection;
  readonly standbyProtection: StandbyProtection;
}

export function protectionInfo(parts: ProtectionParts, followers: readonly FollowerView[]): ProtectionInfo {
  const { row } = parts.role.view();
  const record = protectionOf(row);
  const { mode, degraded } = record;
  const { level, waitedMs, polls } = parts.protection;
  const info = { ...settingOf(record), level, degraded, waitedMs, standby: null, problem: null };
  if (mode === 'maximum-performance') return info;
  if (!holdsWrites(row)) {
    const { report } = parts.standbyProtection;
    if (report === null) return { ...info, level: 'resynchronization' };
    return report.isChosen
      ? { ...info, level: report.level, isAwaited: true }
      : { ...info, level: 'maximum-performance' };
  }
  const standby = record.standby?.site ?? null;
  const follower = followers.find(({ site, connected }) => site === standby && connected);
  const obstacle = polls.find(poll => poll.standby.site === standby)?.request.obstacle ?? null;
  let problem: string | null = null;
  if (isDegraded(record)) problem = `degraded: commits do not wait for standby site ${standby}`;
  else if (follower === undefined || waitedMs > protectionRenewMs)
    problem = `commits wait for standby site ${standby}`;
  else if (obstacle !== null) problem = `standby site ${standby} no longer qualifies: ${obstacle}`;
  return { ...info, standby, problem, ...(follower && { standbyUser: follower.user }) };
}
