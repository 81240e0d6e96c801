/**
 * Brings the DuckDB file to a snapshot of the SQLite database, in one transaction that also stores the
 * snapshot's SCN.
 *
 * A table is stored in the schema `__obs_rows` with the rowid `k`, the hash `h` and the columns `c0`, `c1`,
 * …; queries see a view. The stored hashes let a new process find what differs, whatever has happened to the
 * database meanwhile. A table that cannot be copied exactly is dropped, so that no query can read it.
 */
import { randomInt } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import {
  BIGINT,
  DuckDBBlobValue,
  type DuckDBConnection,
  DuckDBDataChunk,
  type DuckDBValue,
  LIST,
  listValue,
} from '@duckdb/node-api';
import type { UnavailableTable } from '../../api/columnstore-types.ts';
import { ObError } from '../../base/errors.ts';
import { doubleQuoted } from '../../base/sqlite-script.ts';
import { isSqliteError } from '../../tenant/sqlite-errors.ts';
import { changedRowsMax, chunkBytesMax, chunkRowsMax, loaderTurnMs } from '../limits.ts';
import type { Batch, BatchOutcome } from '../messages.ts';
import type { RowHashes } from './btree-page.ts';
import type { ColumnType } from './column-types.ts';
import type { Snapshot } from './snapshot.ts';
import { type SourceTable, type StoredRow, sourceTables, TableReader, UnfitTable } from './source-table.ts';
import { changedRows, digestOf, type RowChanges, TableTree } from './table-tree.ts';

/** Raise this when hashes, types or conversions change. Every table is then loaded again. */
const format = 2;

interface Table {
  /** Undefined until this process has read the table's pages. */
  tree?: TableTree;
  /** The table is loaded again when this changes. Without a rowid, it covers the rows too. */
  signature: string;
  copy: { readonly types: readonly ColumnType[] } | UnfitTable;
}

const rowsOf = (name: string): string => `__obs_rows.${doubleQuoted(name)}`;
/** The catalog is named after the file. Without it, the name could mean one of DuckDB's own views. */
const viewOf = (name: string): string => `columnstore.main.${doubleQuoted(name)}`;

const variableBytes = (value: DuckDBValue): number =>
  typeof value === 'string' ? value.length : value instanceof DuckDBBlobValue ? value.bytes.length : 0;

export class Loader {
  /** As of the last commit. */
  unavailable: readonly UnavailableTable[] = [];
  readonly #duckdb: DuckDBConnection;
  readonly #tables: Map<string, Table>;
  readonly #seed: number;
  #schema: { readonly version: number; readonly tables: readonly SourceTable[] } | undefined;
  #loads = 0;
  #turnEnd = 0;

  private constructor(duckdb: DuckDBConnection, tables: Map<string, Table>, seed: number) {
    this.#duckdb = duckdb;
    this.#tables = tables;
    this.#seed = seed;
  }

  static async open(duckdb: DuckDBConnection): Promise<Loader> {
    await duckdb.run(`
      CREATE SCHEMA IF NOT EXISTS __obs_rows;
      CREATE SCHEMA IF NOT EXISTS __obs_state;
      CREATE TABLE IF NOT EXISTS __obs_state.snapshot AS SELECT 0::BIGINT AS scn;
      CREATE TABLE IF NOT EXISTS __obs_state.hashing AS SELECT ${randomInt(2 ** 31)}::INTEGER AS seed;
      CREATE TABLE IF NOT EXISTS __obs_state.copies (name VARCHAR, signature VARCHAR, types VARCHAR)`);
    const copies = (await duckdb.runAndReadAll('FROM __obs_state.copies')).getRows() as [
      string,
      string,
      string,
    ][];
    const tables = copies.map(([name, signature, types]): [string, Table] => [
      name,
      { signature, copy: { types: JSON.parse(types) as ColumnType[] } },
    ]);
    const seed = (await duckdb.runAndReadAll('FROM __obs_state.hashing')).value(0, 0) as number;
    return new Loader(duckdb, new Map(tables), seed);
  }

