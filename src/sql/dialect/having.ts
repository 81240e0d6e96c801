/** Resolves a name in HAVING to the select item with that name, as MySQL does. SQLite would prefer a table column. */
import { statisticalAggregates } from '../../builtins/functions/statistics.ts';
import { isNoFunction, selectListEnds, selectModifiers } from './rewrite-words.ts';
import { hasAlias } from './select-items.ts';
import type { StatementText } from './lex/statement-text.ts';

/** The token range of each select item's expression, by lower-case name. */
export type ItemNames = ReadonlyMap<string, readonly [number, number]>;

/** A name inside these functions refers to a column. */
export const aggregates: ReadonlySet<string> = new Set([
  'count',
  'sum',
  'min',
  'max',
  'avg',
  'group_concat',
  'json_arrayagg',
  'json_objectagg',
  ...Object.keys(statisticalAggregates),
]);

const groupWord = new Set(['group']);

/** The select item names for the HAVING at `having`. A name that is also in GROUP BY refers to the column. */
export function namesForHaving(statement: StatementText, having: number): ItemNames {
  let from = having - 1;
  while (from >= 0 && statement.word(from) !== 'select')
    from = (statement.symbol(from) === ')' ? statement.partner(from) : from) - 1;
  do from++;
  while (selectModifiers.has(statement.word(from)));
  const to = statement.find(from, having, selectListEnds);
  const names = new Map<string, readonly [number, number]>();
  const nameAt = (at: number): string => statement.tokens[at]?.text.toLowerCase() ?? '';
  for (const [start, end] of statement.list(from, to)) {
    if (!hasAlias(statement, start, end) || isNoFunction(nameAt(end - 1))) continue;
    names.set(nameAt(end - 1), [start, statement.word(end - 2) === 'as' ? end - 2 : end - 1]);
  }
  const group = statement.find(to, having, groupWord);
  for (const [, end] of statement.list(group + 2, having)) names.delete(nameAt(end - 1));
  return names;
}

/** The tokens in the condition [from, to) that stand for select items, with those items. */
export function* itemUses(
  statement: StatementText,
  names: ItemNames,
  from: number,
  to: number,
): Iterable<[number, readonly [number, number]]> {
  for (let at = from; at < to; at++) {
    const hidesItems = aggregates.has(statement.word(at - 1)) || statement.word(at + 1) === 'select';
    if (statement.symbol(at) === '(' && hidesItems) at = statement.partner(at);
    const item = names.get(statement.tokens[at]?.text.toLowerCase() ?? '');
    if (item !== undefined) yield [at, item];
  }
}
