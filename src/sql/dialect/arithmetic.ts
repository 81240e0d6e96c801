/**
 * Rewrites a chain of arithmetic operators, such as `a * b - c`: exact decimals, operands that are no numbers, divisors, and the
 * operators whose precedence or meaning differs in SQLite.
 */
import { fixedText, formatDecimal, parseDecimal } from '../../base/decimal.ts';
import { decimalFunction, settleFunction } from '../../builtins/values/decimal-arithmetic.ts';
import { divisorFunction } from '../../builtins/values/value-functions.ts';
import type { Change } from './comparisons.ts';
import { type Fragment, joined, quoteText, sql } from './print/fragment.ts';
import { functionRewrites } from './functions.ts';
import { numberConversion } from './implicit-casts.ts';
import { afterSigns, type Chain, rankOf, readChain } from './operator-chains.ts';
import type { Rewriter } from './rewriter.ts';

type Range = readonly [from: number, to: number];

/** SQLite sums in floating point, which is exact enough up to this scale. */
export const summedScaleMax = 6;
/** SQLite limits the arguments of a call. */
const exactOperandsMax = 100;
const splitOperandsMax = 16;

export function losesDigits(text: string): boolean {
  const written = text.length > 16 && /^\d*\.\d+$/.test(text) ? parseDecimal(text) : null;
  return written !== null && fixedText(Number(text), written.scale, false) !== formatDecimal(written);
}

/** A call of `decimalFunction`. Its operands are exact, so they may be text. */
export function decimalCall(
  operators: string,
  scale: number,
  operands: readonly Fragment[],
  mayBeText = false,
): Fragment {
  return sql`${decimalFunction}('${operators}', ${String(scale)}, ${mayBeText ? '1' : '0'}, ${joined(operands, ', ')})`;
}

export const exactArgument = (rewriter: Rewriter, from: number, to: number): Fragment =>
  exactValue(rewriter, from, to) ?? rewriter.argument(from, to);

/**
 * Returns the tokens [from, to) with all their digits, for a caller that also accepts a number as text. Null if no
 * digit would be lost anyway.
 */
export function exactValue(rewriter: Rewriter, from: number, to: number): Fragment | null {
  const { statement } = rewriter;
  if (rewriter.isPortable) return null;
  const token = statement.tokens[from];
  if (to === from + 1)
    return token?.kind === 'number' && losesDigits(token.text) ? [quoteText(token.text)] : null;
  if (statement.symbol(from) === '(' && statement.partner(from) === to - 1)
    return exactValue(rewriter, from + 1, to - 1);
  const chain = readChain(statement, from, to);
  return chain === null ? null : (exactChain(rewriter, chain, [from, to])?.(true) ?? null);
}

/** Null unless a DECIMAL with a fraction takes part. */
function exactChain(
  rewriter: Rewriter,
  { values, operators }: Chain,
  whole: Range,
): ((mayBeText: boolean) => Fragment) | null {
  if (operators.length === 0 || values.length > exactOperandsMax) return null;
  const number = rewriter.exactNumber(...whole);
  if (number === null || !values.some(value => rewriter.hasFraction(...value))) return null;
  return mayBeText =>
    decimalCall(
      operators.join(''),
      number.scale,
      values.map(value => exactArgument(rewriter, ...value)),
      mayBeText,
    );
}

/** SQLite gives all bit operators one precedence, and its `%` drops the fractions of its operands. */
function splitChain(
  rewriter: Rewriter,
  { values, operators }: Chain,
  [from, to]: Range,
): (() => Fragment) | null {
  if (operators.length === 0 || values.length > splitOperandsMax) return null;
  const mixesBits = new Set(operators.map(rankOf).filter(rank => rank < rankOf('+'))).size > 1;
  const hasRealRemainder =
    !rewriter.isPortable &&
    operators.includes('%') &&
    values.some(value => rewriter.typeOf(...value)?.kind === 'float');
  const lowest = Math.min(...operators.map(rankOf));
  const at = operators.findLastIndex(operator => rankOf(operator) === lowest);
  const [operator = '', middle = from] = [operators[at], values[at]?.[1]];
  if (!(mixesBits || hasRealRemainder) || /^(div|\/|\^)$/.test(operator)) return null;
  return () => {
    const side = (start: number, end: number) =>
      numberConversion(rewriter, start, end)?.(rewriter.argument(start, end)) ??
      rewriter.argument(start, end);
    const sides = [side(from, middle), side(middle + 1, to)];
    return (
      (operator === '%' ? functionRewrites.get('mod')?.(sides) : null) ??
      sql`(${joined(sides, ` ${operator} `)})`
    );
  };
}

/** Adds the conversions of single operands to `changes`. */
function convertOperands(
  rewriter: Rewriter,
  { values, operators }: Chain,
  changes: Map<number, Change>,
): void {
  const { statement } = rewriter;
  for (const [index, [start, end]] of values.entries()) {
    const from = afterSigns(statement, start);
    if (operators.length === 0 && from === start) continue;
    const convert = numberConversion(rewriter, from, end);
    const token = statement.tokens[from];
    const isChecked =
      rewriter.checksOperands &&
      /^(\/|%|div)$/.test(operators[index - 1] ?? '') &&
      !(token?.kind === 'number' && Number(token.text) !== 0);
    if (convert === null && !isChecked) continue;
    const rewrite = (): Fragment => {
      const value = convert?.(rewriter.argument(from, end)) ?? rewriter.argument(from, end);
      return isChecked ? sql`${divisorFunction}(${value})` : value;
    };
    changes.set(from, { end, rewrite });
  }
}

/** Adds what the operand [from, to) needs to `changes`. `isRounded`: the caller is rounding it already. */
export function addArithmetic(
  changes: Map<number, Change>,
  rewriter: Rewriter,
  [from, to]: Range,
  isRounded: boolean,
): void {
  const { statement } = rewriter;
  // A bracket may be syntax, as after IN; what it contains is rewritten by itself.
  const isBracket = statement.symbol(from) === '(' && statement.partner(from) === to - 1;
  const chain = to === from + 1 || isBracket ? null : readChain(statement, from, to);
  // A single value needs a rewrite only if it is a sum or has a sign.
  if (
    chain === null ||
    (chain.operators.length === 0 && statement.symbol(from) === '' && statement.word(from) !== 'sum')
  )
    return;
  // Sums and products of integers, the most common chains, need nothing.
  if (rewriter.exactNumber(from, to)?.scale === 0 && !chain.operators.includes('%')) return;
  const exact = rewriter.isPortable ? null : exactChain(rewriter, chain, [from, to]);
  const rewrite = exact === null ? splitChain(rewriter, chain, [from, to]) : () => exact(false);
  if (rewrite !== null) return void changes.set(from, { end: to, rewrite });
  const number = isRounded ? null : rewriter.exactNumber(from, to);
  if (number?.computed !== true || number.divided || number.open === true || number.scale === 0)
    return convertOperands(rewriter, chain, changes);
  // Rounding to the scale removes the error of floating point.
  if (rewriter.isPortable || number.scale <= summedScaleMax || chain.operators.length > 0) {
    const name = rewriter.isPortable ? 'round' : settleFunction;
    changes.set(from, { end: to, around: [`${name}(`, `, ${number.scale})`], rounds: true });
  }
}