  /** Closes the snapshot. After a failure the loader must not be used again. */
  async apply(snapshot: Snapshot, { pages, scn, verifies }: Batch): Promise<BatchOutcome> {
    const different: string[] = [];
    this.#loads = 0;
    await this.#duckdb.run('BEGIN');
    try {
      for (const source of await this.#followSchema(snapshot)) {
        const table = await this.#update(snapshot, source, pages);
        if (verifies && !(await this.#verify(snapshot, source, table))) different.push(source.name);
      }
    } finally {
      snapshot.close();
    }
    await this.#duckdb.run(`UPDATE __obs_state.snapshot SET scn = ${scn}; COMMIT`);
    this.unavailable = [...this.#tables].flatMap(([table, { copy }]) =>
      copy instanceof UnfitTable ? [{ table, why: copy.message }] : [],
    );
    const { unavailable } = this;
    return { tables: this.#tables.size - unavailable.length, loads: this.#loads, unavailable, different };
  }

  /** Drops the tables that are gone, and returns the present ones. */
  async #followSchema({ connection, schemaVersion: version }: Snapshot): Promise<readonly SourceTable[]> {
    if (this.#schema?.version === version) return this.#schema.tables;
    const tables = sourceTables(connection);
    const names = new Set(tables.map(({ name }) => name));
    for (const name of this.#tables.keys()) {
      if (names.has(name)) continue;
      await this.#drop(name);
      this.#tables.delete(name);
    }
    this.#schema = { version, tables };
    return tables;
  }

  async #update(snapshot: Snapshot, source: SourceTable, pages: Batch['pages']): Promise<Required<Table>> {
    const old = this.#tables.get(source.name);
    const tree = old?.tree ?? new TableTree(this.#seed);
    const change = await tree.update(snapshot, source.rootPage, pages, this.#pace);
    const definition = JSON.stringify([format, source.sql]);
    const isUntouched = change.before.length + change.after.length === 0;
    if (old !== undefined && isUntouched && old.signature.startsWith(definition)) return { ...old, tree };
    const signature = definition + (source.hasRowid ? '' : digestOf(tree.rows()));
    let copy = old?.signature === signature ? old.copy : undefined;
    if (copy !== undefined && source.hasRowid) {
      const before = old?.tree === undefined ? await this.#storedHashes(source.name) : change.before;
      const changes = changedRows({ before, after: change.after }, changedRowsMax);
      if (changes === null || !(await this.#patch(snapshot, source, copy, changes))) copy = undefined;
    }
    const table = { tree, signature, copy: copy ?? (await this.#load(snapshot, source, tree, signature)) };
    this.#tables.set(source.name, table);
    return table;
  }

  /** False if the table must be loaded instead, which chooses its types again and detects if it is unfit. */
  async #patch(
    snapshot: Snapshot,
    source: SourceTable,
    copy: Table['copy'],
    { deleted, inserted }: RowChanges,
  ): Promise<boolean> {
    if (copy instanceof UnfitTable) return copy.rowids?.every(rowid => !deleted.includes(rowid)) === true;
    if (deleted.length > 0) {
      const sql = `DELETE FROM ${rowsOf(source.name)} WHERE k IN (SELECT unnest($1))`;
      await this.#duckdb.run(sql, [listValue(deleted)], [LIST(BIGINT)]);
    }
    if (inserted.size === 0) return true;
    try {
      const reader = new TableReader(snapshot.connection, source, copy.types);
      await this.#append(source.name, reader, reader.some(inserted));
      return true;
    } catch (error) {
      asUnfit(error);
      return false;
    }
  }

  async #load(
    snapshot: Snapshot,
    source: SourceTable,
    tree: TableTree,
    signature: string,
    knownTypes?: readonly ColumnType[],
  ): Promise<Table['copy']> {
    const { name } = source;
    this.#loads += 1;
    await this.#drop(name);
    try {
      const reader = new TableReader(snapshot.connection, source, knownTypes);
      const stored = reader.conversions.map(({ type }, index) => `c${index} ${type.toString()}`);
      const shown = reader.columns.map((column, index) => `c${index} AS ${doubleQuoted(column)}`);
      await this.#duckdb.run(`
        CREATE TABLE ${rowsOf(name)} (k BIGINT, h BIGINT, ${stored.join(', ')});
        CREATE VIEW ${viewOf(name)} AS SELECT ${shown.join(', ')} FROM ${rowsOf(name)}`);
      await this.#append(name, reader, reader.all(tree.rows()));
      const { types } = reader;
      await this.#duckdb.run('INSERT INTO __obs_state.copies VALUES (?, ?, ?)', [
        name,
        signature,
        JSON.stringify(types),
      ]);
      return { types };
    } catch (error) {
      const unfit = asUnfit(error);
      await this.#drop(name);
      return unfit;
    }
  }

  /** Loads the table again, and returns whether that has left its rows as they were. */
  async #verify(snapshot: Snapshot, source: SourceTable, table: Required<Table>): Promise<boolean> {
    const { copy, signature } = table;
    if (copy instanceof UnfitTable) return true;
    const columns = copy.types.map((_, index) => `c${index}`).join(', ');
    const fingerprint = async (): Promise<string> => {
      const sql = `SELECT concat(count(*), ' ', sum(hash(k, h, ${columns}))) FROM ${rowsOf(source.name)}`;
      return (await this.#duckdb.runAndReadAll(sql)).value(0, 0) as string;
    };
    const before = await fingerprint();
    // Nothing that was derived from the log takes part.
    const tree = new TableTree(this.#seed);
    await tree.update(snapshot, source.rootPage, null, this.#pace);
    const fresh = await this.#load(snapshot, source, tree, signature, copy.types);
    this.#tables.set(source.name, { tree, signature, copy: fresh });
    return !(fresh instanceof UnfitTable) && before === (await fingerprint());
  }

  async #drop(name: string): Promise<void> {
    if (name === '') return;
    await this.#duckdb.run(`DROP VIEW IF EXISTS ${viewOf(name)}; DROP TABLE IF EXISTS ${rowsOf(name)}`);
    await this.#duckdb.run('DELETE FROM __obs_state.copies WHERE name = ?', [name]);
  }

  async #storedHashes(name: string): Promise<RowHashes[]> {
    const chunks: RowHashes[] = [];
    for await (const chunk of await this.#duckdb.stream(`SELECT k, h FROM ${rowsOf(name)} ORDER BY k`)) {
      const rows = new BigInt64Array(2 * chunk.rowCount);
      for (const column of [0, 1])
        chunk.visitColumnValues(column, (value, row) => void (rows[2 * row + column] = value as bigint));
      chunks.push(rows);
    }
    return chunks;
  }

  async #append(name: string, { conversions }: TableReader, rows: Iterable<StoredRow>): Promise<void> {
    const appender = await this.#duckdb.createAppender(name, '__obs_rows');
    const chunk = DuckDBDataChunk.create([BIGINT, BIGINT, ...conversions.map(({ type }) => type)]);
    let batch: StoredRow[] = [];
    let bytes = 0;
    const write = (): void => {
      chunk.reset();
      chunk.setRows(batch);
      appender.appendDataChunk(chunk);
      batch = [];
      // The appender counts only rows.
      if (bytes < chunkBytesMax) return;
      appender.flushSync();
      bytes = 0;
    };
    try {
      for (const row of rows) {
        batch.push(row);
        for (const value of row) bytes += variableBytes(value);
        if (batch.length < chunkRowsMax && bytes < chunkBytesMax) continue;
        write();
        await this.#pace();
      }
      if (batch.length > 0) write();
      appender.flushSync();
    } finally {
      appender.closeSync();
    }
  }

  readonly #pace = (): Promise<void> | undefined => {
    if (performance.now() < this.#turnEnd) return undefined;
    return setImmediate().then(() => void (this.#turnEnd = performance.now() + loaderTurnMs));
  };
}

/** Rethrows all but the failures of one table, such as a generated column that SQLite cannot compute. */
function asUnfit(error: unknown): UnfitTable {
  if (error instanceof UnfitTable) return error;
  if (
    isSqliteError(error, 'SQLITE_ERROR') ||
    isSqliteError(error, 'SQLITE_TOOBIG') ||
    error instanceof ObError
  )
    return new UnfitTable(`SQLite cannot read it: ${(error as Error).message}`, null);
  throw error;
}
