/**
 * The statements that take one table from its rows in the database `base` to those in `main`. Each UPDATE and
 * DELETE also names the old values, so it does nothing to a row that the new primary has changed since.
 */
import type Database from 'better-sqlite3';
import { backquoted, sqliteTokens, tokenName } from '../../base/sqlite-script.ts';
import { type Vec0Column, vec0Columns } from '../../base/virtual-table.ts';
import { anyOf, columnsOf, type ComparedTable, isChangedSql, type TableColumn } from './compared-tables.ts';
import { decoded, literal, type StoredValue, storedValueOf } from './report-text.ts';

type Row = readonly StoredValue[];

/** Only a column without affinity can hold both 1 and 1.0, which compare as equal. */
const hasNoAffinity = ({ type }: TableColumn): boolean => /^(any)?$|blob/i.test(type);

/**
 * What the old rows have in a column that was added with this default. For a default that is no plain
 * literal, it is a value that differs from the new one, so that every row gets its own.
 */
const oldValueOf = (initial: string | null): string =>
  /^(null|-?[\d.]+|'[^']*')$/i.test(initial ?? 'NULL') ? `(${initial ?? 'NULL'})` : 'randomblob(16)';

/** The names, in lower case, on which the table's unique indexes depend. */
function uniqueNames(db: Database.Database, table: string): Set<string> {
  const parts = db
    .prepare<[string], { name: string | null; sql: string | null }>(
      `SELECT i.name, s.sql FROM pragma_index_list(?, 'main') AS l JOIN pragma_index_info(l.name, 'main') AS i
       LEFT JOIN main.sqlite_schema AS s ON s.type = 'index' AND s.name = l.name WHERE l."unique"`,
    )
    .all(table);
  return new Set(
    parts.flatMap(({ name, sql }) =>
      sql === null
        ? (name?.toLowerCase() ?? [])
        : Array.from(sqliteTokens(sql), each => tokenName(sql, each)),
    ),
  );
}

export class TableChanges {
  readonly #db: Database.Database;
  readonly #table: ComparedTable;
  readonly #encoding: string;
  readonly #columns: readonly TableColumn[];
  /** The names of the columns that `base` has too. */
  readonly #shared: ReadonlySet<string>;
  /** In the order of the columns. */
  readonly #vec0: readonly (Vec0Column | undefined)[];

  constructor(db: Database.Database, table: ComparedTable) {
    this.#db = db;
    this.#table = table;
    this.#encoding = String(db.pragma('encoding', { simple: true }));
    this.#columns = columnsOf(db, 'main', table);
    const vec0 = vec0Columns(table.sql);
    this.#vec0 = this.#columns.map(({ name }) => vec0.get(name.toLowerCase()));
    const oldNames = new Set(columnsOf(db, 'base', table).map(({ name }) => name));
    this.#shared = new Set(this.#columns.map(({ name }) => name).filter(name => oldNames.has(name)));
  }

  get isEmpty(): boolean {
    const [first] = this.statements();
    return first === undefined;
  }

