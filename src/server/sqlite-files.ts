/**
 * The work on SQLite files that adoption and export do in the command's own process: a checked copy of a user's database or
 * dump, and the removal of the server's tables from an exported one. Must never write to a source.
 */
import { readdirSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { openObjectStore } from '../archive/store/open.ts';
import { parseStoreLocation } from '../archive/store/location.ts';
import { withCollated, withoutCollated } from '../base/collations.ts';
import { isObError, ObError } from '../base/errors.ts';
import { scn } from '../base/scalars.ts';
import { registerFunctions } from '../builtins/functions/registry.ts';
import { nodeClock as clock } from '../platform/clock.ts';
import { nodeRandom as random } from '../platform/random.ts';
import { copyArchive } from '../replica/transfer/database-copy.ts';
import { type DialectName, storeDialectSql } from '../sql/native/tenant-dialect.ts';
import { loadDump, requoteStrings } from './sqlite-dump.ts';
import { checkSchema } from './sqlite-schema-check.ts';
import { copySource, headerOf } from './sqlite-source.ts';

/** The files of a directory that are databases by their content or their extension. */
export const databasesIn = (directory: string): string[] =>
  readdirSync(directory)
    .sort()
    .map(name => join(directory, name))
    .filter(path => statSync(path, { throwIfNoEntry: false })?.isFile() === true)
    .filter(path => /\.(db3?|sqlite3?|sql)$/i.test(path) || headerOf(path) !== null);

/** Writes a consistent, checked copy of a database or dump to `path`, ready for upload. Returns warnings. Throws OBS_ADOPT_*. */
export async function prepareAdoption(source: string, path: string, dialect: DialectName): Promise<string[]> {
  try {
    if (headerOf(source) !== null || statSync(source).size === 0) await copySource(source, path);
    else await loadDump(source, path);
    // `requoteStrings` would not notice that the file is shorter than its header says.
    withDatabase(path, database => database.exec('SELECT count(*) FROM sqlite_schema'));
    requoteStrings(path);
    const { warnings, bytes } = withDatabase(path, database => {
      // A tenant's own file brings its users with it; the new tenant gets its own.
      dropServerTables(database);
      rewriteSchema(database, withCollated);
      const found = checkSchema(database, source);
      mustBeIntact(database);
      for (const sql of storeDialectSql(dialect)) database.exec(sql);
      database.pragma('journal_mode = WAL');
      const size = database.prepare('SELECT page_count * page_size FROM pragma_page_count, pragma_page_size');
      return { warnings: found, bytes: size.pluck().get() as number };
    });
    // An application may grow its file in chunks, beyond the last page.
    truncateSync(path, bytes);
    return warnings;
  } catch (error) {
    if (isObError(error)) throw error;
    throw new ObError('OBS_ADOPT_SOURCE', { path: source, why: (error as Error).message }, error);
  }
}

/** Turns a copy of a tenant into a plain database. Throws SQLite's errors. */
export function finishExport(path: string): void {
  withDatabase(path, database => {
    database.pragma('journal_mode = DELETE');
    if (dropServerTables(database) === 0) throw new Error('the tenant did not exist yet at that time');
    rewriteSchema(database, withoutCollated);
  });
}

/** Copies a tenant out of an archive, without a server. Throws OBS_ARCHIVE_*. */
export async function readArchive(
  location: string,
  name: string,
  untilScn: number | undefined,
  path: string,
  warn: (text: string) => void,
): Promise<void> {
  const variables = process.env;
  const identity = { name: parseStoreLocation(location, variables).tenant ?? name };
  const store = await openObjectStore(location, {
    clock,
    random,
    variables,
    dataDirectory: null,
    access: 'read',
  });
  try {
    await copyArchive(
      { store, clock, identity },
      untilScn === undefined ? null : scn(untilScn),
      path,
      (backup, error) => warn(`skipping damaged backup ${backup}: ${error.message}`),
    );
  } finally {
    await store.close();
  }
}

function withDatabase<Result>(path: string, use: (database: Database.Database) => Result): Result {
  const database = new Database(path);
  try {
    database.pragma('synchronous = OFF');
    return use(database);
  } finally {
    database.close();
  }
}

/** Changes the text of indexes, views and triggers in place, which keeps the order in which triggers fire. */
function rewriteSchema(database: Database.Database, rewrite: (sql: string) => string): void {
  const changed = database
    .prepare<[], { type: string; name: string; sql: string }>(
      "SELECT type, name, sql FROM sqlite_schema WHERE type <> 'table' AND sql NOT NULL",
    )
    .all()
    .filter(({ sql }) => rewrite(sql) !== sql);
  if (changed.length === 0) return;
  registerFunctions(database);
  database.unsafeMode(true).pragma('writable_schema = ON');
  const update = database.prepare('UPDATE sqlite_schema SET sql = ? WHERE type = ? AND name = ?');
  for (const { type, name, sql } of changed) update.run(rewrite(sql), type, name);
  database.pragma('writable_schema = RESET');
  database.unsafeMode(false);
  for (const { type, name } of changed)
    if (type === 'index') database.exec(`REINDEX "${name.replaceAll('"', '""')}"`);
}

function mustBeIntact(database: Database.Database): void {
  const verdict = String(database.pragma('integrity_check(1)', { simple: true }));
  if (verdict !== 'ok') throw new Error(`integrity_check: ${verdict.replaceAll('\n', ' ')}`);
}

/** Returns how many there were. Their pages are overwritten, because they hold password verifiers. */
function dropServerTables(database: Database.Database): number {
  database.pragma('secure_delete = ON');
  const names = database
    .prepare<[], string>("SELECT name FROM sqlite_schema WHERE type = 'table' AND name GLOB '__obs_*'")
    .pluck()
    .all();
  for (const name of names) database.exec(`DROP TABLE "${name.replaceAll('"', '""')}"`);
  return names.length;
}
