/**
 * Reads and rewrites the CREATE text of an index on `libsql_vector_idx(column, 'option=value', …)`.
 *
 * In a tenant it is an ordinary index on that expression, whose value is always NULL. The stored call has a
 * last option, `column=TYPE`, by which the function checks each vector that is written.
 */
import type { Database } from 'better-sqlite3';
import { type SqliteToken, sqliteTokens, tokenName } from '../../base/sqlite-script.ts';
import { vectorDimensionsMax } from '../limits.ts';
import type { Metric } from './distance.ts';
import { vectorError, type VectorShape, vectorTypes } from './vector.ts';

export const indexFunction = 'libsql_vector_idx';
export const columnOption = 'column=';

export interface VectorIndex extends VectorShape {
  readonly name: string;
  readonly table: string;
  readonly column: string;
  /** The declared type of the column. */
  readonly columnType: string;
  /** What identifies a row: the rowid, or the primary key of a table without one. */
  readonly key: { readonly name: string; readonly isInteger: boolean };
  readonly metric: Metric;
  /** In lower case. */
  readonly options: ReadonlyMap<string, string>;
  /** The condition of a partial index. */
  readonly where: string | undefined;
  /** The CREATE text as a tenant stores it, and as libSQL does. */
  readonly tenantSql: string;
  readonly libsqlSql: string;
}

/** `F32_BLOB(3)` or `FLOAT32(3)`, and likewise for the other types. Throws OBS_SQL_VECTOR. */
export function shapeOfColumn(declared: string): VectorShape {
  const [, short, long, size] =
    /^(?:f(\w+)_blob|float(\w+))\s*\(\s*(\d+)\s*\)$/.exec(declared.toLowerCase()) ?? [];
  const type = vectorTypes[`float${short ?? long}` as keyof typeof vectorTypes] as
    | VectorShape['type']
    | undefined;
  const dimensions = Number(size);
  const refuse = (why: string) => vectorError(`vector index: ${why}: ${declared}`);
  if (type === undefined) throw refuse('unexpected vector column type');
  if (dimensions === 0) throw refuse('vector column must have non-zero dimension for index');
  if (dimensions > vectorDimensionsMax) throw refuse('max vector dimension exceeded');
  return { type, dimensions };
}

/** Only `metric` affects a search here. The others shape the graph that libSQL builds. */
const validOption =
  /^(type=diskann|metric=(cos|cosine|l2)|compress_neighbors=float(1bit|8|16|b16|32)|alpha=[\d.e+-]+|(search_l|insert_l|max_neighbors)=0*[1-9]\d*)$/;

const refuse = (why: string): never => {
  throw vectorError(`vector index: ${why}`);
};

/** The name with its case. */
function spelling(sql: string, token: SqliteToken | undefined): string {
  const text = sql.slice(token?.start, token?.end);
  const quote = text.charAt(0);
  if (token?.text !== '"' && token?.text !== "'") return text;
  return quote === '[' ? text.slice(1, -1) : text.slice(1, -1).replaceAll(quote + quote, quote);
}

/**
 * Undefined for any other statement, and if the table or the column is missing, which SQLite reports. Throws
 * OBS_SQL_VECTOR for a definition that libSQL refuses too.
 */
