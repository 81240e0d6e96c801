/**
 * The server's part of the table API: the options of column families, in the hidden table `__obs_family`, and
 * the removal of expired cells. A family is the user's table `table$family`; its options count only while
 * that table exists.
 */
import type { Cell } from '../base/cell.ts';
import { ObError } from '../base/errors.ts';
import type { EngineSession } from './engine.ts';
import { expiryBatchCells, familiesPerTenantMax } from './limits.ts';
import type { Connection } from './pages/connection.ts';
import { isSqliteError } from './sqlite-errors.ts';

export interface FamilyRow {
  readonly table: string;
  readonly family: string;
  readonly maxVersions: number;
  /** 0 means no expiry. */
  readonly ttlSeconds: number;
}

const tableExists = `EXISTS (SELECT 1 FROM sqlite_schema
  WHERE type = 'table' AND name = table_name || '$' || family COLLATE NOCASE)`;

const familyTable = "SELECT 1 FROM sqlite_schema WHERE name = '__obs_family'";

/** Runs in a worker. Returns false if no family was ever defined. */
export function mayHaveFamilyTable(connection: Connection): boolean {
  try {
    return connection.prepare(familyTable).get() !== undefined;
  } catch (error) {
    if (isSqliteError(error)) return true;
    throw error;
  }
}

async function rowsOf(session: EngineSession, sql: string, ...parameters: Cell[]) {
  const result = await session.execute({ sql, parameters, rowsMax: familiesPerTenantMax });
  return result.kind === 'rows' ? result.rows : [];
}

/** Must run in a write transaction of an internal session. */
export async function defineFamily(session: EngineSession, row: FamilyRow): Promise<void> {
  await rowsOf(
    session,
    `CREATE TABLE IF NOT EXISTS __obs_family (table_name TEXT COLLATE NOCASE, family TEXT COLLATE NOCASE,
      max_versions INTEGER NOT NULL, ttl_seconds INTEGER NOT NULL, PRIMARY KEY (table_name, family)) WITHOUT ROWID`,
  );
  const { table, family, maxVersions, ttlSeconds } = row;
  await rowsOf(
    session,
    'REPLACE INTO __obs_family VALUES (?, ?, ?, ?)',
    table,
    family,
    maxVersions,
    ttlSeconds,
  );
  await rowsOf(session, `DELETE FROM __obs_family WHERE NOT ${tableExists}`);
  const [[count] = []] = await rowsOf(session, 'SELECT count(*) FROM __obs_family');
  if (Number(count) > familiesPerTenantMax)
    throw new ObError('OBS_CLIENT_TOO_LARGE', {
      what: 'families in a tenant',
      size: Number(count),
      max: familiesPerTenantMax,
    });
}

/** Lists the families of one table, or of all tables. Needs an internal session. */
export async function listFamilies(session: EngineSession, table: string | null): Promise<FamilyRow[]> {
  if ((await rowsOf(session, familyTable)).length === 0) return [];
  const sql = `SELECT * FROM __obs_family WHERE table_name = coalesce(?, table_name) AND ${tableExists} ORDER BY 1, 2`;
  return (await rowsOf(session, sql, table)).map(([name, family, maxVersions, ttlSeconds]) => ({
    table: String(name),
    family: String(family),
    maxVersions: Number(maxVersions),
    ttlSeconds: Number(ttlSeconds),
  }));
}

/** Deletes expired and excess versions. Each statement covers a short key range, so writers hardly wait. */
export async function expireCells(session: EngineSession, row: FamilyRow, nowMs: number): Promise<number> {
  const name = `"${`${row.table}$${row.family}`.replaceAll('"', '""')}"`;
  // T is the negated timestamp. No T is greater than NULL.
  const liveUpTo = row.ttlSeconds === 0 ? null : row.ttlSeconds * 1_000 - nowMs;
  const lastKey = `SELECT max(K) FROM (SELECT K FROM ${name} WHERE K > ? ORDER BY K LIMIT ${expiryBatchCells})`;
  const sql = `DELETE FROM ${name} WHERE (K, Q, T) IN (SELECT K, Q, T FROM
    (SELECT K, Q, T, row_number() OVER (PARTITION BY K, Q ORDER BY T) AS version FROM ${name} WHERE K > ? AND K <= ?)
    WHERE version > ? OR T > ? LIMIT ${expiryBatchCells})`;
  let deleted = 0;
  // Text sorts before any blob.
  for (let after: Cell = ''; ;) {
    const [[last = null] = []]: readonly (readonly Cell[])[] = await rowsOf(session, lastKey, after);
    if (last === null) return deleted;
    const result = await session.execute({
      sql,
      parameters: [after, last, row.maxVersions, liveUpTo],
      rowsMax: 0,
    });
    const changes = result.kind === 'done' ? result.changes : 0;
    deleted += changes;
    if (changes < expiryBatchCells) after = last;
  }
}
