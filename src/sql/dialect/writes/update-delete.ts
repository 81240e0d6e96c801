/** Translates UPDATE and DELETE of one table. */
import type { TableShape } from '../../plan.ts';
import { bindLimit } from '../bind/queries.ts';
import type { Scope } from '../bind/scope.ts';
import { bindTables, storedSource } from '../bind/tables.ts';
import type { Source } from '../bind/typed-tree.ts';
import type { Delete, Expression, TableName, Update } from '../parse/tree.ts';
import { type Fragment, infix, quoteName, rank, sql } from '../print/fragment.ts';
import { firesBeforeInsert } from '../print/column-values.ts';
import { sortKeys } from '../print/keys.ts';
import type { Printer } from '../print/printer.ts';
import { clause, printFrom, printLimit } from '../print/queries.ts';
import { countsSkippedRows, uncountingWritten, updateList } from './affected-rows.ts';
import { checkingRelatives } from '../differences/foreign-keys.ts';
import { checkingRows } from '../differences/row-checks.ts';
import { checkingOrder, firesTriggers } from '../differences/row-order.ts';
import { contextFor, refuseLateKeys, uniqueColumns } from './fired-triggers.ts';
import {
  assignedColumns,
  assignmentList,
  type StoredAssignment,
  translateAssignments,
} from './assignments.ts';
import { rowIdKey } from './stored-values.ts';
import { returningClause, tableSql, type Write } from './write.ts';
import { printCondition } from '../print/filters.ts';
import { mustBeSafe } from './safe-updates.ts';

interface Selection {
  /** The columns that an UPDATE assigns. */
  readonly assigned?: readonly string[];
  /** Completes RETURNING. */
  readonly finish?: (clauses: Fragment) => Fragment;
  /** The clauses belong to a query, which keeps its order. */
  readonly isQuery?: boolean;
}

/** The clauses from WHERE on. SQLite takes an ORDER BY only with a LIMIT. */
function selection(
  printer: Printer,
  { kind, where, returning, order: keys, limit: count }: Update | Delete,
  table: TableName,
  target: Source,
  scope: Scope,
  { assigned, finish = clauses => clauses, isQuery = false }: Selection = {},
): Fragment {
  const { binder } = printer;
  if (where !== null || keys.length > 0) binder.reads = true;
  const condition = binder.optional(where, scope);
  if (count === null) mustBeSafe(binder, condition);
  const [filter, order] = [printCondition(printer, condition), binder.sortKeys(keys, scope)];
  const limit =
    keys.length > 0 && count === null ? [' LIMIT -1'] : printLimit(printer, bindLimit(binder, count, scope));
  const from = [tableSql(table), clause('WHERE', filter)];
  const event = kind === 'update' ? 'UPDATE' : 'DELETE';
  const inOrder =
    isQuery || scope.sources.length > 1
      ? null
      : checkingOrder(printer, target.shape, { event, condition, order, from, limit });
  const checked =
    filter !== null && inOrder !== null ? infix(filter, 'AND', inOrder, rank.and) : (filter ?? inOrder);
  return [
    clause(
      'WHERE',
      checkingRelatives(printer, target.shape, quoteName(target.name?.text ?? ''), checked, assigned),
    ),
    finish(returningClause(printer, returning, target, scope)),
    clause('ORDER BY', sortKeys(printer, order)),
    limit,
  ];
}

export function translateDelete(printer: Printer, statement: Delete, table: TableName, outer: Scope): Write {
  const target = storedSource(printer.binder, table);
  return {
    steps: [
      sql`DELETE FROM ${tableSql(table)}${selection(printer, statement, table, target, { outer, sources: [target] })}${contextFor(printer, target.shape)}`,
    ],
    needs: [],
  };
}

