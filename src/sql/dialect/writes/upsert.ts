/** Translates ON DUPLICATE KEY UPDATE, and SQLite's own ON CONFLICT. */
import { Binder } from '../bind/binder.ts';
import { emptyScope, lower, type Scope, sourceOf } from '../bind/scope.ts';
import type { Source } from '../bind/typed-tree.ts';
import type { ConflictClause, Insert } from '../parse/tree.ts';
import { type Fragment, sql } from '../print/fragment.ts';
import { sortKeys } from '../print/keys.ts';
import { Printer } from '../print/printer.ts';
import { clause } from '../print/queries.ts';
import { countingChanged, countsRows } from './affected-rows.ts';
import { assignmentList, changesRow, translateAssignments, withStamps } from './assignments.ts';
import { checkingParents } from '../differences/foreign-keys.ts';
import { assignedBeforeInsert } from './fired-triggers.ts';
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
  const scope: Scope = {
    outer,
    sources: [target],
    newRow: {
      source: sourceOf(newRow?.name ?? null, target.outputs),
      renamed,
      assigned: assignedBeforeInsert(printer, target.shape),
    },
  };
  if (onDuplicate.length === 0) return onConflict.map(each => conflictClause(printer, each, target, scope));
  const assignments = translateAssignments(printer, onDuplicate, { target, scope, ignores: false });
  const conditions = countsRows(printer.binder)
    ? sql` WHERE ${countingChanged(printer.binder, assignments)}${foundId(id, changesRow(assignments))}`
    : [];
  return sql` ON CONFLICT DO UPDATE SET ${assignmentList(withStamps(printer, target.shape, checkingParents(printer, target.shape, assignments, '')))}${conditions}`;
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
