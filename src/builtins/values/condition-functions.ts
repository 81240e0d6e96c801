/** The SQL functions that give the operands of a condition their MySQL meaning while the statement runs. */
import type { Cell } from '../../base/cell.ts';
import type { Weights } from '../../base/collations.ts';
import { ObError } from '../../base/errors.ts';
import { asText, strict } from '../functions/arguments.ts';
import {
  differ,
  failOnWarning,
  functionPrefix,
  type FunctionTable,
  tolerateWarnings,
  warn,
} from '../functions/definition.ts';
import { memberNamed } from './coercion.ts';
import { positionIn, weightsOfText } from './sort-keys.ts';
import { comparableDatetime } from './temporal.ts';
import { runningContext } from './trigger-context.ts';

/**
 * `(hasNoParent, table)`: whether a cascade is changing a trigger's row, and not a statement on that table.
 * Triggers store the name. A server without this check has a function of that name which returns its first
 * argument, so it can still run them.
 */
export const cascadeFunction = `${functionPrefix}checked_condition`;

/** In a trigger: whether the write has `checksRows`. It is NULL in an export, and for a server of 0.8. */
export const checksRowsSql = `${cascadeFunction}(NULL, NULL)`;

const lastCharacter = '\u{10ffff}';

/** The first digits of all integers that round to the same double. */
function digitsOfNeighbours(value: bigint): string {
  const [low, high] = [String(value - 2_048n), String(value + 2_048n)];
  return low
    .slice(
      0,
      Array.from(low).findIndex((digit, at) => digit !== high[at]),
    )
    .replace(/0+$/, '');
}

/** Ranges covering every text whose leading number is `value`: '12', but also ' 012', '12a' and '1.2e1'. */
export function numeralRanges(value: string): readonly (readonly [string, string])[] {
  if (Number(value) < 0) return [['', '1']];
  if (!/^[1-9]\d{0,18}$/.test(value)) return [['', lastCharacter.repeat(2)]];
  const isExact = Number.isSafeInteger(Number(value));
  const digits = isExact ? value.replace(/0+$/, '') : digitsOfNeighbours(BigInt(value));
  if (digits === '') return [['', lastCharacter.repeat(2)]];
  const prefixes = Array.from(digits.slice(1), (_, at) => digits.slice(0, at + 1));
  return [
    ['', '1'],
    [digits, `${digits}1`],
    [isExact ? `${digits}:` : `${digits}1`, digits + lastCharacter.repeat(2)],
    ...prefixes.map(prefix => [`${prefix}.`, `${prefix}/`] as const),
  ];
}

/** In a comparison, MySQL accepts more spellings, such as '1-01-01' and '2024-01-31 10:00:00 UTC'. */
export const comparedDate = (text: string, length: number): string | null =>
  comparableDatetime(text, length) ??
  comparableDatetime(text.replace(/^\d-/, '000$&').replace(/(?<=:\d\d(?:\.\d+)?) .*/s, ''), length);

export const numeralRangesMax = 21;

/** A statement asks for all bounds of one value in a row. */
let last: { readonly value: Cell; readonly bounds: readonly string[] } = { value: null, bounds: [] };

export const conditionFunctions: FunctionTable = {
  /** Takes the number of a text, and the integers that MySQL would compare it with as doubles. */
  compared_exactly: {
    scalar: (number, isAccepted, ...integers) => {
      if (typeof number !== 'number' && typeof number !== 'bigint') return number;
      const isNeighbour = (integer: Cell): boolean =>
        typeof integer === 'bigint' && Number(integer) === Number(number) && integer !== BigInt(number);
      if (integers.some(isNeighbour))
        differ(
          isAccepted,
          'a text differs from a neighbouring integer from 2^53 on',
          'compare it with a string',
        );
      return number;
    },
  },
  /** Takes the text of a long number, and the scale of the values that it is compared with. */
  compared_digits: strict((text, scale, isAccepted) => {
    const number = Number(text);
    if (Number(number.toFixed(Math.min(Number(scale), 99))) === number)
      differ(isAccepted, 'a number with more than 15 significant digits is rounded', 'write fewer digits');
    return number;
  }),
  /** Fails a write whose condition has met an invalid value in a row, whether or not it holds. */
  strict_condition: {
    volatile: true,
    scalar: holds => {
      failOnWarning();
      return holds;
    },
  },
  /**
   * Fails a write if its condition holds for a row and has met an invalid value in it. Also
   * `cascadeFunction` and `checksRowsSql`.
   */
  checked_condition: {
    volatile: true,
    scalar: (holds, table) => {
      const context = runningContext();
      if (table === null) return BigInt(context.checksRows === true);
      if (table !== undefined) return table === context.table || context.keysOff === true ? 0n : holds;
      if (holds === 1n) failOnWarning();
      else tolerateWarnings();
      return holds;
    },
  },
  unsigned_result: strict((value, isChecked) => {
    if (Number(value) >= 0) return value;
    if (isChecked === 1n) warn('OBS_SQL_INTEGER_OVERFLOW', {});
    else warn('OBS_SQL_DIFFERS', { what: 'unsigned arithmetic in a condition continues below zero' });
    return value;
  }),
  /**
   * With `fails` 1, an invalid date fails a write, and with 2 any statement. Otherwise, an empty text sorts
   * before every date, and an incomplete date such as '2024-01' is compared as text.
   */
  compared_date: strict((value, length, column, fails) => {
    const text = asText(value);
    const date = comparedDate(text, Number(length));
    if (date !== null || typeof value === 'number' || typeof value === 'bigint') return date ?? value;
    const details = { type: 'datetime', value: text.slice(0, 64), column: String(column) };
    if (fails === 2n) throw new ObError('OBS_SQL_COMPARED_DATE', details);
    if (fails === 1n && text !== '') throw new ObError('OBS_SQL_INCORRECT_TEMPORAL', details);
    warn('OBS_SQL_INCORRECT_TEMPORAL', details);
    return /^\D/.test(text) ? null : text;
  }),
  member_named: strict(
    (value, members, collation) =>
      memberNamed(JSON.parse(String(members)) as string[], asText(value), asText(collation)) ?? value,
  ),
  numeral_bound: strict((value, at) => {
    if (last.value !== value) last = { value, bounds: numeralRanges(asText(value)).flat() };
    return last.bounds[Number(at)] ?? null;
  }),
  /**
   * Bounds what SQLite's lower() or upper() gives for a text that MySQL's makes equal to `value`. They agree
   * up to the first letter beyond ASCII, and a few of those, such as İ, become i, k or s.
   */
  case_bound: strict((value, side) => {
    const [prefix = ''] = (side === 0n ? /^[ -~]*/ : /^(?:(?![iks])[ -~])*/i).exec(asText(value)) ?? [];
    return prefix.trimEnd() + (side === 0n ? '' : lastCharacter.repeat(2));
  }),
  /** SQLite's patterns end at a zero byte, so a Unicode noncharacter takes its place. */
  without_zeros: strict(value => asText(value).replaceAll('\0', '\ufdd1')),
  instr_collated: strict((text, wanted, weights) =>
    BigInt(positionIn(asText(text), asText(wanted), weights as Exclude<Weights, 'uca900as'>)),
  ),
  find_collated: strict((value, list, weights) => {
    const key = (text: string): string => weightsOfText(`${text},`, weights as Weights).join();
    return list === ''
      ? 0n
      : BigInt(
          asText(list)
            .split(',')
            .map(key)
            .indexOf(key(asText(value))) + 1,
        );
  }),
};
