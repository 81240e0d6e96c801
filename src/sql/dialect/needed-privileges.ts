/**
 * Derives from a statement's tokens which privileges it needs in addition to that of its class. When in doubt it requires
 * the privilege, so that a user cannot read or change data indirectly that they may not access directly.
 */
import type { Privilege } from '../plan.ts';
import { updatesJoin } from './joined-writes.ts';
import type { StatementText } from './lex/statement-text.ts';

export const reading: readonly Privilege[] = ['SELECT'];

/** Whether the tokens [from, to) have a query in them, or SQLite's short form of one: `x IN table`. */
export function hasQuery(statement: StatementText, from = 0, to = statement.tokens.length): boolean {
  for (let at = from; at < to; at++) {
    const word = statement.word(at);
    if (word === 'select' || (word === 'in' && statement.symbol(at + 1) !== '(')) return true;
  }
  return false;
}

const setWord = new Set(['set']);
const updateWord = new Set(['update']);
const joinWords = new Set(['join', 'straight_join']);
const asWord = new Set(['as']);
/** Clauses that read the rows of the changed table. */
const rowClauses = new Set(['where', 'order', 'returning']);
/** An INSERT without any of these words only inserts. */
const tellingWords = new Set(['select', 'in', 'or', 'update', ...rowClauses]);
const constants = new Set(['null', 'true', 'false', 'default']);

/**
 * The additional privileges that an INSERT, REPLACE, UPDATE or DELETE needs. `verb` is the position of its verb, which
 * is not 0 after a WITH.
 */
export function alsoNeededToChange(statement: StatementText, verb: number): readonly Privilege[] {
  const end = statement.tokens.length;
  const word = statement.word(verb);
  // Fast path: one scan of the many tokens of a long INSERT.
  if (word === 'insert' && !statement.tokens.some(({ lower }) => lower !== '' && tellingWords.has(lower)))
    return [];
  const needed: Privilege[] = [];
  let reads = verb > 0 || statement.find(verb, end, rowClauses) < end || hasQuery(statement);
  // A join reads its tables.
  if (word === 'update') reads ||= updatesJoin(statement, verb + 1);
  if (word === 'delete')
    reads ||= statement.find(verb, end, joinWords) < end || statement.list(verb, end).length > 1;
  if (word === 'replace' || (statement.word(verb + 1) === 'or' && statement.word(verb + 2) === 'replace'))
    needed.push('DELETE');
  if (word === 'update') {
    reads ||= readsRow(statement, statement.find(verb, end, setWord) + 1, null);
  } else if (word !== 'delete') {
    const update = statement.find(verb, end, updateWord);
    if (update < end) {
      needed.push('UPDATE');
      const as = statement.find(verb, update, asWord);
      const alias = as < update ? (statement.tokens[as + 1]?.text.toLowerCase() ?? '') : '';
      reads ||= statement.word(update - 1) !== 'key' || readsRow(statement, update + 1, alias);
    }
  }
  return reads ? [...needed, ...reading] : needed;
}

/**
 * Whether the assignments from `from` on read a column of the existing row. `newRow` is the alias of the row that could
 * not be inserted, which VALUES(c) also refers to; null if it has none.
 */
function readsRow(statement: StatementText, from: number, newRow: string | null): boolean {
  for (const [start, end] of statement.list(from, statement.tokens.length)) {
    let at = start;
    while (at < end && statement.symbol(at) !== '=') at++;
    for (; at < end; at++) {
      const token = statement.tokens[at];
      if (token?.kind !== 'word' && token?.kind !== 'quoted') continue;
      const next = statement.symbol(at + 1);
      if (newRow !== null && next === '.' && token.text.toLowerCase() === newRow) at += 2;
      else if (newRow !== null && token.lower === 'values' && statement.partner(at + 1) === at + 3) at += 3;
      else if (next !== '(' && !constants.has(token.lower)) return true;
    }
  }
  return false;
}

/** The position of the verb of a WITH statement, after its last common table expression. */
export function verbBehindWith(statement: StatementText): number {
  const end = statement.tokens.length;
  let at = 0;
  do {
    while (at < end && statement.symbol(at) !== '(') at++;
    at = at < end ? statement.partner(at) + 1 : end;
  } while (statement.symbol(at) === ',' || statement.word(at) === 'as');
  return at;
}
