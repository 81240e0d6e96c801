/** Makes a write fail over a row for which a foreign key would act, or fire triggers, unlike in MySQL. */
import { collated } from '../../../base/collations.ts';
import type { TableShape } from '../../plan.ts';
import { knownShapes, type ShapeLookup } from '../bind/shape-lookup.ts';
import { typedColumns } from '../print/column-values.ts';
import { type Fragment, infix, quoteName, rank, sql } from '../print/fragment.ts';
import type { Printer } from '../print/printer.ts';
import { sameName } from '../schema/table-rebuild.ts';
import { lostParents } from '../schema/triggers.ts';
import type { StoredAssignment } from '../writes/assignments.ts';
import { declaredTriggers, isOff } from '../writes/fired-triggers.ts';
import { refusing } from './row-checks.ts';

/** The foreign keys that reference the table, its own among them. Throws TableNeeded. */
export const keysOfChildren = (parent: TableShape, shapeOf: ShapeLookup) =>
  [parent, ...knownShapes(parent.referencedBy, shapeOf).flatMap(child => child ?? [])].flatMap(child =>
    child.foreignKeys.flatMap(key => (sameName(key.table, parent.name) ? { ...key, child } : [])),
  );

/** Whether the column may be the parent of a foreign key, and has different texts that compare equal. */
export function mayBeRespelled(shape: TableShape, name: string): boolean {
  const { column, pads } = typedColumns(shape).get(name.toLowerCase()) ?? {};
  return (
    (shape.referencedBy.length > 0 || shape.foreignKeys.some(({ table }) => sameName(table, shape.name))) &&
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
    const children = keysOfChildren(shape, shapeOf).flatMap(({ child, from, to }) => {
      const own = from[to.findIndex(each => sameName(each, name))];
      return own === undefined ? [] : `${old} IN (SELECT ${quoteName(own)} FROM ${quoteName(child.name)})`;
    });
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

/** Fails over an orphan, which a trigger would take for a row that a cascade changes. */
function orphanCases(
  { binder }: Printer,
  shape: TableShape,
  row: string,
  assigned?: readonly string[],
): string[] {
  const [event, isInTrigger] = [assigned ? 'UPDATE' : 'DELETE', binder.options.triggerTable !== undefined];
  if (!declaredTriggers(shape).some(trigger => trigger.event === event)) return [];
  const refused = refusing(
    `a trigger of '${shape.name}' skips a row that has no parent`,
    'change that row while foreign_key_checks is 0',
    isInTrigger,
  );
  // The trigger of a table that the statement names knows better, unless the table references itself.
  return lostParents(shape, event, row).flatMap(({ from, isOwn, sql: isOrphan }) =>
    (isInTrigger || (isOwn && binder.statement.refusesDifferences)) && changesAny(from, assigned)
      ? `WHEN ${isOrphan} THEN ${refused}`
      : [],
  );
}

const changesAny = (columns: readonly string[], assigned: readonly string[] | undefined): boolean =>
  assigned?.some(name => columns.some(column => sameName(column, name))) ?? true;

/** Fails over a parent with a child that only MySQL's collation finds. A dump may have brought one. */
function hiddenChildCases(
  { binder }: Printer,
  shape: TableShape,
  row: string,
  assigned?: readonly string[],
): string[] {
  const { shapeOf, triggerTable } = binder.options;
  if (shapeOf === undefined || triggerTable !== undefined || !binder.statement.refusesDifferences) return [];
  if (!shape.columns.some(({ name }) => mayBeRespelled(shape, name)) || isOff(binder, 'foreign_key_checks'))
    return [];
  return keysOfChildren(shape, shapeOf).flatMap(({ child, from, to }) => {
    const pairs = from.map((name, at) => {
      const [own, parent] = [`"$child".${quoteName(name)}`, `${row}.${quoteName(to[at] ?? '')}`];
      const weights = typedColumns(child).get(name.toLowerCase())?.column.weights;
      const key = weights === undefined ? '' : collated('key', weights);
      return { key, inMysql: `${key}(${own}) = ${key}(${parent})`, inSqlite: `${parent} = ${own}` };
    });
    if (to.length === 0 || !changesAny(to, assigned) || pairs.every(({ key }) => key === '')) return [];
    const all = (side: 'inMysql' | 'inSqlite'): string => pairs.map(pair => pair[side]).join(' AND ');
    const refused = refusing(
      `a foreign key of '${child.name}' misses a row that spells its parent differently`,
      "give that row its parent's spelling",
    );
    return `WHEN EXISTS (SELECT 1 FROM ${quoteName(child.name)} AS "$child" WHERE ${all('inMysql')} AND NOT (${all('inSqlite')})) THEN ${refused}`;
  });
}

/** The condition of an UPDATE of the `assigned` columns or of a DELETE, with these checks of each `row`. */
export function checkingRelatives(
  printer: Printer,
  shape: TableShape | null,
  row: string,
  condition: Fragment | null,
  assigned?: readonly string[],
): Fragment | null {
  const cases =
    shape === null ? [] : [orphanCases, hiddenChildCases].flatMap(of => of(printer, shape, row, assigned));
  if (cases.length === 0) return condition;
  const check = [`CASE ${cases.join(' ')} ELSE 1 END`];
  return condition === null ? check : infix(condition, 'AND', check, rank.and);
}
