/**
 * Gives the triggers of a writer interrupt checks. SQLite compiles triggers from the copy of the schema in
 * the connection's memory. That copy is loaded once from a transaction which has rewritten the triggers, and
 * the transaction is then rolled back.
 *
 * Must never commit a rewritten trigger: other programs lack the check function. SQLite may reload the schema
 * at any time, which only removes the checks.
 */
import { assert } from '../../base/assert.ts';
import { doubleQuoted } from '../../base/sqlite-script.ts';
import { isSqliteError } from '../sqlite-errors.ts';
import type { LoopCatalog } from './checked-statements.ts';
import { withLoopChecks } from './loop-checks.ts';

interface Trigger {
  readonly name: string;
  readonly table: string;
  readonly sql: string;
}

/** SQLite does not explain the plans of triggers. */
const assumedLoops = { scans: 2, searches: 0 };

/** Most triggers only validate a row, or update that same row by its id. */
function mayLoop({ sql }: Trigger): boolean {
  const body = sql.slice(sql.search(/\bbegin\b/i));
  return /\b(?:from|insert|replace)\b/i.test(body) || (/\bupdate\b/i.test(body) && !/rowid/i.test(body));
}

export class CheckedTriggers {
  readonly #catalog: LoopCatalog;
  #state: 'unknown' | 'original' | 'checked' = 'unknown';

  constructor(catalog: LoopCatalog) {
    this.#catalog = catalog;
  }

  /** Call outside transactions, before writes. True if it has rolled a transaction back. */
  install(): boolean {
    if (this.#state !== 'unknown') return false;
    const { connection } = this.#catalog;
    assert(!connection.inTransaction, 'triggers are rewritten in a transaction of their own');
    this.#state = 'original';
    try {
      const all = "SELECT name, tbl_name AS 'table', sql FROM sqlite_schema WHERE type = 'trigger'";
      this.#catalog.forget();
      const triggers = (connection.prepare(all).all() as Trigger[]).filter(mayLoop).flatMap(trigger => {
        const sql = withLoopChecks(trigger.sql, this.#catalog, assumedLoops);
        return sql === undefined ? [] : { ...trigger, sql };
      });
      if (triggers.length === 0) return false;
      const compiling = this.#writesTo(triggers).filter(sql => this.#catalog.tryPrepare(sql) !== undefined);
      this.#state = 'checked';
      this.#load(triggers);
      for (const sql of compiling) connection.prepare(sql);
    } catch (error) {
      if (!isSqliteError(error)) throw error;
      this.remove();
      this.#state = 'original';
    }
    return true;
  }

  /** Call before the schema changes: a check may name a column that is gone. */
  remove(): void {
    if (this.#state === 'checked') this.#catalog.connection.pragma('writable_schema = RESET');
    this.#state = 'unknown';
  }

  #load(triggers: readonly Trigger[]): void {
    const { connection } = this.#catalog;
    connection.exec('BEGIN IMMEDIATE');
    try {
      connection.unsafeMode(true);
      connection.pragma('writable_schema = ON');
      const update = connection.prepare(
        "UPDATE sqlite_schema SET sql = ? WHERE type = 'trigger' AND name = ?",
      );
      for (const { name, sql } of triggers) update.run(sql, name);
      connection.pragma('writable_schema = RESET');
      connection.prepare('SELECT 1 FROM sqlite_schema');
    } finally {
      if (connection.inTransaction) connection.exec('ROLLBACK');
      connection.pragma('writable_schema = OFF');
      connection.unsafeMode(false);
    }
  }

  /** Statements that together make SQLite compile all of these triggers. */
  #writesTo(triggers: readonly Trigger[]): string[] {
    const columnsOf = this.#catalog.connection.prepare('SELECT name FROM pragma_table_info(?)').pluck(true);
    return [...new Set(triggers.map(({ table }) => table))].flatMap(table => {
      const updates = (columnsOf.all(table) as string[]).map(column => `${doubleQuoted(column)} = NULL`);
      return [
        `INSERT INTO ${doubleQuoted(table)} DEFAULT VALUES`,
        `UPDATE ${doubleQuoted(table)} SET ${updates.join()}`,
        `DELETE FROM ${doubleQuoted(table)}`,
      ];
    });
  }
}
