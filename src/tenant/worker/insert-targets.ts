/**
 * Finds the INSERTs that can change rows without making a row id. The connection's last row id is then that
 * of an earlier INSERT, possibly another client's.
 */
import { sqliteTokens, tokenName } from '../../base/sqlite-script.ts';
import { isWithoutRowid } from '../../base/stored-schema.ts';
import type { Connection } from '../pages/connection.ts';

export class InsertTargets {
  readonly #connection: Connection;
  /** The tables without row ids, in lower case. */
  #withoutRowid: ReadonlySet<string> | undefined;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Throws SQLite's errors of reading the schema. */
  hasNoRowid(insert: string): boolean {
    this.#withoutRowid ??= new Set(
      this.#connection
        .prepare<[], { name: string; sql: string }>(
          "SELECT name, sql FROM sqlite_schema WHERE type = 'table' AND sql LIKE '%without%rowid%' AND name NOT GLOB '__obs_*'",
        )
        .all()
        .filter(({ sql }) => isWithoutRowid(sql))
        .map(({ name }) => name.toLowerCase()),
    );
    return this.#withoutRowid.size > 0 && this.#withoutRowid.has(targetOf(insert));
  }

  /** Call after a schema change. */
  forget(): void {
    this.#withoutRowid = undefined;
  }
}

function targetOf(insert: string): string {
  const after: string[] = [];
  for (const token of sqliteTokens(insert)) {
    if (after.length > 0 || token.text === 'into') after.push(tokenName(insert, token));
    if (after.length === 4) break;
  }
  return (after[2] === '.' ? after[3] : after[1]) ?? '';
}
