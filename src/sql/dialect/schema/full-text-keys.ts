/**
 * FULLTEXT keys and MATCH … AGAINST. A key is an empty index, which records its columns and keeps VACUUM from
 * changing row ids, and a hidden FTS5 table that triggers fill. All of it is plain SQLite, so other programs
 * keep the search index current.
 */
import { ObError } from '../../../base/errors.ts';
import { declarationComment } from '../../../base/stored-schema.ts';
import { fullTextSuffix } from '../../../base/virtual-table.ts';
import { functionPrefix } from '../../../builtins/functions/definition.ts';
import type { TableKey, TableShape } from '../../plan.ts';
import { type Fragment, quoteName, sql } from '../print/fragment.ts';

export const searchTable = (table: string, key: string): string =>
  quoteName(`${table}$${key}${fullTextSuffix}`);

export const fullTextKeys = ({ keys }: TableShape): readonly TableKey[] =>
  keys.filter(key => key.fullText === true);

const namesOf = ({ columns }: TableKey): readonly string[] => columns.map(({ name }) => name ?? '');

const events = ['insert', 'update', 'delete'] as const;
const triggerName = (table: string, key: string, event: string): string =>
  quoteName(`${table}$${key}${fullTextSuffix} ${event}`);

function triggers(
  table: string,
  key: string,
  columns: readonly string[],
  ifNotExists = '',
): readonly string[] {
  const [rows, search, names] = [quoteName(table), searchTable(table, key), columns.map(quoteName)];
  const values = (version: string, after = ''): string =>
    ['rowid', ...names].map(name => `${version}.${name}${after}`).join(', ');
  const remove = (version: string): string => `DELETE FROM ${search} WHERE rowid = ${version}.rowid;`;
  const add = `${remove('NEW')} INSERT INTO ${search} (rowid, ${columns.map((_, at) => `c${at}`).join(', ')}) VALUES (${values('NEW')});`;
  // REPLACE deletes rows without firing a trigger. Their entries match no row, and each insert removes those
  // of a random sample.
  const start = `(SELECT (random() & 0x7fffffffffffffff) % max(1, (SELECT max(rowid) FROM ${rows})))`;
  const sample = `SELECT rowid AS id FROM ${search} WHERE rowid >= ${start} ORDER BY rowid LIMIT 8`;
  const sweep = `DELETE FROM ${search} WHERE rowid IN (SELECT sample.id FROM (${sample}) AS sample WHERE NOT EXISTS (SELECT 1 FROM ${rows} AS kept WHERE kept.rowid = sample.id));`;
  const bodies = {
    insert: `BEGIN ${add} ${sweep} END`,
    update: `WHEN (${values('NEW', ' COLLATE BINARY')}) IS NOT (${values('OLD')}) BEGIN ${remove('OLD')} ${add} END`,
    delete: `BEGIN ${remove('OLD')} END`,
  };
  return events.map(
    event =>
      `CREATE TRIGGER ${ifNotExists}${triggerName(table, key, event)} AFTER ${event.toUpperCase()} ON ${rows} ${bodies[event]}`,
  );
}

/** `ifNotExists`: those words and a space, or ''. */
export function createFullTextSql(
  table: string,
  key: string,
  columns: readonly string[],
  ifNotExists: string,
): readonly string[] {
  const [search, names] = [searchTable(table, key), columns.map(quoteName).join(', ')];
  const fields = columns.map((_, at) => `c${at}`).join(', ');
  return [
    `CREATE INDEX ${ifNotExists}${quoteName(`${table}$${key}`)} ON ${quoteName(table)} (${declarationComment({ fullText: true })} ${names}) WHERE 0`,
    `CREATE VIRTUAL TABLE ${ifNotExists}${search} USING fts5(${fields}, tokenize = "unicode61 remove_diacritics 2 tokenchars '_'")`,
    `REPLACE INTO ${search} (rowid, ${fields}) SELECT rowid, ${names} FROM ${quoteName(table)}`,
    ...triggers(table, key, columns, ifNotExists),
  ];
}

const dropTriggers = (table: string, key: string): readonly string[] =>
  events.map(event => `DROP TRIGGER ${triggerName(table, key, event)}`);

/** Drops all of the key but its empty index. */
export const dropSearchSql = (table: string, key: string): readonly string[] => [
  ...dropTriggers(table, key),
  `DROP TABLE ${searchTable(table, key)}`,
];

/** Renames the search table and the triggers of a key, once its table has the name `newTable`. */
export const renameSearchSql = (
  table: string,
  key: TableKey,
  newTable: string,
  newKey = key.name,
): readonly string[] => [
  ...dropTriggers(table, key.name),
  `ALTER TABLE ${searchTable(table, key.name)} RENAME TO ${searchTable(newTable, newKey)}`,
  ...triggers(newTable, newKey, namesOf(key)),
];

/**
 * Returns the relevance of the row of `alias` (0 without a match), or with `asCondition` only whether it
 * matches. `isStored`: the text is for the schema, where it calls only `text_query`.
 * Throws OBS_SQL_NO_FULL_TEXT_KEY.
 */
export function matchSql(
  shape: TableShape,
  alias: string,
  columns: readonly string[],
  query: Fragment,
  isBoolean: boolean,
  asCondition: boolean,
  isStored: boolean,
): Fragment {
  const sorted = (names: readonly string[]): string =>
    JSON.stringify(names.map(name => name.toLowerCase()).toSorted());
  const key = fullTextKeys(shape).find(other => sorted(namesOf(other)) === sorted(columns));
  if (key === undefined) throw new ObError('OBS_SQL_NO_FULL_TEXT_KEY');
  const search = searchTable(shape.name, key.name);
  const fields = key.columns.map((_, at) => `c${at}`).join(', ');
  const filter =
    isBoolean && !isStored
      ? sql` AND (NOT ${functionPrefix}text_query_is_wide(${query}) OR ${functionPrefix}text_matches(${query}, ${fields}))`
      : [];
  const mode = !isBoolean ? '0' : isStored ? '1' : '2';
  const matches = sql`FROM ${search} WHERE ${search} MATCH ${functionPrefix}text_query(${query}, ${mode})${filter}`;
  if (asCondition) return sql`(${alias}.rowid IN (SELECT rowid ${matches}))`;
  return sql`ifnull((WITH "$matches" AS MATERIALIZED (SELECT rowid AS id, -rank AS score ${matches}) SELECT score FROM "$matches" WHERE id = ${alias}.rowid), 0.0)`;
}
