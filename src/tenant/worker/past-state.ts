/** The worker side of a rewind (`main/rewind.ts`): prepares a past state's file, and reads its pages. */
import fs from 'node:fs';
import Database from 'better-sqlite3';
import { messageOf, ObError } from '../../base/errors.ts';
import { hiddenTables } from '../hidden-tables.ts';
import type { Connection } from '../pages/connection.ts';
import { rootPages, type TargetState } from '../pages/page-source.ts';
import { type RewindRecord, recordRewind } from '../rewind-record.ts';
import { lastNoteOf, raiseCounters, readCounters } from './id-counters.ts';

const definitionOf = (database: Connection, table: string): string | undefined =>
  database.prepare<[string], string>('SELECT sql FROM sqlite_schema WHERE name = ?').pluck().get(table);

const rowsOf = (database: Connection, table: string): unknown[][] =>
  database.prepare<[], unknown[]>(`SELECT * FROM ${table}`).raw().safeIntegers().all();

/** Copies what a rewind keeps from the tenant into the file. */
export function preparePastState(
  path: string,
  tenant: Connection,
  record: RewindRecord,
): { readonly lostCounters: readonly string[] } {
  const past = new Database(path, { fileMustExist: true });
  try {
    if (definitionOf(past, '__obs_user') === undefined)
      throw new ObError('OBS_REWIND_TIME', { why: 'the tenant did not exist yet' });
    past.exec('PRAGMA synchronous = OFF; PRAGMA secure_delete = ON; BEGIN');
    const lastNote = lastNoteOf(past);
    for (const [table, { rewind }] of Object.entries(hiddenTables))
      if (rewind === 'present') copyTable(tenant, past, table);
    const lostCounters = raiseCounters(past, readCounters(tenant), lastNote);
    recordRewind(past, record);
    // Every cache of the schema, on every replica, goes by this number, so it must never repeat.
    const version = Number(tenant.pragma('schema_version', { simple: true })) + 1;
    past.unsafeMode(true).exec(`PRAGMA schema_version = ${version | 0}; COMMIT`);
    // Closing would not report a checkpoint that failed.
    past.pragma('wal_checkpoint(TRUNCATE)');
    return { lostCounters };
  } finally {
    past.close();
  }
}

export function openPastState(path: string, pageBytes: number): TargetState {
  /** A failure of the temporary file must not stop the server. */
  const checked = <Result>(call: () => Result): Result => {
    try {
      return call();
    } catch (error) {
      throw new ObError('OBS_REWIND_FILE', { path, why: messageOf(error) }, error);
    }
  };
  const past = new Database(path, { fileMustExist: true });
  let roots: readonly number[];
  try {
    roots = rootPages(past);
  } finally {
    past.close();
  }
  const fd = checked(() => fs.openSync(path, 'r'));
  return {
    roots,
    read: (pgno, into) =>
      checked(() => {
        if (fs.readSync(fd, into, 0, pageBytes, (pgno - 1) * pageBytes) < pageBytes)
          throw new Error('it is truncated');
      }),
    mayDiffer: () => true,
    keep() {},
    close: () => fs.closeSync(fd),
  };
}

function copyTable(from: Connection, to: Connection, table: string): void {
  const definition = definitionOf(from, table);
  to.exec(`DROP TABLE IF EXISTS ${table}`);
  if (definition === undefined) return;
  to.exec(definition);
  for (const row of rowsOf(from, table))
    to.prepare(`INSERT INTO ${table} VALUES (${row.map(() => '?').join()})`).run(row);
}
