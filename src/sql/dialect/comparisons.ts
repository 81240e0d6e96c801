/**
 * Decides which operands of a comparison need a CAST so that SQLite compares a number and a string numerically, as MySQL
 * does. A column compared with a value needs no CAST and can still use its index. When an expression is compared with a
 * client's value, the value is converted, because the expression may be indexed.
 *
 * A column of an earlier release may hold several spellings of the same datetime. A datetime literal is therefore replaced by the first spelling,
 * the last, or all of them.
 */
import { addColumnValue, addPatternSubject } from './column-comparisons.ts';
import type { ColumnScope } from './column-scope.ts';
import { type Fragment, quoteText, sql } from './print/fragment.ts';
import { textsOfMoment } from './moments.ts';
import { type ItemOf, type Operand, readOperand } from './operands.ts';
import type { Rewriter } from './rewriter.ts';
import type { StatementText } from './lex/statement-text.ts';

/** By the token where the operand begins. */
export type Change =
  | Cast
  | Given
  | { readonly end: number; readonly text: string }
  | {
      readonly end: number;
      readonly around: readonly [before: string, after: string];
      readonly rounds?: true;
    }
  | { readonly end: number; readonly rewrite: () => Fragment };

interface Cast {
  readonly end: number;
  /** only if this other operand turns out to be a number; null: always */
  readonly beside: Operand | null;
}

/** A client's value that is read as a number if it is numeric. */
interface Given {
  readonly end: number;
  /** its token */
  readonly value: number;
  /** the value may also equal a text; the replacement then includes the operator */
  readonly orText: boolean;
}

/** Converts the operand at `from` so that SQLite compares it as a number. */
export function convertedOperand(rewriter: Rewriter, from: number, change: Cast | Given): Fragment {
  if ('value' in change) return givenNumber(rewriter, change);
  const value = rewriter.argument(from, change.end);
  const number = sql`CAST(${value} AS NUMERIC)`;
  if (change.beside === null) return number;
  const other = rewriter.argument(change.beside.from, change.beside.end);
  return sql`CASE WHEN typeof(${other}) IN ('integer', 'real') THEN ${number} ELSE ${value} END`;
}

/** Converts the value without giving it a type affinity, which would keep SQLite from using an expression index. */
function givenNumber(rewriter: Rewriter, { value, orText }: Given): Fragment {
  const given = rewriter.argument(value, value + 1);
  const cast = sql`CAST(${given} AS NUMERIC)`;
  const isLiteral = rewriter.statement.tokens[value]?.kind === 'string';
  const number = isLiteral ? sql`+${cast}` : sql`CASE WHEN ${cast} = ${given} THEN ${cast} ELSE ${given} END`;
  return orText ? sql`IN (${given}, ${number})` : number;
}

/** Maps each comparison operator to its equivalent with the sides swapped. */
const comparing: ReadonlyMap<string, string> = new Map([
  ['=', '='],
  ['<=>', '<=>'],
  ['<', '>'],
  ['>', '<'],
  ['<=', '>='],
  ['>=', '<='],
  ['<>', '<>'],
  ['!=', '!='],
]);
/** Limits the size of an operand that the translation repeats. */
const repeatedTokensMax = 16;
const numeric = /^\s*[-+]?(\d+\.?\d*|\.\d+)(e[-+]?\d+)?\s*$/i;

/** Converts a value for its comparison with a column in strict mode; false if the operand is none. */
type Convert = (column: Operand, value: Pick<Operand, 'from' | 'end'>, isEquality: boolean) => boolean;

export function addChanges(
  changes: Map<number, Change>,
  statement: StatementText,
  left: Operand,
  to: number,
  itemOf: ItemOf,
  scope: ColumnScope | null,
): void {
  const at = statement.word(left.end) === 'not' ? left.end + 1 : left.end;
  if (at >= to) return;
  const convert: Convert = (column, value, isEquality) =>
    scope !== null && column.kind !== 'number' && addColumnValue(changes, scope, column, value, isEquality);
  const operator = statement.symbol(at);
  const swapped = comparing.get(operator);
  if (swapped !== undefined) {
    const right = readOperand(statement, at + 1, to, itemOf);
    if (right === null) return;
    addPair(changes, statement, left, right, operator === '=' ? at : null);
    const isEquality = operator === swapped;
    const others = rowValues(statement, right);
    for (const [index, one] of rowValues(statement, left).entries()) {
      const other = others[index];
      if (other !== undefined && !convert(one, other, isEquality)) convert(other, one, isEquality);
    }
    if ([convert(left, right, isEquality), convert(right, left, isEquality)].includes(true)) return;
    addMoment(changes, statement, right, left, swapped);
    const all = addMoment(changes, statement, left, right, operator);
    if (all !== null && /^(=|<>|!=)$/.test(operator))
      changes.set(at, { end: right.end, text: `${operator === '=' ? 'IN' : 'NOT IN'} (${all})` });
  } else if (statement.word(at) === 'between') {
    const low = readOperand(statement, at + 1, to, itemOf);
    const high = low === null ? null : readOperand(statement, low.end + 1, to, itemOf);
    if (low === null || high === null) return;
    addPair(changes, statement, left, low);
    addPair(changes, statement, left, high);
    if (!convert(left, low, false)) addMoment(changes, statement, left, low, '>=');
    if (!convert(left, high, false)) addMoment(changes, statement, left, high, '<=');
    if (left.kind !== 'typed') convert(low, left, false);
  } else if (statement.word(at) === 'like') {
    if (scope !== null) addPatternSubject(changes, scope, left);
  } else if (statement.word(at) === 'in' && statement.symbol(at + 1) === '(') {
    addList(changes, statement, left, at + 1, itemOf, convert);
  }
}

