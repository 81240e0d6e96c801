/** Arithmetic operators, bit operators and mathematical functions, with MySQL's result lengths and scales. */
import {
  divisorFunction,
  integerFunction,
  roundEvenFunction,
  unsignedFunction,
} from '../../../builtins/values/value-functions.ts';
import { type Call, constantOf, isCall, isPlaceholder, type Value } from '../bind/typed-tree.ts';
import {
  asNumeric,
  bigint,
  decimal,
  double,
  holdsNumber,
  integer,
  isExact,
  orNull,
  precisionMax,
  precisionOf,
  someNumber,
  type SqlType,
  unknown,
  unsignedBigint,
  wholeDigits,
} from '../bind/types.ts';
import { asExact, asInteger, asNumber, roundedBound } from '../print/conversions.ts';
import { decimalCall, divisionDigits, exactChain, portableDigits } from '../print/decimals.ts';
import { bare, called, type Fragment, grouped, infix, rank, sql } from '../print/fragment.ts';
import type { Printer } from '../print/printer.ts';
import {
  custom,
  define,
  filled,
  maybe,
  named,
  type Operation,
  type Operations,
  server,
  strictly,
  type TypeRule,
} from './operation.ts';

interface Digits {
  readonly precision: number;
  readonly scale: number;
  readonly unsigned: boolean;
}

/**
 * The result type of arithmetic on two values. `digits` applies to exact operands. With `isInteger`, two
 * integers yield an integer.
 */
const arithmeticType =
  (digits: (a: SqlType, b: SqlType) => Digits, isInteger = true): TypeRule =>
  ([left, right]) => {
    const [a, b] = [numericType(left), numericType(right)];
    if (a.kind === 'double' || b.kind === 'double') return double;
    const { precision, scale, unsigned } = digits(a, b);
    if (!isExact(a) || !isExact(b)) return someNumber(a.scale + b.scale === 0 ? 0 : Math.min(scale, 30));
    if (isInteger && a.kind === 'integer' && b.kind === 'integer')
      return integer(Math.min(precision, precisionMax) + Number(!unsigned), unsigned);
    const unrounded = !isInteger || a.unrounded === true || b.unrounded === true || scale > 30;
    return {
      ...decimal(precision, scale, a.unsigned === true && b.unsigned === true && unsigned),
      unrounded,
    };
  };

/** A hexadecimal literal is an integer in arithmetic. */
const numericType = (value: Value): SqlType =>
  value.kind === 'bytes' && value.isHexadecimal
    ? integer(Math.min(20, Math.ceil(value.bytes.length * 2.41)), true)
    : asNumeric(value.type);

const eitherUnsigned = (a: SqlType, b: SqlType): boolean => a.unsigned === true || b.unsigned === true;

const sumType = arithmeticType((a, b) => {
  const scale = Math.max(a.scale, b.scale);
  return {
    precision: Math.max(wholeDigits(a), wholeDigits(b)) + 1 + scale,
    scale,
    unsigned: eitherUnsigned(a, b),
  };
});
const productType = arithmeticType((a, b) => ({
  precision: precisionOf(a) + precisionOf(b),
  scale: a.scale + b.scale,
  unsigned: eitherUnsigned(a, b),
}));
const quotientType = arithmeticType(
  (a, b) => ({
    precision: precisionOf(a) + b.scale + divisionDigits,
    scale: a.scale + divisionDigits,
    unsigned: eitherUnsigned(a, b),
  }),
  false,
);
const remainderType = arithmeticType((a, b) => ({
  precision: Math.max(precisionOf(a), precisionOf(b)),
  scale: Math.max(a.scale, b.scale),
  unsigned: a.unsigned === true,
}));

function divisor(printer: Printer, value: Value): Fragment {
  const isChecked = !(value.kind === 'number' && Number(value.text) !== 0) && printer.checks();
  return isChecked ? called(divisorFunction, asNumber(printer, value)) : asNumber(printer, value);
}

/** In a stored definition, rounding to the scale removes the error of floating point. */
const inFloatingPoint = (value: Fragment, { kind, scale, unrounded }: SqlType): Fragment =>
  kind === 'decimal' && scale > 0 && unrounded !== true ? called('round', value, String(scale)) : value;

