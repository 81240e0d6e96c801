/**
 * Makes stored views and triggers nest the JSON of a subquery. A tenant may hold them as they were written,
 * for example after the API's adoption.
 */
import { isObError } from '../../base/errors.ts';
import { doubleQuoted } from '../../base/sqlite-script.ts';
import { declarationOf, isNativeTrigger } from '../../base/stored-schema.ts';
import type { EngineSession } from '../../tenant/engine.ts';
import type { TenantAccess } from '../directory.ts';
import { firstRow, rewriteDefinitions, withInternalSession } from '../internal-session.ts';
import { withNestedJson } from './json-subqueries.ts';

/** A condition on a row of `sqlite_schema`. */
export const mayNestJsonSql = "type IN ('view', 'trigger') AND sql LIKE '%json%select%'";

type Definition = readonly [type: string, name: string, table: string, sql: string];

function nested([type, name, , sql]: Definition): string {
  if (type === 'view' ? declarationOf(sql).source !== undefined : !isNativeTrigger(name, sql)) return sql;
  try {
    return withNestedJson(sql);
  } catch (error) {
    if (isObError(error, 'OBS_SQL_NOT_SUPPORTED')) return sql; // Only its author can say what it means.
    throw error;
  }
}

/** A table's triggers are all created again, because their order decides which fires first. */
async function rewritingSql(session: EngineSession): Promise<string[]> {
  const [list] = await firstRow(
    session,
    `SELECT json_group_array(json_array(type, name, lower(tbl_name), sql) ORDER BY rowid) FROM sqlite_schema
      WHERE type IN ('view', 'trigger') AND lower(tbl_name) IN (SELECT lower(tbl_name) FROM sqlite_schema WHERE ${mayNestJsonSql})`,
  );
  const all = JSON.parse(String(list)) as Definition[];
  const tables = new Set(all.filter(each => nested(each) !== each[3]).map(([, , table]) => table));
  const affected = all.filter(([, , table]) => tables.has(table));
  return [
    ...affected.toReversed().map(([type, name]) => `DROP ${type} ${doubleQuoted(name)}`),
    ...affected.map(nested),
  ];
}

/** Call at login. After a failure, the next one tries again. */
export async function nestStoredJson(tenant: TenantAccess): Promise<void> {
  if ((await withInternalSession(tenant.engine, { weak: true }, rewritingSql)).length === 0) return;
  await rewriteDefinitions(tenant, async session => {
    for (const sql of await rewritingSql(session)) await firstRow(session, sql);
  });
}
