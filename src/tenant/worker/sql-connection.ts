/**
 * One SQLite connection of a tenant, with its prepared statements, in the worker. It is opened with the
 * settings that capture and apply rely on: no automatic checkpoint, no fsync (the clog provides durability),
 * and no waiting for locks (the thread that would wait is the one that holds them).
 */
import { isDeepStrictEqual } from 'node:util';
import Database from 'better-sqlite3';
import { assert } from '../../base/assert.ts';
import { ObError } from '../../base/errors.ts';
import { loadSqliteVec } from '../../builtins/vectors/sqlite-vec.ts';
import { refuseLossyDump } from '../dump-check.ts';
import type { PlannedSchema } from '../engine.ts';
import { CheckedTriggers } from '../isolation/checked-triggers.ts';
import { readerCacheKibibytes, writerCacheKibibytesMin } from '../limits.ts';
import type { Connection } from '../pages/connection.ts';
import { bindable } from './cells.ts';
import { RowCursor } from './row-cursor.ts';
import { SizeLimit } from './size-limit.ts';
import { type PreparedStatement, StatementCache } from './statement-cache.ts';
import type { StatementKind } from '../statement-guard.ts';
import { pragmaChanges } from '../write-pragmas.ts';

/** A bare connection that can only read. It lacks the built-in functions, which are slow to register. */
export const openReadOnly = (path: string): Connection =>
  new Database(path, { readonly: true, fileMustExist: true, timeout: 0 });

export class SqlConnection {
  readonly connection: Connection;
  readonly sizeLimit: SizeLimit;
  /** See `StorageState`. */
  mayHaveOutcomeRows = false;
  readonly #statements: StatementCache;
  readonly #triggers: CheckedTriggers;
  readonly #schemaVersion: Database.Statement;
  #failedCommits = 0;
  #cacheDrops = 0;
  #begin: Database.Statement | undefined;
  #commit: Database.Statement | undefined;
  #totalChanges: Database.Statement | undefined;
  #cursor: RowCursor | undefined;
  /** A cache size that waits for the cursor to close, because the binding runs no PRAGMA until then. */
  #pendingCacheKibibytes: number | undefined;
  #pragmas = 0;
  #schema = 0;
  #schemaKnown = false;
  /** `#written` right after the last VACUUM; undefined if there was none, or if it may have been undone. */
  #vacuumedAt: string | undefined;

  private constructor(connection: Connection) {
    this.connection = connection;
    this.sizeLimit = new SizeLimit(connection);
    this.#statements = new StatementCache(connection);
    this.#triggers = new CheckedTriggers(this.#statements.loopCatalog);
    this.#schemaVersion = connection.prepare('PRAGMA schema_version').pluck(true);
  }

