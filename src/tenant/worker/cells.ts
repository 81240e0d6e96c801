/**
 * Converts values to and from SQLite. Integers are bound as INTEGER (the binding would make them REAL). They
 * are returned as a number if that is exact, and otherwise as a bigint. No value is ever rounded silently.
 */
import type { Cell } from '../../base/cell.ts';
import { ObError } from '../../base/errors.ts';
import type { Parameter, StatementResult } from '../engine.ts';

const int64Max = 2n ** 63n - 1n;
const int64Min = -(2n ** 63n);

/** Parameters as the binding takes them. Throws OBS_SQL_PARAMETER_VALUE for an integer beyond 64 bits. */
export function bindable(parameters: readonly Parameter[]): readonly unknown[] {
  let bound: unknown[] | undefined;
  for (let index = 0; index < parameters.length; index++) {
    const value = parameters[index];
    if (typeof value === 'number') {
      // The array is copied at the first value that needs conversion.
      if (Number.isSafeInteger(value)) (bound ??= [...parameters])[index] = BigInt(value);
    } else if (typeof value === 'object' && value !== null && 'real' in value) {
      (bound ??= [...parameters])[index] = value.real;
    } else if (typeof value === 'bigint' && (value > int64Max || value < int64Min)) {
      throw new ObError('OBS_SQL_PARAMETER_VALUE', {
        message: `parameter ${index + 1} has more than 64 bits`,
      });
    }
  }
  return bound ?? parameters;
}

/** True when a row read as numbers may have lost digits of an INTEGER: it must be read again with bigints. */
export function mayHaveLostDigits(rows: readonly (readonly Cell[])[]): boolean {
  for (const row of rows) {
    for (let index = 0; index < row.length; index++) {
      const value = row[index];
      if (typeof value !== 'number' || (value < 9007199254740992 && value > -9007199254740992)) continue;
      // A REAL of this size is a whole number too. The second read distinguishes the two.
      if (Number.isInteger(value)) return true;
    }
  }
  return false;
}

/** Rows read with bigints: those that a number holds exactly become numbers, in place. */
export function shrinkIntegers(rows: Cell[][]): void {
  for (const row of rows) {
    for (let index = 0; index < row.length; index++) {
      const value = row[index];
      if (typeof value === 'bigint') row[index] = exact(value);
    }
  }
}

/** A bigint as a number when that is exact. */
export const exact = (value: bigint): number | bigint => {
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : value;
};

/** Estimates the bytes that a row takes in memory and in a message between threads. */
export function rowBytes(row: readonly Parameter[]): number {
  let bytes = 16;
  for (let index = 0; index < row.length; index++) {
    const value = row[index];
    if (typeof value === 'string') bytes += 8 + value.length;
    else bytes += value instanceof Uint8Array ? 8 + value.length : 8;
  }
  return bytes;
}

export function resultBytes(result: StatementResult): number {
  if (result.kind !== 'rows') return 0;
  const columnBytes = result.columns.reduce((bytes, { name }) => bytes + 16 + name.length, 0);
  return result.rows.reduce((bytes, row) => bytes + rowBytes(row), columnBytes);
}
