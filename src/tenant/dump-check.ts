/**
 * Refuses to dump a table whose rows would not restore it. The dialect marks the query with which a dump
 * reads a table, and the check runs in that query's snapshot. A dump of the schema alone is never refused.
 */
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

/**
 * A dump writes all values of a column as one kind, and 2.0 as 2. Only a column's affinity, or its type in
 * `vec0`, turns them back. The search is limited, because nothing can interrupt it.
 */
function whyTypesChange(db: Connection, table: string): string | undefined {
  const { name, sql } = definitionOf(db, table);
  const virtual = virtualTableOf(sql);
  if (sql === '' || virtual?.module === 'vec0' || (virtual !== null && isBareIndex(virtual)))
    return undefined;
  const declared = storedTable(name, sql).columns;
  const columns = db
    .prepare<[string], { name: string; type: string }>('SELECT name, type FROM pragma_table_info(?)')
    .all(name)
    .filter(each => declared[each.name]?.isDeclared !== true)
    .filter(({ type }) => /^(any)?$/i.test(type) || holdsBytes(type));
  if (columns.length === 0) return undefined;
  const values = columns.map((column, at) => `${doubleQuoted(column.name)} AS c${at}`);
  const changes = columns.map(({ type }, at) => {
    const kind = `iif(typeof(c${at}) = 'real', 'integer', nullif(typeof(c${at}), 'null'))`;
    return holdsBytes(type)
      ? `max(${kind} <> 'blob')`
      : `min(${kind}) <> max(${kind}) OR max(typeof(c${at}) = 'real' AND c${at} = round(c${at}))`;
  });
  const rows = `SELECT ${values.join()} FROM ${doubleQuoted(name)} LIMIT ${sampledRowsMax}`;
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
