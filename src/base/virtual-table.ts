/** Reads a virtual table's module and options from the CREATE text that SQLite keeps. */
import { sqliteTokens, tokenName } from './sqlite-script.ts';
import { partsOf, unquoted } from './stored-schema.ts';

export interface VirtualTable {
  /** The module's name, in lower case. */
  readonly module: string;
  /** The text up to the arguments. */
  readonly head: string;
  readonly columns: readonly string[];
  /** Unquoted values, by lower-case name. */
  readonly options: ReadonlyMap<string, string>;
}

const storingModules: ReadonlySet<string> = new Set([
  'fts3',
  'fts4',
  'fts5',
  'rtree',
  'rtree_i32',
  'geopoly',
  'vec0',
]);

export function virtualTableOf(sql: string): VirtualTable | null {
  if (!/^CREATE VIRTUAL TABLE /i.test(sql)) return null;
  const using = sqliteTokens(sql).find(({ text }) => text === 'using');
  const [module, list] = sqliteTokens(sql, using?.end ?? sql.length);
  if (module === undefined) return null;
  const columns: string[] = [];
  const options = new Map<string, string>();
  for (const { tokens, text } of partsOf(sql).parts) {
    const [name, operator, value] = tokens;
    if (operator === '=') options.set(unquoted(name).toLowerCase(), unquoted(value));
    else if (name !== undefined) columns.push(text);
  }
  return { module: tokenName(sql, module), head: sql.slice(0, list?.start), columns, options };
}

/** False for a table that is computed from others, such as one of `fts5vocab`. */
export const isStored = ({ module }: VirtualTable): boolean => storingModules.has(module);

/** True for a full-text table without text of its own: it indexes another table, or has no content. */
export const isBareIndex = ({ module, options }: VirtualTable): boolean =>
  /^fts[45]$/.test(module) && options.has('content');

/** A column of a `vec0` table. sqlite-vec converts no value to its column's type. */
export interface Vec0Column {
  /** In lower case. For a vector, it is `float`, `int8` or `bit`. */
  readonly type: string;
  /** Undefined unless it holds vectors. */
  readonly dimensions: number | undefined;
  /** The function that marks a blob as a vector of this type. Without one, sqlite-vec reads floats. */
  readonly marker: string | undefined;
  readonly isPartitionKey: boolean;
}

const vec0Aliases: Readonly<Record<string, string>> = { f32: 'float', i8: 'int8' };

/** By lower-case name. It is empty for any other table. */
export function vec0Columns(sql: string): ReadonlyMap<string, Vec0Column> {
  const table = virtualTableOf(sql);
  const columns = new Map<string, Vec0Column>();
  for (const text of table?.module === 'vec0' ? table.columns : []) {
    const [, name = '', declared = '', size, rest = ''] =
      /^\+?\s*(\w+)\s+(\w+)\s*(?:\[\s*(\d+)\s*\])?(.*)/s.exec(text.toLowerCase()) ?? [];
    const type = /^(float|double|f64)/.test(declared) ? 'float' : (vec0Aliases[declared] ?? declared);
    columns.set(name, {
      type,
      dimensions: size === undefined ? undefined : Number(size),
      marker: size === undefined || type === 'float' ? undefined : `vec_${type}`,
      isPartitionKey: /^\s*partition\b/.test(rest),
    });
  }
  return columns;
}

/** Marks the hidden FTS5 table of a FULLTEXT key of the MySQL dialect. Its triggers append their event. */
export const fullTextSuffix = '$fulltext';

/** Of a row of `sqlite_schema`. */
export const isVec0Sql = "lower(sql) GLOB 'create virtual table *using[^a-z]*vec0[^a-z0-9_]*'";

/** True if the table `name` has the vectors of a `vec0` table. sqlite-vec does not mark it as a shadow. */
export const isVectorChunksSql = (name: string, schema = 'main'): string =>
  `(${name} GLOB '*_vector_chunks[0-9][0-9]' AND substr(${name}, 1, length(${name}) - 16) IN
    (SELECT name FROM ${schema}.sqlite_schema WHERE ${isVec0Sql}))`;
