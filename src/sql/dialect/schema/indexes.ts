/**
 * The SQLite indexes of a key. They are named `table$key`, because index names are per table in MySQL and per database in SQLite.
 * A key on a prefix indexes the whole column, so that lookups can use it. If it is unique, a second, hidden index on the prefix
 * enforces that.
 */
import { ObError } from '../../../base/errors.ts';
import { partsOf, storedTable } from '../../../base/stored-schema.ts';
import type { TableShape } from '../../plan.ts';
import { quoteName } from '../print/fragment.ts';
import { prefixIndexSuffix } from './shadow-tables.ts';
import { findKey } from './table-shape.ts';

export interface KeyDefinition {
  readonly name: string | null;
  readonly unique: boolean;
  readonly columns: readonly { readonly name: string; readonly sql: string }[];
}

export const indexName = (table: string, key: string): string => `${table}$${key}`;

const prefixOf = (sql: string): number | undefined => partsOf(`(${sql})`).parts[0]?.declaration.prefix;

export const hasUniquePrefix = (key: KeyDefinition): boolean =>
  key.unique && key.columns.some(({ sql }) => prefixOf(sql) !== undefined);

/** `caseless`: the columns that compare without case. */
export function createKeySql(
  table: string,
  name: string,
  key: KeyDefinition,
  caseless: readonly string[],
  ifNotExists = false,
): readonly string[] {
  const create = (suffix: string, parts: readonly string[]): string =>
    `CREATE ${key.unique ? 'UNIQUE ' : ''}INDEX ${ifNotExists ? 'IF NOT EXISTS ' : ''}${quoteName(indexName(table, name) + suffix)} ON ${quoteName(table)} (${parts.join(', ')})`;
  const whole = create(
    '',
    key.columns.map(({ sql }) => sql),
  );
  if (!hasUniquePrefix(key)) return [whole];
  const prefixes = key.columns.map(({ name: column, sql }) => {
    const length = prefixOf(sql);
    const collation = caseless.some(other => other.toLowerCase() === column.toLowerCase())
      ? ' COLLATE NOCASE'
      : '';
    return length === undefined ? sql : `substr(${quoteName(column)}, 1, ${length})${collation}`;
  });
  return [whole, create(prefixIndexSuffix, prefixes)];
}

export const caselessColumns = ({ name, sql }: TableShape): readonly string[] =>
  Object.entries(storedTable(name, sql).columns).flatMap(([column, { caseless }]) =>
    caseless ? [column] : [],
  );

/** Throws OBS_SQL_NO_SUCH_INDEX, and OBS_SQL_NOT_SUPPORTED for a key that SQLite keeps in the table's definition. */
function indexesOf(shape: TableShape, key: string): TableShape['attached'] {
  const index = findKey(shape, key)?.index;
  if (index === undefined) throw new ObError('OBS_SQL_NO_SUCH_INDEX', { index: key });
  if (index.startsWith('sqlite_autoindex_'))
    throw new ObError('OBS_SQL_NOT_SUPPORTED', {
      what: 'this change of a key that is part of the table definition',
    });
  return shape.attached.filter(
    ({ kind, name }) => kind === 'index' && (name === index || name === index + prefixIndexSuffix),
  );
}

export const dropKeySql = (shape: TableShape, key: string): readonly string[] =>
  indexesOf(shape, key).map(({ name }) => `DROP INDEX ${quoteName(name)}`);

export function renameKeySql(shape: TableShape, from: string, to: string): readonly string[] {
  const renamed = indexesOf(shape, from).map(({ name, sql }) => {
    const index = indexName(shape.name, to) + (name.endsWith(prefixIndexSuffix) ? prefixIndexSuffix : '');
    return sql.replace(/(?<=INDEX )(?:"(?:[^"]|"")+"|\S+)/i, () => quoteName(index));
  });
  return [...dropKeySql(shape, from), ...renamed];
}
