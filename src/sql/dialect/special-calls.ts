/**
 * Rewrites function calls with keyword syntax, such as CAST, TRIM, EXTRACT and GROUP_CONCAT. Keywords (AS, FROM, SEPARATOR
 * …) separate their operands, so they are parsed here rather than through the function table.
 */
import { ObError } from '../../base/errors.ts';
import { functionPrefix } from '../../builtins/functions/definition.ts';
import { trimFunction } from '../../builtins/functions/strings.ts';
import { rememberingFunction } from '../../tenant/remembered-id.ts';
import { decimalSumFunction } from '../../builtins/values/decimal-arithmetic.ts';
import { roundEvenFunction } from '../../builtins/values/value-functions.ts';
import { decimalCall, exactArgument, summedScaleMax } from './arithmetic.ts';
import { guardDigits, toDigits } from './decimal-operations.ts';
import { castScale } from './exact-numbers.ts';
import { type Fragment, joined, sql, textOf, trimmed } from './print/fragment.ts';
import { castTo, groupConcat } from './functions.ts';
import { momentCast, numberCast, textCast } from './implicit-casts.ts';
import { documentCast, rewriteJsonCall } from './json-values.ts';
import type { Rewriter } from './rewriter.ts';
import { addInterval, exactInterval, extractUnit } from './time-functions.ts';

const asWord = new Set(['as']);
const usingWord = new Set(['using']);
const inWord = new Set(['in']);
const fromWord = new Set(['from']);
const forWord = new Set(['for']);
const separatorWord = new Set(['separator']);
const orderWord = new Set(['order']);

/** Calls whose brackets hold more than a list of expressions. */
export function rewriteSpecialCall(
  rewriter: Rewriter,
  name: string,
  from: number,
  to: number,
): Fragment | null {
  const { statement } = rewriter;
  switch (name) {
    case 'values':
      if (rewriter.upsertRow === null || to !== from + 1) return null;
      return rewriter.inSessionZone(
        sql`${rewriter.upsertRow}.${trimmed(rewriter.range(from, to))}`,
        from,
        to,
      );
    case 'last_insert_id':
      if (!rewriter.assigns || from === to || statement.list(from, to).length > 1) return null;
      return sql`${rememberingFunction}(CAST(${rewriter.argument(from, to)} AS INTEGER))`;
    case 'round':
    case 'truncate':
      return decimalDigits(rewriter, name === 'round' ? 'round' : 'trunc', from, to);
    case 'sum':
      return decimalSum(rewriter, from, to);
    case 'mod':
      return decimalRemainder(rewriter, from, to);
    case 'count':
      return distinctRows(rewriter, from, to);
    case 'match':
      if (statement.word(to + 1) !== 'against') return null;
      throw new ObError('OBS_SQL_NOT_SUPPORTED', { what: 'MATCH … AGAINST, which needs a FULLTEXT key' });
    case 'cast': {
      const as = statement.find(from, to, asWord);
      return cast(rewriter, from, as, as + 1, to);
    }
    case 'convert': {
      const using = statement.find(from, to, usingWord);
      if (using < to) return sql`(${trimmed(rewriter.range(from, using))})`;
      const [value, type] = statement.list(from, to);
      if (value === undefined || type === undefined) throw statement.errorAt(to);
      return cast(rewriter, value[0], value[1], type[0], type[1]);
    }
    case 'date_add':
    case 'date_sub':
    case 'adddate':
    case 'subdate':
      return dateAdd(rewriter, name.endsWith('sub') || name === 'subdate' ? '-' : '+', from, to);
    case 'extract': {
      if (statement.word(from + 1) !== 'from') throw statement.errorAt(from + 1);
      const unit = statement.word(from);
      if (!rewriter.isPortable && /^(hour|minute|second|microsecond)$/.test(unit))
        return sql`CAST(${functionPrefix}extract('${unit}', ${rewriter.argument(from + 2, to)}) AS INTEGER)`;
      return extractUnit(unit, momentCast(rewriter, from + 2, to) ?? rewriter.argument(from + 2, to));
    }
    case 'substring':
    case 'substr':
    case 'mid':
      return substring(rewriter, from, to);
    case 'position': {
      const within = statement.find(from, to, inWord);
      return sql`instr(${rewriter.argument(within + 1, to)}, ${rewriter.argument(from, within)})`;
    }
    case 'trim':
      return trim(rewriter, from, to);
    case 'group_concat':
      return aggregatedText(rewriter, from, to);
    default:
      return rewriteJsonCall(rewriter, name, from, to);
  }
}

