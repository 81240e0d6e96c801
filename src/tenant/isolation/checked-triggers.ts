/**
 * Gives the triggers of a writer interrupt checks. SQLite compiles triggers from the copy of the schema in
 * the connection's memory. That copy is loaded once from a transaction which has rewritten the triggers, and
 * the transaction is then rolled back.
 *
 * Deleting a row scans each child table whose foreign key has no index. Such parents get a trigger that only
 * checks, which makes a cascade interruptible too.
 *
 * Must never commit any of these triggers: other programs lack the check function. SQLite may reload the
 * schema at any time, which only removes the checks.
 */
import { assert } from '../../base/assert.ts';
import { doubleQuoted } from '../../base/sqlite-script.ts';
import { isSqliteError } from '../sqlite-errors.ts';
import type { LoopCatalog } from './checked-statements.ts';
import { checkFunction } from './interrupt-check.ts';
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

const parentsOfUnindexedKeys = `
  SELECT DISTINCT parent.name
  FROM sqlite_schema AS child
  CROSS JOIN pragma_foreign_key_list(child.name) AS key
  CROSS JOIN sqlite_schema AS parent ON parent.name = key."table" COLLATE NOCASE
  WHERE child.type = 'table' AND child.sql LIKE '%references%' AND key.seq = 0
    AND parent.type = 'table' AND parent.rootpage > 0
    AND key."from" NOT IN (
      SELECT name FROM pragma_table_info(child.name) WHERE pk = 1
      UNION ALL
      SELECT part.name FROM pragma_index_list(child.name) AS list, pragma_index_info(list.name) AS part
      WHERE part.seqno = 0 AND part.name IS NOT NULL AND NOT list.partial)`;

function checkAfterDelete(table: string, index: number): Trigger {
  const name = `${checkFunction}_${index}`;
  const body = `BEGIN SELECT ${checkFunction}(); END`;
  return { name, table, sql: `CREATE TRIGGER ${name} AFTER DELETE ON ${doubleQuoted(table)} ${body}` };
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
      const rewritten = (connection.prepare(all).all() as Trigger[]).filter(mayLoop).flatMap(trigger => {
        const sql = withLoopChecks(trigger.sql, this.#catalog, assumedLoops);
        return sql === undefined ? [] : { ...trigger, sql };
      });
      const added = (connection.prepare(parentsOfUnindexedKeys).pluck(true).all() as string[]).map(
        checkAfterDelete,
      );
      if (rewritten.length + added.length === 0) return false;
      const compiling = this.#writesTo(rewritten).filter(sql => this.#catalog.tryPrepare(sql) !== undefined);
      this.#state = 'checked';
      this.#load(rewritten, added);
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

  #load(rewritten: readonly Trigger[], added: readonly Trigger[]): void {
    const { connection } = this.#catalog;
    connection.exec('BEGIN IMMEDIATE');
    try {
      connection.unsafeMode(true);
      connection.pragma('writable_schema = ON');
      const update = connection.prepare(
        "UPDATE sqlite_schema SET sql = ? WHERE type = 'trigger' AND name = ?",
      );
      for (const { name, sql } of rewritten) update.run(sql, name);
      const insert = connection.prepare("INSERT INTO sqlite_schema VALUES ('trigger', ?, ?, 0, ?)");
      for (const { name, table, sql } of added) insert.run(name, table, sql);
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
