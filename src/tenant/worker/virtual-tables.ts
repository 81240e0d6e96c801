/**
 * Detects statements that may write to a virtual table. SQLite keeps no statement journal for a single-row
 * write, but in FTS5 one row takes many steps, and a failed 'rebuild' leaves the index empty. A false
 * positive costs a savepoint.
 *
 * A table with a vector index counts too: REPLACE may delete a row before the index refuses the new vector.
 */
import { ObError } from '../../base/errors.ts';
import { sqliteTokens, tokenName } from '../../base/sqlite-script.ts';
import { isVectorChunksSql, virtualTableOf } from '../../base/virtual-table.ts';
import { mayBeVectorIndexSql } from '../../builtins/vectors/index-definition.ts';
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
        .prepare(
          `SELECT tbl_name FROM sqlite_schema WHERE type = 'table' AND rootpage = 0 OR ${mayBeVectorIndexSql}`,
        )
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

/**
 * Refuses what sqlite-vec allows and does not survive: it leaves the shadow tables of a renamed table behind,
 * and does not protect the one with the vectors. Throws OBS_SQL_LIBSQL_VECTOR.
 */
export function refuseVec0Damage(connection: Connection, sql: string): void {
  if (!/rename|_vector_chunks/i.test(sql)) return;
  const names = Array.from(sqliteTokens(sql), token => tokenName(sql, token));
  const tables = connection.prepare<[], { name: string; sql: string; isChunks: number }>(
    `SELECT lower(name) AS name, sql, ${isVectorChunksSql('name')} AS isChunks FROM sqlite_schema WHERE type = 'table'`,
  );
  const renamed = names[0] === 'alter' ? names[names[3] === '.' ? 4 : 2] : undefined;
  for (const { name, sql: definition, isChunks } of tables.all()) {
    if (isChunks === 1 && names.includes(name))
      throw new ObError('OBS_SQL_LIBSQL_VECTOR', {
        what: `changing ${name}`,
        instead: 'write to its vec0 table',
      });
    if (name === renamed && virtualTableOf(definition)?.module === 'vec0')
      throw new ObError('OBS_SQL_LIBSQL_VECTOR', {
        what: `renaming the vec0 table ${name}`,
        instead: 'create a new table, and copy the rows',
      });
  }
}