const operator = (
  type: TypeRule,
  print: (left: Fragment, right: Value, call: Call, printer: Printer) => Fragment,
): Operation =>
  custom(
    2,
    2,
    strictly(type),
    (call, printer) =>
      exactChain(printer, call, false) ?? print(asNumber(printer, call.args[0]), call.args[1], call, printer),
  );

const columnBits: Readonly<Record<string, number>> = { tinyint: 8, smallint: 16, mediumint: 24, int: 32 };

/** A bound of an integer's magnitude. */
function largestOf(value: Value): number {
  if (value.kind === 'number') return Math.abs(Number(value.text));
  if (isCall(value, 'div') && value.args.every(({ type }) => type.kind === 'integer'))
    return largestOf(value.args[0]);
  if (isCall(value, '*')) return largestOf(value.args[0]) * largestOf(value.args[1]);
  if (isCall(value, '+', '-')) return largestOf(value.args[0]) + largestOf(value.args[1]);
  const bits = columnBits[value.type.name ?? ''];
  return bits === undefined ? 10 ** value.type.length : 2 ** (bits - Number(value.type.unsigned !== true));
}

/** SQLite continues in floating point after an overflow, and has no unsigned integers. */
function inRange(printer: Printer, result: Fragment, call: Call): Fragment {
  const { type, syntax, args } = call;
  if (type.kind !== 'integer' || printer.isPortable) return result;
  const isSigned = (arg: Value): boolean => arg.type.unsigned !== true && !isNeverNegative(arg);
  if (type.unsigned !== true || (syntax.name !== '-' && !args.some(isSigned)))
    return largestOf(call) < 2 ** 63 ? result : called(integerFunction, result);
  return printer.isInCondition && !printer.binder.statement.refusesDifferences
    ? server('unsigned_result', result, printer.checks() ? '1' : '0')
    : called(integerFunction, result, '1');
}

const plain = (type: TypeRule, at: number): Operation =>
  operator(type, (left, right, call, printer) =>
    inFloatingPoint(
      inRange(printer, infix(left, call.syntax.name, asNumber(printer, right), at), call),
      call.type,
    ),
  );

/** SQLite's operator truncates its operands, and its function always returns a floating-point number. */
const remainder = operator(maybe(remainderType), (left, right, { type, syntax, args }, printer) => {
  // An integer that a client sent as text must not pass through floating point.
  const numeric = (operand: Fragment, value: Value): Fragment =>
    isPlaceholder(value) ? sql`CAST(${operand} AS NUMERIC)` : operand;
  const operands = [numeric(left, args[0]), numeric(divisor(printer, right), right)] as const;
  if (type.kind === 'decimal' && type.scale > 0)
    return filled(
      `(round({0} * 1e${type.scale}, 0) % round({1} * 1e${type.scale}, 0) / 1e${type.scale})`,
      operands,
    );
  if (isExact(type) || (printer.isPortable && syntax.name === '%'))
    return infix(operands[0], '%', operands[1], rank.product);
  if (type.kind === 'double') return called('mod', ...operands);
  return filled(
    "(CASE WHEN typeof({0}) = 'integer' AND typeof({1}) = 'integer' THEN {0} % {1} ELSE mod(({0} + 0.0), ({1} + 0.0)) END)",
    operands,
  );
});

function wholeQuotient({ args: [left, right] }: Call, printer: Printer): Fragment {
  const hasFraction = [left, right].some(
    value => numericType(value).kind === 'double' || value.type.scale > 0,
  );
  if (hasFraction && !printer.isPortable)
    return decimalCall('/t', 0, [asExact(printer, left), asExact(printer, right), ['0']]);
  return sql`CAST(${infix(asNumber(printer, left), '/', divisor(printer, right), rank.product)} AS INTEGER)`;
}

const bitOperators = ['|', '&', '^', '<<', '>>', '~'] as const;

