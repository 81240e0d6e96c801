/** Finds the tables that a write changes, and refuses a subquery that reads one of them, as MySQL does. */
import { ObError } from '../../../base/errors.ts';
import { lower } from '../bind/scope.ts';
import type { From, Statement, TableName } from '../parse/tree.ts';
import type { TableUse } from './refusal.ts';

type Write = Exclude<Statement, { kind: 'query' }>;

function tablesIn(from: From): TableName[] {
  if (from.kind === 'join') return [...tablesIn(from.left), ...tablesIn(from.right)];
  return from.kind === 'table' ? [from] : [];
}

/** A column without its table may belong to any table of a join. */
function changedTables(write: Write): TableName[] {
  if (write.kind === 'insert') return [write.table];
  const named =
    write.kind === 'delete'
      ? write.targets
      : write.assignments.flatMap(({ columns }) => columns.map(path => path.at(-2)));
  return tablesIn(write.tables).filter(
    ({ name, alias }) =>
      named.length === 0 || named.some(each => each === undefined || lower(each) === lower(alias ?? name)),
  );
}

export function writtenTables(write: Write): TableUse[] {
  const assignments =
    write.kind === 'insert'
      ? [...write.onDuplicate, ...write.onConflict.flatMap(clause => clause.assignments)]
      : write.kind === 'update'
        ? write.assignments
        : [];
  const columns = assignments.flatMap(each => each.columns.flatMap(path => path.slice(-1).map(lower)));
  const events: TableUse['event'][] = write.kind === 'insert' ? ['INSERT'] : [];
  if (write.kind === 'delete' || write.resolution === 'REPLACE') events.push('DELETE');
  if (columns.length > 0) events.push('UPDATE');
  const isUpsert = write.kind === 'insert' && write.onDuplicate.length + write.onConflict.length > 0;
  const rule = write.kind === 'delete' ? undefined : (write.resolution ?? (isUpsert ? undefined : 'ABORT'));
  const inserted = write.kind === 'insert' ? write.columns?.map(lower) : undefined;
  return changedTables(write).flatMap(({ name }) =>
    events.map(event => ({
      table: name.text,
      event,
      rule,
      columns: event === 'INSERT' ? inserted : columns,
    })),
  );
}

/** MySQL copies the rows of a derived table or a common table expression first, so those do not count. */
function subqueryTables(node: unknown, isInSubquery = false): TableName[] {
  if (typeof node !== 'object' || node === null || node instanceof Uint8Array) return [];
  const kind = 'kind' in node ? node.kind : undefined;
  if (kind === 'table') return isInSubquery ? [node as TableName] : [];
  if (kind === 'derived' || 'recursive' in node) return [];
  return Object.values(node).flatMap(child => subqueryTables(child, isInSubquery || kind === 'query'));
}

/** `commonTables`: lower-case names that hide a table. Throws OBS_SQL_TARGET_IN_SUBQUERY. */
export function refuseReadingTarget(write: Write, commonTables: ReadonlySet<string>): void {
  const changed = changedTables(write);
  const isAmbiguous =
    write.kind === 'update' &&
    changed.length > 1 &&
    write.assignments.some(({ columns }) => columns.some(path => path.length === 1));
  if (isAmbiguous) return;
  const clauses =
    write.kind === 'insert' ? [write.source.kind === 'rows' ? write.source : null, write.onDuplicate] : write;
  // An INSERT may read its table under an alias.
  const read = subqueryTables(clauses).find(
    ({ name, alias }) =>
      (write.kind !== 'insert' || alias === null) &&
      !commonTables.has(lower(name)) &&
      changed.some(table => lower(table.name) === lower(name)),
  );
  if (read !== undefined) throw new ObError('OBS_SQL_TARGET_IN_SUBQUERY', { table: read.name.text });
}
