/**
 * MySQL counts a row twice if REPLACE replaces it or ON DUPLICATE KEY UPDATE changes it. SQLite counts it
 * once, so these conditions add the rest. Unless the client has CLIENT_FOUND_ROWS, they also subtract the
 * rows that an assignment leaves as they were.
 */
import { countFunction } from '../../../builtins/values/value-functions.ts';
import { refusingFunction } from '../../../builtins/values/refusal-function.ts';
import type { TableShape } from '../../plan.ts';
import { outputsOfTable } from '../bind/scope.ts';
import type { Value } from '../bind/typed-tree.ts';
import { unknown } from '../bind/types.ts';
import { comparableTexts } from '../print/collations.ts';
import { bare, type Fragment, joined, listed, quoteName, sql, textOf } from '../print/fragment.ts';
import type { Printer } from '../print/printer.ts';
import type { Binder } from '../bind/binder.ts';
import {
  assignmentList,
  changesRow,
  rewritesNull,
  stampOf,
  type StoredAssignment,
  withStamps,
  writesRow,
} from './assignments.ts';
import { checkingParents, replacedParentCases } from '../differences/foreign-keys.ts';
import { refusing } from '../differences/row-checks.ts';
import { sameName } from '../schema/table-rebuild.ts';
import { stampedOf } from '../schema/triggers.ts';
import { assignedByTrigger, declaredTriggers, hasDeleteTrigger, uniqueKeys } from './fired-triggers.ts';

/** The writes of a trigger do not count. */
export const countsRows = ({ options }: Binder): boolean => options.triggerTable === undefined;

interface RowChange {
  /** The condition that the statement or the table's BEFORE UPDATE trigger has changed the row. */
  readonly isWritten: Fragment;
  /** The condition that the row ends up with other values. */
  readonly differs: Fragment;
}

/**
 * Refuses a row that MySQL writes only if its trigger assigns NULL to a NULL (`rewritesNull`). `given` are
 * the statement's own among the `assignments`.
 */
export function checkingLateNulls(
  printer: Printer,
  shape: TableShape | null,
  given: readonly StoredAssignment[],
  assignments: readonly StoredAssignment[],
  table = '',
): readonly StoredAssignment[] {
  const last = assignments.at(-1);
  const names = declaredTriggers(shape)
    .flatMap(({ event, assigns }) => (event === 'UPDATE' ? assigns : []))
    .filter(name => rewritesNull(shape, name));
  if (names.length === 0 || last?.columns.length !== 1 || !printer.binder.statement.refusesDifferences)
    return assignments;
  const { isWritten } = rowChange(printer, shape, given, table);
  const hasNull = names.map(name => `${table}${quoteName(name)} IS NULL`).join(' OR ');
  const refused = refusing(
    'a row stays unchanged if its trigger assigns NULL to a NULL in a column with a default',
    'declare the column NOT NULL, or without a default',
    !countsRows(printer.binder),
  );
  const value = sql`iif((${hasNull}) AND NOT (${isWritten}), ${refused}, ${last.value})`;
  return assignments.with(-1, { ...last, value });
}

export function rowChange(
  printer: Printer,
  shape: TableShape | null,
  assignments: readonly StoredAssignment[],
  table = '',
): RowChange {
  const OLD = (name: string): Fragment => [table + quoteName(name)];
  const NEW = (name: string): Fragment =>
    assignments.findLast(({ columns }) => sameName(columns.join(), name))?.value ?? OLD(name);
  const late = [...assignedByTrigger(printer, shape, { NEW, OLD })].map(([name, value]) => ({
    columns: [name],
    value,
    readsItself: false,
  }));
  const differs = changesRow([...assignments, ...late], table);
  const written = writesRow(shape, assignments, table);
  const isWritten = late.length === 0 ? written : sql`${written} OR ${differs}`;
  if (shape === null || textOf(isWritten) === textOf(differs)) return { isWritten, differs };
  // A written row gets the time in its ON UPDATE columns, even if the trigger takes the change back.
  const stamps = stampedOf(shape).map(
    name => sql` OR ((${isWritten}) AND ${OLD(name)} IS NOT ${stampOf(printer, shape, name)})`,
  );
  return { isWritten, differs: [differs, stamps] };
}

/** For the WHERE of an upsert; always true. */
export function countingChanged({ options }: Binder, { isWritten, differs }: RowChange): Fragment {
  return sql`${countFunction}(${options.countsChangedRows === true ? sql`iif(${differs}, 1, (${isWritten}) - 1)` : isWritten})`;
}

/** `value`, which an UPDATE computes once for each row, and which uncounts the row unless `changes` holds. */
export const uncountingUnchanged = (value: Fragment, changes: Fragment): Fragment =>
  sql`CASE WHEN ${countFunction}(iif(${changes}, 0, -1)) THEN ${bare(value)} END`;

/** The stored column of a row and a value, so that SQLite compares them as the column's keys do. */
function keySides(
  printer: Printer,
  shape: TableShape,
  name: string,
  value: string,
  row = 'old',
): readonly Fragment[] {
  const type = outputsOfTable(shape).list.find(output => output.name === name)?.type ?? unknown;
  const old: Value = { kind: 'column', type, sql: `${row}.${quoteName(name)}`, isStored: true };
  return comparableTexts(printer, [[old.sql], [value]], [old], type.collation);
}

