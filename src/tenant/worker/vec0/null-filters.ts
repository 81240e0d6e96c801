/**
 * Keeps NULL from the filters of searches in `vec0` tables. sqlite-vec 0.1.9 takes it for 0 or an empty text,
 * and crashes if it compares the order of texts with it.
 *
 * Each value that may be NULL is wrapped in an expression that fails for NULL. A wrapper stays only if the
 * bytecode shows that it guards such a value and changes no search, so other comparisons are left alone. The
 * text of a view or a trigger is out of reach. Its statement is refused if the value may be NULL.
 */
import { ObError } from '../../../base/errors.ts';
import { sqliteTokens } from '../../../base/sqlite-script.ts';
import { isVec0Sql } from '../../../base/virtual-table.ts';
import type { Connection } from '../../pages/connection.ts';
import { isSqliteError } from '../../sqlite-errors.ts';
import { firstWord } from '../../statement-guard.ts';
import { comparedValues, type Insertion, withInsertions } from './compared-values.ts';
import { type Instruction, nullFilterFunction, type SearchValues, searchValuesOf } from './search-values.ts';

interface Schema {
  readonly hasTable: boolean;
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

  /** True if a statement that was guarded may search in a view or a trigger. */
  get maySearch(): boolean {
    return this.#schema?.maySearch === true;
  }

  /** Returns the text to prepare. Throws OBS_SQL_LIBSQL_VECTOR, and SQLite's errors of reading the schema. */
  guarded(sql: string): string {
    const verb = firstWord(sql);
    if (!mayHaveQuery.test(verb)) return sql;
    const { hasTable, maySearch } = (this.#schema ??= this.#readSchema());
    if (!maySearch) return hasTable && /match/i.test(sql) ? this.#withGuards(sql) : sql;
    const connection = this.#connection;
    // With this setting, which may be on in a later run, REPLACE also fires the triggers of DELETE.
    const switches = verb !== 'SELECT' && connection.pragma('recursive_triggers', { simple: true }) === 0;
    if (switches) connection.pragma('recursive_triggers = ON');
    try {
      return this.#withGuards(sql);
    } finally {
      if (switches) connection.pragma('recursive_triggers = OFF');
    }
  }

  /** Call after a schema change. */
  forget(): void {
    this.#schema = undefined;
  }

  #withGuards(sql: string): string {
    const nulls = Array.from(
      sqliteTokens(sql).filter(({ text }) => text === '?'),
      () => null,
    );
    let values = this.#valuesOf(sql, nulls);
    if (values === undefined || values.nullable === 0) return sql;
    let kept: Insertion[] = [];
    for (const insertions of comparedValues(sql)) {
      const tried = [...kept, ...insertions];
      const after = this.#valuesOf(withInsertions(sql, tried), nulls);
      if (after?.plans !== values.plans || after.nullable >= values.nullable) continue;
      if (after.nullable === 0) return withInsertions(sql, tried);
      [kept, values] = [tried, after];
    }
    throw new ObError('OBS_SQL_LIBSQL_VECTOR', {
      what: 'a filter whose value may be NULL, and comes from a view, a trigger, a row value or USING',
      instead: "compare the column with coalesce(VALUE, LITERAL), such as coalesce(new.owner, '')",
    });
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
    const has = (condition: string): boolean =>
      this.#connection.prepare(`SELECT 1 FROM sqlite_schema WHERE ${condition}`).get() !== undefined;
    const hasTable = has(`rootpage = 0 AND ${isVec0Sql}`);
    return { hasTable, maySearch: hasTable && has("type IN ('view', 'trigger') AND sql LIKE '%match%'") };
  }
}
