/** Translates ON DUPLICATE KEY UPDATE, and SQLite's own ON CONFLICT. */
import { isWithoutRowid } from '../../../base/stored-schema.ts';
import { duplicateFunction } from '../../../builtins/values/duplicate-entries.ts';
import { Binder } from '../bind/binder.ts';
import { emptyScope, lower, type Scope, sourceOf } from '../bind/scope.ts';
import type { Source } from '../bind/typed-tree.ts';
import type { ConflictClause, Insert } from '../parse/tree.ts';
import { isDeclaredTable } from '../print/column-values.ts';
import { called, type Fragment, joined, quoteName, quoteText, sql } from '../print/fragment.ts';
import { sortKeys } from '../print/keys.ts';
import { Printer } from '../print/printer.ts';
import { clause } from '../print/queries.ts';
import { checkingLateNulls, countingChanged, countsRows, hasKey, rowChange } from './affected-rows.ts';
import { assignmentList, translateAssignments, withStamps } from './assignments.ts';
import { checkingParents } from '../differences/foreign-keys.ts';
import { refusing } from '../differences/row-checks.ts';
import { assignedByTrigger, uniqueKeys } from './fired-triggers.ts';
import { rowIdKey } from './stored-values.ts';
import { foundId, type GeneratedId } from './generated-ids.ts';
import { printCondition } from '../print/filters.ts';

/** Nothing for a plain INSERT. `id`: the column of which the statement reports the found row's value. */
export function upsertClauses(
  printer: Printer,
  insert: Insert,
  target: Source,
  outer: Scope,
  id: GeneratedId | undefined,
): Fragment {
  const { newRow, onDuplicate, onConflict } = insert;
  if (onDuplicate.length + onConflict.length === 0) return [];
  const inserted = insert.columns?.map(({ text }) => text) ?? target.outputs.list.map(({ name }) => name);
  const renamed = new Map(newRow?.columns.map((name, at) => [lower(name), inserted[at] ?? '']));
  const assigned = assignedByTrigger(printer, target.shape, { NEW: name => [`excluded.${quoteName(name)}`] });
  const scope: Scope = {
    outer,
    sources: [target],
    newRow: {
      source: sourceOf(newRow?.name ?? null, target.outputs),
      renamed,
      assigned,
    },
  };
  if (onDuplicate.length === 0) return onConflict.map(each => conflictClause(printer, each, target, scope));
  const assignments = translateAssignments(printer, onDuplicate, { target, scope, ignores: false });
  // The BEFORE INSERT trigger may fail over a value, although the row is not inserted.
  const tests = [...assigned.values()].map(value => sql`typeof(${value}) NOT NULL`);
  tests.push(...checkingOtherRows(printer, target));
  if (countsRows(printer.binder)) {
    const change = rowChange(printer, target.shape, assignments);
    tests.push([countingChanged(printer.binder, change), foundId(id, change.isWritten)]);
  }
  const conditions = clause('WHERE', joined(tests, ' AND '));
  const stamped = withStamps(printer, target.shape, checkingParents(printer, target.shape, assignments, ''));
  return sql` ON CONFLICT DO UPDATE SET ${assignmentList(checkingLateNulls(printer, target.shape, assignments, stamped))}${conditions}`;
}

/** For INSERT IGNORE: an upsert that changes no row, and warns of each duplicate. */
export function warningOfDuplicates(printer: Printer, { shape, name }: Source): Fragment {
  if (shape === null || !isDeclaredTable(shape) || !countsRows(printer.binder)) return [];
  const given = (column: string): string => `excluded.${quoteName(column)}`;
  const names = shape.keys.flatMap(key => (key.unique && key.name !== 'PRIMARY' ? key.name : []));
  if (shape.primaryKey.length > 0) names.unshift('PRIMARY');
  const cases = uniqueKeys(shape).map((key, at) => {
    const meets = key.includes('') ? '0' : hasKey(printer, shape, [key], given, quoteName(name?.text ?? ''));
    const values = key.filter(column => column !== '').map(given);
    return sql` WHEN ${meets} THEN ${called(duplicateFunction, quoteText(`${shape.name}.${names[at]}`), ...values)}`;
  });
  if (cases.length === 0) return [];
  // A key on a prefix or an expression also has duplicates whose columns differ.
  const unknownKey = called(duplicateFunction, quoteText(`${shape.name}.…`));
  const column = quoteName(shape.columns.findLast(({ generated }) => !generated)?.name ?? '');
  return sql` ON CONFLICT DO UPDATE SET ${column} = NULL WHERE CASE${cases} ELSE ${unknownKey} END`;
}

/**
 * A condition that fails if the new row meets a second row in another key. Both SQLite and MySQL prefer an
 * integer primary key, but among the others MySQL's order depends on the table's history.
 */
function checkingOtherRows(printer: Printer, { shape, name }: Source): Fragment[] {
  const isInTrigger = printer.binder.options.triggerTable !== undefined;
  if (
    shape === null ||
    isWithoutRowid(shape.sql) ||
    !(isInTrigger || printer.binder.statement.refusesDifferences)
  )
    return [];
  const [id, found] = [rowIdKey(shape), `${quoteName(name?.text ?? '')}._rowid_`];
  const keys = uniqueKeys(shape).filter(key => key.join() !== id && !key.includes(''));
  if (keys.length < 2) return [];
  const meets = hasKey(printer, shape, keys, column => `excluded.${quoteName(column)}`);
  const isById = id === undefined ? '' : ` WHEN ${found} = excluded.${quoteName(id)} THEN 1`;
  const refused = refusing(
    `an upsert may update another of two rows of '${shape.name}' that have its keys`,
    'update the row by one key',
    isInTrigger,
  );
  return [
    sql`CASE${isById} WHEN EXISTS (SELECT 1 FROM ${quoteName(shape.name)} AS old WHERE old._rowid_ <> ${found} AND (${meets})) THEN ${refused} ELSE 1 END`,
  ];
}

/** Its assignments all read the old row, but obey strict mode like any other. */
function conflictClause(
  printer: Printer,
  { key, keyWhere, assignments, where }: ConflictClause,
  target: Source,
  scope: Scope,
): Fragment {
  // The key must be written as its index is.
  const defining = new Binder(printer.binder.statement, {});
  const definition = new Printer(defining, true);
  const index = key.length === 0 ? [] : sql` (${sortKeys(definition, defining.sortKeys(key, emptyScope))})`;
  const head = sql` ON CONFLICT${index}${clause('WHERE', printCondition(definition, defining.optional(keyWhere, emptyScope)))}`;
  if (assignments.length === 0) return sql`${head} DO NOTHING`;
  printer.binder.reads = true;
  const list = assignmentList(
    translateAssignments(printer, assignments, { target, scope, ignores: false, readsOldRow: true }),
  );
  return sql`${head} DO UPDATE SET ${list}${clause('WHERE', printCondition(printer, printer.binder.optional(where, scope)))}`;
}
