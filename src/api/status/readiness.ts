/** Finds the tenants that cannot do what their role promises: serve, or take over. Pure. */
import { placeOf } from '../../base/location.ts';
import { scnUnlimited } from '../../base/scalars.ts';
import { type AutoFailoverInfo, failoverObstacles } from '../site/auto-failover-types.ts';
import type { SiteFinding } from '../site/site-types.ts';
import type { TenantInfo } from '../tenant-types.ts';
import { knowsRole } from './tenant-state.ts';

/**
 * `closed`: it has no leader, or is a primary that takes no writes. `stopped`: a standby applies no log.
 * `refused`: a failover needs an override. `held`: an operator holds log back, which a failover would
 * discard.
 */
export const obstacleKinds = ['closed', 'stopped', 'refused', 'held'] as const;

export const failedToOpen = 'it failed to open';

export interface Obstacle {
  readonly kind: (typeof obstacleKinds)[number];
  readonly problem: string;
}

export interface UnreadyTenant extends Obstacle {
  /** Its name at this site. */
  readonly tenant: string;
  /** The paired site whose copy has the obstacle, and the tenant's name there. Absent for this site. */
  readonly remote?: { readonly id: string; readonly site: string; readonly tenant: string };
}

export function obstacleOf(info: TenantInfo): Obstacle | null {
  const { status, dormant, role, failure, writesRefused, standby } = info;
  // A missing lease and a fenced copy are reported by automatic failover itself.
  if (status !== 'NORMAL' || dormant !== undefined || info.lacksLease || info.fenced) return null;
  if (info.waking) return null;
  if (failure !== null) return { kind: 'closed', problem: failedToOpen };
  if (!knowsRole(info)) return { kind: 'closed', problem: 'it has no leader' };
  if (role === 'PRIMARY')
    return writesRefused === null ? null : { kind: 'closed', problem: 'it takes no writes' };
  if (standby?.obstacle !== undefined) return standby.obstacle;
  if ((standby?.applyDelayMs ?? 0) > 0) return { kind: 'held', problem: 'it applies log with a delay' };
  return info.recoveryUntilScn < scnUnlimited
    ? { kind: 'held', problem: 'it stops at a recovery target' }
    : null;
}

/** The archives to which primaries cannot write, without their options. */
export const unwritableArchives = (tenants: readonly TenantInfo[]): ReadonlySet<string> =>
  new Set(
    tenants.flatMap(({ role, archive }) =>
      role === 'PRIMARY' && archive?.fault === 'unavailable' ? archive.dest : [],
    ),
  );

/** A tenant's status names its archive without options. */
export const isSameArchive = (location: string, dest: string): boolean =>
  placeOf(location.replace(/\?.*$/, '')) === placeOf(dest.replace(/\?.*$/, ''));

/** Archiving notices a failing archive sooner than the renewals of a lease do, which are rare. */
export function unwritableObserver(
  observer: string,
  unwritable: ReadonlySet<string>,
  site: string,
): SiteFinding | null {
  if (![...unwritable].some(dest => isSameArchive(observer, dest))) return null;
  return {
    subject: 'automatic failover',
    problem: `${site} cannot write to the archive, which is the observer`,
    nextStep: 'Make the archive accept writes again.',
  };
}

/** Adds a site's fault with the observer, unless the report has it already. */
export function withObserverFault(
  info: AutoFailoverInfo,
  fault: SiteFinding | null,
  isHere: boolean,
): AutoFailoverInfo {
  if (fault === null || info.observerFault?.isHere === true) return info;
  const isListed = failoverObstacles(info).some(({ problem }) => problem === fault.problem);
  // A site that has no lease, or has replaced the other one, says that first.
  const isFirst = info.replaced === null && info.holdsLease;
  const findings = isFirst ? [fault, ...info.findings] : [...info.findings, fault];
  return { ...info, ...(!isListed && { findings }), observerFault: { isHere, problem: fault.problem } };
}

export const unreadyAmong = (tenants: readonly TenantInfo[]): UnreadyTenant[] =>
  tenants.flatMap(info => {
    const obstacle = obstacleOf(info);
    return obstacle === null ? [] : { tenant: info.name, ...obstacle };
  });

export const seeTenant = ({ tenant, remote }: UnreadyTenant): string =>
  `See why with obstandby status ${remote === undefined ? tenant : `${remote.tenant} at ${remote.site}`}.`;

/**
 * Whether automatic failover cannot help a tenant with this obstacle. It overrides a failover's checks of the
 * archive, but if that is the observer, a site that cannot use it revokes no lease.
 */
export const defeatsFailover = ({ kind }: Obstacle, usesArchive: boolean): boolean =>
  kind === 'closed' || kind === 'stopped' || (kind === 'refused' && usesArchive);

/**
 * Automatic failover plans from stored roles. This adds what they do not show: a closed primary is not
 * replaced while its site holds the lease, and a standby that has stopped is not promoted. It replaces an
 * earlier result.
 */
export function withReadiness(info: AutoFailoverInfo, unready: readonly UnreadyTenant[]): AutoFailoverInfo {
  if (info.replaced !== null || !info.holdsLease) return info;
  const { uncovered: before, ...planned } = info;
  const findings = before === undefined ? info.findings : info.findings.slice(0, -1);
  const [first, ...others] = unready.filter(
    each =>
      defeatsFailover(each, info.usesArchive === true) && (each.remote?.site ?? info.site) === info.site,
  );
  if (first === undefined) return { ...planned, findings };
  const more = others.length === 0 ? '' : ` and ${others.length} more`;
  const finding = {
    subject: 'automatic failover',
    problem: `it cannot help ${first.tenant}${more}: at ${first.remote?.site ?? 'this site'}, ${first.problem}`,
    nextStep: seeTenant(first),
    ...(first.kind === 'refused' && { cause: 'archive' as const }),
  };
  return { ...planned, findings: [...findings, finding], uncovered: 1 + others.length };
}
