/**
 * Lists this site's tenants for the comparisons with its paired sites. The status of a healthy cold tenant is
 * reused until its record or role row changes, so its lag, SCNs and contacts may be old. Whether a standby
 * can use its archive is kept current, and one primary of each failing archive shows that.
 */
import type { TenantInfo } from '../../api/tenant-types.ts';
import type { TenantId } from '../../base/scalars.ts';
import { owesStandbyCheck } from '../../replica/cold/restart-forecast.ts';
import type { ColdView } from '../../replica/cold/view.ts';
import { type ColdEntry, watermarkKeyOf } from '../../sys/cold-record.ts';
import type { StandbyArchives } from './standby-archives.ts';

type List = (except: ReadonlySet<TenantId>) => Promise<readonly TenantInfo[]>;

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

export function comparedTenants(
  view: Pick<ColdView, 'entries' | 'head'>,
  list: List,
  archives?: StandbyArchives,
): () => Promise<readonly TenantInfo[]> {
  const known = new WeakMap<ColdEntry, TenantInfo>();
  return async () => {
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
    const fresh = await list(new Set(reused.keys()));
    for (const info of fresh) {
      const entry = unknown.get(info.tenantId);
      if (entry !== undefined && isSettled(info, entry)) known.set(entry, info);
    }
    return [...reused.values(), ...fresh];
  };
}
