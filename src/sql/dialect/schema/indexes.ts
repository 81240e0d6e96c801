/**
 * The SQLite indexes of a key. They are named `table$key`, because index names are per table in MySQL and per
 * database in SQLite. A key on a prefix indexes the whole column, so that lookups can use it. If it is
 * unique, a second, hidden index on the prefix enforces that. A key with `_ci` columns has a hidden index on
 * their sort keys too, which queries use and an export removes.
 */
import { allWeights, collated, type Weights } from '../../../base/collations.ts';
import { ObError } from '../../../base/errors.ts';
import { replaceTokens } from '../../../base/sqlite-script.ts';
import { declarationComment, partsOf, storedTable } from '../../../base/stored-schema.ts';
import type { TableColumn, TableKey, TableShape } from '../../plan.ts';
import { quoteName } from '../print/fragment.ts';
import { createFullTextSql, dropSearchSql, renameSearchSql } from './full-text-keys.ts';
import { collatedIndexSuffix, prefixIndexSuffix } from './shadow-tables.ts';
import { expressionOfPart, weightsOfExpression } from './table-expressions.ts';
import { findKey } from './table-shape.ts';
import { notSupported, type StatementText } from '../lex/statement-text.ts';
import { sameName } from './table-rebuild.ts';
import { freeKeyName } from './generated-names.ts';

export interface KeyDefinition {
  readonly name: string | null;
  readonly unique: boolean;
  readonly fullText?: boolean;
  /** The key exists only because a foreign key needs one. */
  readonly isImplicit?: boolean;
  readonly columns: readonly {
    readonly name: string;
    readonly sql: string;
    /**
     * The column of an expression such as `LOWER(column)`, which a `_ci` collation compares as that column.
     */
    readonly caseChanged?: string | undefined;
    /** Throws if SQLite may compute another value for the expression than MySQL. */
    readonly mustBeExact?: () => void;
  }[];
}

/** An unnamed unique key of whole columns. */
export const uniqueKeyOn = (names: readonly string[]): KeyDefinition => ({
  name: null,
  unique: true,
  columns: names.map(name => ({ name, sql: quoteName(name) })),
});

export const indexName = (table: string, key: string): string => `${table}$${key}`;

const prefixOf = (sql: string): number | undefined => partsOf(`(${sql})`).parts[0]?.declaration.prefix;

const hasPrefix = (key: KeyDefinition): boolean => key.columns.some(({ sql }) => prefixOf(sql) !== undefined);

/**
 * Refuses the keys that MySQL rejects. With `keepsKeys`, the columns are new and not the keys, so a prefix
 * that no longer fits is not an error.
 */
export function checkKeys(
  statement: StatementText,
  keys: readonly KeyDefinition[],
  columns: readonly Pick<TableColumn, 'name' | 'mysqlType'>[],
  keepsKeys = false,
): void {
  for (const part of keys.flatMap(key => (key.fullText === true ? [] : key.columns))) {
    const type = columns.find(({ name }) => sameName(name, part.name))?.mysqlType;
    if (type === undefined) continue;
    const refuse = (what: string, remedy: string): void =>
      statement.differs(`a key may have ${what}, as of '${part.name}'`, remedy);
    if (type === 'json') refuse('a JSON column', 'index a generated column or an expression');
    else if (prefixOf(part.sql) === undefined) {
      if (/^\w*(text|blob)\b/.test(type))
        refuse('a whole TEXT or BLOB', 'give the key a length, or use VARCHAR or VARBINARY');
    } else if (!keepsKeys && !/^\w*(char|binary|text|blob)\b/.test(type))
      refuse('a length for another type than a string', 'leave it out');
  }
}

/** Whether `key` can serve every lookup of `other`. */
export const beginsWith = (key: KeyDefinition, other: KeyDefinition | TableKey): boolean =>
  key.fullText !== true &&
  other.columns.every(({ name }, at) => name?.toLowerCase() === key.columns[at]?.name.toLowerCase());

const implicitMark = `${declarationComment({ implicit: true })} `;

export const implicitKeys = ({ keys, attached }: TableShape): readonly TableKey[] =>
  keys.filter(({ index }) =>
    attached.some(({ name, sql }) => name === index && partsOf(sql).declaration.implicit === true),
  );

/** The columns that do not compare as bytes, by lower-case name: their weights, or SQLite's collation. */
export type CollatedColumns = ReadonlyMap<string, Weights | 'NOCASE' | 'RTRIM'>;

