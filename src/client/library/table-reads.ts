/** Translates the reads of the table API into SQL, and assembles rows from cells. */
import { batchCellsMax, rowKeyBytesMax, valueBytesMax } from './limits.ts';
import type { Row, Value } from './link.ts';
import { invalidArgument, type ReadOptions, wholeNumber } from './options.ts';
import type { Statement } from './statement.ts';
import { type Bytes, bytesOf, type Column, checkSize, liveUpTo, type TableSchema } from './table-schema.ts';

export interface Cell {
  /** The column as `family:qualifier`. */
  readonly column: string;
  readonly timestamp: number;
  readonly value: Buffer;
}

export interface TableRow {
  readonly key: Buffer;
  /** The newest value of each column. */
  readonly values: Readonly<Record<string, Buffer>>;
  /** By column, then newest first. */
  readonly cells: readonly Cell[];
}

/** Compares a column's newest value as bytes. A missing cell satisfies only `= null` and `!=` a value. */
export interface Condition {
  readonly column: string;
  /** Default: `=`. */
  readonly is?: '=' | '!=' | '<' | '<=' | '>' | '>=';
  readonly value: Bytes | null;
}

export interface GetOptions extends ReadOptions {
  /** Each is `family` or `family:qualifier`. Default: all. */
  readonly columns?: readonly string[];
  /** How many versions of each cell, at most the family's `maxVersions`. Default: 1. */
  readonly versions?: number;
}

/** `timeoutMs` applies to each request of the scan. */
export interface ScanOptions extends GetOptions {
  /** The lowest key, in either direction. */
  readonly from?: Bytes;
  /** Keys are below this one, in either direction. */
  readonly to?: Bytes;
  readonly prefix?: Bytes;
  readonly reverse?: boolean;
  readonly limit?: number;
  /** Returns only the rows that satisfy all of these. */
  readonly where?: readonly Condition[];
  /** Rows per request. Default: 100. */
  readonly pageSize?: number;
}

/** `from` is inclusive, and `to` exclusive. */
export interface KeyRange {
  readonly from: Buffer;
  readonly to: Buffer;
}

/** The lowest key above `key`. */
export const successor = (key: Buffer): Buffer => Buffer.concat([key, Buffer.of(0)]);

export function rangeOf({ from = '', to, prefix = '' }: ScanOptions): KeyRange {
  const bound = (key: Bytes): Buffer => bytesOf('row key', key, rowKeyBytesMax);
  const start = bound(prefix);
  // Longer than any key, so above all that have the prefix.
  const end = Buffer.concat([start, Buffer.alloc(rowKeyBytesMax + 1 - start.length, 0xff)]);
  const [low, high] = [bound(from), to === undefined ? end : bound(to)];
  return { from: low.compare(start) > 0 ? low : start, to: high.compare(end) < 0 ? high : end };
}

const comparisons: Readonly<Record<string, (order: number) => boolean>> = {
  '=': order => order === 0,
  '!=': order => order !== 0,
  '<': order => order < 0,
  '<=': order => order <= 0,
  '>': order => order > 0,
  '>=': order => order >= 0,
};

export function predicateOf({ is = '=', value }: Condition): (found: Buffer | undefined) => boolean {
  const holds = Object.hasOwn(comparisons, is) ? comparisons[is] : undefined;
  if (holds === undefined)
    throw invalidArgument(`a comparison is one of ${Object.keys(comparisons).join(' ')}`);
  if (value === null) return found => holds(found === undefined ? 0 : Number.NaN);
  const wanted = bytesOf('value', value, valueBytesMax);
  return found => holds(found?.compare(wanted) ?? Number.NaN);
}

const read = (sql: string, values: readonly Value[]): Statement => ({
  sql,
  values,
  kind: 'read',
  isPlainSelect: true,
});

