/**
 * A primary lists the standbys that it has seen since its leader started. The site's pairings are stored, so
 * they supply those that have been away for longer. The archive has the reports of the others. Pure.
 */
import { lsn, scn } from '../../base/scalars.ts';
import type { ArchiveStandbyInfo, SiteInfo } from '../site/site-types.ts';
import { matchesGlob } from '../tenant-batch.ts';
import type { TenantInfo } from '../tenant-types.ts';
import { isLed } from './tenant-state.ts';
import { sourceSiteOf } from './source-site.ts';

/** The sites that follow primaries of this one through the archive alone, by their last reports. */
export function archiveStandbysOf(
  tenants: readonly TenantInfo[],
  site: Pick<SiteInfo, 'archiveStandbys'> | null,
): { readonly standby: ArchiveStandbyInfo; readonly primaries: readonly TenantInfo[] }[] {
  return (site?.archiveStandbys ?? []).flatMap(standby => {
    const followed = new Set([...standby.ready, ...standby.unready]);
    const primaries = tenants.filter(
      info =>
        info.role === 'PRIMARY' &&
        isLed(info) &&
        followed.has(info.incarnation) &&
        !info.followers.some(each => each.site === standby.id),
    );
    return primaries.length === 0 ? [] : { standby, primaries };
  });
}

/** Returns whether a standby follows a primary now, over the network or through the archive. */
export function standbyTestAt(site: Pick<SiteInfo, 'archiveStandbys'> | null): (info: TenantInfo) => boolean {
  const reported = new Set(
    site?.archiveStandbys?.flatMap(({ isCurrent, ready, unready }) =>
      isCurrent ? [...ready, ...unready] : [],
    ),
  );
  return ({ incarnation, followers }) => reported.has(incarnation) || followers.some(each => each.connected);
}

/** Adds each unreachable paired site to the primaries that do not list it, without a position. */
export function withAbsentStandbys(
  tenants: readonly TenantInfo[],
  site: SiteInfo | null,
): readonly TenantInfo[] {
  const away = (site?.pairings ?? []).filter(({ site: name }) =>
    site?.findings.some(({ subject, cause }) => subject === name && cause === 'site'),
  );
  if (away.length === 0) return tenants;
  // Unless an invitation has paired them, a site that follows another gives it none of its own tenants.
  const sources = new Set(tenants.map(({ standby }) => standby && sourceSiteOf(standby, site?.pairings)));
  const isOffered = ({ name, roleEpoch }: TenantInfo, { id, pin, pattern }: (typeof away)[number]): boolean =>
    matchesGlob(pattern, name) && (pin !== undefined || roleEpoch > 1 || !sources.has(id));
  return tenants.map(info => {
    if (info.role !== 'PRIMARY' || !isLed(info)) return info;
    const absent = away
      .filter(each => isOffered(info, each))
      .flatMap(({ id, from }) =>
        id === undefined || info.followers.some(each => each.site === id)
          ? []
          : {
              site: id,
              address: from ?? '',
              connected: false,
              ackedLsn: lsn(0),
              ackedScn: scn(0),
              ackedTime: null,
            },
      );
    return absent.length === 0 ? info : { ...info, followers: [...info.followers, ...absent] };
  });
}
