/** Reads a virtual table's module and options from the CREATE text that SQLite keeps. */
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

const headPattern =
  /^CREATE VIRTUAL TABLE (?:"[^"]*"|'[^']*'|`[^`]*`|\[[^\]]*\]|[^"'`[])+?\bUSING\W+(\w+)[^(]*/i;
const storingModules: ReadonlySet<string> = new Set([
  'fts3',
  'fts4',
  'fts5',
  'rtree',
  'rtree_i32',
  'geopoly',
]);

export function virtualTableOf(sql: string): VirtualTable | null {
  const [head, module] = headPattern.exec(sql) ?? [];
  if (head === undefined || module === undefined) return null;
  const columns: string[] = [];
  const options = new Map<string, string>();
  for (const { tokens, text } of partsOf(sql).parts) {
    const [name, operator, value] = tokens;
    if (operator === '=') options.set(unquoted(name).toLowerCase(), unquoted(value));
    else if (name !== undefined) columns.push(text);
  }
  return { module: module.toLowerCase(), head, columns, options };
}

/**
 * False if reinserting its rows would not restore it: it is computed, a contentless full-text index, or has
 * vectors that sqlite-vec would take for floats.
 */
export const storesRows = ({ module, columns, options }: VirtualTable): boolean =>
  module === 'vec0'
    ? !columns.some(column => /\b(int8|i8|bit)\s*\[/i.test(column))
    : storingModules.has(module) && options.get('content') !== '';

/** Of a row of `sqlite_schema`. */
export const isVec0Sql = "lower(sql) GLOB 'create virtual table *using[^a-z]*vec0[^a-z0-9_]*'";

/** True if the table `name` has the vectors of a `vec0` table. sqlite-vec does not mark it as a shadow. */
export const isVectorChunksSql = (name: string, schema = 'main'): string =>
  `(${name} GLOB '*_vector_chunks[0-9][0-9]' AND substr(${name}, 1, length(${name}) - 16) IN
    (SELECT name FROM ${schema}.sqlite_schema WHERE ${isVec0Sql}))`;
