/**
 * The work on SQLite files that enter or leave a tenant: a checked copy of a user's database or dump, an
 * export, and the copy of a template. Must never write to a source.
 */
import { createHash } from 'node:crypto';
import { createReadStream, createWriteStream, statSync, truncateSync } from 'node:fs';
import { open, rm } from 'node:fs/promises';
import { pipeline } from 'node:stream/promises';
import type Database from 'better-sqlite3';
import type { Cell } from '../../base/cell.ts';
import { withCollated, withoutCollated } from '../../base/collations.ts';
import { isObError, messageOf, ObError } from '../../base/errors.ts';
import { doubleQuoted } from '../../base/sqlite-script.ts';
import { registerFunctions } from '../../builtins/functions/registry.ts';
import { storeForeignKeysSql } from '../../sql/acting-keys.ts';
import type { DialectName } from '../../sql/native/tenant-dialect.ts';
import { createUserTable, upsertUser } from '../../sql/users.ts';
import { hiddenTables } from '../../tenant/hidden-tables.ts';
import { mustNeedNoChoice, orphanWarnings, tablesNeedingChoice } from './adopted-keys.ts';
import { adaptDefinitions, settleLocalZone } from './adoption-differences.ts';
import { settleForAdoption, settleForExport, settleWholeDoubles } from './carried-settings.ts';
import { editSchema, schemaOf, serverTablesOf, withDatabase } from './closed-database.ts';
import { dropUnusedSpace, forgetDeletedRows } from './living-rows.ts';
import { loadDump, requoteStrings } from './sqlite-dump.ts';
import { checkSchema } from './sqlite-schema-check.ts';
import { copySource, headerOf } from './sqlite-source.ts';
import { renumberVec0Chunks } from './vec0-chunks.ts';
import { adoptVectorIndexes, exportVectorIndexes } from './vector-indexes.ts';

const headerBytes = 100;
const digestReadBytes = 1_048_576;
const headerSql = `SELECT page_count * page_size, user_version, application_id
  FROM pragma_page_count, pragma_page_size, pragma_user_version, pragma_application_id`;

const refusalOf = (source: string, error: unknown): ObError =>
  isObError(error)
    ? error
    : new ObError('OBS_ADOPT_SOURCE', { path: source, why: (error as Error).message }, error);

/**
 * Writes a consistent copy of a database or dump to `path`. Returns a digest of its content, which a
 * checkpoint of the source does not change. Throws OBS_ADOPT_*.
 */
export async function copyForAdoption(source: string, path: string): Promise<string> {
  const received = `${path}.received`;
  try {
    if (!statSync(source).isFIFO()) return await copyFileOrDump(source, path);
    // A source is read more than once, which a pipe does not allow.
    await pipeline(createReadStream(source), createWriteStream(received, { mode: 0o600 }));
    // The command that writes it has probably failed.
    if (statSync(received).size === 0) throw new Error('the pipe gave no data');
    return await copyFileOrDump(received, path);
  } catch (error) {
    throw refusalOf(source, error);
  } finally {
    await rm(received, { force: true });
  }
}

async function copyFileOrDump(source: string, path: string): Promise<string> {
  if (headerOf(source) === null && statSync(source).size > 0) {
    await loadDump(source, path);
    return await digestOf(source, 0, '');
  }
  await copySource(source, path);
  // Closing the copy checkpoints it. `requoteStrings` would not notice a file shorter than its header says.
  const [bytes = 0, ...versions] = withDatabase(path, database => {
    database.exec('SELECT count(*) FROM sqlite_schema');
    return database.prepare<[], number[]>(headerSql).raw().get() ?? [];
  });
  // An application may grow its file in chunks, beyond the last page.
  truncateSync(path, bytes);
  // The rest of the header has counters that depend on how the copy was made.
  return await digestOf(path, headerBytes, versions.join());
}

async function digestOf(path: string, start: number, prefix: string): Promise<string> {
  const digest = createHash('sha256').update(prefix);
  await using file = await open(path);
  const buffer = Buffer.allocUnsafe(Math.min((await file.stat()).size, digestReadBytes));
  for (let at = start; ;) {
    const { bytesRead } = await file.read(buffer, 0, buffer.length, at);
    if (bytesRead === 0) return digest.digest('hex');
    digest.update(buffer.subarray(0, bytesRead));
    at += bytesRead;
  }
}

/** Whether `prepareCopy` needs `foreignKeys` for the copy at `path`. Throws OBS_ADOPT_SOURCE. */
export function needsKeyChoice(source: string, path: string): boolean {
  try {
    return withDatabase(path, tablesNeedingChoice).length > 0;
  } catch (error) {
    throw refusalOf(source, error);
  }
}

/**
 * Checks the copy of `source` at `path` and prepares it for upload. Without `dialect` or `foreignKeys`, an
 * exported tenant keeps its own. Returns warnings. Throws OBS_ADOPT_*.
 */
