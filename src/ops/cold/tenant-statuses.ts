/**
 * Reads the status of this site's tenants for the root service. A failover begins with a complete list, so
 * that reuses the status of a healthy cold tenant until its record or role row changes. Its lag, SCNs and
 * contacts may therefore be old. Whether a standby can use its archive is kept current, and one primary of
 * each failing archive shows that.
 */
import type { TenantInfo } from '../../api/tenant-types.ts';
import type { TenantId } from '../../base/scalars.ts';
import { owesStandbyCheck } from '../../replica/cold/restart-forecast.ts';
import type { ColdView } from '../../replica/cold/view.ts';
import { type ColdEntry, watermarkKeyOf } from '../../sys/cold-record.ts';
import type { Router } from '../router.ts';
import type { StandbyArchives } from './standby-archives.ts';

export interface TenantStatuses {
  all(): Promise<readonly TenantInfo[]>;
  /** `ids` must be in ascending order. */
  among(ids: readonly TenantId[]): Promise<readonly TenantInfo[]>;
}

type Source = Pick<Router, 'tenantsExcept' | 'tenantsAmong'>;

/**
 * Whether the status may be reused: it shows a healthy cold tenant, and agrees with the cold entry. The
 * server that reported it may not have seen the latest entry yet, and its outdated status must not be kept.
 */
const isSettled = (info: TenantInfo, entry: ColdEntry): boolean =>
  info.cold === true &&
  info.writesRefused === null &&
  info.archive?.fault === undefined &&
  info.switchoverStatus === 'NORMAL' &&
  info.role === entry.role &&
  info.roleEpoch === entry.epoch &&
  entry.isPending !== true;

export function tenantStatuses(
  view: Pick<ColdView, 'entries' | 'head'>,
  source: Source,
  archives?: StandbyArchives,
): TenantStatuses {
  const known = new WeakMap<ColdEntry, TenantInfo>();
  /** `entries` must be from before the read. */
  const remember = (infos: readonly TenantInfo[], entries: ReadonlyMap<TenantId, ColdEntry | undefined>) => {
    for (const info of infos) {
      const entry = entries.get(info.tenantId);
      if (entry !== undefined && isSettled(info, entry)) known.set(entry, info);
    }
    return infos;
  };
  const among: TenantStatuses['among'] = async ids => {
    const entries = new Map(ids.map(id => [id, view.entries.get(id)]));
    return remember(await source.tenantsAmong(ids), entries);
  };
  const all: TenantStatuses['all'] = async () => {
    const { head, entries } = view;
    const reused = new Map<TenantId, TenantInfo>();
    const unknown = new Map<TenantId, ColdEntry>();
    const failing = new Set(
      Object.entries(head?.archives ?? {}).flatMap(([key, { problem }]) => (problem === null ? [] : key)),
    );
    for (const entry of entries.values()) {
      if (head === null || owesStandbyCheck(entry, head)) continue;
      if (failing.size > 0 && entry.role === 'PRIMARY' && failing.delete(watermarkKeyOf(entry) ?? ''))
        continue;
      const info = known.get(entry);
      if (info === undefined) unknown.set(entry.id, entry);
      else reused.set(entry.id, archives?.withObstacle(info, entry) ?? info);
    }
    const fresh = remember(await source.tenantsExcept(new Set(reused.keys())), unknown);
    return [...reused.values(), ...fresh];
  };
  return { all, among };
}