/** MySQL uses 64 unsigned bits and SQLite signed ones. They match, so only the final result is checked. */
function bits(printer: Printer, value: Value): Fragment {
  if (!isCall(value, ...bitOperators)) {
    const given = asInteger(printer, value);
    const isText = value.type.kind === 'text' && value.kind !== 'string';
    return isText ? unsigned(printer, value, given) : given;
  }
  const [name, [left = [], right = []]] = [value.syntax.name, value.args.map(arg => bits(printer, arg))];
  if (name === '~') return grouped(rank.sign, sql`~${left}`);
  if (name === '^') return sql`((${left} | ${right}) & ~(${left} & ${right}))`;
  return infix(name === '>>' ? unsigned(printer, value.args[0], left) : left, name, right, rank.bits);
}

function isNeverNegative(value: Value): boolean {
  if (isCall(value, '&')) return value.args.some(isNeverNegative);
  if (isCall(value, '|', '^')) return value.args.every(isNeverNegative);
  if (value.kind === 'number') return Number(value.text) >= 0 && Number(value.text) < 2 ** 63;
  return isCall(value, '>>') || (value.kind === 'column' && value.type.unsigned === true);
}

/** Whether the value may be beyond SQLite's integers, so that converting it stops at the largest. */
const mayBeLarger = ({ type }: Value): boolean => type.kind !== 'integer' && type.kind !== 'null';

/** `sql`, which is the text of `value` as an integer. It fails from 2^63 on. */
export const unsigned = (printer: Printer, value: Value, sql: Fragment): Fragment =>
  printer.isPortable || isNeverNegative(value)
    ? sql
    : called(unsignedFunction, sql, ...(mayBeLarger(value) ? ['1'] : []));

const bitOperator = (count: number): Operation =>
  custom(count, count, strictly(unsignedBigint), (call, printer) =>
    unsigned(printer, call, bits(printer, call)),
  );

const sameNumber: TypeRule = ([value]) => {
  const type = numericType(value);
  return type.kind === 'double'
    ? double
    : { ...type, name: undefined, ofColumn: undefined, isBoolean: false };
};

const negativeType: TypeRule = (args, clauses) => {
  const type = sameNumber(args, clauses);
  return type.unsigned === true ? { ...type, length: type.length + 1, unsigned: false } : type;
};

/** The type of ROUND and TRUNCATE. Rounding may add a digit. */
const digitsType =
  (carry: number): TypeRule =>
  args => {
    const [type, given] = [numericType(args[0]), args.length === 1 ? 0 : constantOf(args[1])];
    if (type.kind === 'double') return double;
    if (type.kind === 'integer') return integer(21, type.unsigned);
    if (type.kind === 'number')
      return someNumber(type.scale === 0 ? 0 : Math.max(0, Math.min(given ?? 30, 30)));
    const scale = Math.max(0, Math.min(given ?? type.scale, type.scale));
    return decimal(
      wholeDigits(type) + scale + (scale < type.scale || (given ?? 1) <= 0 ? carry : 0),
      scale,
      type.unsigned,
    );
  };

const toDigits = (how: 'round' | 'trunc'): Operation =>
  custom(
    how === 'round' ? 1 : 2,
    2,
    strictly(digitsType(Number(how === 'round'))),
    ({ args, type }, printer) => {
      const [value, given] = [args[0], args.at(1)];
      const [constant, { scale }] = [given === undefined ? 0 : constantOf(given), numericType(value)];
      const digits = given === undefined ? ['0'] : asInteger(printer, given);
      // SQLite's functions would convert a BIGINT to a double.
      if (type.kind === 'integer' && constant !== undefined && constant >= 0) return asNumber(printer, value);
      const rounded = how === 'round' ? roundedBound(printer, value, digits) : null;
      if (rounded !== null) return rounded;
      if (!printer.isPortable && (isExact(type) || scale > 0 || holdsNumber(value.type)))
        return decimalCall(how.charAt(0), type.scale, [asExact(printer, value), digits]);
      const number = asNumber(printer, value);
      if (!printer.isPortable && type.kind === 'double' && how === 'round')
        return called(roundEvenFunction, number, digits);
      if (scale > 0 && constant !== undefined && constant >= 0)
        return portableDigits(how, number, constant, scale);
      if (how === 'trunc') return filled('(trunc({0} * pow(10, {1})) / pow(10, {1}))', [number, digits]);
      // SQLite treats a negative number of digits as zero.
      const unit = `1${'0'.repeat(Math.min(99, Math.max(0, -(constant ?? 0))))}`;
      return unit === '1'
        ? called('round', number, ...(given === undefined ? [] : [digits]))
        : sql`(round(${number} / ${unit}.0) * ${unit})`;
    },
  );

