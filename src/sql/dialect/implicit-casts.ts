/**
 * MySQL's implicit conversions of a value that is used as a number, as text, as a date or as a JSON document. Each cast returns null
 * where SQLite converts the value in the same way.
 */
import { functionPrefix } from '../../builtins/functions/definition.ts';
import { momentText, readMoment } from '../../builtins/functions/moments.ts';
import { canonicalDatetime } from '../../builtins/values/temporal.ts';
import { numberFunction, textFunction } from '../../builtins/values/value-functions.ts';
import { isString, type ValueType } from '../../builtins/values/value-type.ts';
import { exactValue } from './arithmetic.ts';
import { decimalText } from './decimal-operations.ts';
import { isMoment } from './expression-types.ts';
import { type Fragment, joined, quoteText, sql } from './print/fragment.ts';
import { documentCast, jsonText } from './json-values.ts';
import { readOperand } from './operands.ts';
import type { Rewriter } from './rewriter.ts';
import { isPlainColumn } from './select-items.ts';

type Cast = (rewriter: Rewriter, from: number, to: number) => Fragment | null;

/** What follows `CASE value` to give the position of an ENUM's member. */
export const memberPositions = (members: readonly string[]): string =>
  `${members.map((member, index) => ` WHEN ${quoteText(member)} THEN ${index + 1}`).join('')} END`;

/** How a value of the type becomes a number; null if it is one, or converts by itself. */
export function numberConversion(
  rewriter: Rewriter,
  from: number,
  to: number,
): ((value: Fragment) => Fragment) | null {
  const bytes = to === from + 1 ? rewriter.statement.tokens[from]?.bytes : null;
  if (bytes) return () => [String(BigInt(`0x0${Buffer.from(bytes.subarray(-8)).toString('hex')}`))];
  const type = rewriter.typeOf(from, to);
  if (type === undefined) return null;
  if (type.kind === 'json' && !rewriter.isPortable) return value => sql`(${value} ->> '$')`;
  if (type.kind === 'enum') return value => sql`CASE ${value}${memberPositions(type.members)}`;
  if (type.kind === 'set')
    return value => {
      const bit = (member: string, at: number) =>
        sql`((instr(',' || ${value} || ',', ${quoteText(`,${member},`)}) > 0) << ${String(at)})`;
      return sql`(${joined(type.members.map(bit), ' | ')})`;
    };
  if (isMoment(type)) {
    const undashed = (value: Fragment) => (type.kind === 'time' ? value : sql`replace(${value}, '-', '')`);
    return value => sql`CAST(replace(replace(${undashed(value)}, ':', ''), ' ', '') AS NUMERIC)`;
  }
  return isString(type) && rewriter.checksOperands ? value => sql`${numberFunction}(${value})` : null;
}

export const numberCast: Cast = (rewriter, from, to) =>
  numberConversion(rewriter, from, to)?.(rewriter.argument(from, to)) ?? null;

export const textCast: Cast = (rewriter, from, to) => {
  const scale = rewriter.scaleOf(from, to);
  if (scale > 0) return decimalText(rewriter.argument(from, to), scale);
  if (rewriter.isPortable) return null;
  const operand = to > from + 1 ? readOperand(rewriter.statement, from, to) : null;
  const mayBeReal =
    (operand?.kind === 'number' && operand.end === to) || rewriter.typeOf(from, to)?.kind === 'float';
  return mayBeReal ? sql`${textFunction}(${rewriter.argument(from, to)})` : jsonText(rewriter, from, to);
};

/** Whether SQLite's date functions read the value: it has the stored form, or is a column of an earlier release. */
export const isReadableMoment = (rewriter: Rewriter, from: number, to: number): boolean =>
  isMoment(rewriter.typeOf(from, to)) || rewriter.scope?.column(from, to)?.strict === false;

export const momentCast: Cast = (rewriter, from, to) => {
  const token = to === from + 1 ? rewriter.statement.tokens[from] : undefined;
  const isValid =
    token?.kind === 'string' &&
    /^\d{4}\D0?[1-9]\d?\D0?[1-9]/.test(token.text) &&
    canonicalDatetime(token.text, 6) !== null;
  const moment = isValid ? readMoment(token.text) : null;
  if (moment !== null) return [quoteText(momentText(moment) ?? '')];
  if (rewriter.isPortable || isReadableMoment(rewriter, from, to)) return null;
  return sql`${functionPrefix}datetime(${rewriter.argument(from, to)})`;
};

/** For a value that a column of the type is about to store. */
export function columnCast(rewriter: Rewriter, from: number, to: number, type: ValueType): Fragment | null {
  if (isString(type)) return textCast(rewriter, from, to);
  if (type.kind === 'json') return documentCast(rewriter, from, to);
  if (type.kind === 'decimal') return exactValue(rewriter, from, to);
  const isMember =
    type.kind === 'integer' &&
    isPlainColumn(rewriter.statement, from, to) &&
    rewriter.typeOf(from, to)?.kind === 'enum';
  return isMember ? numberCast(rewriter, from, to) : null;
}

/** By the kinds of their arguments: text, number, date, JSON, or `-` for any. A `*` repeats the last. */
const signatures: Readonly<Record<string, string>> = {
  't*': 'concat concat_ws replace instr',
  t: 'length char_length character_length octet_length md5 sha sha1 crc32 upper lower reverse trim ltrim rtrim',
  't-': 'left right sha2 repeat',
  't-t': 'lpad rpad',
  'tt-': 'locate substring_index',
  'n-': 'sum avg abs floor ceil ceiling bit_count bit_or bit_and bit_xor bin',
  d: 'date year quarter month day dayofmonth dayofyear dayofweek weekday last_day',
  dd: 'datediff',
  'j-*': 'json_extract json_type json_length json_depth json_keys json_valid json_contains_path json_remove',
  'jj-': 'json_contains json_overlaps json_merge_patch',
};
const signatureOf = new Map(
  Object.entries(signatures).flatMap(([kinds, names]) =>
    names.split(' ').map(name => [name, kinds] as const),
  ),
);

function castOf(kind: string | undefined): Cast | undefined {
  if (kind === 't') return textCast;
  if (kind === 'n') return numberCast;
  return kind === 'd' ? momentCast : kind === 'j' ? documentCast : undefined;
}

/** The arguments [from, to) of a call, converted as the function needs them. Null if none needs a cast. */
export function castArguments(rewriter: Rewriter, name: string, from: number, to: number): Fragment[] | null {
  const signature = signatureOf.get(name);
  if (signature === undefined) return null;
  const kinds = signature.replace('*', '');
  const ranges = rewriter.statement.list(from, to);
  // With more arguments it is SQLite's function of that name, as in date(x, 'unixepoch').
  if (ranges.length > kinds.length && kinds === signature) return null;
  const cast = ranges.map((range, at) => castOf(kinds[at] ?? kinds.at(-1))?.(rewriter, ...range) ?? null);
  if (cast.every(value => value === null)) return null;
  return ranges.map((range, at) => cast[at] ?? rewriter.argument(...range));
}
