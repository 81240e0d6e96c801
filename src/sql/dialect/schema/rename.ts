/**
 * Renames tables. SQLite would make views and triggers follow the table, while MySQL's keep the name, so that
 * they read the new table after a swap. They are therefore dropped before the rename and restored after it.
 * Those of the SQLite dialect follow the table.
 */
import { sqliteTokens, tokenName, triggerHead, withTableRenamed } from '../../../base/sqlite-script.ts';
import { declarationOf } from '../../../base/stored-schema.ts';
import type { AlterPlan, SchemaQuery } from '../../plan.ts';
import { viewSource } from '../bind/view-queries.ts';
import { notSupported, type StatementText } from '../lex/statement-text.ts';
import { TokenCursor } from '../lex/token-cursor.ts';
import { quoteName } from '../print/fragment.ts';
import { existingShape, renameTable } from './table-shape.ts';
import { arrangeTriggers, retranslateTriggers, tablesWithTriggers } from './triggers.ts';
import { retranslateDependents } from './views.ts';

interface Dependent {
  readonly type: string;
  readonly name: string;
  readonly sql: string;
}

const mentions = ({ sql }: Dependent, names: ReadonlySet<string>): boolean =>
  [...sqliteTokens(sql)].some(token => token.text !== "'" && names.has(tokenName(sql, token)));

/**
 * The views and triggers of this dialect, and all that name one of those views. They need not name the table:
 * SQLite refuses any rename while one of them lacks a table.
 */
async function dependentsOf(query: SchemaQuery): Promise<Dependent[]> {
  const { rows } = await query(
    "SELECT type, name, sql FROM sqlite_schema WHERE type IN ('view', 'trigger') ORDER BY rowid",
  );
  const all = rows
    .map(row => row.map(String))
    .map(([type = '', name = '', sql = '']) => ({ type, name, sql }));
  const isDeclared = (each: Dependent): boolean =>
    each.type === 'view'
      ? viewSource(each) !== undefined
      : declarationOf(each.sql).trigger !== undefined || /\$step \d+$/.test(each.name);
  const taken = new Set(all.filter(isDeclared));
  for (let size = 0; size < taken.size;) {
    size = taken.size;
    const views = new Set(
      [...taken].flatMap(({ type, name }) => (type === 'view' ? name.toLowerCase() : [])),
    );
    for (const each of all) if (!taken.has(each) && mentions(each, views)) taken.add(each);
  }
  return all.filter(each => taken.has(each));
}

export async function renameKeepingDependents(
  query: SchemaQuery,
  table: string,
  newName: string,
): Promise<void> {
  if ((await existingShape(query, table)).view) throw notSupported('renaming a view; create it again');
  const dependents = await dependentsOf(query);
  for (const { type, name } of dependents.toReversed()) await query(`DROP ${type} ${quoteName(name)}`);
  const shape = await existingShape(query, table);
  for (const sql of renameTable(shape, newName)) await query(sql);
  for (const { type, sql } of dependents) {
    // A trigger moves with its own table, which the update of SET NEW.column names too.
    const isOwn = type === 'trigger' && triggerHead(sql).table === shape.name.toLowerCase();
    await query(isOwn ? withTableRenamed(sql, shape.name, newName) : sql);
  }
  for (const each of await tablesWithTriggers(query)) await arrangeTriggers(query, each);
  await retranslateDependents(query, newName);
  // The triggers of its children name it too.
  await retranslateTriggers(query, shape.name);
}

/** Plans RENAME TABLE a TO b, c TO d. Null for any other statement. */
export function planRename(statement: StatementText): AlterPlan | null {
  const cursor = new TokenCursor(statement);
  if (!cursor.take('rename', 'table')) return null;
  const renames = cursor.list(() => {
    const from = cursor.qualifiedName().name;
    cursor.expect('to');
    return [from, cursor.qualifiedName().name] as const;
  });
  cursor.expectEnd();
  const apply = async (query: SchemaQuery): Promise<void> => {
    for (const [from, to] of renames) await renameKeepingDependents(query, from, to);
  };
  return { kind: 'alter', apply };
}
