/**
 * Finds a selected column that MySQL's ONLY_FULL_GROUP_BY would refuse: one that is neither grouped nor aggregated, and that no unique
 * key or equality ties to the grouped ones. When in doubt it finds none.
 */
import type { ColumnScope } from './column-scope.ts';
import { expressionEnd } from './select-items.ts';
import { aggregates } from './having.ts';
import type { Token } from './lex/lexer.ts';
import { readValue } from './operands.ts';
import { selectListEnds } from './rewrite-words.ts';
import type { StatementText } from './lex/statement-text.ts';

type Range = readonly [from: number, to: number];

const groupWord = new Set(['group']);
const queryEnds = new Set(['union', 'except', 'intersect']);
const unclearJoins = new Set(['using', 'natural']);

/** The names in an expression outside of aggregates and subqueries, and whether it has an aggregate. */
function namesIn(statement: StatementText, [from, to]: Range): { names: Range[]; isAggregated: boolean } {
  const found = { names: [] as Range[], isAggregated: false };
  for (let at = from; at < to; at++) {
    const { kind, lower = '' } = statement.tokens[at] ?? {};
    if (statement.symbol(at) === '(' && statement.word(at + 1) === 'select') at = statement.partner(at);
    if (kind !== 'word' && kind !== 'quoted') continue;
    const end = lower === 'case' ? at + 1 : (readValue(statement, at, to)?.end ?? at + 1);
    if (statement.symbol(at + 1) !== '(') found.names.push([at, end]);
    else if (!aggregates.has(lower) && lower !== 'any_value') continue;
    else found.isAggregated ||= lower !== 'any_value' && end === statement.partner(at + 1) + 1;
    at = end - 1;
  }
  return found;
}

/** The name of such a column in the query whose select list is `items`, and which ends at `to` at the latest. */
export function ungroupedColumn(scope: ColumnScope, items: readonly Range[], to: number): string | undefined {
  const { statement } = scope;
  const from = items.at(-1)?.[1] ?? to;
  const end = statement.find(from, to, queryEnds);
  const group = statement.find(from, end, groupWord);
  const isAggregate = ({ lower }: Token): boolean => aggregates.has(lower);
  if (group === end && !statement.tokens.slice(items[0]?.[0], from).some(isAggregate)) return undefined;
  const expressions = items.map(([start, stop]): Range => [start, expressionEnd(statement, start, stop)]);
  const used = expressions.map(range => namesIn(statement, range));
  if (group === end && !used.some(({ isAggregated }) => isAggregated)) return undefined;
  const textOf = ([start, stop]: Range) =>
    statement.tokens
      .slice(start, stop)
      .map(({ text }) => text.toLowerCase())
      .join(' ');
  const keys = statement
    .list(group + 2, group === end ? 0 : statement.find(group + 2, end, selectListEnds))
    .map(key => {
      const named = items.findIndex(([, stop], at) =>
        [String(at + 1), textOf([stop - 1, stop])].includes(textOf(key)),
      );
      return expressions[named] ?? key;
    });
  const grouped = new Set(keys.map(textOf));
  const open = used.flatMap(({ names }, at) => (grouped.has(textOf(expressions[at] ?? [0, 0])) ? [] : names));
  if (open.length === 0 || statement.find(from, end, unclearJoins) < end) return undefined;

  const idOf = (range: Range): string | undefined => scope.columnOfQuery(...range, [from, end]);
  // A key of an expression counts for its columns, since the select list may repeat it inside a larger one.
  const fixed = new Set(keys.flatMap(key => namesIn(statement, key).names).map(idOf));
  // Literals, parameters and the columns of an outer query
  fixed.add(undefined);
  const equal: (string | undefined)[][] = [];
  for (let at = from; at < group; at++) {
    if (statement.symbol(at) !== '=') continue;
    const left = statement.symbol(at - 2) === '.' ? at - 3 : at - 1;
    equal.push([idOf([left, at]), idOf([at + 1, readValue(statement, at + 1, group)?.end ?? at + 1])]);
  }
  const tables = scope.uniqueKeysOfQuery([from, end]);
  for (let size = 0; size < fixed.size; ) {
    size = fixed.size;
    for (const pair of equal) if (pair.some(id => fixed.has(id))) for (const id of pair) fixed.add(id);
    for (const { keys: unique, columns } of tables)
      if (unique.some(key => key.every(id => fixed.has(id)))) for (const id of columns) fixed.add(id);
  }
  const loose = open.find(range => !fixed.has(idOf(range)));
  return loose && statement.tokens[loose[1] - 1]?.text;
}
