/** The SQLite side of a columnstore: which tables it copies, and their rows as DuckDB values. */
import type { DuckDBValue } from '@duckdb/node-api';
import type Database from 'better-sqlite3';
import { isVectorChunksSql } from '../../base/virtual-table.ts';
import { assert, must } from '../../base/assert.ts';
import type { Cell } from '../../base/cell.ts';
import { doubleQuoted } from '../../base/sqlite-script.ts';
import { storedTable } from '../../base/stored-schema.ts';
import { type ColumnType, type Conversion, conversionOf, declaredColumnType } from './column-types.ts';
import type { RowHashes } from './btree-page.ts';
import { RowCursor } from './table-tree.ts';

export interface SourceTable {
  readonly name: string;
  readonly sql: string;
  readonly rootPage: number;
  readonly hasRowid: boolean;
}

/** The rowid, the hash of the record, and the columns. Without a rowid the first two are null. */
export type StoredRow = DuckDBValue[];

/** The table cannot be copied exactly. Messages name no values, because status shows them to operators. */
export class UnfitTable extends Error {
  /** The table stays unfit until one of these rows or its definition changes. Null: any change may help. */
  readonly rowids: readonly bigint[] | null;

  constructor(message: string, rowids: readonly bigint[] | null) {
    super(message);
    this.rowids = rowids;
  }
}

/** The tables of SQLite and of the server, which include the password hashes. */
const hiddenName = /^(sqlite_|__obs_|obstandby\$)/i;

/** Without views, virtual tables and their shadow tables. */
export function sourceTables(connection: Database.Database): SourceTable[] {
  const listed = connection.pragma('main.table_list') as { name: string; type: string; wr: number }[];
  const ordinary = new Map(
    listed.filter(({ type }) => type === 'table').map(({ name, wr }) => [name, wr === 0]),
  );
  const stored = connection.prepare<[], Omit<SourceTable, 'hasRowid'>>(
    `SELECT name, sql, rootpage AS rootPage FROM sqlite_schema
     WHERE type = 'table' AND rootpage > 0 AND NOT ${isVectorChunksSql('name')}`,
  );
  return stored.all().flatMap(table => {
    const hasRowid = ordinary.get(table.name);
    return hasRowid === undefined || hiddenName.test(table.name) ? [] : [{ ...table, hasRowid }];
  });
}

/** Reads one table in one snapshot. Throws `UnfitTable`, and SQLite's errors. */
export class TableReader {
  readonly columns: readonly string[];
  readonly types: readonly ColumnType[];
  readonly conversions: readonly Conversion[];
  readonly #connection: Database.Database;
  readonly #table: string;
  /** The name of the rowid that no column hides, or NULL. */
  readonly #rowid: string;
  /** The expressions that identify a row, and their positions in `#select`. */
  readonly #key: readonly (readonly [string, number])[];
  readonly #select: string;
  /** For each column whose values chose its type, a row that has that type. */
  readonly #examples = new Map<number, bigint>();
  readonly #textChecks = new Map<number, Database.Statement>();

  /** `types`: as chosen when the table was loaded. */
  constructor(connection: Database.Database, table: SourceTable, types?: readonly ColumnType[]) {
    const columns = connection
      .prepare<[string], { name: string; type: string; pk: number }>('SELECT * FROM pragma_table_xinfo(?)')
      .all(table.name);
    this.#connection = connection;
    this.#table = doubleQuoted(table.name);
    this.columns = columns.map(({ name }) => name);
    if ([table.name, ...this.columns].includes('')) throw new UnfitTable('DuckDB allows no empty name', []);
    const isFree = (alias: string): boolean => this.columns.every(name => name.toLowerCase() !== alias);
    const rowid = table.hasRowid ? ['rowid', '_rowid_', 'oid'].find(isFree) : 'NULL';
    if (rowid === undefined) throw new UnfitTable('its columns hide every name of the rowid', []);
    this.#rowid = rowid;
    this.#key = table.hasRowid
      ? [[rowid, 0]]
      : columns.flatMap(({ name, pk }, index) => (pk > 0 ? [[doubleQuoted(name), index + 1] as const] : []));
    this.#select = `SELECT ${rowid}, ${this.columns.map(doubleQuoted).join(', ')} FROM ${this.#table}`;
    const declared = types === undefined ? storedTable(table.name, table.sql).columns : {};
    this.types =
      types ??
      columns.map(
        ({ name, type }, index) =>
          declaredColumnType(declared[name]?.type, type) ?? this.#typeOfValues(index, type),
      );
    this.conversions = this.types.map(conversionOf);
  }

