/** CAST and CONVERT, and the literals of dates and times. */
import { ObError } from '../../../base/errors.ts';
import { fractionDigits } from '../../../builtins/functions/moments.ts';
import { canonicalDatetime, canonicalTime } from '../../../builtins/values/temporal.ts';
import { type Value, wordOf } from '../bind/typed-tree.ts';
import {
  bigint,
  binary,
  date,
  datetime,
  decimal,
  double,
  hasDate,
  integer,
  isNumeric,
  isTemporal,
  json,
  orNull,
  someNumber,
  type SqlType,
  text,
  time,
  unsignedBigint,
} from '../bind/types.ts';
import {
  asDate,
  asExact,
  asInteger,
  asJsonValue,
  asNumber,
  asParsedDocument,
  asText,
  isBoolean,
  unquoted,
} from '../print/conversions.ts';
import { decimalCall, portableDigits } from '../print/decimals.ts';
import { bare, called, type Fragment, quoteText, sql } from '../print/fragment.ts';
import type { Printer } from '../print/printer.ts';
import { unsigned } from './arithmetic.ts';
import { custom, type Operations, server, strictly } from './operation.ts';
import { notSupported } from '../lex/statement-text.ts';
import { realAsFloat } from '../session/variables.ts';

interface Target {
  /** `sizes`: the numbers after the type's name */
  type(from: SqlType, sizes: readonly (number | undefined)[]): SqlType;
  print(printer: Printer, value: Value, type: SqlType, sizes: readonly (number | undefined)[]): Fragment;
}

/** A strict write fails over a value that its CAST would cut. */
const uncut = (printer: Printer, value: Fragment, length: number): Fragment =>
  printer.isStoring ? server('uncut', value, String(length)) : value;

const castTo = (value: Fragment, type: string): Fragment => sql`CAST(${bare(value)} AS ${type})`;

function whole(printer: Printer, value: Value): Fragment {
  if (!printer.isPortable) return castTo(asInteger(printer, value), 'INTEGER');
  return castTo(
    value.type.scale > 0 ? called('round', asNumber(printer, value)) : asNumber(printer, value),
    'INTEGER',
  );
}

const moment = (kind: 'datetime' | 'time'): Target => ({
  type: (_, [digits = 0]) => orNull((kind === 'time' ? time : datetime)(digits)),
  print: (printer, value, { scale }) =>
    printer.isPortable
      ? called(kind, printer.value(value))
      : server(`cast_${kind}`, printer.value(value), String(scale)),
});

