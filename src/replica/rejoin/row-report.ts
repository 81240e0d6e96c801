/**
 * Writes the changes between two SQLite files as a script of one transaction. The script chooses the SQLite
 * dialect, in which a literal is stored as it is, so it serves the tenants of both dialects.
 */
import Database from 'better-sqlite3';
import { backquoted } from '../../base/sqlite-script.ts';
import { isVectorChunksSql, storesRows, virtualTableOf } from '../../base/virtual-table.ts';
import { SqlConnection } from '../../tenant/worker/sql-connection.ts';
import { comment, failIf, textLiteral } from './report-text.ts';
import { SchemaChanges, type SchemaObject } from './schema-changes.ts';
import { type ComparedTable, TableChanges } from './table-changes.ts';

export interface ReportOrder {
  readonly before: string;
  readonly after: string;
  /**
   * False if `before` is not an ancestor of `after`: the row changes could undo newer work, and are commented
   * out.
   */
  readonly isExact: boolean;
}

const repeatedWrites = `Some of these changes came through a proxy. If the failover was certified to lose no acknowledged
commit, the proxy may have run them again at the new primary, possibly with other ids. Do not apply them twice.`;

/** The script has the rows that a cascade changed, and is not ordered by foreign keys. */
const opening = [
  "SET ob_sql_dialect = 'sqlite';",
  'SET NAMES utf8mb4;',
  'SET foreign_key_checks = 0;',
  'BEGIN;',
];

/** Calls `write` with each line of the report, and returns the number of changed rows. */
export function reportRows({ before, after, isExact }: ReportOrder, write: (line: string) => void): number {
  const db = SqlConnection.openReader(after).connection;
  try {
    db.prepare('ATTACH ? AS base').run(before);
    const schema = new SchemaChanges(schemaOf(db, 'base'), schemaOf(db, 'main'), isExact);
    const { changed, internal, indexes } = changedTables(db, schema);
    if (internal.some(({ name }) => name === '__obs_outcome')) write(comment(repeatedWrites));
    for (const table of internal)
      write(comment(`${writeChanges(db, table, () => {})} rows differ in the internal table ${table.name}`));
    const around = schema.around(changed.map(({ name }) => name));
    for (const line of [...schema.notes, ...opening, ...around.before]) write(line);
    let changedRows = 0;
    for (const table of changed)
      changedRows += writeChanges(db, table, statement => write(isExact ? statement : comment(statement)));
    const checks = changed.length === 0 ? [] : keyChecks(db, changed);
    for (const line of [...indexes.map(rebuild), ...around.after, ...checks, 'COMMIT;']) write(line);
    return changedRows;
  } finally {
    db.close();
  }
}

const schemaOf = (db: Database.Database, schema: string): SchemaObject[] =>
  db
    .prepare<[], SchemaObject>(
      `SELECT type, name, tbl_name AS "table", sql FROM ${schema}.sqlite_schema
       WHERE sql NOT NULL AND tbl_name NOT GLOB 'sqlite_*' AND tbl_name NOT GLOB '__obs_*'
       AND tbl_name NOT IN (SELECT name FROM pragma_table_list WHERE schema = '${schema}' AND type = 'shadow')
       AND NOT ${isVectorChunksSql('tbl_name', schema)} ORDER BY rowid`,
    )
    .all();

/**
 * `indexes` are the full-text tables without rows of their own that have changed, and that no trigger fills,
 * and the `vec0` tables whose values a literal cannot restore.
 */
function changedTables(
  db: Database.Database,
  schema: SchemaChanges,
): Record<'changed' | 'internal' | 'indexes', ComparedTable[]> {
  const tables = db
    .prepare<[], { name: string; type: string; wr: number; sql: string }>(
      `SELECT name, iif(${isVectorChunksSql('name')}, 'shadow', l.type) AS type, wr, sql
       FROM pragma_table_list AS l JOIN main.sqlite_schema AS s USING (name)
       WHERE schema = 'main' AND s.type = 'table' AND name NOT GLOB 'sqlite_*' ORDER BY name`,
    )
    .all()
    .map(({ wr, ...table }) => ({ ...table, isVirtual: table.type === 'virtual', hasRowid: wr === 0 }));
  const differs = (table: ComparedTable): boolean => !new TableChanges(db, table).isEmpty;
  const ordinary = tables.filter(({ type }) => type === 'table').filter(differs);
  const virtual = tables.filter(
    ({ name, isVirtual }) =>
      isVirtual &&
      !schema.filledByTriggers.has(name.toLowerCase()) &&
      tables.some(each => each.type === 'shadow' && each.name.startsWith(`${name}_`) && differs(each)),
  );
  const isInternal = ({ name }: ComparedTable): boolean => name.startsWith('__obs_');
  const isIndex = ({ sql }: ComparedTable): boolean => {
    const table = virtualTableOf(sql);
    return table !== null && (table.options.has('content') || !storesRows(table));
  };
  return {
    changed: [...ordinary.filter(each => !isInternal(each)), ...virtual.filter(each => !isIndex(each))],
    internal: ordinary.filter(isInternal),
    indexes: virtual.filter(isIndex),
  };
}

function writeChanges(db: Database.Database, table: ComparedTable, write: (line: string) => void): number {
  const statements = new TableChanges(db, table).statements();
  for (let next = statements.next(); ; next = statements.next()) {
    if (next.done === true) return next.value;
    write(next.value);
  }
}

function rebuild({ name, sql }: ComparedTable): string {
  const table = virtualTableOf(sql);
  if (table?.module === 'vec0')
    return comment(
      `The vec0 table ${name} has changed too. Its vectors are no floats, so they are not here.`,
    );
  return table !== null && storesRows(table)
    ? `INSERT INTO ${backquoted(name)} (${backquoted(name)}) VALUES ('rebuild');`
    : comment(`The full-text table ${name} has changed too. It stores no text, so its changes are not here.`);
}

/**
 * The new primary may have deleted the parent of a lost row, or added a child to a parent that the script
 * deletes. A table that had rows without a parent anyway is not checked.
 */
function keyChecks(db: Database.Database, changed: readonly ComparedTable[]): string[] {
  const children = db
    .prepare<[string], string>(
      `SELECT DISTINCT t.name FROM main.sqlite_schema AS t JOIN pragma_foreign_key_list(t.name, 'main') AS k
       JOIN json_each(?) AS c ON c.value COLLATE NOCASE IN (t.name, k."table") WHERE t.type = 'table'
       AND NOT EXISTS (SELECT 1 FROM main.sqlite_schema WHERE name = '__obs_foreign_keys_off')`,
    )
    .pluck()
    .all(JSON.stringify(changed.map(({ name }) => name)));
  return children.flatMap(name => {
    const orphans = `SELECT 1 FROM pragma_foreign_key_check(${textLiteral(name)})`;
    const message = `rows of ${name} would have no parent; correct them in this script`;
    return findsNothing(db, orphans) ? failIf(`EXISTS (${orphans})`, message) : [];
  });
}

/** False also if SQLite cannot check a key, because its parent has no unique index. */
function findsNothing(db: Database.Database, query: string): boolean {
  try {
    return db.prepare(query).get() === undefined;
  } catch (error) {
    if (error instanceof Database.SqliteError && error.code.startsWith('SQLITE_ERROR')) return false;
    throw error;
  }
}
