/**
 * The work on SQLite files that adoption and export do in the command's own process: a checked copy of a user's database or
 * dump, and the removal of the server's tables from an exported one. Must never write to a source.
 */
import { closeSync, openSync, readdirSync, readSync, statSync } from 'node:fs';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { openObjectStore } from '../archive/store/open.ts';
import { parseStoreLocation } from '../archive/store/location.ts';
import { ObError } from '../base/errors.ts';
import { scn } from '../base/scalars.ts';
import { nodeClock as clock } from '../platform/clock.ts';
import { nodeRandom as random } from '../platform/random.ts';
import { copyArchive } from '../replica/transfer/database-copy.ts';
import { type DialectName, storeDialectSql } from '../sql/native/tenant-dialect.ts';
import { loadDump, requoteStrings } from './sqlite-dump.ts';

/** Copies the whole source in one step, and so in one read transaction: a commit between two steps would restart the copy. */
const allPages = 0x7f_ff_ff_ff;

function hasSqliteHeader(path: string): boolean {
  const fd = openSync(path, 'r');
  try {
    const header = Buffer.alloc(16);
    readSync(fd, header);
    return header.toString('latin1') === 'SQLite format 3\0';
  } finally {
    closeSync(fd);
  }
}

/** The files of a directory that are databases by their content or their extension. */
export const databasesIn = (directory: string): string[] =>
  readdirSync(directory)
    .sort()
    .map(name => join(directory, name))
    .filter(path => statSync(path, { throwIfNoEntry: false })?.isFile() === true)
    .filter(path => /\.(db3?|sqlite3?|sql)$/i.test(path) || hasSqliteHeader(path));

/** Writes a consistent, checked copy of a database or dump to `path`, ready for upload. Throws OBS_ADOPT_SOURCE. */
export async function prepareAdoption(source: string, path: string, dialect: DialectName): Promise<void> {
  try {
    if (hasSqliteHeader(source) || statSync(source).size === 0) await backUp(source, path);
    else await loadDump(source, path);
    withDatabase(path, database => {
      mustBeIntact(database);
      // A tenant's own file brings its users with it; the new tenant gets its own.
      dropServerTables(database);
      for (const sql of storeDialectSql(dialect)) database.exec(sql);
      database.pragma('journal_mode = WAL');
    });
    requoteStrings(path);
  } catch (error) {
    throw new ObError('OBS_ADOPT_SOURCE', { path: source, why: (error as Error).message }, error);
  }
}

async function backUp(source: string, path: string): Promise<void> {
  const database = new Database(source, { readonly: true, fileMustExist: true });
  try {
    // Waits for a writer's lock, and reports a truncated file.
    database.exec('BEGIN; SELECT count(*) FROM sqlite_schema');
    const pageBytes = database.pragma('page_size', { simple: true }) as number;
    if (statSync(source).size % pageBytes !== 0) throw new Error('the file is truncated');
    await database.backup(path, { progress: () => allPages });
  } finally {
    database.close();
  }
}

/** Turns a copy of a tenant into a plain database. Throws SQLite's errors. */
export function finishExport(path: string): void {
  withDatabase(path, database => {
    database.pragma('journal_mode = DELETE');
    if (dropServerTables(database) === 0) throw new Error('the tenant did not exist yet at that time');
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

function withDatabase(path: string, use: (database: Database.Database) => void): void {
  const database = new Database(path);
  try {
    database.pragma('synchronous = OFF');
    use(database);
  } finally {
    database.close();
  }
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
