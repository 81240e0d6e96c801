/**
 * Exact arithmetic on DECIMAL values. SQLite holds one as an integer, or as the double whose shortest text is
 * the value. A result that no double holds is passed on as text where the next step is exact too; otherwise
 * the statement fails.
 */
import { must } from '../../base/assert.ts';
import type { Cell } from '../../base/cell.ts';
import {
  type Decimal,
  fixedText,
  formatDecimal,
  magnitude,
  parseDecimal,
  rounded,
  withoutNoise,
} from '../../base/decimal.ts';
import { ObError } from '../../base/errors.ts';
import { asText, leadingNumber, type Value } from '../functions/arguments.ts';
import { type FunctionTable, functionPrefix, warn } from '../functions/definition.ts';

/** Takes `(operators, scale, mayBeText, …operands)`. Each character of `operators` joins two operands. */
export const decimalFunction = `${functionPrefix}decimal`;
/** Takes `(value, scale)`, and rounds a floating-point result of SQLite to that scale. */
export const settleFunction = `${functionPrefix}settle`;
/** The aggregate SUM, for scales at which floating point is not exact. */
export const decimalSumFunction = `${functionPrefix}decimal_sum`;

const unitsMax = 1e15;
const digitsMax = 99;
const commonScaleMax = 8;
/** The extra digits of a quotient, beyond those of its dividend and of the result. */
const quotientDigits = 24;
const zero: Decimal = { units: 0n, scale: 0 };

function decimalOf(value: Value): Decimal {
  if (typeof value === 'bigint') return { units: value, scale: 0 };
  // Most values are found without writing their text.
  for (let scale = 0, unit = 1; typeof value === 'number' && scale <= commonScaleMax; scale++, unit *= 10) {
    const units = Math.round(value * unit);
    if (units / unit === value && Math.abs(units) < unitsMax) return { units: BigInt(units), scale };
  }
  const number = parseDecimal(asText(value)) ?? parseDecimal(leadingNumber(value)) ?? zero;
  return number.scale < 0 ? rounded(number, 0) : number;
}

/** Applies `operation` to the units of both operands at the larger scale. */
const aligned =
  (operation: (left: bigint, right: bigint) => bigint) =>
  (left: Decimal, right: Decimal): Decimal => {
    if (left.scale === right.scale) return { units: operation(left.units, right.units), scale: left.scale };
    const scale = Math.max(left.scale, right.scale);
    return { units: operation(rounded(left, scale).units, rounded(right, scale).units), scale };
  };

const add = aligned((left, right) => left + right);
const subtract = aligned((left, right) => left - right);

function clamped({ units, scale }: Decimal, precision: bigint): Decimal {
  const max = 10n ** precision - 1n;
  if (magnitude(units) <= max) return { units, scale };
  warn('OBS_SQL_OUT_OF_RANGE', { column: 'CAST' });
  return { units: units < 0n ? -max : max, scale };
}

/** A negative number of digits gives tens, hundreds and so on. */
function toDigits(
  value: Decimal,
  digits: Decimal,
  shorten: (value: Decimal, to: number) => Decimal,
): Decimal {
  const to = Math.max(-digitsMax, Math.min(digitsMax, Number(rounded(digits, 0).units)));
  return to >= value.scale ? value : rounded(shorten(value, to), Math.max(0, to));
}

/** `r` rounds to a number of digits, `t` truncates to it, and `c` clamps to a precision. */
const operations: Readonly<Record<string, (left: Decimal, right: Decimal, scale: number) => Decimal>> = {
  '+': add,
  '-': subtract,
  '*': (left, right) => ({ units: left.units * right.units, scale: left.scale + right.scale }),
  '%': aligned((left, right) => left % right),
  '/': (left, right, shown) => {
    const scale = Math.max(left.scale, shown) + quotientDigits;
    return { units: rounded(left, scale + right.scale).units / right.units, scale };
  },
  r: (value, digits) => toDigits(value, digits, rounded),
  t: (value, digits) =>
    toDigits(value, digits, ({ units, scale }, to) => ({
      units: units / 10n ** BigInt(scale - to),
      scale: to,
    })),
  c: (value, precision, scale) => clamped(rounded(value, scale), precision.units % 100n),
};

/** Null after a division by zero. Products bind tighter than the other operators. */
function evaluate(operators: string, operands: readonly Value[], scale: number): Decimal | null {
  const apply = (operator: string, left: Decimal, right: Decimal) =>
    (operations[operator] ?? add)(left, right, scale);
  let [sum, pending] = [zero, '+'];
  let product = decimalOf(operands[0] ?? 0n);
  for (let at = 1; at < operands.length; at++) {
    const [operator, value] = [operators.charAt(at - 1), decimalOf(must(operands[at], 'an operand'))];
    if (value.units === 0n && (operator === '/' || operator === '%')) {
      warn('OBS_SQL_DIVISION_BY_ZERO', {});
      return null;
    }
    if ('*/%'.includes(operator)) product = apply(operator, product, value);
    else [sum, pending, product] = [apply(pending, sum, product), operator, value];
  }
  return sum === zero && pending === '+' ? product : apply(pending, sum, product);
}

function cellOf(number: Decimal, scale: number, mayBeText: boolean): Cell {
  if (number.scale === 0 && BigInt.asIntN(64, number.units) === number.units) return number.units;
  const units = Number(number.units);
  if (Math.abs(units) < unitsMax && number.scale <= 22) return units / 10 ** number.scale;
  const text = formatDecimal(number);
  if (mayBeText) return text;
  if (fixedText(Number(text), scale, true) !== formatDecimal(rounded(number, scale)))
    throw new ObError('OBS_SQL_DECIMAL_RESULT');
  return Number(text);
}

function settle(value: Cell, given: Cell): Cell {
  if (typeof value !== 'number' || !Number.isFinite(value)) return value;
  const scale = Number(given);
  if (Math.abs(value) * 10 ** scale >= unitsMax && /e\+|(\d\.?){15}/.test(String(value)))
    throw new ObError('OBS_SQL_DECIMAL_RESULT');
  return Number(formatDecimal(rounded(parseDecimal(withoutNoise(value, scale)) ?? zero, scale)));
}

export const decimalFunctions: FunctionTable = {
  decimal: {
    scalar: (operators, given, mayBeText, ...operands) => {
      if (operands.includes(null)) return null;
      const scale = Number(given) % 100;
      const result = evaluate(String(operators), operands as Value[], scale);
      return result === null ? null : cellOf(result, scale, mayBeText === 1n);
    },
  },
  settle: { scalar: settle },
  decimal_sum: {
    aggregate: () => {
      let [sum, count] = [zero, 0];
      const counting =
        (operation: typeof add, step: number) =>
        (value: Cell = null) => {
          if (value === null) return;
          sum = operation(sum, decimalOf(value));
          count += step;
        };
      return {
        add: counting(add, 1),
        remove: counting(subtract, -1),
        result: () => (count === 0 ? null : cellOf(sum, sum.scale, false)),
      };
    },
  },
};
