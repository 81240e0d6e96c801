/** MySQL counts a row twice that REPLACE replaces or that ON DUPLICATE KEY UPDATE changes. SQLite counts it once, so these conditions add the rest. */
import { countFunction } from '../../builtins/values/value-functions.ts';
import type { TableShape } from '../plan.ts';
import type { Assignment } from './assignments.ts';
import { type Fragment, joined, quoteName, sql } from './print/fragment.ts';

/** For the WHERE of an upsert; always true. */
export function countingChanged(assignments: readonly Assignment[]): Fragment {
  const differences = assignments.map(
    ({ column, value }) => sql`${quoteName(column)} COLLATE BINARY IS NOT (${value})`,
  );
  return sql`${countFunction}(${joined(differences, ' OR ')})`;
}

/** For a query of the rows that REPLACE inserts; always true. `values`: their SQL text by lower-case column. Null if none can replace a row. */
export function countingReplaced(shape: TableShape, values: ReadonlyMap<string, string>): string | null {
  const unique = shape.keys.filter(key => key.unique).map(key => key.columns.map(({ name }) => name ?? ''));
  const same = (names: readonly string[]): string =>
    names.map(name => `old.${quoteName(name)} = ${values.get(name.toLowerCase())}`).join(' AND ');
  const matches = new Set(
    [shape.primaryKey, ...unique]
      .filter(key => key.length > 0 && key.every(name => values.has(name.toLowerCase())))
      .map(key => same(key)),
  );
  if (matches.size === 0) return null;
  // MySQL counts once where a row is replaced by its equal.
  const columns = shape.columns.filter(({ generated }) => !generated).map(({ name }) => name);
  const isWhole = columns.every(name => values.has(name.toLowerCase()));
  const old = columns.map(name => `old.${quoteName(name)} COLLATE BINARY`).join(', ');
  const differs = isWhole
    ? ` AND (${old}) IS NOT (${columns.map(name => values.get(name.toLowerCase())).join(', ')})`
    : '';
  return `${countFunction}((SELECT count(*) FROM ${quoteName(shape.name)} AS old WHERE (${[...matches].join(' OR ')})${differs}))`;
}
