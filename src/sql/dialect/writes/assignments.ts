/**
 * Translates the SET list of UPDATE and of an upsert. MySQL assigns from left to right: in
 * `SET a = a + 1, b = a`, `b` gets the new value of `a`. SQLite evaluates all assignments on the old row, so
 * a column that was assigned before is replaced by its expression.
 */
import { callsOf } from '../../../base/sqlite-script.ts';
import { localFunction } from '../../../builtins/values/value-functions.ts';
import { holdsNumbers } from '../../../builtins/values/value-type.ts';
import { rememberingFunction } from '../../../tenant/remembered-id.ts';
import { assignedTextMax } from '../../limits.ts';
import type { TableShape } from '../../plan.ts';
import type { Scope } from '../bind/scope.ts';
import { printed, type Source } from '../bind/typed-tree.ts';
import type { Assignment, WrittenValue } from '../parse/tree.ts';
import { bare, type Fragment, joined, quoteName, sql, textOf } from '../print/fragment.ts';
import { strictColumn, zoned } from '../print/column-values.ts';
import { actedColumns, currentTimeAs } from '../schema/create-table.ts';
import { stampedOf } from '../schema/triggers.ts';
import { readBack } from '../print/lenient-columns.ts';
import type { Printer } from '../print/printer.ts';
import { declaredTriggers } from './fired-triggers.ts';
import { destinationOf, orZero, writtenValue } from './stored-values.ts';
import { notSupported } from '../lex/statement-text.ts';

export interface StoredAssignment {
  /** There are several in SQLite's `(a, b) = (SELECT …)`. */
  readonly columns: readonly string[];
  readonly value: Fragment;
  /** True if the value reads the column that it is assigned to. */
  readonly readsItself: boolean;
}

export const assignmentList = (assignments: readonly StoredAssignment[]): Fragment =>
  joined(
    assignments.map(({ columns, value }) => {
      const names = columns.map(quoteName).join(', ');
      return sql`${columns.length === 1 ? names : `(${names})`} = ${bare(value)}`;
    }),
    ', ',
  );

/** `(a, b) = (1, 2)` as two assignments. */
function single({
  columns,
  value,
}: Assignment): { readonly columns: readonly string[]; readonly value: WrittenValue }[] {
  const names = columns.map(path => path.at(-1)?.text ?? '');
  if (value.kind !== 'row' || value.values.length !== names.length) return [{ columns: names, value }];
  return value.values.map((each, at) => ({ columns: names.slice(at, at + 1), value: each }));
}

/** Evaluating these twice would give two different values, or store a value twice. */
const changing = new Set(['random', 'randomblob', rememberingFunction]);

/** The condition that the assignments change their row. `table` qualifies the columns, with its point. */
export function changesRow(assignments: readonly StoredAssignment[], table = ''): Fragment {
  const last = new Map(assignments.map(each => [each.columns.join().toLowerCase(), each]));
  const differences = [...last.values()].map(({ columns, value }) => {
    const names = columns.map(name => `${table}${quoteName(name)} COLLATE BINARY`).join(', ');
    return sql`${columns.length === 1 ? names : `(${names})`} IS NOT (${bare(value)})`;
  });
  return joined(differences, ' OR ');
}

/**
 * MySQL reads a NULL with the bytes of its column's default, and writes it with zeros. So an assignment to
 * such a column sets the ON UPDATE columns even if it was NULL and stays so.
 */
export function rewritesNull(shape: TableShape | null, name: string): boolean {
  const typed = strictColumn(shape, name);
  const literal = typed?.column.defaultSql ?? '';
  if (typed === undefined || typed.column.notNull || typed.defaultExpression !== undefined) return false;
  if (holdsNumbers(typed.type)) return /[1-9]|true/i.test(literal);
  return 'digits' in typed.type
    ? /[1-9]/.test(literal)
    : /^(chars|enum|set)$/.test(typed.type.kind) && /^('.+'|[-\d])/s.test(literal);
}

/** The condition that MySQL writes the row, which it does at least if the assignments change it. */
export const writesRow = (
  shape: TableShape | null,
  assignments: readonly StoredAssignment[],
  table = '',
): Fragment => [
  changesRow(assignments, table),
  ...assignedColumns(assignments).flatMap(name =>
    rewritesNull(shape, name) ? ` OR ${table}${quoteName(name)} IS NULL` : [],
  ),
];

/** The value that an ON UPDATE CURRENT_TIMESTAMP column gets. */
export function stampOf({ zone }: Printer, shape: TableShape, name: string): Fragment {
  const typed = strictColumn(shape, name);
  const local = typed?.type.kind === 'datetime' ? zone : undefined;
  return zoned(localFunction, [currentTimeAs(typed?.typeText)], local);
}

