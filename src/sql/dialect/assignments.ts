/** Translates the SET list of UPDATE and of ON DUPLICATE KEY UPDATE. */
import { AssignedColumns } from './assigned-columns.ts';
import { strictColumn } from './print/column-values.ts';
import { type Fragment, joined, quoteName, sql, trimmed } from './print/fragment.ts';
import type { Rewriter } from './rewriter.ts';
import { knownShape, type ShapeLookup } from './bind/shape-lookup.ts';
import { TokenCursor } from './lex/token-cursor.ts';
import {
  hasMoment,
  orZero,
  readBack,
  specialValue,
  strictValue,
  targetColumns,
  valueFor,
  zeroOf,
} from './written-values.ts';

export interface Assignment {
  readonly column: string;
  readonly value: Fragment;
}

export const assignmentList = (assignments: readonly Assignment[]): Fragment =>
  joined(
    assignments.map(({ column, value }) => sql`${quoteName(column)} = ${value}`),
    ', ',
  );

export interface UpdatedRow {
  readonly table: string;
  /** the table's name in the statement: its alias, if it has one */
  readonly row: string;
  /** UPDATE IGNORE */
  readonly ignores: boolean;
}

/** `a = 1, t.b = DEFAULT`: names lose their qualifiers, DEFAULT becomes the column's. */
export function rewriteAssignments(
  rewriter: Rewriter,
  from: number,
  to: number,
  { table, row, ignores }: UpdatedRow,
  shapeOf: ShapeLookup,
): readonly Assignment[] {
  const { statement } = rewriter;
  const assigned = new AssignedColumns(row);
  rewriter.assigned = assigned;
  const assignments = statement.list(from, to).map(([start, end]) => {
    rewriter.assigns = true;
    const cursor = new TokenCursor(statement, start, end);
    let name = cursor.name();
    while (cursor.takeSymbol('.')) name = cursor.name();
    cursor.expectSymbol('=');
    if (cursor.done) throw cursor.error();
    const special = specialValue(statement, cursor.at, end);
    const shape = knownShape(table, shapeOf);
    const target = { table, columns: [name] };
    const [column] = targetColumns(target, shape);
    const typed = strictColumn(shape, name, ignores);
    const written =
      typed === undefined
        ? trimmed(rewriter.range(cursor.at, end))
        : strictValue(rewriter, cursor.at, end, typed, false);
    const converts =
      typed === undefined && (special === 'default' || special === 'fraction' || hasMoment(special));
    const kept = converts ? valueFor(special, written, 0, target, shapeOf) : written;
    const value = ignores ? orZero(kept, zeroOf(column, shape)) : kept;
    const given = special === 'default' || ignores ? value : written;
    assigned.assign(name, () => (typed === undefined ? readBack(given, column) : value));
    return { column: name, value };
  });
  rewriter.assigns = false;
  rewriter.assigned = null;
  return assignments;
}
