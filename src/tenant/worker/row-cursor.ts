/** A query that the worker reads in batches. It occupies its connection until the last batch or `close`. */
import type Database from 'better-sqlite3';
import type { Cell, Column } from '../../base/cell.ts';
import { ObError } from '../../base/errors.ts';
import { rowBytes, shrinkIntegers } from './cells.ts';
import { exactMark, type RowBatch } from '../engine.ts';
import { takeWarnings } from '../../builtins/functions/definition.ts';
import { sampledRowsMax } from '../limits.ts';
import { errorMessage } from '../worker-messages.ts';
import type { Connection } from '../pages/connection.ts';
import { isSqliteError } from '../sqlite-errors.ts';

/** The first batch of a cursor. */
export interface FirstRows extends RowBatch {
  readonly columns: readonly Column[];
  /** See `sampleValues`. */
  readonly samples: RowBatch['rows'];
}

export class RowCursor {
  /** The text that SQLite runs. */
  readonly sql: string;
  readonly #rows: IterableIterator<Cell[]>;
  readonly #rowsMax: number;
  readonly #isExact: boolean;
  #count = 0;

  /** `statement` must not be shared. `bound` comes from `bindable`. */
  constructor(statement: Database.Statement, bound: readonly unknown[], rowsMax: number) {
    this.sql = statement.source;
    this.#rows = statement.raw(true).safeIntegers(true).iterate(bound) as IterableIterator<Cell[]>;
    this.#rowsMax = rowsMax;
    this.#isExact = statement.source.startsWith(exactMark);
  }

  /** The next rows, of about `bytesMax`. Throws SQLite's errors as they are, and OBS_SQL_RESULT_TOO_LARGE. */
  next(bytesMax: number): RowBatch {
    takeWarnings();
    const rows: Cell[][] = [];
    let isLast = false;
    for (let bytes = 0; bytes < bytesMax;) {
      const row = this.#rows.next();
      if (row.done === true) {
        isLast = true;
        break;
      }
      if (++this.#count > this.#rowsMax)
        throw new ObError('OBS_SQL_RESULT_TOO_LARGE', { max: this.#rowsMax, unit: 'rows' });
      bytes += rowBytes(row.value);
      rows.push(row.value);
    }
    if (!this.#isExact) shrinkIntegers(rows);
    return { rows, isLast, warnings: takeWarnings()?.map(errorMessage) ?? [] };
  }

  close(): void {
    this.#rows.return?.();
  }
}

const hasText = (rows: RowBatch['rows'], index: number): boolean =>
  rows.some(row => typeof row[index] === 'string' || row[index] instanceof Uint8Array);

/**
 * SQLite lets a column mix types, and a client is sent one type before any row. Returns three rows with the
 * least, the greatest and a floating-point value of each column that may be numeric. Text and blobs sort
 * above numbers, so they show too.
 */
export function sampleValues(
  connection: Connection,
  sql: string,
  bound: readonly unknown[],
  first: RowBatch['rows'],
): Cell[][] {
  const names = first[0]?.map((_, index) => `c${index}`) ?? [];
  const items = names.flatMap((name, index) =>
    hasText(first, index)
      ? ['NULL', 'NULL', 'NULL']
      : [`min(${name})`, `max(${name})`, `max(iif(typeof(${name}) = 'real', ${name}, NULL))`],
  );
  if (items.every(item => item === 'NULL')) return [];
  const query = `WITH __obs_rows(${names.join()}) AS (${sql.replace(/;\s*$/, '')}\n)
    SELECT ${items.join()} FROM (SELECT * FROM __obs_rows LIMIT ${sampledRowsMax})`;
  try {
    const found = connection.prepare(query).raw(true).safeIntegers(true).get(bound) as Cell[];
    const samples = [0, 1, 2].map(kind => found.filter((_, index) => index % 3 === kind));
    shrinkIntegers(samples);
    return samples;
  } catch (error) {
    // A PRAGMA cannot be a subquery, and the number of columns is limited. The first rows decide then.
    if (isSqliteError(error, 'SQLITE_ERROR')) return [];
    throw error;
  }
}

/** What `sampleValues` finds, for a result whose rows are all at hand. */
export function numericSamples(rows: RowBatch['rows'], first: RowBatch['rows']): Cell[][] {
  const found = (first[0] ?? []).map((_, index) =>
    hasText(first, index) ? undefined : extremes(rows, index),
  );
  if (found.every(values => values === undefined)) return [];
  return [0, 1, 2].map(kind => found.map(values => values?.[kind] ?? null));
}

function extremes(rows: RowBatch['rows'], index: number): Cell[] {
  let least: Cell = null;
  let greatest: Cell = null;
  let real: Cell = null;
  for (const row of rows) {
    const value = row[index] ?? null;
    if (value === null) continue;
    if (least === null || sortsBelow(value, least)) least = value;
    if (greatest === null || sortsBelow(greatest, value)) greatest = value;
    if (typeof value === 'number' && !Number.isSafeInteger(value)) real = value;
  }
  return [least, greatest, real];
}

const classOf = (value: Cell): number =>
  value instanceof Uint8Array ? 2 : Number(typeof value === 'string');

/** The order among blobs decides no type. */
const sortsBelow = (one: Exclude<Cell, null>, other: Exclude<Cell, null>): boolean =>
  classOf(one) === classOf(other) ? classOf(one) < 2 && one < other : classOf(one) < classOf(other);