  /** Yields each statement, and returns the number of changed rows. */
  *statements(): Generator<string, number> {
    const target = backquoted(this.#table.name);
    const [oldTable, newTable] = [`base.${target} o`, `main.${target} n`];
    const isComparable = this.#shared.size > 0 && this.#key.every(({ name }) => this.#shared.has(name));
    const onlyIn = (one: string, other: string): string =>
      isComparable ? `${one} WHERE NOT EXISTS (SELECT 1 FROM ${other} WHERE ${this.#sameRow()})` : one;
    let count = 0;
    if (isComparable) {
      for (const old of this.#rows(`${this.#values('o')} FROM ${onlyIn(oldTable, newTable)}`)) {
        count += 1;
        yield this.#delete(old);
      }
      count += yield* this.#updates(`${newTable} JOIN ${oldTable} ON ${this.#sameRow()}`);
    }
    for (const row of this.#rows(`${this.#values('n')} FROM ${onlyIn(newTable, oldTable)}`)) {
      count += 1;
      yield this.#insert(row);
    }
    return count;
  }

  /**
   * SQLite checks a unique index at each row. So a row that takes a unique value from another changed row is
   * deleted before the updates, and inserted after them. So is a row whose change sqlite-vec cannot make in
   * place.
   */
  *#updates(join: string): Generator<string, number> {
    const differs = this.#columns.map(each => isChangedSql(this.#column('o', each), this.#column('n', each)));
    const query = `${this.#values('o')}, ${this.#values('n')} FROM ${join} WHERE ${anyOf(differs)}`;
    const names = uniqueNames(this.#db, this.#table.name);
    const unique = this.#columns.flatMap(({ name }, at) => (names.has(name.toLowerCase()) ? at : []));
    const fixed = this.#vec0.flatMap((each, at) => (each?.isPartitionKey || each?.marker ? at : []));
    const held = new Set<string>();
    const isBlocked = (old: Row, now: Row): boolean =>
      fixed.some(at => this.#isChanged(old, now, at)) ||
      unique.some(at => this.#isChanged(old, now, at) && now[at] !== null && held.has(this.#folded(now, at)));
    let moved = 0;
    if (unique.length + fixed.length > 0) {
      for (const [old] of this.#pairs(query)) for (const at of unique) held.add(this.#folded(old, at));
      for (const [old, now] of this.#pairs(query)) {
        if (!isBlocked(old, now)) continue;
        moved += 1;
        yield this.#delete(old);
      }
    }
    let count = moved;
    for (const [old, now] of this.#pairs(query)) {
      if (isBlocked(old, now)) continue;
      const changed = this.#columns.filter((_, at) => this.#isChanged(old, now, at));
      const assignments = this.#columns.flatMap((column, at) =>
        changed.includes(column) ? `${backquoted(column.name)} = ${this.#literal(now, at)}` : [],
      );
      count += 1;
      yield `UPDATE ${this.#onConflict}${backquoted(this.#table.name)} SET ${assignments.join(', ')} ${this.#where(old, changed)}`;
    }
    for (const [old, now] of moved > 0 ? this.#pairs(query) : [])
      if (isBlocked(old, now)) yield this.#insert(now);
    return count;
  }

  #delete(old: Row): string {
    return `DELETE FROM ${backquoted(this.#table.name)} ${this.#where(old, this.#columns)}`;
  }

  #insert(row: Row): string {
    const names = this.#columns.map(({ name }) => backquoted(name)).join(', ');
    const values = row
      .map((_, at) => [this.#vec0[at]?.marker, this.#literal(row, at)])
      .map(([marker, value]) => (marker === undefined ? value : `${marker}(${value})`))
      .join(', ');
    return `INSERT ${this.#onConflict}INTO ${backquoted(this.#table.name)} (${names}) VALUES (${values});`;
  }

  /** The table's own rule could replace a newer row, or skip a lost one. */
  get #onConflict(): string {
    return /\bconflict\b/i.test(this.#table.sql) ? 'OR ABORT ' : '';
  }

  /** Finds the row by its key and its `named` values. A row without a key is found by all its values. */
  #where(old: Row, named: readonly TableColumn[]): string {
    const hasKey = this.#key.length > 0 && this.#columns.every(({ pk }, at) => pk === 0 || old[at] !== null);
    const terms = this.#columns.flatMap((column, at) => {
      const isKey = hasKey && column.pk > 0;
      if (!this.#shared.has(column.name) || (hasKey && !isKey && !named.includes(column))) return [];
      const [name, value] = [backquoted(column.name), old[at]];
      if (value === null) return `${name} IS NULL`;
      const equal = `${name} = ${this.#literal(old, at)}`;
      if (isKey || Buffer.isBuffer(value)) return equal;
      if (typeof value === 'string')
        return /collate/i.test(this.#table.sql) ? `${equal} COLLATE BINARY` : equal;
      const type = typeof value === 'number' ? 'real' : 'integer';
      return hasNoAffinity(column) ? `${equal} AND typeof(${name}) = '${type}'` : equal;
    });
    return `WHERE ${terms.join(' AND ')}${hasKey ? '' : ' LIMIT 1'};`;
  }

  get #key(): readonly TableColumn[] {
    return this.#columns.filter(({ pk }) => pk > 0);
  }

  /** In a table with row ids, any number of rows may have NULL in the key. */
  #sameRow(): string {
    const key = this.#key.map(({ name }) => backquoted(name));
    if (key.length === 0) return 'o._rowid_ = n._rowid_';
    if (this.#table.type === 'virtual' || !this.#table.hasRowid)
      return key.map(name => `o.${name} = n.${name}`).join(' AND ');
    const isWhole = key.map(name => `o.${name} NOT NULL`).join(' AND ');
    const isEqual = key.map(name => `o.${name} IS n.${name}`).join(' AND ');
    return `${isEqual} AND (${isWhole} OR +o._rowid_ = +n._rowid_)`;
  }

  #column(alias: 'o' | 'n', { name, initial }: TableColumn): string {
    return alias === 'n' || this.#shared.has(name) ? `${alias}.${backquoted(name)}` : oldValueOf(initial);
  }

  #values(alias: 'o' | 'n'): string {
    return this.#columns.map(column => storedValueOf(this.#column(alias, column))).join(', ');
  }

  #rows(query: string): Iterable<Row> {
    return this.#db.prepare<[], Row>(`SELECT ${query}`).raw().safeIntegers().iterate();
  }

  /** For a query of each row's old values and then its new ones. */
  *#pairs(query: string): Generator<readonly [Row, Row]> {
    const width = this.#columns.length;
    for (const pair of this.#rows(query)) yield [pair.slice(0, width), pair.slice(width)];
  }

  #literal(row: Row, at: number): string {
    return literal(row[at] ?? null, this.#encoding);
  }

  #isChanged(old: Row, now: Row, at: number): boolean {
    return this.#literal(old, at) !== this.#literal(now, at);
  }

  /** The same for the values of a column that some collation takes for equal. */
  #folded(row: Row, at: number): string {
    const value = row[at];
    const text = typeof value === 'string' ? decoded(value, this.#encoding) : String(value);
    return `${at} ${text
      .normalize('NFKD')
      .replace(/\p{Mark}/gu, '')
      .toUpperCase()
      .trimEnd()}`;
  }
}
