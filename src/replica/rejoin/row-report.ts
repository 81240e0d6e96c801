/**
 * Writes the changes between two SQLite files as a script of one transaction, which it leaves open. The
 * script chooses the SQLite dialect, in which a literal is stored as it is, so it serves the tenants of both
 * dialects.
 */
import Database from 'better-sqlite3';
import { fullTextSuffix, isBareIndex, virtualTableOf } from '../../base/virtual-table.ts';
import { tablesLinkedByRowid } from '../../tenant/rowid-links.ts';
import { SqlConnection } from '../../tenant/worker/sql-connection.ts';
import { type ComparedTable, hasOtherShadows, isInternal, schemaOf, tablesOf } from './compared-tables.ts';
import { comment, failIf, textLiteral } from './report-text.ts';
import { SchemaChanges } from './schema-changes.ts';
import { TableChanges } from './table-changes.ts';

export interface ReportOrder {
  readonly before: string;
  readonly after: string;
  /**
   * False if `before` is not an ancestor of `after`: the row changes could undo newer work, and are commented
   * out.
   */
  readonly isExact: boolean;
}

export interface Report {
  readonly changedRows: number;
  /** The tables that differ between the two files. */
  readonly changed: readonly ComparedTable[];
  /** The tables in which the script updates or deletes rows. */
  readonly edited: ReadonlySet<string>;
  /** The virtual tables, in lower case, that the script leaves to their triggers. */
  readonly filled: ReadonlySet<string>;
  /** By table, the name of the implicit row id that the script keeps. */
  readonly keptRowids: ReadonlyMap<string, string>;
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

export const isIndex = ({ sql }: ComparedTable): boolean => {
  const table = virtualTableOf(sql);
  return table !== null && isBareIndex(table);
};

/**
 * Calls `write` with each line of the report. The triggers of a virtual table go on firing if `mayFill`
 * accepts it, and always for a FULLTEXT key. A full-text index without text gets no statements here.
 */
export function reportRows(
  { before, after, isExact }: ReportOrder,
  mayFill: (table: ComparedTable) => boolean,
  write: (line: string) => void,
): Report {
  const db = SqlConnection.openReader(after).connection;
  try {
    db.prepare('ATTACH ? AS base').run(before);
    const tables = tablesOf(db, 'main');
    const virtual = tables.filter(({ type }) => type === 'virtual');
    const fillable = virtual.filter(table => table.name.endsWith(fullTextSuffix) || mayFill(table));
    const names = new Set(fillable.map(({ name }) => name.toLowerCase()));
    const schema = new SchemaChanges(schemaOf(db, 'base'), schemaOf(db, 'main'), isExact, names);
    const filled = schema.filledByTriggers;
    const isUnfilled = ({ name }: ComparedTable): boolean => !filled.has(name.toLowerCase());
    const linked = virtual.filter(isUnfilled).flatMap(({ name, sql }) => tablesLinkedByRowid(db, name, sql));
    const keptRowids = new Map(linked.map(({ name, rowid }) => [name, rowid]));
    const changed = [
      ...tables
        .filter(({ type }) => type === 'table')
        .map(table => ({ ...table, keptRowid: keptRowids.get(table.name) }))
        .filter(table => !new TableChanges(db, table).isEmpty),
      ...virtual.filter(table => hasOtherShadows(db, table, tables, 'base')),
    ];
    const internal = changed.filter(isInternal);
    const written = changed.filter(table => !isInternal(table) && isUnfilled(table) && !isIndex(table));

    if (internal.some(({ name }) => name === '__obs_outcome')) write(comment(repeatedWrites));
    for (const table of internal)
      write(comment(`${writeChanges(db, table, () => {})} rows differ in the internal table ${table.name}`));
    const around = schema.around(written.map(({ name }) => name));
    for (const line of [...schema.notes, ...opening, ...around.before]) write(line);
    let changedRows = 0;
    const edited = new Set<string>();
    for (const table of written)
      changedRows += writeChanges(db, table, statement => {
        if (!statement.startsWith('INSERT')) edited.add(table.name);
        write(isExact ? statement : comment(statement));
      });
    for (const line of [...around.after, ...keyChecks(db, written)]) write(line);
    return { changedRows, changed, edited, filled, keptRowids };
  } finally {
    db.close();
  }
}

function writeChanges(db: Database.Database, table: ComparedTable, write: (line: string) => void): number {
  const statements = new TableChanges(db, table).statements();
  for (let next = statements.next(); ; next = statements.next()) {
    if (next.done === true) return next.value;
    write(next.value);
  }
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