/** The names after the first of a row are SQLite's, which are accepted too. */
const targetRows: readonly (readonly [names: string, target: Target])[] = [
  ['signed', { type: () => bigint, print: whole }],
  [
    'unsigned',
    {
      type: () => unsignedBigint,
      print: (printer, value) => unsigned(printer, value, whole(printer, value)),
    },
  ],
  [
    'integer int bigint',
    { type: () => bigint, print: (printer, value) => castTo(printer.value(value), 'INTEGER') },
  ],
  [
    'year',
    {
      type: () => orNull({ ...integer(4, true), name: 'year' }),
      print(printer, value) {
        if (!hasDate(value.type)) throw notSupported('CAST AS YEAR of anything but a date');
        return castTo(printer.value(value), 'INTEGER');
      },
    },
  ],
  [
    'decimal dec',
    {
      type: (_, [precision = 10, scale = 0]) => decimal(precision, scale),
      print(printer, value, { scale }, [precision = 10]) {
        if (!printer.isPortable)
          return decimalCall('rc', scale, [asExact(printer, value), [String(scale)], [String(precision)]]);
        return scale > 6
          ? called('round', asNumber(printer, value), String(scale))
          : portableDigits('round', asNumber(printer, value), scale, 0);
      },
    },
  ],
  [
    'numeric',
    { type: () => someNumber(0), print: (printer, value) => castTo(printer.value(value), 'NUMERIC') },
  ],
  [
    'float',
    {
      type: (_, [bits = 0]) => (bits < 25 ? { ...double, name: 'float' } : double),
      print(printer, value, { name }) {
        const real = castTo(asNumber(printer, value), 'REAL');
        return name === undefined || printer.isPortable ? real : server('single', real);
      },
    },
  ],
  [
    'double real',
    { type: () => double, print: (printer, value) => castTo(asNumber(printer, value), 'REAL') },
  ],
  [
    'char nchar varchar text',
    {
      type: (from, [length = from.length]) => orNull(text(length)),
      print(printer, value, _, [length]) {
        const all = castTo(asText(printer, value), 'TEXT');
        // SQLite would keep the collation of a column.
        const plain =
          value.kind === 'column' && !printer.isPortable && value.type.collation !== undefined
            ? sql`(${all} || '')`
            : all;
        return length === undefined
          ? plain
          : called('substr', uncut(printer, all, length), '1', String(length));
      },
    },
  ],
  [
    'binary varbinary blob',
    {
      type: (from, [length = from.length * (from.kind === 'text' ? 4 : 1)]) => orNull(binary(length)),
      print(printer, value, _, [length]) {
        const bytes = castTo(asText(printer, value), 'BLOB');
        return length === undefined || printer.isPortable
          ? bytes
          : sql`substr(CAST(${uncut(printer, bytes, length)} || zeroblob(${length}) AS BLOB), 1, ${length})`;
      },
    },
  ],
  ['date', { type: () => orNull(date), print: (printer, value) => called('date', asDate(printer, value)) }],
  ['datetime timestamp', moment('datetime')],
  ['time', moment('time')],
  [
    'json',
    {
      type: () => json,
      print(printer, value) {
        const isScalar = isBoolean(value) || isNumeric(value.type) || isTemporal(value.type);
        if (!isScalar || printer.isPortable) return called('json', asParsedDocument(printer, value));
        return sql`iif(${printer.value(value)} IS NULL, NULL, json_quote(${asJsonValue(printer, value)}))`;
      },
    },
  ],
];
const targets = new Map(
  targetRows.flatMap(([names, target]) => names.split(' ').map(name => [name, target] as const)),
);

function targetOf(type: Value): readonly [Target, number[]] {
  const [name = '', ...sizes] = wordOf(type).match(/\w+/g) ?? [];
  const target = targets.get(name);
  if (target === undefined) throw notSupported(`CAST AS ${name.toUpperCase()}`);
  return [target, sizes.map(Number)];
}

const literalType = ([value, kind]: readonly Value[]): SqlType =>
  wordOf(kind) === 'date' ? date : (wordOf(kind) === 'time' ? time : datetime)(fractionDigits(wordOf(value)));

export const casts: Operations = {
  cast: custom(
    2,
    2,
    strictly(([value, type]) => {
      const [target, sizes] = targetOf(type);
      return target.type(value.type, sizes);
    }),
    ({ args: [value, name], type }, printer) => {
      if (wordOf(name) === 'real' && realAsFloat.test(printer.binder.sqlMode))
        printer.binder.statement.differs('REAL is a DOUBLE in every sql_mode', 'write FLOAT or DOUBLE');
      const [target, sizes] = targetOf(name);
      return target.print(printer, isTemporal(type) ? unquoted(printer, value) : value, type, sizes);
    },
  ),
  'ascii only': custom(
    1,
    1,
    ([{ type }]) => type,
    ({ args: [value] }, printer) => server('ascii_only', printer.value(value)),
  ),
  'typed literal': custom(2, 2, literalType, ({ args: [value], type }) => {
    const canonical = hasDate(type)
      ? canonicalDatetime(wordOf(value), type.scale)?.slice(0, type.length)
      : canonicalTime(wordOf(value), type.scale);
    if (canonical === undefined || canonical === null)
      throw new ObError('OBS_SQL_TRUNCATED_VALUE', { type: type.kind, value: wordOf(value).slice(0, 64) });
    return [quoteText(canonical)];
  }),
};
