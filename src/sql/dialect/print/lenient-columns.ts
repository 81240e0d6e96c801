/**
 * Values for lenient columns: those that are stored without a declared MySQL type, as all of native SQLite
 * are. They store whatever they are given. Drivers send '2024-01-31 10:00:00.000', and such a column may hold
 * the same datetime without the fraction or without the time.
 */
import type { TableColumn } from '../../plan.ts';
import { contains, isCall, type Output, type Value } from '../bind/typed-tree.ts';
import { isNumeric } from '../bind/types.ts';
import { bare, type Fragment, quoteText, sql } from './fragment.ts';

const wholeSecond = /^(\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d)\.0{1,6}$/;

/** Whether the column has no MySQL type, but SQLite stores every number in it as text. */
export const isLenientText = (output: Output | undefined): boolean =>
  output?.type.kind === 'unknown' && /char|clob|text/i.test(output.origin?.typed.column.declaredType ?? '');

/** Whether the column has no MySQL type, but is meant for numbers. */
export const isLenientNumber = (output: Output | undefined): boolean =>
  output?.type.kind === 'unknown' &&
  /int|real|floa|doub|^dec|^num/i.test(output.origin?.typed.column.declaredType ?? '');

export const hasSpellings = (text: string): boolean => wholeSecond.test(text);

/** All forms of the literal in sort order, if it is a datetime with zero fraction and `column` is lenient. */
export function spellingsOf(column: Value, literal: Value): readonly string[] | undefined {
  if (column.kind !== 'column' || column.type.kind !== 'unknown' || literal.kind !== 'string')
    return undefined;
  const [, date, time] = wholeSecond.exec(literal.text) ?? [];
  if (date === undefined) return undefined;
  const second = `${date} ${time}`;
  return [
    ...new Set([
      ...(time === '00:00:00' ? [date] : []),
      second,
      `${second}.000`,
      literal.text,
      `${second}.000000`,
    ]),
  ].sort();
}

/** A column is taken to hold what its type promises. */
const mayHaveFraction = (value: Value): boolean =>
  isCall(value, '/', 'avg') ||
  value.type.kind === 'double' ||
  (isNumeric(value.type) && value.type.scale > 0) ||
  (value.type.kind === 'number' && (value.kind === 'query' || value.kind === 'column'));

/**
 * Converts `given`, the text of `value`, as MySQL would store it: a datetime gets the column's precision, and
 * an integer is rounded.
 */
export function lenientValue(given: Fragment, value: Value, column: TableColumn | undefined): Fragment {
  const type = column?.declaredType ?? '';
  if (value.kind === 'string' && wholeSecond.test(value.text)) {
    const length = /^date$/i.test(type) ? 10 : /^(datetime|timestamp)(\(0\))?$/i.test(type) ? 19 : undefined;
    return [quoteText(value.text.slice(0, length))];
  }
  // The inner SELECT has the value computed once. Text and large numbers would suffer from rounding.
  return /int/i.test(type) && contains(value, mayHaveFraction)
    ? sql`(SELECT iif(typeof(v) = 'real', round(v), v) FROM (SELECT ${bare(given)} AS v))`
    : given;
}

/** The value read from a column after assignment. SQLite converts it to the column's type when storing it. */
export function readBack(value: Fragment, { declaredType }: TableColumn): Fragment {
  const affinity = affinities.find(([pattern]) => pattern.test(declaredType))?.[1];
  return affinity === undefined ? value : sql`CAST(${bare(value)} AS ${affinity})`;
}

const affinities = [
  [/int/i, 'INTEGER'],
  [/char|clob|text/i, 'TEXT'],
  [/real|floa|doub/i, 'REAL'],
  [/^(dec|num)/i, 'NUMERIC'],
] as const;
