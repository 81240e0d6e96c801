/**
 * Translates multi-table UPDATE and DELETE. The join runs as a query that yields the keys of the targets'
 * rows, and their new values, before any row changes. With one target it is a subquery. With several it is a
 * statement of its own, which packs its rows into one JSON array, and the statement of each target takes that
 * array as its parameter.
 */
import { ObError } from '../../../base/errors.ts';
import { isWithoutRowid } from '../../../base/stored-schema.ts';
import { packFunction, unpackFunction } from '../../../builtins/values/value-functions.ts';
import type { TableShape } from '../../plan.ts';
import { fieldsNamed, lower, type Scope } from '../bind/scope.ts';
import { bindTables } from '../bind/tables.ts';
import type { Source } from '../bind/typed-tree.ts';
import type { Assignment, Delete, Update } from '../parse/tree.ts';
import { called, type Fragment, joined, listed, quoteName, sql } from '../print/fragment.ts';
import type { Printer } from '../print/printer.ts';
import { clause, printFrom } from '../print/queries.ts';
import { countsSkippedRows, uncountingWritten, updateList } from './affected-rows.ts';
import { contextFor } from './fired-triggers.ts';
import { checkingRelatives } from '../differences/foreign-keys.ts';
import { checkingRows } from '../differences/row-checks.ts';
import { assignedColumns, translateAssignments } from './assignments.ts';
import type { Write } from './write.ts';
import { notSupported } from '../lex/statement-text.ts';
import { mustBeSafe } from './safe-updates.ts';
import { printCondition } from '../print/filters.ts';

/** What a statement does to one table. */
interface Change {
  readonly shape: TableShape;
  /** The values needed from each joined row: the key, then the new values. */
  readonly values: readonly Fragment[];
  /** `rows` is a query of those values, as `v0`, `v1` and so on. */
  statement(rows: Fragment): Fragment;
}

const keysOf = (shape: TableShape): readonly string[] =>
  isWithoutRowid(shape.sql) ? shape.primaryKey.map(quoteName) : ['_rowid_'];

/** A derived table or a common table expression cannot be a target. */
function targetOf(
  source: Source | undefined,
  name: string,
): { shape: TableShape; keys: readonly string[]; keyValues: Fragment[] } {
  if (source?.shape === undefined || source.shape === null)
    throw new ObError('OBS_SQL_NO_SUCH_TABLE', { table: name });
  const keys = keysOf(source.shape);
  return {
    shape: source.shape,
    keys,
    keyValues: keys.map(key => [`${quoteName(source.name?.text ?? '')}.${key}`]),
  };
}

function deletion(printer: Printer, source: Source | undefined, name: string): Change {
  const { shape, keys, keyValues } = targetOf(source, name);
  const table = quoteName(shape.name);
  return {
    shape,
    values: keyValues,
    statement: rows =>
      sql`DELETE FROM ${table}${clause('WHERE', checkingRelatives(printer, shape, table, sql`(${keys.join(', ')}) IN (${rows})`))}${contextFor(printer, shape)}`,
  };
}

