/**
 * Keeps a rewind or a rollback from issuing an AUTO_INCREMENT id twice, since an id may be known outside the
 * database.
 *
 * SQLite forgets a table's counter when the table is dropped or truncated, and moves it when the table is
 * renamed. Such a statement therefore notes the old counter in `__obs_counter`, in the same transaction.
 */
import { counterNotesMax } from '../limits.ts';
import type { Connection } from '../pages/connection.ts';
import { isSqliteError } from '../sqlite-errors.ts';
import type { SqlConnection } from './sql-connection.ts';

/** The last id of each table that generates ids, or 0. */
type Counters = ReadonlyMap<string, bigint>;

/** `number` orders the notes. With a rowid, a note would change the client's `last_insert_rowid()`. */
const createNotes = `CREATE TABLE IF NOT EXISTS __obs_counter (name TEXT COLLATE NOCASE,
  new_name TEXT COLLATE NOCASE, last_id INTEGER, number INTEGER, PRIMARY KEY (name, new_name)) WITHOUT ROWID`;
const lastNumber = 'SELECT ifnull(max(number), 0) FROM __obs_counter';

const hasTable = (database: Connection, table: string): boolean =>
  database.prepare('SELECT 1 FROM sqlite_schema WHERE name = ?').get(table) !== undefined;

export function readCounters(database: Connection): Counters {
  if (!hasTable(database, 'sqlite_sequence')) return new Map();
  const sql = `SELECT name, max(last_id) FROM (
      SELECT name, 0 AS last_id, 1 AS is_table FROM sqlite_schema
        WHERE type = 'table' AND sql LIKE '%AUTOINCREMENT%'
      UNION ALL SELECT name, CAST(seq AS INTEGER), 0 FROM sqlite_sequence)
    GROUP BY name HAVING sum(is_table) > 0`;
  return new Map(database.prepare<[], [string, bigint]>(sql).raw().safeIntegers().all());
}

/** If `work` fails, as on a full disk, the client's own statement reports the cause. */
function unlessFileFails(writer: SqlConnection, work: (database: Connection) => void): void {
  try {
    work(writer.connection);
  } catch (error) {
    if (!isSqliteError(error)) throw error;
    writer.commitFailed();
  }
}

/**
 * The counters of the MySQL dialect's tables that a rollback has lowered. A rollback commits nothing, so they
 * stay in memory until a write stores them. SQLite's own tables issue such ids again, as in a file.
 */
export class RolledBackIds {
  readonly #lastIds = new Map<string, bigint>();

