/** What a token is in its statement, judged by the tokens around it. */
import { isNoFunction, tableIntroducers } from './rewrite-words.ts';
import { aliasBreakers } from './select-items.ts';
import type { StatementText } from './lex/statement-text.ts';

/** `(SELECT …) UNION (SELECT …)`: SQLite takes no brackets around the members of a compound. */
export function isCompoundMember(statement: StatementText, at: number): boolean {
  if (statement.word(at + 1) !== 'select') return false;
  const before = statement.word(at - 1);
  if (at === 0 || before === 'union' || before === 'except' || before === 'intersect') return true;
  return (before === 'all' || before === 'distinct') && statement.word(at - 2) === 'union';
}

/** Whether the name at `at` is read, and is not an alias or the argument of VALUES(). */
export function isReadName(statement: StatementText, at: number): boolean {
  const symbol = statement.symbol(at - 1);
  if (symbol === '(') return statement.word(at - 2) !== 'values';
  const word = statement.word(at - 1);
  return symbol === '' ? word !== 'as' && (isNoFunction(word) || aliasBreakers.has(word)) : symbol !== ')';
}

/** Whether the name at `at` stands where a table does, and not in a join condition. */
export function standsAsTable(statement: StatementText, at: number): boolean {
  const before = statement.word(at - 1);
  if (tableIntroducers.has(before)) return true;
  if (statement.symbol(at - 1) === '(') return tableIntroducers.has(statement.word(at - 2));
  if (statement.symbol(at - 1) !== ',') return false;
  for (let index = at - 1; index >= 0; index--) {
    const symbol = statement.symbol(index);
    if (symbol === ')') index = statement.partner(index);
    else if (symbol === '(') return false;
    const word = statement.word(index);
    if (word === 'on' || word === 'using' || word === 'set') return false;
    if (tableIntroducers.has(word)) return true;
  }
  return false;
}

/** Whether the number at `at` is a LIMIT beyond SQLite's integers, which is MySQL's idiom for all remaining rows. */
export const isEndlessLimit = (statement: StatementText, at: number): boolean =>
  statement.tokens[at]?.text === '18446744073709551615' &&
  [at - 1, at - 3].some(before => statement.word(before) === 'limit');

/** After FOR UPDATE at `at`: the end of `[OF t, …] [NOWAIT | SKIP LOCKED]`. */
export function lockingClauseEnd(statement: StatementText, at: number, to: number): number {
  let next = at;
  if (statement.word(next) === 'of') {
    next += 2;
    while (next < to && statement.symbol(next) === ',') next += 2;
  }
  if (statement.word(next) === 'nowait') return next + 1;
  return statement.word(next) === 'skip' ? next + 2 : next;
}

export function indexHintEnd(statement: StatementText, at: number): number {
  let open = at + 2;
  while (statement.tokens[open] !== undefined && statement.symbol(open) !== '(') open++;
  const close = statement.partner(open);
  if (close < 0) throw statement.errorAt(open);
  return close + 1;
}

export function isOneOperand(statement: StatementText, start: number, end: number): boolean {
  if (end - start === 1) return true;
  const open = statement.symbol(start) === '(' ? start : start + 1;
  if (statement.symbol(open) === '(' && statement.partner(open) === end - 1) return true;
  return end - start === 3 && statement.symbol(start + 1) === '.';
}