function update(
  printer: Printer,
  { resolution, assignments: all }: Update,
  target: Source,
  list: readonly Assignment[],
  scope: Scope,
): Change {
  const { shape, keys, keyValues } = targetOf(target, target.name?.text ?? '');
  const assignments = translateAssignments(printer, list, {
    target,
    scope,
    ignores: resolution === 'IGNORE',
    readsOldRow: true,
    isAssignedBeside: (source, column) =>
      all.some(
        each =>
          assignedTable(each, scope) === source &&
          each.columns[0]?.at(-1)?.text.toLowerCase() === column.toLowerCase(),
      ),
  });
  const table = quoteName(shape.name);
  const read = assignments.map((each, at) => ({ ...each, value: [`changed.v${keys.length + at}`] }));
  const countsSkipped = countsSkippedRows(printer, resolution);
  const sets = updateList(printer, shape, read, countsSkipped, `${table}.`);
  // SQLite computes the assignments for every joined row, and a row must be counted once.
  const once = (rows: Fragment): Fragment =>
    printer.binder.options.countsChangedRows === true || countsSkipped
      ? sql`SELECT * FROM (${rows}) GROUP BY ${keys.map((_, at) => `v${at}`).join(', ')}`
      : rows;
  const checked = checkingRows(printer, shape, {
    assigned: assignedColumns(assignments),
    ignores: resolution === 'IGNORE',
    reported: countsSkipped ? [uncountingWritten] : [],
  });
  const matches = checkingRelatives(
    printer,
    shape,
    table,
    [keys.map((key, at) => `${table}.${key} = changed.v${at}`).join(' AND ')],
    assignedColumns(assignments),
  );
  return {
    shape,
    values: [...keyValues, ...assignments.map(({ value }) => value)],
    statement: rows =>
      sql`UPDATE${resolution === null ? '' : ` OR ${resolution}`} ${table} SET ${sets} FROM (${once(rows)}) AS changed${clause('WHERE', matches)}${checked}${contextFor(printer, shape)}`,
  };
}

/** The table whose column an assignment sets. */
function assignedTable({ columns: [path = []] }: Assignment, scope: Scope): Source {
  const [name = '', table] = path.map(lower).reverse();
  const [field, other] = fieldsNamed(scope, table, name).filter(({ source }) => source.shape !== null);
  if (field === undefined)
    throw new ObError('OBS_SQL_NO_SUCH_COLUMN', { column: path.map(({ text }) => text).join('.') });
  if (other !== undefined) throw new ObError('OBS_SQL_AMBIGUOUS_COLUMN', { column: field.output.name });
  return field.source;
}

/** Rows that reference others are deleted first. */
const childrenFirst = (changes: readonly Change[]): Change[] => {
  const referencing = ({ shape }: Change, depth = changes.length): number =>
    Math.max(
      0,
      ...changes
        .filter(other => depth > 0 && shape.referencedBy.includes(other.shape.name))
        .slice(0, 1)
        .map(other => 1 + referencing(other, depth - 1)),
    );
  return changes.toSorted((a, b) => referencing(a) - referencing(b));
};

const numbered = (values: readonly Fragment[]): Fragment =>
  joined(
    values.map((value, at) => sql`${value} AS v${at}`),
    ', ',
  );

export function translateJoinedWrite(printer: Printer, statement: Update | Delete, outer: Scope): Write {
  const { binder } = printer;
  binder.reads = true;
  const tables = bindTables(binder, statement.tables, outer);
  const scope: Scope = { outer, sources: tables.sources, merged: tables.merged };
  const changes =
    statement.kind === 'update'
      ? [...Map.groupBy(statement.assignments, each => assignedTable(each, scope))].map(([target, list]) =>
          update(printer, statement, target, list, scope),
        )
      : childrenFirst(
          statement.targets.map(name =>
            deletion(
              printer,
              tables.sources.find(source => source.name !== null && lower(source.name) === lower(name)),
              name.text,
            ),
          ),
        );
  const condition = binder.optional(statement.where, scope);
  mustBeSafe(binder, condition);
  const join = sql` FROM ${printFrom(printer, tables.from)}${clause('WHERE', printCondition(printer, condition))}`;
  const needs = statement.resolution === 'REPLACE' ? (['DELETE'] as const) : [];
  if (changes.length === 1)
    return {
      steps: changes.map(change => change.statement(sql`SELECT ${numbered(change.values)}${join}`)),
      needs,
    };
  if (printer.isPortable) throw notSupported('changing several tables with one statement of a trigger');

  const packed = changes.map(({ values }) =>
    called('json_array', ...values.map(value => called(packFunction, value))),
  );
  const steps = changes.map((change, table) => {
    const values = change.values.map((_, at) => called(unpackFunction, `value ->> '$[${table}][${at}]'`));
    return change.statement(sql`SELECT ${numbered(values)} FROM json_each(${[{ kind: 'first-result' }]})`);
  });
  return { steps: [sql`SELECT json_group_array(json_array(${listed(packed)}))${join}`, ...steps], needs };
}