  /** `hashes`: those of all rows, from the same snapshot. */
  *all(hashes: readonly RowHashes[]): Generator<StoredRow> {
    const hasRowid = this.#rowid !== 'NULL';
    const expected = new RowCursor(hashes);
    for (const row of this.#prepare(this.#select + (hasRowid ? ` ORDER BY ${this.#rowid}` : '')).iterate()) {
      assert(!hasRowid || row[0] === expected.rowid, 'SQLite reads the rows that the pages have');
      yield this.#converted(row, hasRowid ? expected.hash : null);
      expected.next();
    }
    assert(expected.rowid === undefined, 'the pages have no rows that SQLite does not read');
  }

  /** `hashes`: by rowid. */
  *some(hashes: ReadonlyMap<bigint, bigint>): Generator<StoredRow> {
    const statement = this.#prepare(`${this.#select} WHERE ${this.#rowid} = ?`);
    for (const [rowid, hash] of hashes)
      yield this.#converted(must(statement.get(rowid), 'a row that a page has'), hash);
  }

  #prepare(sql: string): Database.Statement<unknown[], Cell[]> {
    return this.#connection.prepare<unknown[], Cell[]>(sql).raw().safeIntegers();
  }

  /**
   * Storage class names sort as blob, integer, real, text. A mix of integers and reals therefore gives
   * `real`, which can hold both.
   */
  #typeOfValues(index: number, declared: string): ColumnType {
    const column = doubleQuoted(this.columns[index] ?? '');
    const sql = `SELECT max(typeof(${column})), ${this.#rowid} FROM ${this.#table} WHERE ${column} IS NOT NULL`;
    const [kind, rowid] = this.#prepare(sql).get() ?? [];
    if (typeof rowid === 'bigint') this.#examples.set(index, rowid);
    // Without values, guess from the declaration. The loader chooses again if the first value's type differs.
    if (kind === null && /DEC|NUM|FIXED|MONEY|BOOL|BIT|YEAR|SERIAL/i.test(declared))
      return { kind: 'integer' };
    return { kind: kind === 'blob' || kind === 'integer' || kind === 'real' ? kind : 'text' };
  }

  #converted(row: readonly Cell[], hash: bigint | null): StoredRow {
    const stored: StoredRow = [row[0] as bigint | null, hash];
    for (let index = 0; index < this.conversions.length; index++) {
      const { type, convert } = this.conversions[index] as Conversion;
      const value = row[index + 1] as Cell;
      const converted = value === null ? null : convert(value);
      if (converted === undefined) throw this.#unfit(row, index, `a value that is no ${type.toString()}`);
      if (typeof value === 'string' && value.includes('\uFFFD') && !this.#isStoredAs(row, index))
        throw this.#unfit(row, index, 'text that is not valid Unicode');
      stored.push(converted);
    }
    return stored;
  }

  /** The binding turns invalid bytes into U+FFFD. Text with a real U+FFFD still equals the stored value. */
  #isStoredAs(row: readonly Cell[], index: number): boolean {
    let check = this.#textChecks.get(index);
    if (check === undefined) {
      const key = this.#key.map(([name]) => `${name} = ?`).join(' AND ');
      const column = doubleQuoted(this.columns[index] ?? '');
      check = this.#prepare(`SELECT 1 FROM ${this.#table} WHERE ${key} AND ${column} = ? COLLATE BINARY`);
      this.#textChecks.set(index, check);
    }
    return check.get(...this.#key.map(([, position]) => row[position]), row[index + 1]) !== undefined;
  }

  #unfit([rowid]: readonly Cell[], index: number, what: string): UnfitTable {
    const message = `column ${doubleQuoted(this.columns[index] ?? '')} has ${what}`;
    if (typeof rowid !== 'bigint') return new UnfitTable(message, null);
    return new UnfitTable(`${message} at rowid ${rowid}`, [rowid, this.#examples.get(index) ?? rowid]);
  }
}