export function vectorIndexOf(connection: Database, sql: string): VectorIndex | undefined {
  if (!/libsql_vector_idx/i.test(sql)) return undefined;
  const tokens = [...sqliteTokens(sql)].filter(({ text }) => text !== ';');
  const words = tokens.map(({ text }) => text);
  if (!/^create (unique )?index /.test(words.slice(0, 4).join(' '))) return undefined;
  const call = tokens.findIndex(
    (token, at) => tokenName(sql, token) === indexFunction && words[at + 1] === '(',
  );
  if (call < 0) return undefined;
  const [list, close] = [words.indexOf('('), words.indexOf(')', call)];
  const whereAt = words.includes('where') ? words.indexOf('where') : words.length;
  const args = words.slice(call + 2, close).join(' ');
  if (!/^[^ ,(]+( ,|$)/.test(args)) refuse(`${indexFunction} first argument must be a column token`);
  if (!/^\S+( , ')*$/.test(args)) refuse('all arguments after first must be strings');
  const around = [...words.slice(list, call), '…', ...words.slice(close + 1, whereAt)].join('');
  if (!/^\(+…\)*(asc|desc)?\)$/.test(around))
    refuse(`must contain exactly one column wrapped into the ${indexFunction} function`);

  const [name, table] = [spelling(sql, tokens[list - 3]), spelling(sql, tokens[list - 1])];
  const columns = connection
    .prepare<[string, string], { name: string; type: string; pk: number; isIndexed: number }>(
      'SELECT name, type, pk, name = ? COLLATE NOCASE AS isIndexed FROM pragma_table_xinfo(?)',
    )
    .all(spelling(sql, tokens[call + 2]), table);
  const column = columns.find(({ isIndexed }) => isIndexed === 1);
  if (column === undefined) return undefined;
  const shape = shapeOfColumn(column.type);
  // libSQL names a table after the index, without quotes.
  if (!/^[a-z_\u0080-\uffff][\w$\u0080-\uffff]*$/i.test(name))
    refuse(`its name must need no quotes: ${name}`);

  const isTyped = close > call + 3 && tokenName(sql, tokens[close - 1]).startsWith(columnOption);
  const last = isTyped ? close - 3 : close - 1;
  const options = optionsOf(
    tokens.slice(call + 3, last + 1).flatMap(token => (token.text === "'" ? tokenName(sql, token) : [])),
  );
  const metric = options.get('metric') === 'l2' ? 'l2' : 'cosine';
  if (
    metric === 'l2' &&
    (shape.type === vectorTypes.float1bit || options.get('compress_neighbors') === 'float1bit')
  )
    refuse('1-bit compression available only for cosine metric');
  const [head, tail] = [sql.slice(0, tokens[last]?.end), sql.slice(tokens[close - 1]?.end)];
  return {
    ...shape,
    name,
    table,
    column: column.name,
    columnType: column.type,
    key: keyOf(connection, table, columns),
    metric,
    options,
    where: whereAt < words.length ? sql.slice(tokens[whereAt]?.end, tokens.at(-1)?.end) : undefined,
    tenantSql: `${head}, '${columnOption}${column.type}'${tail}`,
    libsqlSql: head + tail,
  };
}

function optionsOf(texts: readonly string[]): Map<string, string> {
  for (const text of texts) if (!validOption.test(text)) refuse(`invalid vector index parameter '${text}'`);
  return new Map(texts.map(text => text.split('=') as [string, string]));
}

function keyOf(
  connection: Database,
  table: string,
  columns: readonly { name: string; type: string; pk: number }[],
): VectorIndex['key'] {
  if (connection.prepare('SELECT wr FROM pragma_table_list(?)').pluck().get(table) === 0) {
    const name = ['_rowid_', 'rowid', 'oid'].find(each =>
      columns.every(({ name }) => name.toLowerCase() !== each),
    );
    return { name: name ?? refuse('the columns of its table hide the ROWID'), isInteger: true };
  }
  const [key, second] = columns.filter(({ pk }) => pk > 0);
  if (key === undefined || second !== undefined)
    return refuse('unsupported for tables without ROWID and composite primary key');
  return { name: key.name, isInteger: /int/i.test(key.type) };
}

/** Of a row of `sqlite_schema`. */
export const mayBeVectorIndexSql: string = `type = 'index' AND sql LIKE '%${indexFunction}%'`;

export const vectorIndexesOf = (connection: Database): VectorIndex[] =>
  connection
    .prepare<[], string>(`SELECT sql FROM sqlite_schema WHERE ${mayBeVectorIndexSql}`)
    .pluck()
    .all()
    .flatMap(sql => vectorIndexOf(connection, sql) ?? []);
