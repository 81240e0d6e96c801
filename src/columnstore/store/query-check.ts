/**
 * Decides from DuckDB's own syntax tree whether a query may run in a columnstore: it must be one SELECT
 * without side effects. The read-only transaction and the locked configuration are further defences.
 */
import type { DuckDBConnection } from '@duckdb/node-api';
import { ObError } from '../../base/errors.ts';

/** Other functions read files, run SQL or change the whole store, as `enable_logging` and `checkpoint` do. */
const tableFunctions: ReadonlySet<unknown> = new Set([
  'generate_series',
  'json_each',
  'json_tree',
  'range',
  'unnest',
]);
const queryNodes: ReadonlySet<unknown> = new Set([
  'SELECT_NODE',
  'SET_OPERATION_NODE',
  'RECURSIVE_CTE_NODE',
  'CTE_NODE',
]);

/**
 * DuckDB reads an unknown table as a file, and always allows the store's own files. The store's schemas hold
 * the seed of its hashes.
 */
const hiddenTable = /^[^/]*\/.*\.|(^|\.)__obs_/is;

interface SyntaxNode {
  readonly type?: unknown;
  readonly table_name?: string;
  readonly qualified_name?: { readonly path: readonly string[] };
  readonly function?: { readonly function_name?: string };
}

interface Parsed {
  readonly error_type?: string;
  readonly error_message?: string;
  readonly statements?: readonly unknown[];
}

const refused = (what: string): ObError => new ObError('OBS_COLUMNSTORE_REFUSED', { what });

/** Throws OBS_COLUMNSTORE_REFUSED, or OBS_COLUMNSTORE_QUERY for a syntax error. */
export async function checkQuery(connection: DuckDBConnection, sql: string): Promise<void> {
  // The parser that prepares the statement would stop there.
  if (sql.includes('\0')) throw refused('a zero byte in the text of a query');
  const tree = await connection.runAndReadAll('SELECT json_serialize_sql(?::VARCHAR, skip_null := true)', [
    sql,
  ]);
  const parsed = JSON.parse(tree.value(0, 0) as string, (_key, value: SyntaxNode | null) => {
    if (typeof value?.type !== 'string') return value;
    if (value.type.endsWith('_NODE') && !queryNodes.has(value.type)) throw refused('a write inside a query');
    const name = value.function?.function_name?.toLowerCase();
    if (value.type === 'TABLE_FUNCTION' && !tableFunctions.has(name))
      throw refused(`the table function ${name}`);
    if (value.table_name !== undefined && hiddenTable.test(value.qualified_name?.path.join('.') ?? ''))
      throw refused('a file or an internal table');
    return value;
  }) as Parsed;
  if (parsed.error_type === 'parser')
    throw new ObError('OBS_COLUMNSTORE_QUERY', { message: parsed.error_message });
  if (parsed.statements?.length !== 1) throw refused('anything but one SELECT');
}
