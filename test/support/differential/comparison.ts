/**
 * Runs a statement on a real MySQL server and on this one, and says how the results differ: in values, or in
 * the columns' metadata.
 */
import type { Connection, ConnectionOptions, FieldPacket, ResultSetHeader } from 'mysql2/promise';
import { setup } from './statements.ts';

/** Every value arrives as the text that the server sent. */
export const asText: ConnectionOptions = {
  rowsAsArray: true,
  typeCast: field => field.buffer()?.toString() ?? null,
};

export async function prepareTables(connection: Connection): Promise<void> {
  await connection.query('SET NAMES utf8mb4 COLLATE utf8mb4_0900_bin');
  await connection.query(
    "SET sql_mode = 'STRICT_TRANS_TABLES,ERROR_FOR_DIVISION_BY_ZERO', time_zone = '+00:00'",
  );
  for (const statement of setup) await connection.query(statement);
  // Inside a transaction, no read is handed to a separate process, which a busy machine may start too late.
  await connection.query("SET autocommit = 0, transaction_isolation = 'REPEATABLE-READ'");
}

type Row = readonly (string | null)[];

export interface Result {
  readonly rows: readonly Row[];
  readonly columns: readonly FieldPacket[];
}

/** The digits that count, by the protocol's codes of FLOAT and DOUBLE. The last ones depend on the operations. */
const significantDigits: Readonly<Record<number, number>> = { 4: 6, 5: 13 };

export const hasOrder = (sql: string): boolean => / ORDER BY [^)]*$| LIMIT \d$/.test(sql);

/** The rows without what MySQL leaves open: the last digits of a fraction, the sign of 0, and their order. */
export function comparableRows({ rows, columns }: Result, isOrdered: boolean): readonly Row[] {
  const rounded = rows.map(row =>
    row.map((value, at) => {
      const digits = significantDigits[columns[at]?.columnType ?? 0];
      return value === null || digits === undefined ? value : (Number(value) + 0).toPrecision(digits);
    }),
  );
  return isOrdered ? rounded : rounded.toSorted((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1));
}

async function query(connection: Connection, sql: string, isOrdered: boolean): Promise<Result> {
  const [rows, columns] = await connection.query(sql);
  return { columns, rows: comparableRows({ rows: rows as Row[], columns }, isOrdered) };
}

interface Outcome extends Result {
  readonly error?: string;
  readonly warnings: readonly string[];
}

/** The result of a write is its count and the tables after it. It is rolled back. */
async function outcomeOf(connection: Connection, sql: string): Promise<Outcome> {
  const isWrite = !/^(SELECT|WITH)/.test(sql);
  const warnings = async () =>
    (await query(connection, 'SHOW WARNINGS', true)).rows.map(row => `${row[1]} ${row[2]}`);
  try {
    if (!isWrite)
      return {
        ...(await query(connection, sql, hasOrder(sql))),
        warnings: await warnings(),
      };
    const [{ affectedRows }] = await connection.query<ResultSetHeader>(sql);
    const warned = await warnings();
    const tables = [
      await query(connection, 'SELECT * FROM t', false),
      await query(connection, 'SELECT * FROM u', false),
    ];
    return {
      columns: [],
      rows: [[String(affectedRows)], ...tables.flatMap(({ rows }) => rows)],
      warnings: warned,
    };
  } catch (error) {
    const { errno, message } = error as { errno?: number; message: string };
    if (errno === undefined || errno < 1000) throw error;
    return { columns: [], rows: [], warnings: [], error: `${errno} ${message}` };
  } finally {
    if (isWrite) await connection.query('ROLLBACK');
  }
}

const flags = {
  'not null': 1,
  'primary key': 2,
  'unique key': 4,
  'multiple key': 8,
  unsigned: 32,
  enum: 256,
  'auto increment': 512,
};

const metadataOf = (column: FieldPacket): Record<string, unknown> => ({
  name: column.name,
  type: column.columnType,
  length: column.columnLength,
  decimals: column.decimals,
  ...Object.fromEntries(
    Object.entries(flags).map(([name, bit]) => [name, (Number(column.flags) & bit) !== 0]),
  ),
});

export interface Difference {
  /**
   * `refused`: only this server fails. `accepted`: only MySQL does. Any other is `values`, or the name of a
   * column's property.
   */
  readonly kind: string;
  readonly sql: string;
  readonly mysql: unknown;
  readonly ours: unknown;
  /** The warnings of this server. */
  readonly warnings: readonly string[];
}

export async function differencesOf(mysql: Connection, ours: Connection, sql: string): Promise<Difference[]> {
  const [expected, actual] = await Promise.all([outcomeOf(mysql, sql), outcomeOf(ours, sql)]);
  const difference = (kind: string, a: unknown, b: unknown): Difference[] =>
    JSON.stringify(a) === JSON.stringify(b)
      ? []
      : [{ kind, sql, mysql: a, ours: b, warnings: actual.warnings }];
  if (expected.error !== undefined)
    return actual.error === undefined ? difference('accepted', expected.error, null) : [];
  if (actual.error !== undefined) return difference('refused', null, actual.error);
  const at = expected.rows.findIndex(
    (row, index) => JSON.stringify(row) !== JSON.stringify(actual.rows[index]),
  );
  const columns = expected.columns.flatMap((column, index) => {
    const [a, b] = [metadataOf(column), metadataOf(actual.columns[index] ?? column)];
    return Object.keys(a)
      .flatMap(property => difference(property, a[property], b[property]))
      .slice(0, 1);
  });
  const first = at < 0 ? expected.rows.length : at;
  return [
    ...difference('values', expected.rows.slice(first, first + 2), actual.rows.slice(first, first + 2)),
    ...columns,
  ];
}