/** Null unless the value is a DECIMAL or a DOUBLE and the digits are a literal. */
function decimalDigits(
  rewriter: Rewriter,
  how: 'round' | 'trunc',
  from: number,
  to: number,
): Fragment | null {
  const [value, digits, extra] = rewriter.statement.list(from, to);
  const written = digits === undefined ? '0' : rewriter.statement.source(...digits);
  if (value === undefined || extra !== undefined || !/^\d\d?$/.test(written)) return null;
  if (how === 'round' && !rewriter.isPortable && rewriter.typeOf(...value)?.kind === 'float')
    return sql`${roundEvenFunction}(${rewriter.argument(...value)}, ${written})`;
  // SQLite's functions would convert a BIGINT to a double.
  const isInteger = !rewriter.isPortable && rewriter.typeOf(...value)?.kind === 'integer';
  if (isInteger) return rewriter.argument(...value);
  if (!rewriter.hasFraction(...value)) return null;
  if (!rewriter.isPortable)
    return decimalCall(how.charAt(0), Number(written), [exactArgument(rewriter, ...value), [written]]);
  const scale = rewriter.scaleOf(...value);
  const guard = Math.max(scale - Number(written), guardDigits);
  return toDigits(how, rewriter.argument(...value), Number(written), guard);
}

/** Null unless a DECIMAL with a fraction takes part. */
function decimalRemainder(rewriter: Rewriter, from: number, to: number): Fragment | null {
  const ranges = rewriter.statement.list(from, to);
  const scale =
    rewriter.isPortable || ranges.length !== 2 ? 0 : (rewriter.exactNumber(from - 2, to + 1)?.scale ?? 0);
  const operands = (): Fragment[] => ranges.map(range => exactArgument(rewriter, ...range));
  return scale === 0 ? null : decimalCall('%', scale, operands());
}

/** Null unless SQLite's sum would lose digits of the scale. */
function decimalSum(rewriter: Rewriter, from: number, to: number): Fragment | null {
  const start = rewriter.statement.word(from) === 'distinct' ? from + 1 : from;
  if (rewriter.isPortable || rewriter.scaleOf(start, to) <= summedScaleMax) return null;
  return sql`${decimalSumFunction}(${start > from ? 'DISTINCT ' : ''}${exactArgument(rewriter, start, to)})`;
}

/** COUNT(DISTINCT a, b), which skips a row with any NULL; null for any other COUNT. */
function distinctRows(rewriter: Rewriter, from: number, to: number): Fragment | null {
  const { statement } = rewriter;
  const ranges = statement.word(from) === 'distinct' ? statement.list(from + 1, to) : [];
  if (ranges.length < 2) return null;
  const quoted = ranges.map(range => {
    const value = rewriter.argument(...range);
    const isCaseless = rewriter.scope?.column(...range)?.column.caseless === true;
    return sql`nullif(quote(${isCaseless ? sql`lower(${value})` : value}), 'NULL')`;
  });
  return sql`count(DISTINCT ${joined(quoted, " || ',' || ")})`;
}

const textArgument = (rewriter: Rewriter, from: number, to: number): Fragment =>
  textCast(rewriter, from, to) ?? rewriter.argument(from, to);

/** CAST by the server's functions; null where SQLite's is exact. `sizes`: the numbers after the type. */
function exactCast(
  rewriter: Rewriter,
  from: number,
  to: number,
  type: string,
  sizes: readonly string[],
): Fragment | null {
  if (type === 'decimal' || type === 'dec') {
    const [precision = '10', scale = '0'] = sizes;
    return decimalCall('rc', Number(scale), [
      numberCast(rewriter, from, to) ?? exactArgument(rewriter, from, to),
      [scale],
      [precision],
    ]);
  }
  if (type !== 'datetime' && type !== 'time') return null;
  return sql`${functionPrefix}cast_${type}(${rewriter.argument(from, to)}, ${sizes[0] ?? '0'})`;
}

