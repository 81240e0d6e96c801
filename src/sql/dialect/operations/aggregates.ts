/** Aggregates and window functions. */
import { functionPrefix } from '../../../builtins/functions/definition.ts';
import { decimalSumFunction, settleFunction } from '../../../builtins/values/decimal-arithmetic.ts';
import type { Call, Value } from '../bind/typed-tree.ts';
import {
  asNumeric,
  bigint,
  commonType,
  decimal,
  double,
  ignoresCase,
  isExact,
  isSentAsDecimal,
  json,
  orNull,
  precisionMax,
  precisionOf,
  someNumber,
  type SqlType,
  stringOf,
  unsignedBigint,
} from '../bind/types.ts';
import { weightsIn, withCollation } from '../print/collations.ts';
import { asExact, asInteger, asJsonValue, asNumber, asText, asType, settled } from '../print/conversions.ts';
import { divisionDigits } from '../print/decimals.ts';
import { called, type Fragment, joined, quoteText, sql } from '../print/fragment.ts';
import { groupKey, needsGroupKey } from '../print/keys.ts';
import type { Printer } from '../print/printer.ts';
import { unsigned } from './arithmetic.ts';
import { extreme } from './conditions.ts';
import {
  custom,
  many,
  maybe,
  named,
  type Operation,
  type Operations,
  server,
  type TypeRule,
  typesOf,
} from './operation.ts';

/** SQLite sums in floating point, which is exact enough up to this scale. */
const summedScaleMax = 6;
/** The digits that MySQL adds to a sum. */
const sumDigits = 22;

const aggregate = (least: number, most: number, type: TypeRule, print: Operation['print']): Operation => ({
  ...custom(least, most, type, print),
  isAggregate: true,
});

const numberAggregate = (exact: (type: SqlType) => SqlType): TypeRule =>
  maybe(([value]) => {
    const type = asNumeric(value.type);
    return isExact(type)
      ? exact(type)
      : type.kind === 'double'
        ? double
        : { ...someNumber(0), sentAs: totalSentAs(value.type) };
  });

/** The total of an adopted column with fractions keeps their type, and may have more digits. */
function totalSentAs(type: SqlType): string | undefined {
  const { sentAs = '' } = type;
  if (isSentAsDecimal(type)) return `DECIMAL(${precisionMax},${/,\s*(\d+)/.exec(sentAs)?.[1] ?? 0})`;
  return /^(REAL|DOUBLE|FLOAT)\b/.test(sentAs) ? 'DOUBLE' : undefined;
}

/** In a window, MySQL rounds each quotient before it adds it. */
const roundsEach = (printer: Printer, { type }: Value, clauses: Call['clauses']): boolean =>
  type.unrounded === true && (clauses?.over ?? null) !== null && !printer.isPortable;

function sum({ args: [value], type, clauses }: Call, printer: Printer): Fragment {
  if (roundsEach(printer, value, clauses))
    return printer.call(decimalSumFunction, [settled(printer, value)], clauses);
  const isRounded = type.kind === 'decimal' && type.scale > 0 && type.unrounded !== true;
  if (!printer.isPortable && type.scale > summedScaleMax)
    return printer.call(decimalSumFunction, [asExact(printer, value)], clauses);
  // An adopted column may hold more digits than it declares, so there is no scale to round to.
  if (!printer.isPortable && isSentAsDecimal(type))
    return printer.call(decimalSumFunction, [asNumber(printer, value)], clauses);
  const total = printer.call('sum', [asNumber(printer, value)], clauses);
  return isRounded ? called(printer.isPortable ? 'round' : settleFunction, total, String(type.scale)) : total;
}

/** COUNT(DISTINCT a, b) skips a row with any NULL. */
function count({ args, clauses }: Call, printer: Printer): Fragment {
  const key = (value: Value): Fragment =>
    value.kind === 'item' ? printer.value(value) : groupKey(printer, value);
  if (args.length < 2)
    return printer.call(
      'count',
      args.map(arg => (clauses?.distinct === true ? key(arg) : printer.value(arg))),
      clauses,
    );
  const quoted = args.map(arg => {
    const isNocase = ignoresCase(arg.type.collation) && weightsIn(printer, arg.type.collation) === undefined;
    return sql`nullif(quote(${isNocase ? called('lower', key(arg)) : key(arg)}), 'NULL')`;
  });
  return printer.call('count', [joined(quoted, " || ',' || ")], clauses);
}

