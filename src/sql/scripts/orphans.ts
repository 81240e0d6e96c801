/** Finds the rows that have no parent, so that a migration can keep the old ones but add none. */
import type { Cell } from '../../base/cell.ts';
import { isObError } from '../../base/errors.ts';
import { doubleQuoted } from '../../base/sqlite-script.ts';

export type Query = (sql: string, ...parameters: string[]) => Promise<readonly (readonly Cell[])[]>;

/** The rows of one table that have no parent. */
export interface Orphans {
  /** Infinity: a foreign key matches no unique key of its parent. */
  readonly count: number;
  /** The key values that they refer to, which a rebuild keeps, unlike rowids. Null: too many, or unknown. */
  readonly missingKeys: ReadonlySet<string> | null;
}

const comparedOrphansMax = 10_000;

/** The parent's column is null if the parent table does not exist. */
const keysSql = `SELECT f."table", json_group_array(json_array(f."from", c.name) ORDER BY f.seq)
  FROM pragma_foreign_key_list(?) AS f LEFT JOIN pragma_table_xinfo(f."table") AS c
    ON iif(f."to" IS NULL, c.pk = f.seq + 1, lower(c.name) = lower(f."to"))
  GROUP BY f.id`;

export async function findOrphans(query: Query, table: string): Promise<Orphans> {
  const count = await countOrphans(query, table);
  if (count > comparedOrphansMax) return { count, missingKeys: null };
  const missingKeys = new Set<string>();
  if (count === 0) return { count, missingKeys };
  for (const [parent, columns] of await query(keysSql, table)) {
    const sql = missingKeysSql(table, String(parent), JSON.parse(String(columns)) as ColumnPair[]);
    for (const values of await query(sql)) missingKeys.add(values.join());
  }
  return { count, missingKeys };
}

export function hasNewOrphans(before: Orphans, after: Orphans): boolean {
  if (after.count > before.count) return true;
  const old = before.missingKeys;
  return old !== null && [...(after.missingKeys ?? [])].some(key => !old.has(key));
}

async function countOrphans(query: Query, table: string): Promise<number> {
  try {
    const [row] = await query('SELECT count(*) FROM pragma_foreign_key_check(?)', table);
    return Number(row?.[0]);
  } catch (error) {
    if (!isObError(error) || !error.message.includes('foreign key mismatch')) throw error;
    return Infinity;
  }
}

type ColumnPair = readonly [child: string, parent: string | null];

function missingKeysSql(child: string, parent: string, columns: readonly ColumnPair[]): string {
  const values = columns.map(([from]) => `child.${doubleQuoted(from)}`);
  const conditions = values.map(value => `${value} IS NOT NULL`);
  // With the plus sign, only the parent's affinity applies, as it does for a foreign key.
  const matches = columns.flatMap(([from, to]) =>
    to === null ? [] : `parent.${doubleQuoted(to)} = +child.${doubleQuoted(from)}`,
  );
  if (matches.length > 0)
    conditions.push(
      `NOT EXISTS (SELECT 1 FROM ${doubleQuoted(parent)} AS parent WHERE ${matches.join(' AND ')})`,
    );
  // A number and its text have the same hex, so a column may change its type.
  return `SELECT DISTINCT ${values.map(value => `hex(${value})`).join()}
    FROM ${doubleQuoted(child)} AS child WHERE ${conditions.join(' AND ')}`;
}
