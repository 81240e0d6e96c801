/**
 * Decides whether an adopted tenant enforces foreign keys. SQLite enforces them only for a connection that
 * asks, so the file does not show what its application does. Must never let a key cascade unasked.
 */
import Database from 'better-sqlite3';
import { ObError } from '../../base/errors.ts';
import { doubleQuoted } from '../../base/sqlite-script.ts';
import { childTablesSql } from '../../sql/acting-keys.ts';
import { listed } from './adoption-differences.ts';
import { serverTablesOf } from './closed-database.ts';

const childrenOf = (copy: Database.Database) =>
  copy.prepare<[], { name: string; acts: number }>(childTablesSql).all();

/** The tables whose keys act. An export has none, because it brings its tenant's setting. */
export const tablesNeedingChoice = (copy: Database.Database): string[] =>
  serverTablesOf(copy).length > 0
    ? []
    : childrenOf(copy).flatMap(({ name, acts }) => (acts === 1 ? name : []));

/** Call while the copy has only the server's tables that it came with. Throws OBS_ADOPT_FOREIGN_KEYS. */
export function mustNeedNoChoice(copy: Database.Database, source: string): void {
  const tables = tablesNeedingChoice(copy);
  if (tables.length > 0)
    throw new ObError('OBS_ADOPT_FOREIGN_KEYS', { path: source, tables: listed(tables) });
}

/** Rows without a parent suggest that the application runs without foreign keys. */
export function orphanWarnings(copy: Database.Database): string[] {
  if (serverTablesOf(copy).includes('__obs_foreign_keys_off')) return [];
  const orphaned = childrenOf(copy).flatMap(({ name }) => (hasOrphans(copy, name) ? name : []));
  if (orphaned.length === 0) return [];
  return [
    `the tenant enforces foreign keys, but there are rows without a parent in ${listed(orphaned)}. If the application runs with them off, run obstandby sql TENANT -e 'SET GLOBAL foreign_key_checks = OFF' before it connects`,
  ];
}

function hasOrphans(copy: Database.Database, table: string): boolean {
  try {
    return copy.prepare(`PRAGMA foreign_key_check(${doubleQuoted(table)})`).get() !== undefined;
  } catch (error) {
    // The schema check warns of a key that SQLite cannot check, since the table's writes fail too.
    if (error instanceof Database.SqliteError && error.code.startsWith('SQLITE_ERROR')) return false;
    throw error;
  }
}