/** MySQL may run these subqueries as joins: EXISTS, IN, and their negations. */
function mayBecomeJoin(condition: Expression | null): boolean {
  if (condition?.kind !== 'call') return false;
  const { name, args } = condition;
  if (name === 'and' || name === 'not') return args.some(mayBecomeJoin);
  const operator = args[1]?.kind === 'word' ? args[1].text : '';
  return (
    name === 'exists' ||
    (name === 'any row' && operator === '=') ||
    (name === 'all rows' && operator === '<>')
  );
}

export function translateUpdate(printer: Printer, update: Update, table: TableName, outer: Scope): Write {
  const { binder } = printer;
  const { resolution } = update;
  const target = storedSource(binder, table);
  const others = update.from === null ? null : bindTables(binder, update.from, outer);
  if (others !== null) binder.reads = true;
  const scope: Scope = { outer, sources: [target, ...(others?.sources ?? [])] };
  const assignments = translateAssignments(printer, update.assignments, {
    target,
    scope,
    ignores: resolution === 'IGNORE',
    ...(update.limit === null &&
      update.order.length === 0 &&
      mayBecomeJoin(update.where) && { isAssignedBeside: () => false }),
  });
  const { shape } = target;
  // SQLite's UPDATE … FROM computes the values for every joined row, and keeps SQLite's count.
  const countsSkipped =
    others === null && update.returning.length === 0 && countsSkippedRows(printer, resolution);
  const list =
    others === null ? updateList(printer, shape, assignments, countsSkipped) : assignmentList(assignments);
  const context = contextFor(printer, shape);
  const [assigned, ignores] = [assignedColumns(assignments), resolution === 'IGNORE'];
  if (ignores) refuseLateKeys(printer, shape, 'UPDATE');
  const checked = (returning: Fragment): Fragment =>
    checkingRows(printer, shape, {
      assigned,
      ignores,
      returning,
      reported: countsSkipped ? [uncountingWritten] : [],
    });
  const isOrdered =
    update.order.length > 0 && resolution === null && others === null && update.returning.length === 0;
  if (isOrdered && shape !== null && dependsOnOrder(shape, assignments)) {
    // SQLite updates rows in its own order but inserts in query order. Each row here conflicts with itself.
    const columns = shape.columns.flatMap(({ name, generated }) => (generated ? [] : quoteName(name)));
    const names = (shape.primaryKey.length === 0 ? ['_rowid_', ...columns] : columns).join(', ');
    const rows = sql`SELECT ${names} FROM ${tableSql(table)}${selection(printer, { ...update, where: update.where ?? { kind: 'true' } }, table, target, scope, { assigned, isQuery: true })}`;
    return {
      steps: [
        sql`INSERT INTO ${tableSql({ ...table, hint: '' })} (${names}) ${rows} ON CONFLICT DO UPDATE SET ${list}${checked([])}${context}`,
      ],
      needs: [],
    };
  }
  const from = clause('FROM', others && printFrom(printer, others.from));
  const head = `UPDATE${resolution === null ? '' : ` OR ${resolution}`} ${tableSql(table)}`;
  return {
    steps: [
      sql`${head} SET ${list}${from}${selection(printer, update, table, target, scope, { assigned, finish: checked })}${context}`,
    ],
    needs: resolution === 'REPLACE' ? ['DELETE'] : [],
  };
}

/**
 * Whether a unique key is shifted, as in `SET position = position + 1`, or triggers see the order, and
 * inserting each row would have no side effect.
 */
function dependsOnOrder(shape: TableShape, assignments: readonly StoredAssignment[]): boolean {
  const keyed = new Set(uniqueColumns(shape));
  // A native primary key may hold NULL, which meets no row.
  const isIdentified = shape.columns.every(
    column =>
      column.mysqlType !== undefined ||
      column.notNull ||
      rowIdKey(shape) === column.name ||
      !shape.primaryKey.includes(column.name),
  );
  return (
    isIdentified &&
    !firesBeforeInsert(shape) &&
    (firesTriggers(shape, 'UPDATE') ||
      assignments.some(({ columns, readsItself }) => readsItself && keyed.has(columns.join().toLowerCase())))
  );
}