export function createKeySql(
  table: string,
  name: string,
  key: KeyDefinition,
  collations: CollatedColumns,
  ifNotExists = false,
): readonly string[] {
  const condition = ifNotExists ? 'IF NOT EXISTS ' : '';
  if (key.fullText === true)
    return createFullTextSql(
      table,
      name,
      key.columns.map(column => column.name),
      condition,
    );
  const create = (suffix: string, parts: readonly string[]): string =>
    `CREATE ${key.unique ? 'UNIQUE ' : ''}INDEX ${condition}${quoteName(indexName(table, name) + suffix)} ON ${quoteName(table)} (${key.isImplicit === true ? implicitMark : ''}${parts.join(', ')})`;
  const weightsOf = (column: string): Weights | undefined =>
    allWeights.find(weights => weights === collations.get(column.toLowerCase()));
  const weightsOfPart = (sql: string): Weights | undefined => {
    const stored = key.unique ? expressionOfPart(sql) : undefined;
    return stored === undefined ? undefined : weightsOfExpression(stored, collations);
  };
  const parts = (cutsPrefixes: boolean): readonly string[] =>
    key.columns.map(({ name: own, sql, caseChanged }) => {
      const column = caseChanged !== undefined && weightsOf(caseChanged) !== undefined ? caseChanged : own;
      const [length, weights] = [cutsPrefixes ? prefixOf(sql) : undefined, weightsOf(column)];
      const value = length === undefined ? quoteName(column) : `substr(${quoteName(column)}, 1, ${length})`;
      const [computed, direction] = [weightsOfPart(sql), sql.endsWith(' DESC') ? ' DESC' : ''];
      if (weights !== undefined) return `${collated('key', weights)}(${value})${direction}`;
      if (computed !== undefined) return `${collated('key', computed)}(${expressionOfPart(sql)})${direction}`;
      if (length === undefined) return sql;
      const collation = collations.get(column.toLowerCase());
      return collation === undefined ? value : `${value} COLLATE ${collation}`;
    });
  const unweighted = key.columns.filter(column => weightsOf(column.caseChanged ?? column.name) === undefined);
  // A statement uses the index of an expression only if that is exact, but a unique key always applies it.
  if (key.unique) for (const column of unweighted) column.mustBeExact?.();
  const hasWeights =
    unweighted.length < key.columns.length || unweighted.some(({ sql }) => weightsOfPart(sql) !== undefined);
  const hasUniquePrefix = key.unique && hasPrefix(key);
  return [
    create(
      '',
      key.columns.map(({ sql }) => sql),
    ),
    ...(hasWeights ? [create(collatedIndexSuffix, parts(false))] : []),
    ...(hasUniquePrefix ? [create(prefixIndexSuffix, parts(true))] : []),
  ];
}

/** Adds a key to a table. As in MySQL, it replaces implicit keys that it covers, and may take one's name. */
export function addKeySql(
  shape: TableShape,
  key: KeyDefinition,
  { collations = collatedColumns(shape), ifNotExists = false } = {},
): readonly string[] {
  const isSkipped = ifNotExists && findKey(shape, key.name ?? '') !== undefined;
  const replaced = isSkipped ? [] : implicitKeys(shape).filter(other => beginsWith(key, other));
  const taken = shape.keys.filter(other => !replaced.includes(other)).map(({ name }) => name.toLowerCase());
  return [
    ...replaced.flatMap(({ name }) => dropKeySql(shape, name)),
    ...createKeySql(
      shape.name,
      key.name ?? freeKeyName(key, new Set(taken), shape.columns),
      key,
      collations,
      ifNotExists,
    ),
  ];
}

export const collatedColumns = ({ name, sql }: TableShape): CollatedColumns =>
  new Map(
    Object.entries(storedTable(name, sql).columns).flatMap(([column, { caseless, pads, weights }]) =>
      caseless || pads ? [[column.toLowerCase(), pads ? 'RTRIM' : (weights ?? 'NOCASE')] as const] : [],
    ),
  );

/** Throws OBS_SQL_NO_SUCH_INDEX, or OBS_SQL_NOT_SUPPORTED for a key inside SQLite's table definition. */
function indexesOf(shape: TableShape, key: string): TableShape['attached'] {
  const index = findKey(shape, key)?.index;
  if (index === undefined) throw new ObError('OBS_SQL_NO_SUCH_INDEX', { index: key });
  if (index.startsWith('sqlite_autoindex_'))
    throw notSupported('this change of a key that is part of the table definition');
  return shape.attached.filter(
    ({ kind, name }) =>
      kind === 'index' &&
      ['', prefixIndexSuffix, collatedIndexSuffix].some(suffix => name === index + suffix),
  );
}

const dropIndexes = (shape: TableShape, key: string): readonly string[] =>
  indexesOf(shape, key).map(({ name }) => `DROP INDEX ${quoteName(name)}`);

export function dropKeySql(shape: TableShape, name: string): readonly string[] {
  const key = findKey(shape, name);
  return [
    ...dropIndexes(shape, name),
    ...(key?.fullText === true ? dropSearchSql(shape.name, key.name) : []),
  ];
}

export function renameKeySql(shape: TableShape, from: string, to: string): readonly string[] {
  const key = findKey(shape, from);
  const renamed = indexesOf(shape, from).map(({ name, sql }) => {
    const index = indexName(shape.name, to) + name.slice(key?.index.length);
    return replaceTokens(sql.replace(implicitMark, ''), (_, at, tokens) =>
      tokens[at - 1]?.text === 'index' ? quoteName(index) : undefined,
    );
  });
  const search = key?.fullText === true ? renameSearchSql(shape.name, key, shape.name, to) : [];
  return [...dropIndexes(shape, from), ...renamed, ...search];
}
