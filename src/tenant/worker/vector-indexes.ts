/**
 * Completes the statements that create or search a vector index with what the schema says. It runs in the
 * worker, on the connection that prepares the result, so that both see the same schema.
 */
import { ObError } from '../../base/errors.ts';
import { sqliteTokens, tokenName } from '../../base/sqlite-script.ts';
import { type VectorIndex, vectorIndexesOf, vectorIndexOf } from '../../builtins/vectors/index-definition.ts';
import { rowidMark, searchArgument, searchFunction } from '../../builtins/vectors/search.ts';
import { vectorError } from '../../builtins/vectors/vector.ts';
import type { Connection } from '../pages/connection.ts';

/** Throws OBS_SQL_VECTOR and OBS_SQL_LIBSQL_VECTOR. */
export function withVectorIndexes(connection: Connection, sql: string): string {
  if (!/libsql_vector_idx|vector_top_k/i.test(sql)) return sql;
  return vectorIndexOf(connection, sql)?.tenantSql ?? withScans(sql, vectorIndexesOf(connection));
}

/** A call whose closing parenthesis is still to come. */
interface OpenCall {
  readonly depth: number;
  readonly before: string;
  readonly args: string[];
  readonly readsRowid: boolean;
}

function withScans(sql: string, indexes: readonly VectorIndex[]): string {
  const tokens = [...sqliteTokens(sql)];
  const open: OpenCall[] = [];
  let [text, from, depth] = ['', 0, 0];
  const takeUntil = (end: number): string => {
    const taken = text + sql.slice(from, end);
    [text, from] = ['', end + 1];
    return taken;
  };
  for (const [at, { text: word, start, end }] of tokens.entries()) {
    const call = open.at(-1);
    if (call?.depth === depth && (word === ',' || word === ')')) {
      call.args.push(takeUntil(start));
      if (word === ')') text = `${call.before}(${argumentOf(call, indexes)})`;
      if (word === ')') open.pop();
    }
    depth += Number(word === '(') - Number(word === ')');
    if (word === '(' && tokenName(sql, tokens[at - 1]) === searchFunction)
      open.push({ depth, before: takeUntil(start), args: [], readsRowid: sql.startsWith(rowidMark, end) });
  }
  // SQLite reports the unclosed parenthesis.
  return open.length > 0 ? sql : takeUntil(sql.length);
}

function argumentOf({ args, readsRowid }: OpenCall, indexes: readonly VectorIndex[]): string {
  if (args.length !== 3) throw vectorError(`vector index(search): got ${args.length} parameters, expected 3`);
  const [name = ''] = args;
  const [first, second] = sqliteTokens(name);
  // A name that is computed, or a parameter, can be that of any index.
  const literal = first?.text === "'" && second === undefined ? tokenName(name, first) : undefined;
  const possible = indexes.filter(
    index => (literal?.replace(/^main\./, '') ?? index.name.toLowerCase()) === index.name.toLowerCase(),
  );
  if (readsRowid && possible.some(({ key }) => !key.isInteger))
    throw new ObError('OBS_SQL_LIBSQL_VECTOR', {
      what: `the rowid of ${searchFunction}() for a table without integer keys`,
      instead: 'use its column id',
    });
  return searchArgument(args, possible);
}
