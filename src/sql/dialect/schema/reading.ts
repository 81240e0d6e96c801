/** A definition or a SHOW statement that contains a query needs the SELECT privilege too. */
import type { Privilege } from '../../plan.ts';
import type { StatementText } from '../lex/statement-text.ts';

export const reading: readonly Privilege[] = ['SELECT'];

/** Whether the tokens [from, to) have a query in them, or SQLite's short form of one: `x IN table`. */
export function hasQuery(statement: StatementText, from = 0, to = statement.tokens.length): boolean {
  for (let at = from; at < to; at++) {
    const word = statement.word(at);
    if (word === 'select' || (word === 'in' && statement.symbol(at + 1) !== '(')) return true;
  }
  return false;
}
