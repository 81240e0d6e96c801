/**
 * Answers `vector_top_k(index, vector, k)` by an exact scan. A JavaScript table function cannot read its own
 * connection, so the scan becomes a subquery in the call's argument, and the function only lists the keys
 * that it has found. The scan thus runs in the statement's snapshot, and may depend on an outer row.
 */
import type { Database } from 'better-sqlite3';
import type { Cell } from '../../base/cell.ts';
import { ObError } from '../../base/errors.ts';
import { doubleQuoted, singleQuoted } from '../../base/sqlite-script.ts';
import { distanceFunctions, vectorForColumn } from './functions.ts';
import type { VectorIndex } from './index-definition.ts';
import { hasSqliteVec } from './sqlite-vec.ts';
import { blobOf, dataBytesOf, vectorError, vectorTypes } from './vector.ts';

export const searchFunction = 'vector_top_k';
/** In a call's parentheses: the statement reads `id` in place of the result's rowid. */
export const rowidMark = '/*rowid*/';

/** Clients cannot use names with this prefix. */
const own = '__obs_vector_';

export const storedSearchError = (): ObError =>
  new ObError('OBS_SQL_LIBSQL_VECTOR', {
    what: `${searchFunction}() in a view or a trigger`,
    instead: 'call it in the statement, or use ORDER BY vector_distance_cos(…) LIMIT k',
  });

/** What replaces the three arguments of a call. It has each once and in order, as parameters need. */
export function searchArgument(args: readonly string[], indexes: readonly VectorIndex[]): string {
  const cases = indexes.map(index => {
    const name = singleQuoted(index.name);
    return `WHEN ${own}index IN (${name}, 'main.' || ${name}) THEN ${scanOf(index)}`;
  });
  const found = `CASE WHEN 0 THEN NULL ${cases.join(' ')} ELSE ${own}unknown(${own}index) END`;
  const named = ['index', 'given', 'count'].map((name, at) => `(${args[at]}) AS ${own}${name}`);
  return `(SELECT ${found} FROM (SELECT ${named.join(', ')}) AS ${own}call)`;
}

/**
 * Of the scans in a query plan, those that multiply nothing: each call has subqueries of one row, and lists
 * what its one real scan has found.
 */
export const apparentScans = (steps: readonly string[]): number =>
  steps.reduce(
    (sum, step) => sum + (step === `SCAN ${own}call` ? 2 : Number(step === `SCAN ${own}search`)),
    0,
  );

function scanOf(index: VectorIndex): string {
  const column = doubleQuoted(index.column);
  const query = `${own}query`;
  let distance = `${distanceFunctions[index.metric]}(${column}, ${query})`;
  // An index also takes a text, and a blob that ends with its type.
  if (index.type === vectorTypes.float32 && hasSqliteVec()) {
    const isPlain = `typeof(${column}) = 'blob' AND length(${column}) = ${dataBytesOf(index)}`;
    distance = `iif(${isPlain}, vec_distance_${index.metric}(${column}, ${query}), ${distance})`;
  }
  const scan = `SELECT ${own}nearest(${doubleQuoted(index.key.name)}, ${distance}, ${own}k)
    FROM main.${doubleQuoted(index.table)} WHERE typeof(${column}) <> 'null' AND (${index.where ?? 1})`;
  return `(SELECT (${scan}) FROM (SELECT ${own}check(${own}given, ${singleQuoted(index.columnType)}) AS ${query},
    ${own}limit(${own}count) AS ${own}k) AS ${own}search)`;
}

interface Nearest {
  /** The nearest are among these. They are sorted and cut to `k` whenever they reach twice that. */
  readonly rows: { readonly key: Cell; readonly distance: number }[];
  k: number;
  /** A row must be nearer than this. */
  bound: number | undefined;
}

function cut(nearest: Nearest): void {
  const { rows, k } = nearest;
  rows.sort((one, other) => one.distance - other.distance || 0).splice(k);
  nearest.bound = rows.at(-1)?.distance;
}

/** A row without a distance comes last. Equal distances keep the order of the scan. */
function addRow(nearest: Nearest, key: Cell, given: number | null, k: number): void {
  const distance = given ?? Number.POSITIVE_INFINITY;
  if (nearest.bound !== undefined && distance >= nearest.bound) return;
  nearest.k = k;
  if (nearest.rows.push({ key, distance }) >= 2 * k) cut(nearest);
}

function keysOf(nearest: Nearest): string {
  cut(nearest);
  return JSON.stringify(
    nearest.rows.map(({ key }) => [
      typeof key,
      key instanceof Uint8Array ? Buffer.from(key).toString('hex') : String(key),
    ]),
  );
}

function* rowsOf(keys: unknown, vector: unknown): Generator<Cell[]> {
  // Nothing has rewritten this call.
  if (vector !== undefined || typeof keys !== 'string') throw storedSearchError();
  for (const [type, text] of JSON.parse(keys) as [string, string][]) {
    if (type === 'object') yield [Buffer.from(text, 'hex')];
    else yield [type === 'bigint' ? BigInt(text) : type === 'number' ? Number(text) : text];
  }
}

function limitOf(k: Cell): number {
  const refuse = (why: string) =>
    vectorError(`vector index(search): third parameter (k) must be ${why} were provided`);
  if (typeof k !== 'number' && typeof k !== 'bigint')
    throw refuse('an integer, but unexpected type of value');
  if (!Number.isInteger(Number(k))) throw refuse('an integer, but float value');
  if (k < 0) throw refuse('a non-negative integer, but negative value');
  return Number(k);
}

function refuseIndex(name: Cell): never {
  throw vectorError(
    typeof name === 'string'
      ? `vector index(search): failed to parse vector index parameters: there is no vector index ${name}`
      : 'vector index(search): first parameter (index) must be a string',
  );
}

export function registerVectorSearch(connection: Database): void {
  const options = { safeIntegers: true };
  connection.function(`${own}check`, options, (value: Cell, columnType: string) =>
    blobOf(vectorForColumn(value, columnType, 'search')),
  );
  connection.function(`${own}limit`, options, limitOf);
  connection.function(`${own}unknown`, options, refuseIndex);
  connection.aggregate<Nearest>(`${own}nearest`, {
    ...options,
    start: () => ({ rows: [], k: 0, bound: undefined }),
    step: addRow as (nearest: Nearest) => void,
    result: keysOf,
  });
  const parameters = ['keys', 'given', 'count'].map(name => own + name);
  connection.table(searchFunction, { columns: ['id'], parameters, rows: rowsOf });
}
