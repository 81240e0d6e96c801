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
import { bare, type Fragment, joined, quoteName, sql } from '../print/fragment.ts';
import type { Printer } from '../print/printer.ts';
import type { Binder } from '../bind/binder.ts';
import { assignmentList, changesRow, type StoredAssignment, withStamps } from './assignments.ts';
import { checkingParents } from '../differences/foreign-keys.ts';
import { hasDeleteTrigger } from './fired-triggers.ts';

/** The writes of a trigger do not count. */
export const countsRows = ({ options }: Binder): boolean => options.triggerTable === undefined;

/** For the WHERE of an upsert; always true. */
export function countingChanged({ options }: Binder, assignments: readonly StoredAssignment[]): Fragment {
  const changes = changesRow(assignments);
  return sql`${countFunction}(${options.countsChangedRows === true ? sql`iif(${changes}, 1, -1)` : changes})`;
}

/** `value`, which an UPDATE computes once for each row, and which uncounts the row unless `changes` holds. */
export const uncountingUnchanged = (value: Fragment, changes: Fragment): Fragment =>
  sql`CASE WHEN ${countFunction}(iif(${changes}, 0, -1)) THEN ${bare(value)} END`;

/** The same rows of REPLACE, which count the rows that they replace. `names`: the columns of their values. */
export function countingReplaced(
  printer: Printer,
  rows: Fragment,
  shape: TableShape,
  names: readonly string[],
): Fragment {
  const values = new Map(names.map((name, at) => [name.toLowerCase(), `new.c${at}`]));
  const isGiven = (name: string): boolean => values.has(name.toLowerCase());
  const valueOf = (name: string): string => values.get(name.toLowerCase()) ?? '';
  const isSame = (name: string): Fragment => {
    const type = outputsOfTable(shape).list.find(output => output.name === name)?.type ?? unknown;
    const old: Value = { kind: 'column', type, sql: `old.${quoteName(name)}`, isStored: true };
    return joined(comparableTexts(printer, [[old.sql], [valueOf(name)]], [old], type.collation), ' = ');
  };
  const unique = shape.keys
    .filter(key => key.unique && key.name !== 'PRIMARY')
    .map(key => key.columns.map(({ name }) => name ?? ''));
  const matches = [shape.primaryKey, ...unique]
    .filter(key => key.length > 0 && key.every(isGiven))
    .map(key => joined(key.map(isSame), ' AND '));
  if (matches.length === 0) return rows;
  // MySQL counts once where a row is replaced by its equal, unless a trigger needs it to be deleted.
  const columns = shape.columns.filter(({ generated }) => !generated).map(({ name }) => name);
  const old = columns.map(name => `old.${quoteName(name)} COLLATE BINARY`).join(', ');
  const differs =
    columns.every(isGiven) && !hasDeleteTrigger(shape)
      ? ` AND (${old}) IS NOT (${columns.map(valueOf).join(', ')})`
      : '';
  const replaced = sql`(SELECT count(*) FROM ${quoteName(shape.name)} AS old WHERE (${joined(matches, ' OR ')})${differs})`;
  return sql`WITH "new rows"(${names.map((_, at) => `c${at}`).join(', ')}) AS MATERIALIZED (${rows}) SELECT * FROM "new rows" AS new WHERE ${countFunction}(${replaced})`;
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
  const assignments = withStamps(printer, shape, checkingParents(printer, shape, given, table), table);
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
    assignments.with(-1, { ...last, value: uncountingUnchanged(last.value, changesRow(given, table)) }),
  );
}
