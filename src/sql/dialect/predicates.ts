/** Rewrites the predicates that SQLite lacks: REGEXP, MEMBER OF, and comparisons with ANY or ALL rows of a subquery. */
import { functionPrefix } from '../../builtins/functions/definition.ts';
import type { Change } from './comparisons.ts';
import { type Fragment, sql, trimmed } from './print/fragment.ts';
import { textCast } from './implicit-casts.ts';
import { documentArgument, valueAsJson } from './json-values.ts';
import { type Operand, readOperand } from './operands.ts';
import type { Rewriter } from './rewriter.ts';

/** As LIKE, a match heeds case only on a column with a binary collation of its own, or after BINARY. */
export function matchType(rewriter: Rewriter, from: number, to: number): string {
  const { statement, scope } = rewriter;
  const isBinary = statement.word(from - 1) === 'binary' || /_(bin|cs)$/.test(statement.word(to - 1));
  const typed = scope?.column(from, to);
  return isBinary || typed?.column.bytewise === true || typed?.type.kind === 'blob' ? 'c' : 'i';
}

function regexp(
  rewriter: Rewriter,
  { from, end }: Operand,
  operator: number,
  to: number,
): Change | undefined {
  const { statement } = rewriter;
  const isBinary = statement.word(operator + 1) === 'binary';
  const pattern = readOperand(statement, operator + (isBinary ? 2 : 1), to);
  if (pattern === null) return undefined;
  const rewrite = (): Fragment => {
    const text = textCast(rewriter, from, end) ?? rewriter.argument(from, end);
    const match = sql`${functionPrefix}regexp_like(${text}, ${rewriter.argument(pattern.from, pattern.end)}, '${isBinary ? 'c' : matchType(rewriter, from, end)}')`;
    return operator > end ? sql`(NOT ${match})` : match;
  };
  return { end: pattern.end, rewrite };
}

/** `left operator ANY (query)`, or ALL. Null for `= ALL` and `<> ANY`. */
function quantified(left: Fragment, operator: string, isAll: boolean, query: Fragment): Fragment | null {
  if (operator === (isAll ? '<>' : '=')) return sql`(${left} ${isAll ? 'NOT IN' : 'IN'} (${query}))`;
  if (!/^[<>]=?$/.test(operator)) return null;
  const over = (value: string): Fragment =>
    sql`(WITH "compared rows"(v) AS (${query}) SELECT ${value} FROM "compared rows")`;
  const extreme = over(operator.startsWith('>') === isAll ? 'max(v)' : 'min(v)');
  // An empty result decides alone, and a NULL in it leaves open what the other rows do not decide.
  const isEmpty = over('count(*) = 0');
  const unknown = over(`iif(count(v) < count(*), NULL, ${isAll ? 1 : 0})`);
  return isAll
    ? sql`(${isEmpty} OR (${left} ${operator} ${extreme} AND ${unknown}))`
    : sql`(NOT ${isEmpty} AND (${left} ${operator} ${extreme} OR ${unknown}))`;
}

/** Undefined unless such a predicate follows the operand. */
export function predicateChange(rewriter: Rewriter, left: Operand, to: number): Change | undefined {
  const { statement } = rewriter;
  const at = statement.word(left.end) === 'not' ? left.end + 1 : left.end;
  if (at >= to) return undefined;
  const [word, next] = [statement.word(at), statement.word(at + 1)];
  if (word === 'regexp' || word === 'rlike') return regexp(rewriter, left, at, to);
  if (statement.symbol(at + 2) !== '(' || at > left.end) return undefined;
  const close = statement.partner(at + 2);
  if (word === 'member' && next === 'of') {
    const rewrite = () =>
      sql`${functionPrefix}member_of(iif(${rewriter.argument(left.from, at)} IS NULL, NULL, ${valueAsJson(rewriter, left.from, at)}), ${documentArgument(rewriter, at + 3, close)})`;
    return { end: close + 1, rewrite };
  }
  if (!/^(any|some|all)$/.test(next) || statement.symbol(at) === '' || statement.word(at + 3) !== 'select')
    return undefined;
  const rewrite = (): Fragment => {
    const query = rewriter.nested(() => trimmed(rewriter.range(at + 3, close)));
    const value = quantified(
      rewriter.argument(left.from, at),
      statement.symbol(at).replace('!=', '<>'),
      next === 'all',
      query,
    );
    if (value === null) throw statement.errorAt(at + 1);
    return value;
  };
  return { end: close + 1, rewrite };
}