function cast(rewriter: Rewriter, from: number, valueEnd: number, typeFrom: number, to: number): Fragment {
  const { statement } = rewriter;
  const type = statement.word(typeFrom);
  if (type === '') throw statement.errorAt(typeFrom);
  const sized =
    statement.symbol(typeFrom + 1) === '('
      ? rewriter.range(typeFrom + 2, statement.partner(typeFrom + 1))
      : null;
  if (typeFrom >= to) throw statement.errorAt(to);
  const sizes = statement.source(typeFrom, to).match(/\b\d+\b/g) ?? [];
  const exact = rewriter.isPortable ? null : exactCast(rewriter, from, valueEnd, type, sizes);
  if (exact !== null) return exact;
  const implicit = {
    char: textCast,
    date: momentCast,
    json: documentCast,
    signed: numberCast,
    unsigned: numberCast,
  }[type];
  const value = implicit?.(rewriter, from, valueEnd) ?? rewriter.argument(from, valueEnd);
  const scale = castScale(statement.source(typeFrom, to));
  if (scale !== null)
    return scale > guardDigits
      ? sql`round(${value}, ${String(scale)})`
      : toDigits('round', value, scale, guardDigits);
  if (!/^(un)?signed$/.test(type)) return castTo(value, type, sized);
  if (!rewriter.isPortable && rewriter.typeOf(from, valueEnd)?.kind === 'float')
    return castTo(sql`${roundEvenFunction}(${value}, 0)`, type, sized);
  return castTo(rewriter.hasFraction(from, valueEnd) ? sql`round(${value})` : value, type, sized);
}

function dateAdd(rewriter: Rewriter, sign: '+' | '-', from: number, to: number): Fragment | null {
  const { statement } = rewriter;
  const [time, amount] = statement.list(from, to);
  if (time === undefined || amount === undefined) throw statement.errorAt(to);
  if (statement.word(amount[0]) !== 'interval') return null;
  const unit = statement.word(amount[1] - 1);
  return (rewriter.isPortable ? addInterval : exactInterval)(
    rewriter.argument(...time),
    sign,
    trimmed(rewriter.range(amount[0] + 1, amount[1] - 1)),
    unit,
  );
}

function substring(rewriter: Rewriter, from: number, to: number): Fragment | null {
  const { statement } = rewriter;
  const start = statement.find(from, to, fromWord);
  const length = statement.find(start, to, forWord);
  const keyed: (readonly [number, number])[] = [
    [from, start],
    [start + 1, length],
    [length + 1, to],
  ];
  const ranges = start === to ? statement.list(from, to) : keyed.slice(0, length < to ? 3 : 2);
  const args = ranges.map((range, at) =>
    at === 0 ? textArgument(rewriter, ...range) : rewriter.argument(...range),
  );
  // SQLite reads a position or a length below 1 differently.
  const isSame =
    rewriter.isPortable ||
    args.length > 3 ||
    args.slice(1).every(number => /^[1-9]\d*$/.test(textOf(number)));
  return sql`${isSame ? 'substr' : `${functionPrefix}substring`}(${joined(args, ', ')})`;
}

/** TRIM([BOTH | LEADING | TRAILING] [characters] FROM text); SQLite trims characters, MySQL whole strings. */
function trim(rewriter: Rewriter, from: number, to: number): Fragment | null {
  const { statement } = rewriter;
  const middle = statement.find(from, to, fromWord);
  if (middle === to) return null;
  const side = statement.word(from);
  const named = side === 'both' || side === 'leading' || side === 'trailing';
  const name = side === 'leading' ? 'ltrim' : side === 'trailing' ? 'rtrim' : 'trim';
  const start = named ? from + 1 : from;
  const removed = start + 1 === middle ? statement.tokens[start] : undefined;
  // The text of a schema keeps SQLite's function unless that is known to be wrong.
  const mayBeLonger = removed?.kind === 'string' ? removed.text.length > 1 : rewriter.scope !== null;
  if (start < middle && mayBeLonger)
    return sql`${trimFunction}(${rewriter.argument(middle + 1, to)}, ${rewriter.argument(start, middle)}, '${named ? side : 'both'}')`;
  const characters = start < middle ? sql`, ${rewriter.argument(start, middle)}` : [];
  return sql`${name}(${rewriter.argument(middle + 1, to)}${characters})`;
}

function aggregatedText(rewriter: Rewriter, from: number, to: number): Fragment {
  const { statement } = rewriter;
  const distinct = statement.word(from) === 'distinct';
  const separatorAt = statement.find(from, to, separatorWord);
  const orderAt = statement.find(from, separatorAt, orderWord);
  const separator = separatorAt < to ? statement.tokens[separatorAt + 1] : undefined;
  if (separatorAt < to && separator?.kind !== 'string') throw statement.errorAt(separatorAt + 1);
  return groupConcat({
    distinct,
    values: statement
      .list(distinct ? from + 1 : from, orderAt)
      .map(range => textArgument(rewriter, ...range)),
    order: orderAt < separatorAt ? rewriter.sortKeys(orderAt, separatorAt) : null,
    separator: separator?.text ?? null,
  });
}
