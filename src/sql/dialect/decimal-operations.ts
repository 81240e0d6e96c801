/**
 * Operations on decimals that floating point gets wrong: 20.895 is a little less in binary, and would be rounded down. Each
 * one first scales its operand to the exact number of units. They use only SQLite's own functions.
 */
import { type Fragment, sql } from './print/fragment.ts';

/** Extra digits kept beyond the last significant one when the operand's scale is unknown. */
export const guardDigits = 6;

const scaled = (value: Fragment, digits: number, guard: number): Fragment =>
  sql`round(${value} * 1e${String(digits)}, ${String(guard)})`;

/** ROUND or TRUNCATE to `digits`, of a value that has `guard` more. */
export const toDigits = (how: 'round' | 'trunc', value: Fragment, digits: number, guard: number): Fragment =>
  sql`(${how}(${scaled(value, digits, guard)}) / 1e${String(digits)})`;

/** SQLite's operator drops the fractions of its operands. */
export const remainder = (left: Fragment, right: Fragment, scale: number): Fragment =>
  sql`(${scaled(left, scale, 0)} % ${scaled(right, scale, 0)} / 1e${String(scale)})`;

export const decimalText = (value: Fragment, scale: number): Fragment =>
  sql`iif(${value} IS NULL, NULL, printf('%.${String(scale)}f', ${value}))`;
