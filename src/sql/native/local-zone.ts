/**
 * The zone of the modifiers 'localtime' and 'utc', replicated in the hidden table `__obs_local_zone`. A
 * tenant takes that of its primary's server when it first uses them, and so keeps its meaning at every other
 * site. `tenant/worker/local-time.ts` applies it.
 */
import type { Cell } from '../../base/cell.ts';
import { ObError, unlessFailed } from '../../base/errors.ts';
import { tokenName } from '../../base/sqlite-script.ts';
import { isTimeZone } from '../../builtins/values/time-zones.ts';
import type { TenantEngine } from '../../tenant/engine.ts';
import type { TenantAccess } from '../directory.ts';
import { firstRow, withInternalSession, writeInternally } from '../internal-session.ts';
import { checkSqliteSize } from '../statement-size.ts';
import { type Call, callsIn, type Nodes, tokenTree } from './token-tree.ts';

export const localZoneVariable = 'ob_local_time_zone';

const dateFunctions = /^(date|time|datetime|julianday|unixepoch|strftime)$/;
const zoneModifier = /^(localtime|utc)$/i;

/** An offset, or a name of the IANA database. */
export const isZone = (name: string): boolean =>
  /^[\w/:+-]{1,64}$/.test(name) && !/^system$/i.test(name) && isTimeZone(name);

/** Throws OBS_SQL_VARIABLE. */
export function parseLocalZone(value: Cell): string {
  const name = String(value);
  if (isZone(name)) return name;
  throw new ObError('OBS_SQL_VARIABLE', { name: localZoneVariable, value: name.slice(0, 64) });
}

/** Undefined if it has no name, as for a TZ with POSIX rules. */
export function zoneOfProcess(): string | undefined {
  const name: string | undefined = new Intl.DateTimeFormat().resolvedOptions().timeZone;
  return name !== undefined && isZone(name) ? name : undefined;
}

const hasString = (sql: string, nodes: Nodes, pattern: RegExp): boolean =>
  nodes.some(node =>
    node.inside === undefined
      ? node.text === "'" && pattern.test(tokenName(sql, node))
      : hasString(sql, node.inside, pattern),
  );

const callsWith = (sql: string, nodes: Nodes, pattern: RegExp): Call[] =>
  callsIn(nodes, dateFunctions).filter(({ list }) => hasString(sql, [list], pattern));

export function usesLocalTime(sql: string, parameters: readonly Cell[] = []): boolean {
  if (!/(date|time|day|epoch)\s*[(/-]/i.test(sql)) return false;
  const isBound = parameters.some(value => typeof value === 'string' && zoneModifier.test(value));
  if (!isBound && !/'(localtime|utc)'/i.test(sql)) return false;
  checkSqliteSize(sql);
  const tree = tokenTree(sql);
  return isBound
    ? callsIn(tree, dateFunctions).some(({ args }) => args.length > 1)
    : callsWith(sql, tree, zoneModifier).length > 0;
}

/**
 * SQLite refuses an index or a generated column that depends on the clock or the zone, but cannot see that in
 * the functions of a tenant with a zone. Throws OBS_SQL_NOT_SUPPORTED.
 */
export function refuseStoredClock(sql: string): void {
  if (!/'(now|localtime|utc)'/i.test(sql)) return;
  const tree = tokenTree(sql);
  const kind = tree.find(({ text }) => /^(index|table|view|trigger)$/.test(text))?.text;
  const columns = tree[0]?.text === 'alter' ? tree : (tree.find(({ inside }) => inside)?.inside ?? []);
  const isCopy = tree[0]?.text === 'create' && tree.some(({ text }) => text === 'as');
  const generated =
    kind === 'table' && !isCopy ? columns.filter((_, at) => columns[at - 1]?.text === 'as') : [];
  if (callsWith(sql, kind === 'index' ? tree : generated, /^(now|localtime|utc)$/).length > 0)
    throw new ObError('OBS_SQL_NOT_SUPPORTED', {
      what: "'now', 'localtime' or 'utc' in an index or a generated column, as in SQLite",
    });
}

/** `zone` must be valid. */
export const createZoneSql = (zone: string): string =>
  `CREATE TABLE IF NOT EXISTS __obs_local_zone AS SELECT '${zone}' AS name`;

/** The table is replaced, because connections read it after a schema change. */
export const storeLocalZone = (engine: TenantEngine, zone: string): Promise<void> =>
  writeInternally(engine, async session => {
    await firstRow(session, 'DROP TABLE IF EXISTS __obs_local_zone');
    await firstRow(session, createZoneSql(zone));
  });

/** A condition on a row of `sqlite_schema`. */
export const mentionsModifierSql = "sql LIKE '%''localtime''%' OR sql LIKE '%''utc''%'";

/** `isNeeded`: the tenant has no zone, although its schema uses one. */
export const readLocalZone = (engine: TenantEngine): Promise<{ zone?: string; isNeeded: boolean }> =>
  withInternalSession(engine, { weak: true }, async session => {
    const [isStored, definitions] = await firstRow(
      session,
      `SELECT sum(name = '__obs_local_zone'), group_concat(sql, char(10)) FILTER (WHERE ${mentionsModifierSql}) FROM sqlite_schema`,
    );
    if (isStored !== 1) return { isNeeded: usesLocalTime(String(definitions)) };
    const [zone] = await firstRow(session, 'SELECT name FROM __obs_local_zone');
    return { zone: String(zone), isNeeded: false };
  });

/** The commits that are under way. Each ends after the transaction that holds the tenant's writer. */
const commits = new WeakMap<TenantEngine, Promise<unknown>>();

/**
 * Gives a tenant without a zone that of this server. Undefined if this server cannot. Until the commit,
 * SQLite uses the same zone anyway, so a session that may hold the writer need not wait for it.
 */
export function takeZoneOfServer(tenant: TenantAccess): Promise<unknown> | undefined {
  const { engine } = tenant;
  const zone = zoneOfProcess();
  if (zone === undefined || !tenant.writable()) return undefined;
  // After a failure, the next use tries again.
  const commit = (): Promise<unknown> =>
    unlessFailed(writeInternally(engine, session => firstRow(session, createZoneSql(zone))));
  if (!commits.has(engine))
    commits.set(
      engine,
      commit().finally(() => commits.delete(engine)),
    );
  return commits.get(engine);
}

/** For a statement that uses the zone. Returns it if it is stored. Throws OBS_SQL_NO_LOCAL_ZONE. */
export async function requireLocalZone(tenant: TenantAccess): Promise<string | undefined> {
  const { zone } = await readLocalZone(tenant.engine);
  if (zone !== undefined) return zone;
  // A server that is about to lead can store it.
  await tenant.admit()?.catch(() => undefined);
  if (takeZoneOfServer(tenant) === undefined)
    throw new ObError('OBS_SQL_NO_LOCAL_ZONE', { tenant: tenant.name });
  return undefined;
}