/**
 * Adds the assignments of the ON UPDATE CURRENT_TIMESTAMP columns that the table's own triggers would not set
 * as MySQL does. Those store UTC, and ignore the columns that a foreign key's action changes.
 */
export function withStamps(
  printer: Printer,
  shape: TableShape | null,
  assignments: readonly StoredAssignment[],
  table = '',
): readonly StoredAssignment[] {
  if (shape === null || stampedOf(shape).length === 0) return assignments;
  const assigned = new Set(assignedColumns(assignments).map(name => name.toLowerCase()));
  const isUnnoticed =
    actedColumns(shape).some(name => assigned.has(name)) ||
    assigned.values().some(name => rewritesNull(shape, name));
  const stamps = stampedOf(shape).flatMap(name => {
    const isLocal = strictColumn(shape, name)?.type.kind === 'datetime' && printer.zone !== undefined;
    if ((!isLocal && !isUnnoticed) || assigned.has(name.toLowerCase())) return [];
    const now = stampOf(printer, shape, name);
    const value = sql`iif(${writesRow(shape, assignments, table)}, ${now}, ${table}${quoteName(name)})`;
    return { columns: [name], value, readsItself: false };
  });
  return [...assignments, ...stamps];
}

export const assignedColumns = (assignments: readonly StoredAssignment[]): string[] =>
  assignments.flatMap(({ columns }) => columns);

export interface AssignmentOptions {
  readonly target: Source;
  readonly scope: Scope;
  /** True for UPDATE IGNORE. */
  readonly ignores: boolean;
  /** All assignments read the old row, as in SQLite's own upsert and in a join. */
  readonly readsOldRow?: true;
  /** Where MySQL may run a join: whether the statement assigns this column of another table. */
  readonly isAssignedBeside?: (source: Source, column: string) => boolean;
}

export function translateAssignments(
  printer: Printer,
  assignments: readonly Assignment[],
  { target, scope, ignores, readsOldRow, isAssignedBeside }: AssignmentOptions,
): StoredAssignment[] {
  const { shape } = target;
  const assignsLate = declaredTriggers(shape).some(
    ({ event, assigns }) => event === 'UPDATE' && assigns.length > 0,
  );
  if (isAssignedBeside !== undefined && assignsLate && shape !== null && stampedOf(shape).length > 0)
    printer.binder.statement.differs(
      "an UPDATE with a join or a subquery sets ON UPDATE columns before or after SET NEW, as MySQL's plan decides",
      'select the keys first, and update by them',
    );
  const assigned = new Map<string, Fragment>();
  const read = new Set<string>();
  let length = 0;
  const earlierValue: Scope['assigned'] = ({ source, output: { name, type } }, isInSubquery) => {
    if (source === target) read.add(name);
    if (
      isAssignedBeside !== undefined &&
      (source === target ? assigned.has(name) : isAssignedBeside(source, name))
    )
      printer.binder.statement.differs(
        `an UPDATE with a join or a subquery reads '${name}' before or after its assignment, as MySQL's plan decides`,
        'repeat the assigned expression, or use two statements',
      );
    const value = source === target && readsOldRow !== true ? assigned.get(name) : undefined;
    if (value === undefined) return undefined;
    if (isInSubquery) throw notSupported(`a subquery that reads '${name}' after its assignment`);
    const text = textOf(value);
    if (callsOf(text).some(called => changing.has(called)))
      throw notSupported(`reading '${name}' after it was assigned a non-deterministic value`);
    // Each value may contain the previous one twice, so the total length is limited.
    length += text.length;
    if (length > assignedTextMax) throw notSupported('this many references between assignments');
    return printed(value, { ...type, nullable: true });
  };
  const inner = { ...scope, assigned: earlierValue };
  return assignments.flatMap(single).map(({ columns, value: written }) => {
    const destination = destinationOf(
      printer,
      columns.length === 1 ? target.shape : null,
      columns[0] ?? '',
      ignores,
    );
    read.clear();
    const own = orZero(writtenValue(printer, written, destination, inner), destination);
    const { column, typed } = destination;
    // Of two assignments to a column, SQLite evaluates only the last. The first may be invalid.
    const earlier =
      typed === undefined || read.has(typed.column.name) ? undefined : assigned.get(typed.column.name);
    const value =
      earlier === undefined ? own : sql`CASE typeof(${earlier}) WHEN '' THEN NULL ELSE ${own} END`;
    if (column !== undefined)
      assigned.set(column.name, typed === undefined ? readBack(value, column) : value);
    return { columns, value, readsItself: column !== undefined && read.has(column.name) };
  });
}