/** What a get or a scan returns of each row. */
export class Selection {
  readonly #schema: TableSchema;
  readonly #wanted: readonly string[] | undefined;
  /** The columns to read, including those of the conditions. */
  readonly #columns: readonly Column[];
  readonly #versions: number;
  readonly #conditions: readonly ((row: TableRow) => boolean)[];

  constructor(schema: TableSchema, { columns, versions = 1, where = [] }: ScanOptions) {
    if (columns?.length === 0) throw invalidArgument('columns must not be empty');
    checkSize('columns in a read', (columns?.length ?? 0) + where.length, batchCellsMax);
    this.#schema = schema;
    this.#wanted = columns;
    this.#columns = [
      ...(columns ?? schema.families.map(({ name }) => name)).map(text => schema.column(text)),
      ...where.map(({ column }) => schema.cell(column)),
    ];
    this.#versions = wholeNumber('versions', versions, 1);
    this.#conditions = where.map(condition => {
      const holds = predicateOf(condition);
      return row => holds(row.values[condition.column]);
    });
  }

  /** For each family: its first `count` keys in the range. */
  keyQueries({ from, to }: KeyRange, reverse: boolean, count: number): Statement[] {
    const rest = `WHERE K >= ? AND K < ? ORDER BY K ${reverse ? 'DESC' : 'ASC'} LIMIT ${count}`;
    return this.#families().map(({ sqlName }) =>
      read(`SELECT DISTINCT K FROM ${sqlName} ${rest}`, [from, to]),
    );
  }

  /** One statement for all families, so that each row comes from one snapshot. */
  cellQuery({ from, to }: KeyRange): Statement {
    const values: Value[] = [];
    const selects = this.#families().map(family => {
      const { name, sqlName, maxVersions } = family;
      const qualifiers = this.#columns.filter(each => each.family === family).map(each => each.qualifier);
      const named = qualifiers.includes(undefined) ? [] : (qualifiers as Buffer[]);
      values.push(from, to, liveUpTo(family), ...named);
      const oldest = `SELECT v.T FROM ${sqlName} v WHERE v.K = c.K AND v.Q = c.Q
        ORDER BY v.T LIMIT 1 OFFSET ${Math.min(this.#versions, maxVersions) - 1}`;
      return `SELECT '${name}' AS F, c.K AS K, c.Q AS Q, c.T AS T, c.V AS V FROM ${sqlName} c
        WHERE c.K >= ? AND c.K < ? AND c.T <= ? AND c.T <= coalesce((${oldest}), 0)
        ${named.length === 0 ? '' : `AND c.Q IN (${named.map(() => '?').join(', ')})`}`;
    });
    return read(`${selects.join(' UNION ALL ')} ORDER BY K, F, Q, T`, values);
  }

  /** From the result of `cellQuery`, in ascending order. */
  rowsOf(found: readonly Row[]): TableRow[] {
    const groups: { key: Buffer; cells: Cell[] }[] = [];
    for (const { F, K, Q, T, V } of found as { F: string; K: Buffer; Q: Buffer; T: number; V: Buffer }[]) {
      if (groups.at(-1)?.key.equals(K) !== true) groups.push({ key: K, cells: [] });
      groups.at(-1)?.cells.push({ column: `${F}:${Q.toString()}`, timestamp: Math.abs(T), value: V });
    }
    const isWanted = ({ column }: Cell): boolean =>
      this.#wanted?.some(text => column === text || (!text.includes(':') && column.startsWith(`${text}:`))) ??
      true;
    return groups
      .filter(({ key, cells }) => this.#conditions.every(holds => holds(rowOf(key, cells))))
      .map(({ key, cells }) => rowOf(key, cells.filter(isWanted)))
      .filter(({ cells }) => cells.length > 0);
  }

  #families(): TableSchema['families'] {
    return this.#schema.families.filter(family => this.#columns.some(each => each.family === family));
  }
}

const rowOf = (key: Buffer, cells: readonly Cell[]): TableRow => ({
  key,
  values: Object.fromEntries(cells.toReversed().map(({ column, value }) => [column, value])),
  cells,
});
