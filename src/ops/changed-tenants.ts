/**
 * Decides which tenants' data differs from what it was when a cursor was issued. Pure. Must never leave one
 * out; where that cannot be told, the tenant is listed, or the cursor stays.
 *
 * A tenant's SCNs are the same at all its sites, and only commits advance its `changeScn`. At the site that
 * issued the cursor, comparing the two is enough, because a copy never loses what it has shown. The other
 * site may lack commits that the cursor covers, and may have made its own with lower SCNs after a failover.
 */
import { createHash } from 'node:crypto';
import { type ChangedTenants, cursorChangesMax, firstCursor } from '../api/changed-tenants.ts';
import { isLed } from '../api/status/tenant-state.ts';
import type { TenantInfo } from '../api/tenant-types.ts';

interface Cursor {
  /** The key of the site that issued it. */
  readonly site: string;
  /** The number of its tenants, and a key of them all, by which another site recognizes them. */
  readonly count: number;
  readonly members: string;
  /** A site gives each new copy a higher id, also the one that replaces a reinstated primary. */
  readonly lastId: number;
  /** When it was issued, in microseconds since 1970. */
  readonly time: number;
  /** Every tenant showed all its commits up to this SCN. */
  readonly upTo: number;
  /**
   * The SCNs of the latest changes, by the keys of their tenants. Without them, a change above `upTo` would
   * be listed twice, and one busy tenant would make every other look as if a failover had lost its commits.
   */
  readonly latest: ReadonlyMap<string, number>;
  /** No other tenant showed a later change. */
  readonly others: number;
}

export interface SiteTenants {
  readonly id: string;
  /** From before the tenants were read. */
  readonly time: number;
  readonly tenants: readonly TenantInfo[];
}

const keyLength = 12;
const keyOf = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, keyLength);
const tenantKey = ({ name, incarnation }: TenantInfo): string => keyOf(`${name} ${incarnation}`);
const changeOf = ({ changeScn, log }: TenantInfo): number => changeScn ?? log.endScn;
const membersKey = (tenants: readonly TenantInfo[]): string => keyOf(tenants.map(tenantKey).sort().join());

const cursorText = ({ site, members, count, lastId, time, upTo, others, latest }: Cursor): string =>
  [
    'c1',
    site,
    members,
    ...[count, lastId, time, upTo, others].map(each => each.toString(36)),
    ...latest.entries().map(([key, scn]) => key + scn.toString(36)),
  ].join('-');

/** The operation's schema has checked the form. */
function parseCursor(text: string): Cursor {
  const [, site = '', members = '', ...fields] = text.split('-');
  const [count = 0, lastId = 0, time = 0, upTo = 0, others = 0] = fields
    .slice(0, 5)
    .map(each => Number.parseInt(each, 36));
  const latest = fields
    .slice(5)
    .map(each => [each.slice(0, keyLength), Number.parseInt(each.slice(keyLength), 36)] as const);
  return { site, members, count, lastId, time, upTo, others, latest: new Map(latest) };
}

/**
 * The copies that the cursor covers. Any other may hold any earlier state: that of a restore or a move, or
 * the new history after a failover. If another site's tenants are not found here, it covers none.
 */
function coveredBy(cursor: Cursor, site: string, tenants: readonly TenantInfo[]): readonly TenantInfo[] {
  if (cursor.site === site) return tenants.filter(({ tenantId }) => tenantId <= cursor.lastId);
  const oldest = tenants.toSorted((one, other) => one.createTime - other.createTime).slice(0, cursor.count);
  return membersKey(oldest) === cursor.members ? oldest : [];
}

function hasChanged(info: TenantInfo, cursor: Cursor, isSameSite: boolean): boolean {
  const { createTime, role, roleEpoch, readableScn, failover } = info;
  const [change, seen] = [changeOf(info), cursor.latest.get(tenantKey(info))];
  if (change > Math.max(cursor.upTo, seen ?? 0) || change < (seen ?? 0)) return true;
  const shown = seen ?? cursor.others;
  // A primary that was cut off may have got a commit below `upTo` from its successor.
  if (isSameSite) return change > shown;
  if (createTime > cursor.time) return true;
  if (role !== 'PRIMARY' && readableScn < shown) return true;
  // A cursor that is later than the failover may be from the old primary.
  if (failover === undefined || (failover.time <= cursor.time && failover.epoch !== roleEpoch)) return false;
  const mayHaveLost = failover.isCertified !== true && failover.lostTransactions !== 0;
  return (mayHaveLost && failover.keptScn < shown) || (change > failover.keptScn && change !== seen);
}

function cursorOf(site: string, time: number, tenants: readonly TenantInfo[]): Cursor {
  const changes = tenants
    .map(info => ({ info, scn: Math.min(changeOf(info), info.readableScn) }))
    .sort((one, other) => other.scn - one.scn);
  return {
    site,
    members: membersKey(tenants),
    count: tenants.length,
    lastId: tenants.reduce((last, { tenantId }) => Math.max(last, tenantId), 0),
    time,
    upTo: tenants.reduce((least, { readableScn }) => Math.min(least, readableScn), time),
    latest: new Map(changes.slice(0, cursorChangesMax).map(({ info, scn }) => [tenantKey(info), scn])),
    others: changes[cursorChangesMax]?.scn ?? 0,
  };
}

/** A fenced copy may show commits that the tenant no longer has. */
const isKnown = (info: TenantInfo): boolean => info.status === 'NORMAL' && isLed(info) && !info.fenced;

export function changedSince(since: string, { id, time, tenants }: SiteTenants): ChangedTenants {
  const site = keyOf(id);
  const cursor = since === firstCursor ? null : parseCursor(since);
  const living = tenants.filter(({ status }) => status !== 'DROPPING');
  const { known = [], others = [] } = Object.groupBy(living, info => (isKnown(info) ? 'known' : 'others'));
  const covered = new Set(cursor === null ? [] : coveredBy(cursor, site, living));
  const unknown = others.map(({ name }) => name).sort();
  const changed = known.filter(
    info => cursor === null || !covered.has(info) || hasChanged(info, cursor, cursor.site === site),
  );
  return {
    tenants: changed.map(({ name }) => name).sort(),
    cursor: unknown.length > 0 ? since : cursorText(cursorOf(site, time, known)),
    unknown,
  };
}