  /** The connection that writes, or applies. Creates the database, in WAL mode, if there is none. */
  static openWriter(path: string, pageBytes: number): SqlConnection {
    return SqlConnection.#prepared(new Database(path, { timeout: 0 }), connection => {
      // This affects only a database without pages.
      connection.pragma(`page_size = ${pageBytes}`);
      const journal = connection.pragma('journal_mode = WAL', { simple: true });
      assert(journal === 'wal', 'a tenant database is in WAL mode');
      connection.pragma('synchronous = OFF');
      connection.pragma('wal_autocheckpoint = 0');
      connection.pragma('journal_size_limit = -1');
      connection.pragma(`cache_size = -${writerCacheKibibytesMin}`);
    });
  }

  /** A connection that can only read. Closed last, it leaves the WAL and the database as they are. */
  static openReader(path: string): SqlConnection {
    return SqlConnection.#prepared(openReadOnly(path), connection =>
      connection.pragma(`cache_size = -${readerCacheKibibytes}`),
    );
  }

  /** Closes the connection if setup fails, or it would keep its locks and files until garbage collection. */
  static #prepared(connection: Connection, prepare: (connection: Connection) => void): SqlConnection {
    try {
      loadSqliteVec(connection);
      prepare(connection);
      return new SqlConnection(connection);
    } catch (error) {
      connection.close();
      throw error;
    }
  }

  get inTransaction(): boolean {
    return this.connection.inTransaction;
  }

  get schemaVersion(): number {
    this.#followSchema();
    return this.#schema;
  }

  /** Throws OBS_TENANT_SCHEMA_CHANGED unless the connection sees the schema `plannedFor`. */
  statement(sql: string, kind: StatementKind, plannedFor?: PlannedSchema): PreparedStatement {
    if (kind === 'schema' || kind === 'alone') this.#triggers.remove();
    this.#followSchema();
    if (plannedFor !== undefined && plannedFor !== this.#schema && !this.#hasSchema(plannedFor))
      throw new ObError('OBS_TENANT_SCHEMA_CHANGED');
    refuseLossyDump(this.connection, sql);
    return this.#statements.get(sql, kind);
  }

  #hasSchema(planned: PlannedSchema): boolean {
    // A write may have created an internal table since the version was read.
    this.schemaMayHaveChanged();
    const version = this.schemaVersion;
    if (typeof planned === 'number') return planned === version;
    return planned.every(({ sql, parameters, rows }) => {
      const now = this.#statements.get(sql, 'read').run(bindable(parameters), Number.MAX_SAFE_INTEGER);
      return now.kind === 'rows' && isDeepStrictEqual(now.rows, rows);
    });
  }

  /** Makes the writer's triggers interruptible until the schema changes. Call outside transactions. */
  checkTriggers(): void {
    if (this.#triggers.install()) this.rolledBack();
  }

  /** The connection runs nothing else until `closeCursor`. */
  openCursor(sql: string, bound: readonly unknown[], rowsMax: number): RowCursor {
    assert(this.#cursor === undefined, 'a connection has one cursor');
    const statement = this.connection.prepare(this.#statements.completed(sql));
    this.#cursor = new RowCursor(statement, bound, rowsMax);
    return this.#cursor;
  }

  closeCursor(): void {
    this.#cursor?.close();
    this.#cursor = undefined;
    if (this.#pendingCacheKibibytes !== undefined) this.cacheKibibytes = this.#pendingCacheKibibytes;
  }

  schemaMayHaveChanged(): void {
    this.#schemaKnown = false;
  }

  /** Call when a schema change may have been rolled back, because its version number may be reused. */
  forget(): void {
    this.sizeLimit.forget();
    this.#cacheDrops += 1;
    this.#schemaKnown = false;
    this.#vacuumedAt = undefined;
    this.#statements.clear();
  }

  /**
   * Like `forget`, after an undo of commits. SQLite compares only the schema's version number, so with a
   * different schema of the same number it would write to the wrong pages. Call outside transactions.
   */
  forgetCommitted(): void {
    this.forget();
    this.#triggers.remove();
    this.connection.pragma('writable_schema = RESET');
  }

  /** Nothing was written since the last VACUUM of this connection. */
  get isVacuumed(): boolean {
    return this.#vacuumedAt !== undefined && this.#vacuumedAt === this.#written();
  }

  vacuumed(): void {
    this.sizeLimit.forget();
    this.#cacheDrops += 1;
    this.#vacuumedAt = this.#written();
  }

  /** Bytes of the pages that hold anything. */
  get usedBytes(): number {
    const of = (name: string) => Number(this.connection.pragma(name, { simple: true }));
    return (of('page_count') - of('freelist_count')) * of('page_size');
  }

  /** Begins a read transaction and takes its snapshot now. */
  beginRead(): void {
    this.connection.exec('BEGIN');
    this.#schemaKnown = false;
    this.#followSchema();
  }

  /** BEGIN IMMEDIATE, prepared once: it and COMMIT run for every batch. */
  beginWrite(): void {
    this.#begin ??= this.connection.prepare('BEGIN IMMEDIATE');
    this.#begin.run();
  }

  commit(): void {
    this.#commit ??= this.connection.prepare('COMMIT');
    try {
      this.#commit.run();
    } catch (error) {
      this.commitFailed();
      throw error;
    }
  }

  /** Counts the rows that this connection has changed, including those of triggers. */
  get totalChanges(): number {
    this.#totalChanges ??= this.connection.prepare('SELECT total_changes()').pluck(true);
    return this.#totalChanges.get() as number;
  }

  /** Counts failed commits, explicit or implicit. */
  get failedCommits(): number {
    return this.#failedCommits;
  }

  commitFailed(): void {
    this.#failedCommits += 1;
    this.#cacheDrops += 1;
  }

  /** Counts the events after which SQLite may read a page again that it had cached. */
  get cacheDrops(): number {
    return this.#cacheDrops;
  }

  /** A transaction, or part of one, was rolled back. */
  rolledBack(): void {
    this.#cacheDrops += 1;
  }

  /** Sets the bits of `write-pragmas.ts`. After a change, SQLite prepares its statements again. */
  usePragmas(pragmas = 0): void {
    if (pragmas !== this.#pragmas) this.connection.exec(pragmaChanges(this.#pragmas, pragmas));
    this.#pragmas = pragmas;
  }

  /** Call outside transactions. */
  useForeignKeys(areOn: boolean): void {
    this.connection.pragma(`foreign_keys = ${areOn ? 'ON' : 'OFF'}`);
    this.#statements.foreignKeysSwitched();
  }

  exec(sql: string): void {
    this.connection.exec(sql);
  }

  set cacheKibibytes(kibibytes: number) {
    this.#pendingCacheKibibytes = this.#cursor === undefined ? undefined : kibibytes;
    if (this.#cursor !== undefined) return;
    this.#cacheDrops += 1;
    this.connection.pragma(`cache_size = -${kibibytes}`);
  }

  /** Releases the page cache and the prepared statements. */
  shrink(): void {
    this.#cacheDrops += 1;
    this.#statements.clear();
    this.#begin = undefined;
    this.#commit = undefined;
    this.#totalChanges = undefined;
    this.connection.pragma('shrink_memory');
  }

  close(): void {
    this.#cursor?.close();
    this.connection.close();
  }

  /** Returns a value that changes whenever rows or the schema change. */
  #written(): string {
    return `${this.totalChanges} ${this.#schemaVersion.get() as number}`;
  }

  /** Drops statements prepared for an older schema, because they would report its columns. */
  #followSchema(): void {
    if (this.#schemaKnown) return;
    const schema = this.#schemaVersion.get() as number;
    if (schema !== this.#schema) {
      this.#statements.clear();
      // The PRAGMA leaves SQLite's parsed schema as it is. Only a statement that uses a table reloads it.
      this.connection.exec('SELECT 1 FROM sqlite_schema LIMIT 1');
    }
    this.#schema = schema;
    this.#schemaKnown = true;
  }
}
