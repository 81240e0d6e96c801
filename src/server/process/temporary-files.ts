/** Large sorts, statement journals and VACUUM need files, and the data directory is the one sure place. */
import Database from 'better-sqlite3';
import { singleQuoted } from '../../base/sqlite-script.ts';

/** Holds for every thread, and for the processes that start later. SQLite unlinks such a file at once. */
export function keepTemporaryFilesIn(dataDirectory: string): void {
  if (process.env['SQLITE_TMPDIR'] !== undefined) return;
  process.env['SQLITE_TMPDIR'] = dataDirectory;
  // SQLite may have read the variable already.
  new Database(':memory:').exec(`PRAGMA temp_store_directory = ${singleQuoted(dataDirectory)}`).close();
}
