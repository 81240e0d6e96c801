/** Makes a write fail over a row for which a foreign key would act, or fire triggers, unlike in MySQL. */
import { collated } from '../../../base/collations.ts';
import { hasWords } from '../../../base/sqlite-script.ts';
import { refusingFunction } from '../../../builtins/values/refusal-function.ts';
import type { TableShape } from '../../plan.ts';
import { lower } from '../bind/scope.ts';
import { knownShapes, type ShapeLookup } from '../bind/shape-lookup.ts';
import type { Insert } from '../parse/tree.ts';
import { isDeclaredTable, typedColumns } from '../print/column-values.ts';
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

/** The declared keys to the table itself, which MySQL checks at each row and SQLite after the last. */
export function ownKeys(shape: TableShape): TableShape['foreignKeys'] {
  const own = shape.foreignKeys.filter(({ table, to }) => sameName(table, shape.name) && to.length > 0);
  const isDeclared = own.length > 0 && isDeclaredTable(shape);
  return isDeclared && !(shape.sql.includes('DEFERRED') && hasWords(shape.sql, 'deferred')) ? own : [];
}

/** The condition that `child` has a row which references the one whose columns begin with `row`. */
const hasChildren = (row: string, child: string, { from, to }: TableShape['foreignKeys'][number]): string =>
  `(${to.map(name => row + quoteName(name)).join(', ')}) IN (SELECT ${from.map(quoteName).join(', ')} FROM ${quoteName(child)})`;

/**
 * The cases that fail REPLACE over the row `old` if a key without an action references it. SQLite checks such
 * a key when the new row is there.
 */
export function replacedParentCases({ binder }: Printer, shape: TableShape): string[] {
  const { shapeOf, triggerTable } = binder.options;
  if (shapeOf === undefined || !binder.statement.refusesDifferences || isOff(binder, 'foreign_key_checks'))
    return [];
  const what = `REPLACE may delete a row of '${shape.name}' that is referenced, which is error 1451 in MySQL`;
  const remedy = 'use ON DUPLICATE KEY UPDATE';
  return keysOfChildren(shape, shapeOf).flatMap(key => {
    if (key.onDelete !== 'NO ACTION' || key.to.length === 0 || !isDeclaredTable(key.child)) return [];
    if (triggerTable === undefined)
      return `WHEN ${hasChildren('old.', key.child.name, key)} THEN ${refusing(what, remedy)}`;
    binder.statement.differs(what, remedy);
    return [];
  });
}

/**
 * The columns of RETURNING that fail an INSERT of several rows over a parent which follows its child. A row
 * that an upsert has found may have children already, so there the child fails, even if no parent follows.
 */
export function checkingLateParents({ binder }: Printer, shape: TableShape, insert: Insert): Fragment[] {
  const table = quoteName(shape.name);
  const [what, remedy] = [`a row of '${shape.name}' may precede its parent`, 'insert the parents first'];
  return ownKeys(shape).flatMap(({ from, to }) => {
    if (!binder.statement.refusesDifferences || isOff(binder, 'foreign_key_checks')) return [];
    if (insert.returning.length > 0 || binder.options.triggerTable !== undefined) {
      if (changesAny(from, insert.columns?.map(lower)))
        binder.statement.differs(what, 'insert one row at a time');
      return [];
    }
    const others = (parent: string, child: string): string =>
      `SELECT 1 FROM ${table} AS "$other" WHERE ${from.map((name, at) => `${parent}.${quoteName(to[at] ?? '')} = ${child}.${quoteName(name)}`).join(' AND ')}`;
    const isLate =
      insert.onDuplicate.length + insert.onConflict.length === 0
        ? `EXISTS (${others(table, '"$other"')} AND "$other"._rowid_ <> ${table}._rowid_)`
        : `${from.map(name => `${quoteName(name)} NOT NULL AND `).join('')}NOT EXISTS (${others('"$other"', table)})`;
    return [[`CASE WHEN ${isLate} THEN ${refusing(what, remedy)} END AS ${refusingFunction}`]];
  });
}

/**
 * Makes the assignments fail over a change of a parent that MySQL treats otherwise. There, a key to its own
 * table allows none, and any other acts also on one that the collation does not see.
 */
export function checkingParents(
  { binder }: Printer,
  shape: TableShape | null,
  assignments: readonly StoredAssignment[],
  table: string,
): readonly StoredAssignment[] {
  const { shapeOf } = binder.options;
  if (shape === null || shapeOf === undefined || shapeOf.portable === true) return assignments;
  if (!binder.statement.refusesDifferences || isOff(binder, 'foreign_key_checks')) return assignments;
  return assignments.map(assignment => {
    const [name, { value }] = [assignment.columns.join(), assignment];
    const old = `${table}${quoteName(name)}`;
    const isParent = ({ to }: TableShape['foreignKeys'][number]): boolean => changesAny(to, [name]);
    const respelled = mayBeRespelled(shape, name) ? keysOfChildren(shape, shapeOf).filter(isParent) : [];
    const cases = [
      ...ownKeys(shape)
        .filter(isParent)
        .map(
          key =>
            sql` WHEN ${old} COLLATE BINARY IS NOT ${value} AND ${hasChildren(table, shape.name, key)} THEN ${refusing(`'${name}' may change in a row that its own table references`, 'change the children first')}`,
        ),
      ...respelled.map(
        key =>
          sql` WHEN ${old} = ${value} AND ${old} COLLATE BINARY <> ${value} AND ${hasChildren(table, key.child.name, key)} THEN ${refusing(`a foreign key ignores a change of '${name}' in letter case or trailing spaces`, 'change it to another value first')}`,
      ),
    ];
    return cases.length === 0 ? assignment : { ...assignment, value: sql`CASE${cases} ELSE ${value} END` };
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