const wholeType: TypeRule = ([value]) => {
  const type = numericType(value);
  if (type.kind !== 'decimal')
    return type.kind === 'integer'
      ? integer(21, type.unsigned)
      : type.kind === 'double'
        ? double
        : someNumber(0);
  const digits = wholeDigits(type) + Math.sign(type.scale);
  return digits + 1 < 20 ? integer(21) : decimal(digits, 0);
};

const toWhole = (name: string): Operation =>
  define('number', wholeType, `${name}({0})`, ([value], { type }) =>
    type.kind === 'integer' ? sql`CAST(${called(name, value)} AS INTEGER)` : called(name, value),
  );

const sameName = (signature: string, type: SqlType | TypeRule): Operation =>
  define(signature, type, (args, { syntax }) => called(syntax.name, ...args));

export const arithmetic: Operations = {
  ...named('+ -', plain(sumType, rank.sum)),
  '*': plain(productType, rank.product),
  // SQLite drops the remainder of whole numbers.
  '/': operator(maybe(quotientType), (left, right, _, printer) =>
    infix(infix(left, '*', ['1.0'], rank.product), '/', divisor(printer, right), rank.product),
  ),
  'sqlite /': define('any any', unknown, ([a, b]) => infix(a, '/', b, rank.product)),
  '%': remainder,
  mod: {
    ...remainder,
    print: (call, printer) =>
      remainder.print(
        isExact(call.type) ? { ...call, syntax: { ...call.syntax, name: '%' } } : call,
        printer,
      ),
  },
  div: custom(
    2,
    2,
    ([left, right]) => {
      const [a, b] = [numericType(left), numericType(right)];
      const digits = isExact(a) && isExact(b) ? Math.min(wholeDigits(a) + b.scale, 21) : 21;
      return orNull(integer(digits + Number(!eitherUnsigned(a, b)), eitherUnsigned(a, b)));
    },
    (call, printer) => {
      const whole = wholeQuotient(call, printer);
      return call.type.unsigned === true ? inRange(printer, whole, call) : whole;
    },
  ),
  negate: define('number', negativeType, ([value]) => grouped(rank.sign, sql`-${bare(value, rank.sign)}`)),
  'unary +': define(
    'any',
    ([value]) => value.type,
    ([value]) => grouped(rank.sign, sql`+${value}`),
  ),
  ...named('| & ^ << >>', bitOperator(2)),
  '~': bitOperator(1),
  bit_count: define('integer', bigint),

  abs: sameName('number', sameNumber),
  sign: sameName('number', bigint),
  round: toDigits('round'),
  truncate: toDigits('trunc'),
  floor: toWhole('floor'),
  ceil: toWhole('ceil'),
  ceiling: toWhole('ceiling'),
  ...named('sqrt exp ln log2 log10 sin cos tan asin acos degrees radians', sameName('number', maybe(double))),
  ...named('pow power atan2', sameName('number number', maybe(double))),
  atan: define('number number?', maybe(double), args =>
    called(args.length === 1 ? 'atan' : 'atan2', ...args),
  ),
  cot: define('number', maybe(double), '(1 / tan({0}))'),
  // SQLite's log() of one argument has base 10.
  log: define('number number?', maybe(double), args => called(args.length === 1 ? 'ln' : 'log', ...args)),
  pi: define('', { ...double, length: 8 }, 'pi()'),
  rand: custom(
    0,
    1,
    () => double,
    ({ args, isResultKey }, printer) => {
      const seed = args.at(0);
      if (isResultKey === true && seed?.kind === 'number' && seed.type.kind === 'integer')
        return sql`${server('seeded_rand', printer.value(seed))} OVER (ROWS UNBOUNDED PRECEDING)`;
      if (seed !== undefined)
        printer.binder.statement.differs(
          'RAND ignores its seed',
          "use it only as a query's sort key, with an integer literal",
        );
      return ['((random() & 9007199254740991) / 9007199254740992.0)'];
    },
  ),
};
