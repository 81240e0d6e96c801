/** The error of `ob_refuse_differences`, and the record of the tables whose definitions it checks. */
import { ObError } from '../../../base/errors.ts';
import type { From, Statement } from '../parse/tree.ts';

export const refusal = (what: string, remedy: string): ObError =>
  new ObError('OBS_SQL_DIFFERENCE_REFUSED', { what, remedy });

export const remedies = {
  again: 'create it again in the MySQL dialect',
  collation: 'use COLLATE utf8mb4_0900_ai_ci or utf8mb4_0900_bin, with the character set utf8mb4',
  prefix: 'use a UNIQUE key on the prefix',
  stored: 'move the expression from the definition into your statements',
} as const;

export const prefixDifference = [
  'a primary key on a prefix compares the whole value',
  remedies.prefix,
] as const;

export interface TableUse {
  readonly table: string;
  readonly event: 'SELECT' | 'INSERT' | 'UPDATE' | 'DELETE';
}

function tablesIn(from: From): string[] {
  if (from.kind === 'join') return [...tablesIn(from.left), ...tablesIn(from.right)];
  return from.kind === 'table' ? [from.name.text] : [];
}

/** Every table of a join counts as written. */
export function writtenTables(write: Exclude<Statement, { kind: 'query' }>): TableUse[] {
  if (write.kind !== 'insert')
    return tablesIn(write.tables).map(table => ({
      table,
      event: write.kind === 'update' ? 'UPDATE' : 'DELETE',
    }));
  const events: TableUse['event'][] = ['INSERT'];
  if (write.resolution === 'REPLACE') events.push('DELETE');
  if (write.onDuplicate.length + write.onConflict.length > 0) events.push('UPDATE');
  return events.map(event => ({ table: write.table.name.text, event }));
}