/** The condition that the row has these values in one of the keys. */
export const hasKey = (
  printer: Printer,
  shape: TableShape,
  keys: readonly (readonly string[])[],
  valueOf: (column: string) => string,
  row?: string,
): Fragment =>
  joined(
    keys.map(key =>
      joined(
        key.map(name => joined(keySides(printer, shape, name, valueOf(name), row), ' = ')),
        ' AND ',
      ),
    ),
    ' OR ',
  );

/** The same rows of REPLACE, which count the rows that they replace. `names`: the columns of their values. */
export function countingReplaced(
  printer: Printer,
  rows: Fragment,
  shape: TableShape,
  names: readonly string[],
  isOneRow: boolean,
): Fragment {
  const values = new Map(names.map((name, at) => [name.toLowerCase(), `new.c${at}`]));
  const isGiven = (name: string): boolean => values.has(name.toLowerCase());
  const valueOf = (name: string): string => values.get(name.toLowerCase()) ?? '';
  const keys = uniqueKeys(shape).filter(key => key.every(isGiven));
  if (keys.length === 0) return rows;
  const refused = replacedParentCases(printer, shape);
  if (!countsRows(printer.binder)) return rows;
  // MySQL counts once where a row is replaced by its equal, unless a trigger or a child needs it deleted.
  const isParent =
    shape.referencedBy.length > 0 || shape.foreignKeys.some(({ table }) => sameName(table, shape.name));
  const columns = shape.columns.filter(({ generated }) => !generated).map(({ name }) => name);
  const differsFrom = (earlier: (column: string) => string): string =>
    columns.every(isGiven) && !hasDeleteTrigger(shape) && !isParent
      ? `(${columns.map(earlier).join(', ')}) IS NOT (${columns.map(valueOf).join(', ')})`
      : '1';
  const counted = refused.length === 0 ? '*' : `CASE ${refused.join(' ')} ELSE 1 END`;
  const replaced = sql`(SELECT count(${counted}) FROM ${quoteName(shape.name)} AS old WHERE (${hasKey(printer, shape, keys, valueOf)}) AND ${differsFrom(name => `old.${quoteName(name)} COLLATE BINARY`)})`;
  const head = sql`WITH "new rows"(${names.map((_, at) => `c${at}`).join(', ')}) AS MATERIALIZED (${rows}) SELECT * FROM "new rows" AS new`;
  if (isOneRow) return sql`${head} WHERE ${countFunction}(${replaced})`;
  // All rows are counted before any is written, so one that repeats a key replaces the row before it.
  const repeats = keys.map((key, at) => {
    const hasValue = key.map(name => `${valueOf(name)} NOT NULL`).join(' AND ');
    return `WHEN ${hasValue} AND row_number() OVER w${at} > 1 THEN ${differsFrom(name => `lag(${valueOf(name)}) OVER w${at}`)}`;
  });
  const windows = keys.map(
    (key, at) =>
      sql`w${at} AS (PARTITION BY ${listed(key.map(name => keySides(printer, shape, name, valueOf(name))[1] ?? []))} ORDER BY at)`,
  );
  const counts = sql`SELECT CASE ${repeats.join(' ')} ELSE ${replaced} END AS n FROM (SELECT *, row_number() OVER () AS at FROM "new rows") AS new WINDOW ${listed(windows)}`;
  return sql`${head} WHERE (SELECT ${countFunction}(sum(n)) FROM (${counts}))`;
}

/** With CLIENT_FOUND_ROWS, a row that UPDATE IGNORE skips has matched all the same. */
export const countsSkippedRows = ({ binder }: Printer, resolution: string | null): boolean =>
  resolution === 'IGNORE' && countsRows(binder) && binder.options.countsChangedRows !== true;

/** The SET list then counts each row, and this column of RETURNING takes back SQLite's own count. */
export const uncountingWritten: Fragment = [`${countFunction}(-1) AS ${refusingFunction}`];

/** The SET list of an UPDATE, which counts as the client asks and sets the ON UPDATE columns. */
export function updateList(
  printer: Printer,
  shape: TableShape | null,
  given: readonly StoredAssignment[],
  countsSkipped: boolean,
  table = '',
): Fragment {
  const stamped = withStamps(printer, shape, checkingParents(printer, shape, given, table), table);
  const hasStamps = shape !== null && stampedOf(shape).length > 0;
  const assignments = hasStamps ? checkingLateNulls(printer, shape, given, stamped, table) : stamped;
  // Of two assignments to a column, SQLite evaluates only the last.
  const last = assignments.at(-1);
  if (countsSkipped && last !== undefined)
    return assignmentList(
      assignments.with(-1, {
        ...last,
        value: sql`CASE WHEN ${countFunction}(1) THEN ${bare(last.value)} END`,
      }),
    );
  if (printer.binder.options.countsChangedRows !== true || last?.columns.length !== 1)
    return assignmentList(assignments);
  return assignmentList(
    assignments.with(-1, {
      ...last,
      value: uncountingUnchanged(last.value, rowChange(printer, shape, given, table).differs),
    }),
  );
}
