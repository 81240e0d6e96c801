/** Takes from a site's status what the notifications need. Pure. */
import { stateText } from '../../api/status/auto-failover-summary.ts';
import { knowsRole } from '../../api/status/tenant-state.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { overviewOf, type SiteStatus } from '../dashboard/overview.ts';
import { messageCausesMax } from './limits.ts';
import type { Role, SiteLook } from './message.ts';

/** A new tenant is a standby until it first opens, which is no role change. */
function settledRole(info: TenantInfo): Role | null {
  const { status, switchoverStatus, role } = info;
  const isSettled = status === 'NORMAL' && switchoverStatus === 'NORMAL' && knowsRole(info);
  return isSettled && (role === 'PRIMARY' || role === 'STANDBY') ? role : null;
}

export function siteLookOf(status: SiteStatus): SiteLook {
  const { causes = [], autoFailover, findings = [] } = overviewOf(status, () => [], messageCausesMax);
  return {
    time: status.time * 1_000,
    causes,
    // A copy or a move may take long, and hides no cause.
    isInProgress: findings.some(
      ({ transition }) => transition && transition !== 'copy' && transition !== 'move',
    ),
    tenants: status.tenants.map(info => ({
      incarnation: info.incarnation,
      name: info.name,
      role: settledRole(info),
      epoch: info.roleEpoch,
    })),
    autoFailover: autoFailover === undefined ? null : stateText(autoFailover),
  };
}
