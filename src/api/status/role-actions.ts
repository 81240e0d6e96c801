/** Decides which role changes can succeed for a tenant, so that the dashboard offers no other. Pure. */
import type { SiteInfo } from '../site/site-types.ts';
import type { TenantInfo } from '../tenant-types.ts';
import { archiveStandbysOf } from './absent-standbys.ts';
import { advisesWaiting } from './advice.ts';
import { sourceAddresses } from './source-site.ts';
import { isLed, isSealed } from './tenant-state.ts';

/** `to-standby` and `to-primary` are the halves of a switchover between sites that share only an archive. */
export const roleActions = [
  'switchover',
  'to-standby',
  'to-primary',
  'reinstate',
  'resume',
  'rollback',
  'failover',
] as const;
export type RoleAction = (typeof roleActions)[number];

const diverged: readonly unknown[] = ['STANDBY LOG NOT MATCH', 'SOURCE HAS A GAP'];

/** Returns the function that answers for one of these tenants. A plan may still find an obstacle. */
export function roleActionsAt(
  tenants: readonly TenantInfo[],
  site: SiteInfo | null,
): (info: TenantInfo) => RoleAction[] {
  const followedInArchive = new Set(
    archiveStandbysOf(tenants, site).flatMap(({ standby, primaries }) =>
      standby.isCurrent ? primaries : [],
    ),
  );
  const lacksArchive =
    site?.autoFailover?.usesArchive === true && site.autoFailover.observerFault !== undefined;
  return info => {
    const { standby, switchoverStatus, followers, nextStepCode } = info;
    if (!isLed(info) || info.status !== 'NORMAL' || advisesWaiting(info)) return [];
    if (switchoverStatus === 'SWITCHING TO PRIMARY') return ['resume'];
    if (switchoverStatus !== 'NORMAL') return ['resume', 'rollback'];
    if (standby === null) {
      const canSeal = info.writesRefused === null && info.archive?.fault === undefined;
      return followedInArchive.has(info) && canSeal ? ['to-standby'] : [];
    }
    if (info.fenced === true) return ['reinstate'];
    const hasLink = sourceAddresses(standby) !== undefined;
    // If the target of its switchover is lost, a site that cannot ask it must force a failover.
    if (isSealed(info)) return hasLink || followers.length > 0 ? ['rollback', 'failover'] : ['rollback'];
    if (standby.primaryLife?.isSealed === true) return ['to-primary'];
    if (diverged.includes(standby.syncStatus) || (nextStepCode === 'no-source' && info.roleChange))
      return ['reinstate', 'failover'];
    const isStreaming = hasLink && standby.syncStatus === 'NORMAL' && standby.transport !== 'archive';
    // The primary must store its seal in the archive.
    return isStreaming && standby.obstacle === undefined && !lacksArchive
      ? ['switchover', 'failover']
      : ['failover'];
  };
}
