/**
 * Refuses to dump a table whose rows would not restore it. The dialect marks the query with which a dump
 * reads a table, and the check runs in that query's snapshot. A dump of the schema alone is never refused.
 * The searches of rows are limited, because nothing can interrupt them.
 */
import { isUtf8 } from 'node:buffer';
import { ObError } from '../base/errors.ts';
import { doubleQuoted } from '../base/sqlite-script.ts';
import { storedTable } from '../base/stored-schema.ts';
import { isBareIndex, isStored, type VirtualTable, virtualTableOf } from '../base/virtual-table.ts';
import { sampledRowsMax } from './limits.ts';
import type { Connection } from './pages/connection.ts';
import { tablesLinkedByRowid } from './rowid-links.ts';

const markOpening = '/*dump ';

/** The comment before the query. `isWhole`: the query neither filters nor sorts the rows. */
export const dumpMark = (table: string, isWhole: boolean): string =>
  `${markOpening}${Buffer.from(table).toString('hex')} ${isWhole ? 'whole' : 'part'}*/ `;

/** A string that a dump has for a column of this declared type stands for bytes. */
export const holdsBytes = (type: string): boolean => /blob|binary|^float(1bit|8|b?16|32|64)\s*\(/i.test(type);

/** Throws OBS_SQL_NOT_SUPPORTED. */
export function refuseLossyDump(db: Connection, sql: string): void {
  if (!sql.startsWith(markOpening)) return;
  const [hex = '', extent] = sql.slice(markOpening.length, sql.indexOf('*/')).split(' ');
  const table = Buffer.from(hex, 'hex').toString();
  const why =
    whyNotDumpable(db, table) ??
    whyTypesChange(db, table) ??
    whyValuesChange(db, table) ??
    (extent === 'whole' ? undefined : whyOrderMatters(db, table));
  if (why !== undefined)
    throw new ObError('OBS_SQL_NOT_SUPPORTED', {
      what: `a dump of ${table}, because ${why}; use obstandby tenant export`,
    });
}

/** The text is empty if there is no such table. */
const definitionOf = (db: Connection, table: string): { name: string; sql: string } =>
  db
    .prepare<[string], { name: string; sql: string }>(
      "SELECT name, sql FROM sqlite_schema WHERE type = 'table' AND name = ? COLLATE NOCASE",
    )
    .get(table) ?? { name: table, sql: '' };

interface Column {
  readonly name: string;
  readonly type: string;
}

/** The columns whose values the MySQL dialect has not checked. */
function uncheckedColumns(db: Connection, table: string): readonly Column[] {
  const { name, sql } = definitionOf(db, table);
  const virtual = virtualTableOf(sql);
  if (sql === '' || virtual?.module === 'vec0' || (virtual !== null && isBareIndex(virtual))) return [];
  const declared = storedTable(name, sql).columns;
  return db
    .prepare<[string], Column>('SELECT name, type FROM pragma_table_info(?)')
    .all(name)
    .filter(each => declared[each.name]?.isDeclared !== true);
}

/** The MySQL protocol has no infinite number, and a result has only valid text. */
function whyValuesChange(db: Connection, table: string): string | undefined {
  const columns = uncheckedColumns(db, table);
  if (columns.length === 0) return undefined;
  const isUtf8File = db.prepare('PRAGMA encoding').pluck().get() === 'UTF-8';
  const suspects = columns.map(({ name }, at) => {
    const value = doubleQuoted(name);
    const text = `WHEN typeof(${value}) = 'text' AND ${value} GLOB '*[^\t-~]*' THEN CAST(${value} AS BLOB)`;
    return `CASE WHEN typeof(${value}) = 'real' AND abs(${value}) = 9e999 THEN ${value} ${isUtf8File ? text : ''} END AS c${at}`;
  });
  const rows = `SELECT ${suspects.join()} FROM ${doubleQuoted(table)} LIMIT ${sampledRowsMax}`;
  const isSuspect = columns.map((_, at) => `WHEN c${at} NOTNULL THEN 1`);
  const query = `SELECT * FROM (${rows}) WHERE CASE ${isSuspect.join(' ')} END`;
  for (const row of db.prepare<[], (number | Uint8Array | null)[]>(query).raw().iterate())
    for (const [at, value] of row.entries()) {
      const column = `its column ${columns[at]?.name}`;
      if (typeof value === 'number') return `${column} has an infinite number`;
      if (value !== null && !isUtf8(value)) return `${column} has text that is not valid UTF-8`;
    }
  return undefined;
}

/**
 * A dump writes all values of a column as one kind, and 2.0 as 2. Only a column's affinity, or its type in
 * `vec0`, turns them back.
 */
function whyTypesChange(db: Connection, table: string): string | undefined {
  const columns = uncheckedColumns(db, table).filter(
    ({ type }) => /^(any)?$/i.test(type) || holdsBytes(type),
  );
  if (columns.length === 0) return undefined;
  const values = columns.map((column, at) => `${doubleQuoted(column.name)} AS c${at}`);
  const changes = columns.map(({ type }, at) => {
    const kind = `iif(typeof(c${at}) = 'real', 'integer', nullif(typeof(c${at}), 'null'))`;
    return holdsBytes(type)
      ? `max(${kind} <> 'blob')`
      : `min(${kind}) <> max(${kind}) OR max(typeof(c${at}) = 'real' AND c${at} = round(c${at}))`;
  });
  const rows = `SELECT ${values.join()} FROM ${doubleQuoted(table)} LIMIT ${sampledRowsMax}`;
  const found = db.prepare<[], unknown[]>(`SELECT ${changes.join()} FROM (${rows})`).raw().get();
  const column = columns.find((_, at) => Number(found?.[at]) === 1);
  return column && `values of its column ${column.name} would load with another type`;
}

/** A load numbers the rows from 1, in the order of the dump. */
function whyOrderMatters(db: Connection, table: string): string | undefined {
  const dumped = definitionOf(db, table).name;
  const referring = db
    .prepare<[], { name: string; sql: string }>("SELECT name, sql FROM sqlite_schema WHERE type = 'table'")
    .all()
    .find(({ name, sql }) => tablesLinkedByRowid(db, name, sql).some(linked => linked.name === dumped));
  return (
    referring && `${referring.name} refers to its implicit row ids, which WHERE or ORDER BY would change`
  );
}

/** For a virtual table. */
export function whyNotDumpable(db: Connection, table: string): string | undefined {
  const { name, sql } = definitionOf(db, table);
  const virtual = virtualTableOf(sql);
  if (virtual === null || !isStored(virtual)) return undefined;
  const finds = (query: string): boolean => db.prepare(query).get() !== undefined;
  if (virtual.options.get('content') === '') return 'it is a full-text index without content';
  if (virtual.options.has('languageid')) return 'a dump lacks the languages of its rows';
  if (virtual.module === 'fts5' && finds(`SELECT 1 FROM ${doubleQuoted(`${name}_config`)} WHERE k = 'rank'`))
    return 'a dump lacks its ranking function';
  // A load numbers the rows from 1, in the order of the dump.
  const renumbered = tablesLinkedByRowid(db, name, sql).find(({ name: linked, rowid }) => {
    const of = (aggregate: string): string => `(SELECT ${aggregate} FROM ${doubleQuoted(linked)})`;
    const hasGaps = `SELECT 1 WHERE ${of(`min(${rowid})`)} <> 1 OR ${of(`max(${rowid})`)} <> ${of('count(*)')}`;
    return isBareIndex(virtual) || finds(hasGaps);
  });
  if (renumbered !== undefined) return `it refers to the implicit row ids of ${renumbered.name}`;
  return isBareIndex(virtual) && indexesOtherRows(db, name, virtual)
    ? 'it does not index exactly the rows of its content'
    : undefined;
}

/** Reading such an index gives the rows of its content, so a load would index all of these. */
function indexesOtherRows(db: Connection, name: string, { options }: VirtualTable): boolean {
  if (options.get('columnsize') === '0' || options.has('matchinfo')) return false;
  const [sizes, content] = [doubleQuoted(`${name}_docsize`), doubleQuoted(options.get('content') ?? '')];
  const key = doubleQuoted(options.get('content_rowid') ?? 'rowid');
  const query = `SELECT 1 WHERE (SELECT count(*) FROM ${sizes}) <> (SELECT count(*) FROM ${content})
    OR EXISTS (SELECT 1 FROM ${content} AS c WHERE c.${key} NOT IN (SELECT rowid FROM ${sizes}))`;
  return db.prepare(query).get() !== undefined;
}
