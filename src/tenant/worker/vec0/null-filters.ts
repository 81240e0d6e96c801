/**
 * Keeps NULL from the filters of searches in `vec0` tables. sqlite-vec 0.1.9 takes it for 0 or an empty text,
 * and crashes if it compares the order of texts with it.
 *
 * Each value that may be NULL is wrapped in an expression that fails for NULL. A wrapper stays only if the
 * bytecode shows that it guards such a value and changes no search, so other comparisons are left alone. The
 * text of a view or a trigger is out of reach. Its statement is refused if the value could cause the crash.
 */
import { ObError } from '../../../base/errors.ts';
import { sqliteTokens } from '../../../base/sqlite-script.ts';
import { isVec0Sql, vec0Columns } from '../../../base/virtual-table.ts';
import type { Connection } from '../../pages/connection.ts';
import { isSqliteError } from '../../sqlite-errors.ts';
import { firstWord } from '../../statement-guard.ts';
import { comparedValues, type Insertion, withInsertions } from './compared-values.ts';
import {
  type Instruction,
  nullFilterFunction,
  orderedColumnOf,
  type SearchValues,
  searchValuesOf,
} from './search-values.ts';

interface Schema {
  /** For each `vec0` table, the types of its metadata columns. */
  readonly tables: readonly (readonly string[])[];
  /** A view or a trigger may search. */
  readonly maySearch: boolean;
}

const mayHaveQuery = /^(?:SELECT|VALUES|WITH|INSERT|REPLACE|UPDATE|DELETE|CREATE|DROP)$/;

export class NullFilters {
  readonly #connection: Connection;
  #schema: Schema | undefined;

  constructor(connection: Connection) {
    this.#connection = connection;
    // SQLite moves only deterministic conditions into subqueries and views.
    connection.function(nullFilterFunction, { deterministic: true }, () => {
      throw new ObError('OBS_SQL_VECTOR_NULL_FILTER');
    });
  }

  /** Returns the text to prepare. Throws OBS_SQL_LIBSQL_VECTOR, and SQLite's errors of reading the schema. */
  guarded(sql: string): string {
    if (!mayHaveQuery.test(firstWord(sql))) return sql;
    const { tables, maySearch } = (this.#schema ??= this.#readSchema());
    if (tables.length === 0 || !(maySearch || /match/i.test(sql))) return sql;
    const nulls = Array.from(
      sqliteTokens(sql).filter(({ text }) => text === '?'),
      () => null,
    );
    let values = this.#valuesOf(sql, nulls);
    if (values === undefined || values.nullable.length === 0) return sql;
    let kept: Insertion[] = [];
    for (const insertions of comparedValues(sql)) {
      const tried = [...kept, ...insertions];
      const after = this.#valuesOf(withInsertions(sql, tried), nulls);
      if (after?.plans !== values.plans || after.nullable.length >= values.nullable.length) continue;
      [kept, values] = [tried, after];
      if (values.nullable.length === 0) break;
    }
    // The bytecode does not name the table.
    const columns = values.nullable.flatMap(filter => orderedColumnOf(filter) ?? []);
    if (columns.some(column => tables.some(types => types[column] === 'text')))
      throw new ObError('OBS_SQL_LIBSQL_VECTOR', {
        what: 'a range filter on a text column whose value comes from a view, a trigger or a row value',
        instead: "write that value as coalesce(VALUE, '')",
      });
    return withInsertions(sql, kept);
  }

  /** Call after a schema change. */
  forget(): void {
    this.#schema = undefined;
  }

  /** Undefined if SQLite rejects the text, or its parameters. */
  #valuesOf(sql: string, nulls: readonly null[]): SearchValues | undefined {
    try {
      return searchValuesOf(this.#connection.prepare(`EXPLAIN ${sql}`).all(nulls) as Instruction[]);
    } catch (error) {
      if (isSqliteError(error, 'SQLITE_ERROR') || error instanceof RangeError || error instanceof TypeError)
        return undefined;
      throw error;
    }
  }

  #readSchema(): Schema {
    const texts = (condition: string): string[] =>
      this.#connection.prepare<[], string>(`SELECT sql FROM sqlite_schema WHERE ${condition}`).pluck().all();
    const tables = texts(`rootpage = 0 AND ${isVec0Sql}`).map(sql =>
      [...vec0Columns(sql).values()].filter(({ isMetadata }) => isMetadata).map(({ type }) => type),
    );
    const maySearch =
      tables.length > 0 && texts("type IN ('view', 'trigger') AND sql LIKE '%match%'").length > 0;
    return { tables, maySearch };
  }
}
