/** Makes a write fail over a row for which a foreign key would act, or fire triggers, unlike in MySQL. */
import type { TableShape } from '../../plan.ts';
import { knownShapes } from '../bind/shape-lookup.ts';
import { typedColumns } from '../print/column-values.ts';
import { type Fragment, infix, quoteName, quoteText, rank, sql } from '../print/fragment.ts';
import type { Printer } from '../print/printer.ts';
import { lostParents } from '../schema/triggers.ts';
import type { StoredAssignment } from '../writes/assignments.ts';
import { declaredTriggers, isOff } from '../writes/fired-triggers.ts';
import { refusing } from './row-checks.ts';

/** Whether the column may be the parent of a foreign key, and has different texts that compare equal. */
export function mayBeRespelled(shape: TableShape, name: string): boolean {
  const { column, pads } = typedColumns(shape).get(name.toLowerCase()) ?? {};
  return (
    shape.referencedBy.length + shape.foreignKeys.length > 0 &&
    (column?.caseless === true || pads === true) &&
    shape.keys.some(key => key.unique && key.columns.some(part => part.name === column?.name))
  );
}

/**
 * A foreign key acts on any change of its parent's bytes in MySQL, and in SQLite only on one that the
 * collation sees. Makes the assignments fail over such a change of a row that has children.
 */
export function refusingRespelledParents(
  { binder }: Printer,
  shape: TableShape | null,
  assignments: readonly StoredAssignment[],
  table: string,
): readonly StoredAssignment[] {
  const { shapeOf } = binder.options;
  if (shape === null || shapeOf === undefined || shapeOf.portable === true) return assignments;
  if (!binder.statement.refusesDifferences || isOff(binder, 'foreign_key_checks')) return assignments;
  return assignments.map(assignment => {
    const name = assignment.columns.join();
    if (!mayBeRespelled(shape, name)) return assignment;
    const old = `${table}${quoteName(name)}`;
    const children = [shape, ...knownShapes(shape.referencedBy, shapeOf)].flatMap(child =>
      (child?.foreignKeys ?? []).flatMap(({ table: parent, from, to }) => {
        const own = from[to.findIndex(each => each.toLowerCase() === name.toLowerCase())];
        return own === undefined || parent.toLowerCase() !== shape.name.toLowerCase()
          ? []
          : `${old} IN (SELECT ${quoteName(own)} FROM ${quoteName(child?.name ?? '')})`;
      }),
    );
    if (children.length === 0) return assignment;
    const { value } = assignment;
    const refused = refusing(
      `a foreign key ignores a change of '${name}' in letter case or trailing spaces`,
      'change it to another value first',
    );
    return {
      ...assignment,
      value: sql`CASE WHEN ${old} = ${value} AND ${old} COLLATE BINARY <> ${value} AND (${children.join(' OR ')}) THEN ${refused} ELSE ${value} END`,
    };
  });
}

/**
 * A trigger takes a row without its parent for one that a cascade changes, unless the statement names the
 * table and that does not reference itself. Makes `condition` fail over an orphan that would be taken so.
 * `assigned` has the columns of an UPDATE.
 */
export function refusingOrphans(
  { binder: { statement, options } }: Printer,
  shape: TableShape | null,
  row: string,
  condition: Fragment | null,
  assigned?: readonly string[],
): Fragment | null {
  const [event, isInTrigger] = [
    assigned === undefined ? 'DELETE' : 'UPDATE',
    options.triggerTable !== undefined,
  ];
  if (shape === null || !declaredTriggers(shape).some(trigger => trigger.event === event)) return condition;
  const isAssigned = (name: string): boolean =>
    assigned?.some(each => each.toLowerCase() === name.toLowerCase()) ?? true;
  const orphans = lostParents(shape, event, row).filter(
    ({ from, isOwn }) => (isInTrigger || (isOwn && statement.refusesDifferences)) && from.some(isAssigned),
  );
  if (orphans.length === 0) return condition;
  const [what, remedy] = [
    `a trigger of '${shape.name}' skips a row that has no parent`,
    'change that row while foreign_key_checks is 0',
  ];
  // Other programs can run a trigger that calls no function of the server.
  const refused = isInTrigger ? `RAISE(ABORT, ${quoteText(`${what}; ${remedy}`)})` : refusing(what, remedy);
  const check = [`CASE WHEN ${orphans.map(each => each.sql).join(' OR ')} THEN ${refused} ELSE 1 END`];
  return condition === null ? check : infix(condition, 'AND', check, rank.and);
}