export function prepareCopy(
  source: string,
  path: string,
  dialect?: DialectName,
  foreignKeys?: 'on' | 'off',
): string[] {
  try {
    requoteStrings(path);
    const warnings = withDatabase(path, database => {
      // SQLite takes an empty file for a database, but an empty dump is the output of a command that failed.
      const isEmpty = source.endsWith('.sql') && schemaOf(database).length === 0;
      if (foreignKeys === undefined) mustNeedNoChoice(database, source);
      adoptVectorIndexes(database, source);
      renumberVec0Chunks(database);
      const ofSettings = settleForAdoption(database, dialect);
      if (foreignKeys !== undefined) database.exec(storeForeignKeysSql(foreignKeys));
      // A tenant's own file brings its users with it; the new tenant gets its own.
      dropServerTables(database, 'export');
      rewriteSchema(database, withCollated);
      adaptDefinitions(database, source);
      const found = checkSchema(database, source);
      mustBeIntact(database);
      if (isEmpty) found.push('it has no tables, so the tenant is empty');
      return [
        ...ofSettings,
        ...found,
        ...orphanWarnings(database),
        ...settleLocalZone(database),
        ...settleWholeDoubles(database),
      ];
    });
    // The file may be the template of many customers.
    dropUnusedSpace(path);
    withDatabase(path, database => database.pragma('journal_mode = WAL'));
    return warnings;
  } catch (error) {
    throw refusalOf(source, error);
  }
}

/**
 * Turns a copy of a tenant into a plain database without the remains of deleted rows. A salvage keeps a file
 * that cannot be cleaned, and returns a warning. Throws SQLite's errors.
 */
export function finishExport(path: string, isSalvage = false): string[] {
  withDatabase(path, database => {
    database.pragma('journal_mode = DELETE');
    if (serverTablesOf(database).length === 0) throw new Error('the tenant did not exist yet at that time');
    settleForExport(database);
    dropServerTables(database, 'export');
    rewriteSchema(database, withoutCollated);
  });
  return [...cleanExport(path, isSalvage), ...indexExport(path, isSalvage)];
}

function cleanExport(path: string, isSalvage: boolean): string[] {
  try {
    withDatabase(path, forgetDeletedRows);
    dropUnusedSpace(path);
    return [];
  } catch (error) {
    if (isSalvage)
      return [`the file may contain deleted rows, because it could not be rewritten: ${messageOf(error)}`];
    throw new Error(
      `its deleted rows could not be removed (${messageOf(error)}); to keep the file with them, add --salvage`,
      { cause: error },
    );
  }
}

function indexExport(path: string, isSalvage: boolean): string[] {
  try {
    return withDatabase(path, exportVectorIndexes);
  } catch (error) {
    const why = `its vector indexes could not be built for libSQL (${messageOf(error)})`;
    if (isSalvage) return [`${why}; drop and create them there`];
    throw new Error(`${why}; to keep the file without them, add --salvage`, { cause: error });
  }
}

export interface TemplateFile {
  readonly path: string;
  /** The parameters of `upsertUser` for each user of the new tenant. */
  readonly users: readonly Cell[][];
}

/** Turns a copy of a tenant into the database of another owner. Throws SQLite's errors. */
export function finishTemplateCopy({ path, users }: TemplateFile): void {
  withDatabase(path, database => {
    // An adopted table may refer to the users. A cascade would delete its rows, and run its triggers.
    database.pragma('foreign_keys = OFF');
    dropServerTables(database, 'template');
    forgetDeletedRows(database);
  });
  dropUnusedSpace(path);
  withDatabase(path, database => {
    database.exec(createUserTable);
    for (const user of users) database.prepare(upsertUser).run(user);
    database.pragma('journal_mode = WAL');
  });
}

/** Changes the text of indexes, views and triggers. */
function rewriteSchema(database: Database.Database, rewrite: (sql: string) => string): void {
  const objects = schemaOf(database).filter(({ type }) => type !== 'table');
  const changed = editSchema(
    database,
    objects.map(object => ({ ...object, sql: rewrite(object.sql) })),
  );
  if (changed.length > 0) registerFunctions(database);
  for (const { type, name } of changed) if (type === 'index') database.exec(`REINDEX ${doubleQuoted(name)}`);
}

function mustBeIntact(database: Database.Database): void {
  const verdict = String(database.pragma('integrity_check(1)', { simple: true }));
  if (verdict !== 'ok') throw new Error(`integrity_check: ${verdict.replaceAll('\n', ' ')}`);
}

/** Their pages are overwritten, because they hold password verifiers. */
function dropServerTables(database: Database.Database, use: 'export' | 'template'): void {
  database.pragma('secure_delete = ON');
  for (const name of serverTablesOf(database))
    if (hiddenTables[name]?.[use] !== 'kept') database.exec(`DROP TABLE ${doubleQuoted(name)}`);
}
