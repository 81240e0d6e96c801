/**
 * MySQL's LAST_INSERT_ID(value): a statement supplies a value and its session remembers it. SQLite computes
 * the value, so a SQL function on the connection intercepts it. No schema may reference that function, or
 * other programs could not read the file.
 *
 * With two arguments, the function reports an existing row that an upsert found (0 if it stays unchanged),
 * and the id generated for it (NULL if the id was given explicitly). SQLite's last row id then belongs to an
 * older INSERT, possibly of another client.
 *
 * With NULL and an id, it reports a written row. With two NULLs and a value, it reports an id that the
 * client supplied, whose row then does not count as one with a generated id. With an id before those (0 if
 * the row stays unchanged), it reports that the next written row is one that an upsert found.
 */
import type { Cell } from '../base/cell.ts';
import type { DoneResult } from './engine.ts';
import type { Connection } from './pages/connection.ts';

/** Hidden from clients: only the dialect writes it, into assignments of UPDATE and INSERT. */
export const rememberingFunction = '__obs_last_insert_id';

export class RememberedId {
  #value: bigint | undefined;
  /** True if the statement has called LAST_INSERT_ID(value). */
  #isAssigned = false;
  /** Counts the existing rows that an upsert found and generated an id for. */
  #found = 0;
  /** Counts the existing rows that an upsert found with an explicit id. */
  #given = 0;
  /** The generated ids that went unused: the first consecutive range, and the last id. */
  #unused = { from: 0n, to: 0n, last: 0n };
  /** What an upsert has reported of the row that it is about to update. */
  #foundRow: bigint | undefined;
  /** The first generated id of the reported rows, their last id, and whether any is new or has changed. */
  #rows: { first?: bigint; last?: bigint; hasChanged?: boolean } = {};
  readonly #supplied = new Set<string>();

  constructor(connection: Connection) {
    const options = { directOnly: true, safeIntegers: true };
    const remember = (value: bigint | null): bigint | null => {
      this.#value = value ?? 0n;
      this.#isAssigned = true;
      return value;
    };
    const find = (id: bigint | null, unused: bigint | null): bigint | null => {
      if (id === null) {
        if (unused !== null) this.#noteRow(unused);
        return id;
      }
      if (id !== 0n) this.#value = id;
      if (unused === null) {
        this.#given += 1;
        return id;
      }
      if (this.#found === 0) this.#unused = { from: unused, to: unused, last: unused };
      else if (unused === this.#unused.to + 1n) this.#unused.to = unused;
      this.#unused.last = unused;
      this.#found += 1;
      return id;
    };
    const supply = (found: bigint | null, _inserted: null, id: Cell): Cell => {
      if (found === null) this.#supplied.add(String(id));
      else this.#foundRow = found;
      return id;
    };
    connection.function(rememberingFunction, options, supply);
    connection.function(rememberingFunction, options, remember);
    connection.function(rememberingFunction, options, find);
  }

  /** Calls `run`, and also returns the last value that it supplied, if any. */
  during(run: () => DoneResult): readonly [DoneResult, bigint | undefined] {
    // A statement that failed or returned rows may have left a value.
    this.#value = undefined;
    this.#isAssigned = false;
    this.#found = 0;
    this.#given = 0;
    this.#supplied.clear();
    this.#foundRow = undefined;
    this.#rows = {};
    const result = run();
    const { first, last, hasChanged } = this.#rows;
    if (last !== undefined) {
      const id = hasChanged === true ? last : 0n;
      const lastInsertRowid = Number.isSafeInteger(Number(id)) ? Number(id) : id;
      return [{ ...result, lastInsertRowid }, first ?? this.#value];
    }
    const found = this.#found + this.#given;
    const inserted = found > 0 && result.changes > found;
    if (found > 0 && !inserted && this.#value === undefined)
      return [{ ...result, lastInsertRowid: 0, rowid: 'none' }, undefined];
    if (found > 0 && !inserted && !this.#isAssigned) return [{ ...result, rowid: 'found' }, this.#value];
    return [result, inserted ? this.#firstInserted(result) : this.#value];
  }

  #noteRow(id: bigint): void {
    if (this.#foundRow === undefined && !this.#supplied.has(String(id))) this.#rows.first ??= id;
    this.#rows.last = id;
    this.#rows.hasChanged ||= this.#foundRow !== 0n;
    this.#foundRow = undefined;
  }

  /** MySQL reports the first generated id that was used, if any. The ids of one statement are consecutive. */
  #firstInserted({ changes, lastInsertRowid }: DoneResult): bigint {
    const { from, to, last } = this.#unused;
    const inserted = BigInt(lastInsertRowid);
    const before = BigInt(changes - this.#given - 1);
    if (this.#found === 0) return inserted - before;
    const first = (inserted > last ? inserted : last) - before;
    return first === from ? to + 1n : first;
  }
}