function groupConcat({ args, clauses }: Call, printer: Printer): Fragment {
  const texts = args.map(arg => asText(printer, arg));
  const value = texts.length === 1 ? withCollation(texts[0] ?? [], args[0]) : sql`(${joined(texts, ' || ')})`;
  const separator = clauses?.separator ?? ',';
  // In GROUP_CONCAT, a number in ORDER BY is the position of an argument.
  const order = clauses?.order.map(key => ({
    ...key,
    value: (key.value.kind === 'number' ? args[Number(key.value.text) - 1] : undefined) ?? key.value,
  }));
  if (order?.some(key => key.value.type.kind === 'json') === true)
    printer.binder.statement.differs(
      'GROUP_CONCAT sorts documents by their values',
      'CAST them to a number or a text',
    );
  const sorted = clauses && { ...clauses, order: order ?? [] };
  if (clauses?.distinct !== true)
    return printer.call('group_concat', [value, [quoteText(separator)]], sorted);
  if (args.some(arg => needsGroupKey(printer, arg))) {
    printer.approximates();
    const keys = args.map(arg => called('quote', groupKey(printer, arg)));
    // MySQL finds duplicates by sorting.
    const keyed = order?.length ? order : args.map(arg => ({ value: arg, direction: '' as const }));
    if (!printer.isPortable)
      return printer.call(
        `${functionPrefix}group_concat_keyed`,
        [value, joined(keys, " || ',' || "), [quoteText(separator)]],
        { ...clauses, distinct: false, order: keyed },
      );
  }
  if (separator === ',') return printer.call('group_concat', [value], sorted);
  // With DISTINCT, SQLite's separator is a comma. A Unicode noncharacter after each value distinguishes the
  // separator from commas inside values.
  const end = 'char(64976)';
  const marked = withCollation(sql`(${value} || ${end})`, { kind: 'printed', sql: [], type: args[0].type });
  return sql`replace(replace(${printer.call('group_concat', [marked], sorted)}, ${end} || ',', ${quoteText(separator)}), ${end}, '')`;
}

/** Of no rows, the result is NULL. */
const jsonAggregate = (name: string, count: number, empty: string): Operation =>
  aggregate(
    count,
    count,
    () => json,
    ({ args, clauses }, printer) => {
      const values = args.map((arg, at) =>
        at === count - 1 ? asJsonValue(printer, arg) : sql`CAST(${asText(printer, arg)} AS TEXT)`,
      );
      return sql`json(nullif(${printer.call(name, values, clauses)}, '${empty}'))`;
    },
  );

const onServer = (type: SqlType, convert: typeof asNumber): Operation =>
  aggregate(
    1,
    1,
    () => type,
    (call, printer) => {
      const value = printer.call(
        functionPrefix + call.syntax.name,
        [convert(printer, call.args[0])],
        call.clauses,
      );
      return type.unsigned === true ? unsigned(printer, call, value) : value;
    },
  );

const ranking = (count: number, type: SqlType): Operation =>
  custom(
    count,
    count,
    () => type,
    ({ args, clauses, syntax }, printer) =>
      printer.call(
        syntax.name,
        args.map(arg => printer.value(arg)),
        clauses,
      ),
  );

/** The value of another row. The second argument counts rows, and a third is the default. */
const otherRow = (least: number, most: number): Operation =>
  custom(
    least,
    most,
    args => orNull(commonType(typesOf(args.toSpliced(1, 1)))),
    ({ args, type, clauses, syntax }, printer) =>
      printer.call(
        syntax.name,
        args.map((arg, at) => (at === 1 ? printer.value(arg) : asType(printer, arg, type))),
        clauses,
      ),
  );

export const aggregates: Operations = {
  count: aggregate(0, many, () => bigint, count),
  sum: aggregate(
    1,
    1,
    numberAggregate(type => ({
      ...decimal(precisionOf(type) + sumDigits, type.scale),
      unrounded: type.unrounded === true,
    })),
    sum,
  ),
  avg: aggregate(
    1,
    1,
    numberAggregate(type => ({
      ...decimal(precisionOf(type) + divisionDigits, type.scale + divisionDigits),
      unrounded: true,
    })),
    ({ args: [value], clauses }, printer) =>
      printer.call(
        'avg',
        [(roundsEach(printer, value, clauses) ? settled : asNumber)(printer, value)],
        clauses,
      ),
  ),
  ...named(
    'min max',
    aggregate(
      1,
      1,
      maybe(([{ type }]) =>
        type.members === undefined ? { ...type, isBoolean: false } : { ...commonType([type]), name: 'char' },
      ),
      ({ args, type, clauses, syntax }, printer) =>
        extreme(printer, args, type, values => printer.call(syntax.name, values, clauses)),
    ),
  ),
  group_concat: aggregate(
    1,
    many,
    maybe(args => ({
      ...stringOf(typesOf(args), 16_384),
      name: args.some(({ type }) => type.kind === 'binary') ? 'longblob' : 'longtext',
    })),
    (call, printer) => {
      const bytesMax = Number(printer.binder.options.setting?.('group_concat_max_len'));
      const whole = groupConcat(call, printer);
      const isCut = Number.isSafeInteger(bytesMax) && call.type.kind === 'text' && !printer.isPortable;
      return isCut ? server('first_bytes', whole, String(Math.max(4, bytesMax))) : whole;
    },
  ),
  json_arrayagg: jsonAggregate('json_group_array', 1, '[]'),
  json_objectagg: jsonAggregate('json_group_object', 2, '{}'),
  ...named('bit_and bit_or bit_xor', onServer(unsignedBigint, asInteger)),
  ...named('variance var_pop var_samp std stddev stddev_pop stddev_samp', onServer(orNull(double), asNumber)),

  ...named('row_number rank dense_rank', ranking(0, unsignedBigint)),
  ...named('percent_rank cume_dist', ranking(0, double)),
  ntile: ranking(1, orNull(unsignedBigint)),
  ...named('lag lead', otherRow(1, 3)),
  ...named('first_value last_value', otherRow(1, 1)),
  nth_value: otherRow(2, 2),
};
