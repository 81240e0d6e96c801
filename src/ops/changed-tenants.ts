/**
 * Decides which tenants' data differs from what it was when a cursor was issued. Pure. Must never leave one
 * out; where that cannot be told, the tenant is listed, or the cursor stays.
 *
 * A tenant's SCNs are the same at all its sites, and only commits advance its `changeScn`. At the site that
 * issued the cursor, comparing the two is usually enough. The other site may lack commits that the cursor
 * covers, and may have made its own with lower SCNs after a failover.
 *
 * A restart may have been from an older disk, and a role change may have brought commits that another primary
 * made before the cursor. An old SCN proves nothing then, so only an exact match with the cursor counts.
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
  /** A key of the other tenants and their changes. */
  readonly rest: string;
  /** The key of the server that issued it, and `SiteTenants.startTime` there. */
  readonly server: string;
  readonly startTime: number;
  /** Of the tenants' role epochs. */
  readonly epochs: { readonly sum: number; readonly min: number; readonly max: number };
}

export interface SiteTenants {
  readonly id: string;
  /** From before the tenants were read. */
  readonly time: number;
  /** The id of the server that has read them. */
  readonly server: string;
  /** When a server of the site last started. */
  readonly startTime: number;
  readonly tenants: readonly TenantInfo[];
}

const keyLength = 12;
const keyOf = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, keyLength);
const tenantKey = ({ name, incarnation }: TenantInfo): string => keyOf(`${name} ${incarnation}`);
const changeOf = ({ changeScn, log }: TenantInfo): number => changeScn ?? log.endScn;
const membersKey = (tenants: readonly TenantInfo[]): string => keyOf(tenants.map(tenantKey).sort().join());
const restKey = (tenants: readonly TenantInfo[]): string =>
  keyOf(
    tenants
      .map(info => `${tenantKey(info)} ${changeOf(info)}`)
      .sort()
      .join(),
  );

const epochsOf = (tenants: readonly TenantInfo[]): Cursor['epochs'] =>
  tenants.reduce(
    ({ sum, min, max }, { roleEpoch }) => ({
      sum: sum + roleEpoch,
      min: Math.min(min, roleEpoch),
      max: Math.max(max, roleEpoch),
    }),
    { sum: 0, min: Number(tenants[0]?.roleEpoch ?? 0), max: 0 },
  );

function cursorText(cursor: Cursor): string {
  const { site, members, rest, server, count, lastId, time, upTo, others, startTime, epochs } = cursor;
  const numbers = [count, lastId, time, upTo, others, startTime, epochs.sum, epochs.min, epochs.max];
  const latest = cursor.latest.entries().map(([key, scn]) => key + scn.toString(36));
  return ['c1', site, members, rest, server, ...numbers.map(each => each.toString(36)), ...latest].join('-');
}

/** The operation's schema has checked the form. */
function parseCursor(text: string): Cursor {
  const [, site = '', members = '', rest = '', server = '', ...fields] = text.split('-');
  const numbers = fields.slice(0, 9).map(each => Number.parseInt(each, 36));
  const [count = 0, lastId = 0, time = 0, upTo = 0, others = 0, startTime = 0, sum = 0, min = 0, max = 0] =
    numbers;
  const latest = fields
    .slice(numbers.length)
    .map(each => [each.slice(0, keyLength), Number.parseInt(each.slice(keyLength), 36)] as const);
  const keys = { site, members, rest, server, latest: new Map(latest) };
  return { ...keys, count, lastId, time, upTo, others, startTime, epochs: { sum, min, max } };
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

/** The covered tenants that may differ although their last change is old. */
function doubtfulAmong(covered: readonly TenantInfo[], cursor: Cursor, now: SiteTenants): TenantInfo[] {
  const seenOf = (info: TenantInfo): number | undefined => cursor.latest.get(tenantKey(info));
  const rest = covered.filter(info => seenOf(info) === undefined);
  if (restKey(rest) === cursor.rest) return [];
  const isSameSite = cursor.site === keyOf(now.id);
  const hasRestarted =
    cursor.server === keyOf(now.server) ? now.startTime !== cursor.startTime : now.startTime > cursor.time;
  // A machine can return to a snapshot of its memory too, without a restart.
  const hasGoneBack = isSameSite && covered.some(info => changeOf(info) < (seenOf(info) ?? 0));
  if (hasRestarted || hasGoneBack) return rest;
  // Each tenant that is gone has lowered the sum by at most the highest epoch.
  const { sum, min, max } = cursor.epochs;
  if (epochsOf(covered).sum <= sum - (cursor.count - covered.length) * max) return [];
  // A primary that has opened the very next epoch has its own record of a failover.
  return rest.filter(({ role, roleEpoch, roleChange }) =>
    role === 'PRIMARY'
      ? roleEpoch > min + 1 && (!isSameSite || (roleChange?.time ?? 0) > cursor.time)
      : roleEpoch > min,
  );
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

function cursorOf({ id, server, startTime, time, tenants }: SiteTenants): Cursor {
  const changes = tenants
    .map(info => ({ info, scn: Math.min(changeOf(info), info.readableScn) }))
    .sort((one, other) => other.scn - one.scn);
  return {
    site: keyOf(id),
    server: keyOf(server),
    startTime,
    epochs: epochsOf(tenants),
    rest: restKey(changes.slice(cursorChangesMax).map(({ info }) => info)),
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

export function changedSince(since: string, now: SiteTenants): ChangedTenants {
  const site = keyOf(now.id);
  const cursor = since === firstCursor ? null : parseCursor(since);
  const living = now.tenants.filter(({ status }) => status !== 'DROPPING');
  const { known = [], others = [] } = Object.groupBy(living, info => (isKnown(info) ? 'known' : 'others'));
  const copies = cursor === null ? [] : coveredBy(cursor, site, living);
  const covered = new Set(copies).difference(new Set(cursor && doubtfulAmong(copies, cursor, now)));
  const unknown = others.map(({ name }) => name).sort();
  const changed = known.filter(
    info => cursor === null || !covered.has(info) || hasChanged(info, cursor, cursor.site === site),
  );
  return {
    tenants: changed.map(({ name }) => name).sort(),
    cursor: unknown.length > 0 ? since : cursorText(cursorOf({ ...now, tenants: known })),
    unknown,
  };
}
