/**
 * Reads SQL that was written for other builds of SQLite: a dump, or a schema with strings in double quotes.
 * The engine's build refuses such strings and has no switch for them, so this file uses Node's own SQLite.
 */
import { createReadStream } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import { isObError, ObError } from '../../base/errors.ts';
import { firstToken, sqliteTokens, tokenName } from '../../base/sqlite-script.ts';
import { notUtf8 } from '../../base/text-file.ts';
import { registerVectorFunctions } from '../../builtins/vectors/functions.ts';
import { loadSqliteVec } from '../../builtins/vectors/sqlite-vec.ts';
import { decodeScript } from '../../sql/scripts/script-decoder.ts';
import { ScriptReader } from '../../sql/scripts/script-reader.ts';

function openLenient(path: string): DatabaseSync {
  const options = { enableDoubleQuotedStringLiterals: true, defensive: false, allowExtension: true };
  const database = new DatabaseSync(path, options);
  registerVectorFunctions(database);
  loadSqliteVec(database);
  database.enableLoadExtension(false);
  return database;
}

/**
 * Rewrites "text" as 'text' where the schema means a string, so that its views and triggers run. SQLite does
 * that to the whole schema when any column is renamed; `writable_schema` makes it pass over objects that it
 * cannot resolve.
 */
export function requoteStrings(path: string): void {
  using database = openLenient(path);
  database.exec(`PRAGMA synchronous = OFF; PRAGMA writable_schema = ON; BEGIN;
    CREATE TABLE __obs_requote (a); ALTER TABLE __obs_requote RENAME a TO b; DROP TABLE __obs_requote; COMMIT`);
}

/** The words that may come before the table of a statement. */
const beforeTable =
  /^(create|drop|table|if|not|exists|insert|replace|or|ignore|into|update|delete|from|main|\.)$/;

/**
 * A dump or a schema names SQLite's own tables of counters and statistics, although SQLite creates each only
 * when it is needed, and some only in other builds. The sqlite3 shell goes on after these errors too.
 */
function isAboutOwnTable(sql: string, message: string): boolean {
  const names = Array.from(sqliteTokens(sql), token => tokenName(sql, token));
  const table = names.find(name => !beforeTable.test(name));
  return (
    /^sqlite_(sequence|stat[1-4])$/.test(table ?? '') &&
    /^(object name reserved for internal use: |no such table: (main\.)?sqlite_|table \w+ may not be dropped)/.test(
      message,
    )
  );
}

/** A dump that meant to replace the counters has added a second row for each. SQLite reads only the first. */
const keepHighestCounters = `DELETE FROM sqlite_sequence WHERE rowid NOT IN
  (SELECT id FROM (SELECT rowid AS id, max(CAST(seq AS INTEGER)) FROM sqlite_sequence GROUP BY name))`;

/** Loads a script into a new database, one statement at a time. An error says what is wrong with it. */
export async function loadDump(source: string, path: string): Promise<void> {
  const database = openLenient(path);
  let count = 0;
  let lastVerb = '';
  /** Python's dump may set the counters before it creates the first table that has one. */
  const earlyCounters: string[] = [];
  const run = (sql: string): void => {
    const verb = firstToken(sql) ?? '';
    count += 1;
    lastVerb = verb;
    if (verb === '.')
      throw new ObError('OBS_ADOPT_SOURCE', {
        path: source,
        why: `statement ${count} is a command of the sqlite3 shell, and not SQL`,
        nextStep: 'No tenant was created. Run the script with sqlite3, and adopt the database that it makes.',
      });
    try {
      if (verb === 'attach' || verb === 'vacuum') throw new Error(`${verb.toUpperCase()} is not allowed`);
      database.exec(sql);
    } catch (error) {
      const { message } = error as Error;
      if (!isAboutOwnTable(sql, message)) throw new Error(`statement ${count}: ${message}`, { cause: error });
      if (verb !== 'drop' && /^no such table: .*sqlite_sequence$/.test(message)) earlyCounters.push(sql);
    }
  };
  try {
    database.exec('PRAGMA foreign_keys = OFF; PRAGMA synchronous = OFF');
    for await (const statements of statementsOf(source)) for (const statement of statements) run(statement);
    if (database.isTransaction) throw new Error('the dump is truncated: it has no final COMMIT');
    if (lastVerb === 'rollback')
      throw new Error('it ends with ROLLBACK, as the dump of a damaged database does');
    if (count === 0) throw new Error('it has no SQL statement');
    if (database.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_sequence'").get() !== undefined)
      for (const sql of [...earlyCounters, keepHighestCounters]) database.exec(sql);
  } finally {
    database.close();
  }
}

async function* statementsOf(path: string): AsyncGenerator<readonly string[]> {
  const reader = new ScriptReader(() => ({ dialect: 'sqlite' }));
  try {
    for await (const text of decodeScript(createReadStream(path, { highWaterMark: 1_048_576 })))
      yield [...reader.read(text)];
    yield [...reader.end()];
  } catch (error) {
    if (!isObError(error)) throw error;
    const notText = `it is no SQLite database, and it is ${notUtf8}, unless it is compressed or encrypted`;
    throw new Error(error.code === 'OBS_SCRIPT_TEXT' ? error.message : notText, { cause: error });
  }
}