/** The values of a row such as `(a, b)`; none for any other operand. */
function rowValues(statement: StatementText, { from, end }: Operand): readonly Operand[] {
  const isRow =
    statement.symbol(from) === '(' &&
    statement.partner(from) === end - 1 &&
    statement.word(from + 1) !== 'select';
  const values = isRow ? statement.list(from + 1, end - 1) : [];
  return values.length < 2 ? [] : values.map(([start, stop]) => ({ from: start, end: stop, kind: 'typed' }));
}

/** SQLite compares each value of a list using the type of the left operand. */
function addList(
  changes: Map<number, Change>,
  statement: StatementText,
  left: Operand,
  open: number,
  itemOf: ItemOf,
  convert: Convert,
): void {
  const items = statement.list(open + 1, statement.partner(open));
  const isQuery = /^(select|with|values)$/.test(statement.word(open + 1));
  if (left.kind === 'typed') {
    if (isQuery) return;
    for (const [from, end] of items) {
      if (convert(left, { from, end }, true)) continue;
      const all = addMoment(changes, statement, left, { from, end }, '=');
      if (all !== null) changes.set(from, { end, text: all });
    }
    return;
  }
  for (const [from, end] of isQuery ? [] : items) convert(left, { from, end }, true);
  const values = items.map(([start, end]) => readOperand(statement, start, end, itemOf));
  const areNumbers = values.every(value => value?.kind === 'number');
  if (left.kind === 'either') {
    for (const value of values) if (value !== null) addPair(changes, statement, left, value);
  } else if ((left.kind === 'number') !== areNumbers) changes.set(left.from, { end: left.end, beside: null });
}

/** `equals` is the position of the `=` between them, if any. */
function addPair(
  changes: Map<number, Change>,
  statement: StatementText,
  a: Operand,
  b: Operand,
  equals: number | null = null,
): void {
  if (b.kind === 'text' && mayBeNumber(statement, b)) {
    const given = { end: b.end, value: b.from };
    if (a.kind === 'number') return void changes.set(b.from, { ...given, orText: false });
    if (a.kind === 'either' && equals !== null) return void changes.set(equals, { ...given, orText: true });
  }
  for (const [one, other] of [
    [a, b],
    [b, a],
  ] as const) {
    if (one.kind === 'number' && (other.kind === 'text' || other.kind === 'either'))
      changes.set(one.from, { end: one.end, beside: null });
    if (one.kind === 'text' && other.kind === 'either' && mayBeNumber(statement, one))
      if (other.end - other.from <= repeatedTokensMax) changes.set(one.from, { end: one.end, beside: other });
  }
}

/**
 * Gives a datetime literal that is compared with a column the spelling that is correct for all stored spellings, and
 * returns all of them.
 */
function addMoment(
  changes: Map<number, Change>,
  statement: StatementText,
  column: Operand,
  { from, end }: Pick<Operand, 'from' | 'end'>,
  operator: string,
): string | null {
  const token = statement.tokens[from];
  if (column.kind !== 'typed' || end !== from + 1 || token?.kind !== 'string') return null;
  const texts = textsOfMoment(token.text);
  if (texts === null) return null;
  const isFirst = operator === '>=' || operator === '<';
  const one = isFirst
    ? texts[0]
    : operator === '<=' || operator === '>'
      ? texts.at(-1)
      : token.text.slice(0, 19);
  changes.set(from, { end, text: quoteText(one ?? token.text) });
  return texts.map(quoteText).join(', ');
}

/** Whether the operand is a client's value that MySQL would read as a number when comparing it with one. */
function mayBeNumber(statement: StatementText, { from, end }: Operand): boolean {
  const token = statement.tokens[from];
  if (end !== from + 1 || token === undefined) return false;
  return token.kind === 'string' ? numeric.test(token.text) : token.kind !== 'word';
}