  /** Call before a rollback. */
  note(writer: SqlConnection): void {
    unlessFileFails(writer, database => this.#note(database));
  }

  #note(database: Connection): void {
    if (!hasTable(database, 'sqlite_sequence')) return;
    const sql = `SELECT name, CAST(seq AS INTEGER) FROM sqlite_sequence
      WHERE name IN (SELECT name FROM sqlite_schema WHERE type = 'table' AND instr(sql, '/*mysql '))`;
    for (const [name, lastId] of database.prepare<[], [string, bigint]>(sql).raw().safeIntegers().all())
      if (lastId > (this.#lastIds.get(name) ?? 0n)) this.#lastIds.set(name, lastId);
  }

  /** Whether a counter is still too low. A write may be rolled back too, so it is kept until found raised. */
  areUnstored(writer: SqlConnection): boolean {
    if (this.#lastIds.size === 0) return false;
    unlessFileFails(writer, database => {
      const counters = readCounters(database);
      for (const [name, lastId] of this.#lastIds)
        if ((counters.get(name) ?? lastId) >= lastId) this.#lastIds.delete(name);
    });
    return this.#lastIds.size > 0;
  }

  /** Call before a write. */
  restore(writer: SqlConnection): void {
    if (!this.areUnstored(writer)) return;
    unlessFileFails(writer, database =>
      database.transaction(() => {
        for (const [name, lastId] of this.#lastIds) setCounter(database, name, lastId);
      })(),
    );
  }

  /** Call after a schema change, which may have reset a counter on purpose. */
  forget(): void {
    this.#lastIds.clear();
  }
}

/** Runs `ROLLBACK TO`. The counters stay raised only in the transaction, which a proxy may yet replay. */
export function keepingIds<Result>(writer: SqlConnection, undo: () => Result): Result {
  const ids = new RolledBackIds();
  ids.note(writer);
  const result = undo();
  ids.restore(writer);
  return result;
}

/** Notes the counters that the last statement has lowered, removed or renamed. */
export function noteLostCounters(database: Connection, before: Counters): void {
  const after = readCounters(database);
  const newName = [...after.keys()].find(name => !before.has(name));
  for (const [name, lastId] of before)
    if ((after.get(name) ?? -1n) < lastId) note(database, name, newName ?? name, lastId);
}

function note(database: Connection, name: string, newName: string, lastId: bigint): void {
  database.exec(createNotes);
  const upsert = `INSERT INTO __obs_counter VALUES (?, ?, ?, (${lastNumber}) + 1)
    ON CONFLICT DO UPDATE SET last_id = max(last_id, excluded.last_id), number = excluded.number`;
  database.prepare(upsert).run(name, newName, lastId);
  database.exec(`DELETE FROM __obs_counter WHERE number <=
    (SELECT number FROM __obs_counter ORDER BY number DESC LIMIT 1 OFFSET ${counterNotesMax})`);
}

export const lastNoteOf = (database: Connection): number =>
  hasTable(database, '__obs_counter') ? Number(database.prepare(lastNumber).pluck().get()) : 0;

/**
 * Raises each counter of `past` to the highest id that its table has issued since, under any name. `past`
 * already has today's notes, of which those after `lastNote` are newer than its rows. Returns the tables
 * whose counter was lost without a note.
 */
export function raiseCounters(past: Connection, present: Counters, lastNote: number): string[] {
  const counters = readCounters(past);
  const today = new Map([...present].map(([name, lastId]) => [folded(name), lastId]));
  const notes = Map.groupBy(notesAfter(past, lastNote), ({ name }) => folded(name));
  const unknown: string[] = [];
  for (const [table, lastId] of counters) {
    const issued: bigint[] = [];
    // The loop also visits the names that it adds.
    const names = new Set([folded(table)]);
    for (const name of names) {
      issued.push(today.get(name) ?? -1n);
      for (const each of notes.get(name) ?? []) {
        issued.push(each.lastId);
        names.add(folded(each.newName));
      }
    }
    const highest = issued.reduce((a, b) => (a > b ? a : b));
    if (highest < lastId) unknown.push(table);
    if (highest > lastId) setCounter(past, table, highest);
    // The rewind takes renames back, and its undo repeats them.
    for (const name of names) if (name !== folded(table) && today.has(name)) note(past, name, table, 0n);
  }
  // The rewind drops the younger tables, and a later one may bring them back.
  for (const [name, lastId] of present) if (!counters.has(name)) note(past, name, name, lastId);
  return unknown;
}

/** SQLite ignores only the case of ASCII letters in a name. */
const folded = (name: string): string => name.replace(/[A-Z]+/g, letters => letters.toLowerCase());

interface Note {
  readonly name: string;
  readonly newName: string;
  readonly lastId: bigint;
}

function notesAfter(database: Connection, number: number): Note[] {
  if (!hasTable(database, '__obs_counter')) return [];
  const sql = 'SELECT name, new_name AS newName, last_id AS lastId FROM __obs_counter WHERE number > ?';
  return database.prepare<[number], Note>(sql).safeIntegers().all(number);
}

function setCounter(database: Connection, table: string, lastId: bigint): void {
  database.prepare('DELETE FROM sqlite_sequence WHERE name = ?').run(table);
  database.prepare('INSERT INTO sqlite_sequence VALUES (?, ?)').run(table, lastId);
}
