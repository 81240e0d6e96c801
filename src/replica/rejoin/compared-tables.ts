/** Lists the tables of two attached databases, and tells whether a table has the same rows in both. */
import type Database from 'better-sqlite3';
import { backquoted } from '../../base/sqlite-script.ts';
import { isVectorChunksSql, virtualTableOf } from '../../base/virtual-table.ts';
import { rowidNameOf } from '../../tenant/rowid-links.ts';
import type { SchemaObject } from './schema-changes.ts';

export interface ComparedTable {
  readonly name: string;
  readonly sql: string;
  readonly type: 'table' | 'virtual' | 'shadow';
  readonly hasRowid: boolean;
  /** The name of an implicit row id that counts as the table's key, because a virtual table refers to it. */
  readonly keptRowid?: string | undefined;
}

export interface TableColumn {
  readonly name: string;
  readonly type: string;
  readonly pk: number;
  /** The expression of its default. */
  readonly initial: string | null;
}

export const isInternal = ({ name }: ComparedTable): boolean => name.startsWith('__obs_');

/** The user's objects, in the order of their creation. */
export const schemaOf = (db: Database.Database, schema: string): SchemaObject[] =>
  db
    .prepare<[], SchemaObject>(
      `SELECT type, name, tbl_name AS "table", sql FROM ${schema}.sqlite_schema
       WHERE sql NOT NULL AND tbl_name NOT GLOB 'sqlite_*' AND tbl_name NOT GLOB '__obs_*'
       AND tbl_name NOT IN (SELECT name FROM pragma_table_list WHERE schema = '${schema}' AND type = 'shadow')
       AND NOT ${isVectorChunksSql('tbl_name', schema)} ORDER BY rowid`,
    )
    .all();

export const tablesOf = (db: Database.Database, schema: string): ComparedTable[] =>
  db
    .prepare<[], Omit<ComparedTable, 'hasRowid'> & { wr: number }>(
      `SELECT name, iif(${isVectorChunksSql('name', schema)}, 'shadow', l.type) AS type, wr, sql
       FROM pragma_table_list AS l JOIN ${schema}.sqlite_schema AS s USING (name)
       WHERE schema = '${schema}' AND s.type = 'table' AND name NOT GLOB 'sqlite_*' ORDER BY name`,
    )
    .all()
    .map(({ wr, ...table }) => ({ ...table, hasRowid: wr === 0 }));

/** The columns that an INSERT names. It is empty if `schema` lacks the table. */
export function columnsOf(db: Database.Database, schema: string, table: ComparedTable): TableColumn[] {
  const columns = db
    .prepare<[string, string], TableColumn>(
      'SELECT name, type, pk, dflt_value AS initial FROM pragma_table_info(?, ?)',
    )
    .all(table.name, schema);
  if (columns.length === 0) return columns;
  const hidden = (name: string, pk: number): TableColumn => ({ name, type: 'INTEGER', pk, initial: null });
  if (table.keptRowid !== undefined)
    return [hidden(table.keptRowid, 1), ...columns.map(column => ({ ...column, pk: 0 }))];
  const virtual = virtualTableOf(table.sql);
  if (virtual === null) return columns;
  // The first column of an R*Tree or a `vec0` table is its key.
  if (/^(rtree|vec0)/.test(virtual.module))
    return columns.map((column, at) => ({ ...column, pk: Number(at === 0) }));
  const language = virtual.options.get('languageid');
  return [hidden('rowid', 1), ...columns, ...(language === undefined ? [] : [hidden(language, 0)])];
}

/** False proves that a virtual table is the same in both. Its shadow tables are faster to read than it is. */
export const hasOtherShadows = (
  db: Database.Database,
  { name }: ComparedTable,
  tables: readonly ComparedTable[],
  other: string,
): boolean =>
  tables.some(
    each => each.type === 'shadow' && each.name.startsWith(`${name}_`) && !hasSameRows(db, each, other),
  );

/**
 * Whether `main` and `other` have the same values, with their types, equally often. Only rows that differ
 * from the one in the same place are sorted.
 */
export function hasSameRows(db: Database.Database, table: ComparedTable, other: string): boolean {
  const [columns, others] = [columnsOf(db, 'main', table), columnsOf(db, other, table)];
  const target = backquoted(table.name);
  const isEmptyIn = (schema: string): boolean =>
    db.prepare(`SELECT 1 FROM ${schema}.${target}`).get() === undefined;
  if (columns.length === 0 || others.length === 0) return isEmptyIn(columns.length === 0 ? other : 'main');
  const names = columns.map(({ name }) => backquoted(name));
  if (names.length !== others.length || others.some(({ name }) => !names.includes(backquoted(name))))
    return false;
  const rowid = table.type !== 'virtual' && table.hasRowid ? rowidNameOf(db, table.name) : undefined;
  const place = rowid === undefined ? names.filter((_, at) => (columns[at]?.pk ?? 0) > 0) : [rowid];
  const differs = names.map(name => isChangedSql(`a.${name}`, `b.${name}`));
  const isSame = [...place.map(name => `b.${name} = a.${name}`), `NOT ${anyOf(differs)}`].join(' AND ');
  // `quote` ends a text at a zero byte. Several levels keep the expression within SQLite's limits.
  const cells = names.map(name => `iif(typeof(a.${name}) = 'text', 't' || hex(a.${name}), quote(a.${name}))`);
  const groups = Object.values(Object.groupBy(cells, (_, at) => at >> 6));
  const row = `concat_ws(',', ${groups.map(group => `concat_ws(',', ${String(group)})`).join()})`;
  const onlyIn = (one: string, another: string, sign: number): string =>
    `SELECT ${row} AS cells, ${sign} AS sign FROM ${one}.${target} AS a
     WHERE NOT EXISTS (SELECT 1 FROM ${another}.${target} AS b WHERE ${isSame})`;
  const unmatched = `${onlyIn('main', other, 1)} UNION ALL ${onlyIn(other, 'main', -1)}`;
  // A row with a key has no equal in another place.
  const isPlacedByKey = rowid === undefined || table.keptRowid !== undefined || table.type === 'shadow';
  const query = isPlacedByKey
    ? unmatched
    : `SELECT 1 FROM (${unmatched}) GROUP BY cells HAVING sum(sign) <> 0`;
  return db.prepare(query).get() === undefined;
}

export const isChangedSql = (old: string, now: string): string =>
  `(${now} IS NOT ${old} COLLATE BINARY OR typeof(${now}) <> typeof(${old}))`;

/** A list is flat, whereas a chain of OR is too deep for SQLite in a wide table. */
export const anyOf = (conditions: readonly string[]): string => `1 IN (${conditions.join(', ')})`;
