/** The declared MySQL types of result columns. SQLite reports its own type, which differs for row ids, ENUM, SET and binary strings. */
import { type StoredTable, storedTable } from '../../base/stored-schema.ts';
import type { Connection } from '../pages/connection.ts';

export class DeclaredTypes {
  readonly #connection: Connection;
  readonly #tables = new Map<string, StoredTable>();

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Undefined for an expression, and for a column without a declaration. */
  of(table: string | null, column: string | null): string | undefined {
    if (table === null || column === null) return undefined;
    const found = (this.#tables.get(table) ?? this.#read(table)).columns[column];
    // No result needs the members of an ENUM or SET, and they may be many.
    return found?.isDeclared === true ? found.type?.replace(/\('.*/s, '') : undefined;
  }

  /** Call after a schema change. */
  forget(): void {
    this.#tables.clear();
  }

  #read(table: string): StoredTable {
    const sql = this.#connection
      .prepare("SELECT sql FROM sqlite_schema WHERE type = 'table' AND name = ?")
      .pluck(true)
      .get(table);
    const stored = storedTable(table, typeof sql === 'string' ? sql : '');
    this.#tables.set(table, stored);
    return stored;
  }
}
