/**
 * Detects statements that may write to a virtual table. SQLite keeps no statement journal for a single-row
 * write, but in FTS5 one row takes many steps, and a failed 'rebuild' leaves the index empty. A false
 * positive costs a savepoint.
 */
import type { Connection } from '../pages/connection.ts';

/** Names are compared without quotes, which a text may have doubled. */
const comparable = (text: string): string => text.replaceAll(/["'`]/g, '').toLowerCase();

export class VirtualTables {
  readonly #connection: Connection;
  #names: readonly string[] | undefined;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Throws SQLite's errors of reading the schema. */
  mayBeNamedIn(sql: string): boolean {
    this.#names ??= (
      this.#connection
        .prepare("SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage = 0")
        .pluck(true)
        .all() as string[]
    ).map(comparable);
    if (this.#names.length === 0) return false;
    const text = comparable(sql);
    return this.#names.some(name => text.includes(name));
  }

  /** Call after a schema change. */
  forget(): void {
    this.#names = undefined;
  }
}
