/** A subquery that stands for one value must have at most one row (error 1242). SQLite would take its first. */
import { manyRowsFunction } from '../../builtins/values/value-functions.ts';
import { type Fragment, sql } from './print/fragment.ts';
import { aggregates } from './having.ts';
import { isNoFunction, selectListEnds } from './rewrite-words.ts';
import type { StatementText } from './lex/statement-text.ts';

const beforeValue = /^(select|distinct|where|having|on|and|or|not|when|then|else|by|between|like)$/;
const multiplying: ReadonlySet<string> = new Set(['group', 'union', 'over']);
const fromWord: ReadonlySet<string> = new Set(['from', 'union']);

function standsForValue(statement: StatementText, open: number, inTables: boolean): boolean {
  const symbol = statement.symbol(open - 1);
  if (symbol === '')
    return beforeValue.test(statement.word(open - 1)) && statement.word(open - 2) !== 'union';
  if (symbol === ',') return !inTables;
  if (symbol !== '(') return symbol !== ')';
  const call = statement.word(open - 2);
  return call !== '' && !isNoFunction(call);
}

/** Whether the bracket at `open` is a subquery of one value that may have several rows. `inTables`: within a FROM clause. */
export function mayHaveManyRows(statement: StatementText, open: number, inTables: boolean): boolean {
  if (statement.word(open + 1) !== 'select' || !standsForValue(statement, open, inTables)) return false;
  const [from, to] = [open + 2, statement.partner(open)];
  const end = statement.find(from, to, selectListEnds);
  if (statement.list(from, end).length !== 1 || statement.find(from, to, fromWord) === to) return false;
  if (statement.word(to - 2) === 'limit' && statement.tokens[to - 1]?.text === '1') return false;
  const isAggregate = aggregates.has(statement.word(from)) && statement.symbol(from + 1) === '(';
  return !isAggregate || statement.find(from, to, multiplying) < to;
}

/** The value passes through as a column, so it keeps its affinity. */
export const onlyRow = (query: Fragment): Fragment =>
  sql`(WITH "only row"(v) AS (${query}) SELECT v FROM (SELECT v, count(*) OVER () AS n FROM "only row") WHERE n = 1 OR ${manyRowsFunction}())`;
