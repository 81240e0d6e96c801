/** Prints exact DECIMAL arithmetic. One call to the server's function evaluates a whole operator chain. */
import { decimalFunction, decimalSumFunction } from '../../../builtins/values/decimal-arithmetic.ts';
import { textFunction } from '../../../builtins/values/value-functions.ts';
import { type Call, isCall, type Value, wordOf } from '../bind/typed-tree.ts';
import { asNumeric, isExact } from '../bind/types.ts';
import { asExact, settled } from './conversions.ts';
import { called, type Fragment, sql } from './fragment.ts';
import type { Printer } from './printer.ts';

/** SQLite limits the arguments of a call. */
const operandsMax = 100;
/** MySQL's div_precision_increment. */
export const divisionDigits = 4;

/**
 * Each character of `operators` goes between two operands. With `mayBeText` the result may be text, which
 * keeps all its digits.
 */
export const decimalCall = (
  operators: string,
  scale: number,
  operands: readonly Fragment[],
  mayBeText = false,
): Fragment => called(decimalFunction, `'${operators}'`, String(scale), mayBeText ? '1' : '0', ...operands);

/** Whether SQLite's operator could lose digits. A parameter is exact; a lenient column is not. */
function isDecimalOperation(value: Value): value is Call {
  if (!isCall(value, '+', '-', '*', '/', '%')) return false;
  if (value.type.kind === 'decimal') return value.type.scale > 0;
  const isKnown = (arg: Value): boolean =>
    arg.kind === 'parameter' || arg.type.kind === 'number' || isExact(asNumeric(arg.type));
  return value.type.kind === 'number' && value.type.scale > 0 && value.args.every(isKnown);
}

/** MySQL computes a quotient to whole groups of nine digits, and cuts it there. */
function quotientDigits({ args: [dividend, divisor] }: Call): number {
  const inGroups = (digits: number): number => Math.ceil(digits / 9) * 9;
  const [left, right] = [dividend, divisor].map(({ type }) =>
    type.unrounded === true ? inGroups(type.scale) : type.scale,
  ) as [number, number];
  return Math.min(72, inGroups(Math.max(inGroups(left) + inGroups(right), left + right + divisionDigits)));
}

/** Null unless the value is arithmetic with a DECIMAL fraction. */
export function exactChain(printer: Printer, value: Value, mayBeText: boolean): Fragment | null {
  if (printer.isPortable || !isDecimalOperation(value)) return null;
  const { scale, kind } = value.type;
  const [left, right] = value.args;
  // The function itself reports a zero divisor.
  if ('/%'.includes(value.syntax.name) && Number(wordOf(right)) === 0) printer.checkable++;
  if (value.syntax.name === '/' && kind === 'decimal')
    return decimalCall(
      '/t',
      scale,
      [asExact(printer, left), asExact(printer, right), [String(quotientDigits(value))]],
      mayBeText,
    );
  const operands: Fragment[] = [];
  let operators = '';
  // The function gives products precedence, so an operand joins the chain if it needs no parentheses.
  const add = (each: Value, joining: string): void => {
    if (!isDecimalOperation(each) || !joining.includes(each.syntax.name) || operands.length >= operandsMax)
      return void operands.push(asExact(printer, each));
    const isSum = '+-'.includes(each.syntax.name);
    add(each.args[0], isSum ? '+-*%' : '*%');
    operators += each.syntax.name;
    add(each.args[1], isSum ? '*%' : '');
  };
  add(value, value.syntax.name);
  return decimalCall(operators, scale, operands, mayBeText);
}

/** AVG as MySQL stores it: the sum divided by the count, cut as a quotient is. Null for any other value. */
export function storedAverage(printer: Printer, value: Value): Fragment | null {
  if (!printer.isStoring || !isCall(value, 'avg') || value.type.kind !== 'decimal') return null;
  const {
    args: [operand],
    clauses,
    type,
  } = value;
  if ((clauses?.over ?? null) !== null || operand.type.unrounded === true) return null;
  const [sum = [], count = []] = [decimalSumFunction, 'count'].map(name =>
    printer.call(name, [asExact(printer, operand)], clauses),
  );
  const digits = String(Math.ceil(type.scale / 9) * 9);
  return sql`CAST(${decimalCall('/t', type.scale, [sum, count, [digits]], true)} AS REAL)`;
}

export const decimalText = (value: Fragment, scale: number): Fragment =>
  sql`iif(${value} IS NULL, NULL, printf('%.${scale}f', ${value}))`;

export const isArithmetic = (value: Value): boolean => isCall(value, '+', '-', '*', '%');

/** The scale of the value, not of its type: a choice has that of the chosen, and a computed zero has none. */
function ownScale(printer: Printer, value: Value): Fragment {
  const { type } = value;
  if (type.scale === 0 || type.unrounded === true) return [String(type.scale)];
  if (isCall(value, 'ifnull', 'coalesce')) {
    const choices = value.args.map(
      arg => sql`iif((${printer.value(arg)}) IS NULL, NULL, ${ownScale(printer, arg)})`,
    );
    return called('coalesce', ...choices, '0');
  }
  if (isCall(value, 'abs', 'negate')) return ownScale(printer, value.args[0]);
  if (value.kind === 'call' && isArithmetic(value)) {
    const [left = [], right = []] = value.args.map(arg => ownScale(printer, arg));
    const cancels = isCall(value, '+') ? sql` AND (${printer.value(value.args[0])}) <> 0` : [];
    const scale = isCall(value, '*')
      ? sql`min(${left} + ${right}, ${type.scale})`
      : called('max', left, right);
    return sql`iif(${printer.value(value)} = 0${cancels}, 0, ${scale})`;
  }
  const isChoice = isCall(value, 'if', 'case when', 'case of', 'greatest', 'least', 'nullif');
  const mayVary = type.hasMixedScales === true || (isChoice && value.args.some(isArithmetic));
  if (mayVary && printer.binder.options.isWrite === true)
    printer.binder.statement.differs(
      'a choice among decimals is stored with the digits of the longest',
      'ROUND it to the digits that you want',
    );
  return [String(type.scale)];
}

/** A DECIMAL with a fraction, as MySQL puts it into a document or a text column. */
export function storedDigits(printer: Printer, value: Value): Fragment {
  const [number, scale] = [settled(printer, value), ownScale(printer, value)];
  if (scale[0] !== String(value.type.scale)) printer.approximates();
  return printer.isPortable ? decimalText(number, value.type.scale) : called(textFunction, number, scale);
}

export const yearText = (year: Fragment): Fragment => sql`iif(${year} = 0, '0000', ${year})`;

/**
 * Prints ROUND or TRUNCATE with SQLite's own functions. 20.895 is slightly smaller in binary, so the value is
 * first scaled to its units.
 */
export function portableDigits(
  how: 'round' | 'trunc',
  value: Fragment,
  digits: number,
  scale: number,
): Fragment {
  const guard = Math.max(scale - digits, 6);
  return [`(${how}(round(`, value, ` * 1e${digits}, ${guard})) / 1e${digits})`];
}
