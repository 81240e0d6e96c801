/**
 * The prepared statements of one connection, keyed by SQL text. The connection clears them when the schema
 * changes. A statement is cached on its second use: most texts from clients that use no parameters occur
 * once, and a cached statement holds SQLite memory until it is evicted.
 *
 * Results are bounded (rows by the caller's limit, bytes by `resultBytesMax`) and are never truncated
 * silently.
 */
import type Database from 'better-sqlite3';
import { assert } from '../../base/assert.ts';
import type { Cell, Column } from '../../base/cell.ts';
import { ObError } from '../../base/errors.ts';
import { sqliteTokens } from '../../base/sqlite-script.ts';
import { TextCache } from '../../base/text-cache.ts';
import { errorMessage } from '../worker-messages.ts';
import { exact, mayHaveLostDigits, rowBytes, shrinkIntegers } from './cells.ts';
import { InsertTargets } from './insert-targets.ts';
import { DeclaredTypes } from './declared-types.ts';
import { type DoneResult, exactMark, type StatementResult } from '../engine.ts';
import { functionPrefix, takeExtraChanges, takeWarnings } from '../../builtins/functions/definition.ts';
import { registerFunctions } from '../../builtins/functions/registry.ts';
import { LoopCatalog, StatementCost } from '../isolation/checked-statements.ts';
import {
  engineResultBytesMax,
  fastBytesMax,
  fastColumnsMax,
  fastRowsMax,
  schemaQueryTextCachedMax,
  statementsCachedMax,
  statementTextCachedMax,
  streamFromBytes,
} from '../limits.ts';
import type { Connection } from '../pages/connection.ts';
import { RememberedId, rememberingFunction } from '../remembered-id.ts';
import { firstWord, guardStatement, type StatementKind } from '../statement-guard.ts';
import { countFunction } from '../../builtins/values/value-functions.ts';
import {
  type TriggerContext,
  triggerContextIn,
  withTriggerContext,
} from '../../builtins/values/trigger-context.ts';
import { refusingFunction } from '../../builtins/values/refusal-function.ts';
import { LocalTime } from './local-time.ts';
import { NullFilters } from './vec0/null-filters.ts';
import { withVectorIndexes } from './vector-indexes.ts';
import { refuseVec0Damage, VirtualTables } from './virtual-tables.ts';

/** Writes that give a row id: only their results carry one, since the connection is shared. */
const insertingWords = new Set(['INSERT', 'REPLACE', 'WITH']);
const counterLosingWords = new Set(['DROP', 'ALTER', 'DELETE', 'UPDATE']);

export class PreparedStatement {
  readonly sql: string;
  readonly kind: StatementKind;
  /** Both SQLite and the statement's kind say that it changes nothing. */
  readonly readOnly: boolean;
  /** False if the rows serve only to report the first generated id, or to check what was written. */
  readonly returnsRows: boolean;
  /** The statement may fail after writing, and SQLite would not roll that back. */
  readonly mayFailHalfDone: boolean;
  /** The statement may lower, remove or rename an AUTO_INCREMENT counter. */
  readonly mayLoseCounters: boolean;
  readonly #original: Database.Statement;
  /** The original, or a statement with interrupt checks if this run may be long. */
  #statement: Database.Statement;
  readonly #cost: StatementCost;
  /** A limited variant, as a fast path for small results. Undefined if unavailable or ever exceeded. */
  #limited: Database.Statement | undefined;
  readonly #connection: Connection;
  readonly #inserts: boolean;
  readonly #hasNoRowid: boolean;
  /** For an upsert, it reads the connection's last row id. */
  readonly #lastRowid: Database.Statement | undefined;
  readonly #isPragma: boolean;
  readonly #isExact: boolean;
  /** `sql` without its leading comments. */
  readonly #text: string;
  /** The statement counts replaced rows twice and unchanged ones not at all, as MySQL does. */
  readonly #counts: boolean;
  readonly #triggerContext: TriggerContext | undefined;
  readonly #declaredTypes: DeclaredTypes;
  /** Undefined for a statement without LAST_INSERT_ID(value). */
  readonly #remembered: RememberedId | undefined;
  #columns: readonly Column[] | undefined;
  #untyped: readonly number[] | undefined;
  #bigIntegers = false;
  /** The size limit of the result that is being read. */
  #bytesMax = engineResultBytesMax;
  /** Its size, if it was counted. */
  #bytes = 0;

  constructor(
    connection: Connection,
    sql: string,
    kind: StatementKind,
    remembered: RememberedId,
    virtualTables: VirtualTables,
    declaredTypes: DeclaredTypes,
    loopCatalog: LoopCatalog,
    insertTargets: InsertTargets,
  ) {
    this.#isExact = sql.startsWith(exactMark);
    this.#text = sql.slice(sqliteTokens(sql).next().value?.start);
    this.#cost = new StatementCost(loopCatalog, this.#text, kind);
    this.sql = sql;
    this.kind = kind;
    this.#declaredTypes = declaredTypes;
    this.#connection = connection;
    this.#original = connection.prepare(sql);
    this.#statement = this.#original;
    if (this.#statement.reader) this.#statement.raw(true);
    this.readOnly = kind === 'read' || (kind === 'with' && this.#statement.readonly);
    const verb = firstWord(sql);
    this.#inserts = insertingWords.has(verb);
    this.#isPragma = verb === 'PRAGMA';
    this.#counts = !this.readOnly && sql.includes(countFunction);
    this.#triggerContext = this.readOnly ? undefined : triggerContextIn(sql);
    this.#remembered = kind === 'write' && sql.includes(rememberingFunction) ? remembered : undefined;
    this.#hasNoRowid = this.#inserts && !this.readOnly && insertTargets.hasNoRowid(sql);
    // The MySQL dialect has its own means to tell what an upsert did.
    const isUpsert =
      this.#inserts && this.#remembered === undefined && !this.#counts && /\bdo\s+update\b/i.test(sql);
    this.#lastRowid = isUpsert ? lastRowidOf(connection) : undefined;
    this.returnsRows = this.#statement.reader && (this.readOnly || !this.#returnsForServer());
    const writesRows = !this.readOnly && (kind === 'write' || kind === 'with');
    this.mayLoseCounters = kind === 'schema' && counterLosingWords.has(verb);
    this.mayFailHalfDone =
      !this.readOnly &&
      (this.returnsRows || this.mayLoseCounters || (writesRows && virtualTables.mayBeNamedIn(sql)));
  }

  /** Called on the second use of the text. */
  prepareLimited(): void {
    if (!this.readOnly || !this.#statement.reader || !limitable.test(this.#text)) return;
    const text = this.#text.replace(/;\s*$/, '');
    // The wrapper may evaluate an expression twice, which would repeat a function's warnings.
    if (unlimitable.test(text) || text.includes(functionPrefix)) return;
    const columns = this.#statement.columns();
    if (columns.length > fastColumnsMax) return;
    const names = columns.map((_, index) => `c${index}`);
    // One call returns all rows without counting bytes, so each value is limited to its share.
    const bytesMax = Math.floor(fastBytesMax / (fastRowsMax + 1) / names.length);
    const isTooLarge = names.map(name => `octet_length(${name}) > ${bytesMax}`).join(' OR ');
    const check = `SELECT * FROM __obs_rows WHERE CASE WHEN ${isTooLarge} THEN ${failing} ELSE 1 END`;
    const limit = `\nLIMIT ${fastRowsMax + 1}`;
    // With an outer limit SQLite flattens the query. That is faster, but repeats expressions and loses order.
    const isPlain = !/\border\b/i.test(text) && columns.every(({ column }) => column !== null);
    const [inside, outside] = isPlain ? ['', limit] : [limit, ''];
    this.#limited = this.#connection.prepare(
      `WITH __obs_rows(${names.join()}) AS (${text}${inside}) ${check}${outside}`,
    );
    // The binding takes much longer than JavaScript to create a row.
    if (names.length === 1) this.#limited.pluck(true);
    else this.#limited.raw(true);
  }

  /** Judges by the plan and the current size of the database. `bound` comes from `bindable`. */
  mayRunLong(bound: readonly unknown[]): boolean {
    return this.#cost.mayBeUnbounded(bound);
  }

  /** See `StatementCost.mayBeAttempted`. */
  mayBeAttempted(bound: readonly unknown[]): boolean {
    return this.#cost.mayBeAttempted(bound);
  }

  #use(statement: Database.Statement): void {
    // The original's columns are kept, because an expression is named by its text.
    this.columns();
    this.#statement = statement.reader ? statement.raw(true) : statement;
    this.#limited = undefined;
  }

  #returnsForServer(): boolean {
    const name = this.#statement.columns()[0]?.name;
    return name === refusingFunction || (name === rememberingFunction && this.#remembered !== undefined);
  }

  columns(): readonly Column[] {
    if (!this.returnsRows) return [];
    this.#columns ??= this.#statement.columns().map(column => ({
      name: column.name,
      // A hidden column without a type, such as the rank of FTS5, reports an empty one.
      declaredType: column.type?.toUpperCase() || null,
      table: column.table,
      originColumn: column.column,
      ...(this.#isExact
        ? { declaredType: column.type || null, isExact: true as const }
        : this.#declaredTypes.of(column.table, column.column)),
    }));
    return this.#columns;
  }

  /**
   * Runs it. `bound` comes from `bindable`. Throws SQLite's errors as they are, and OBS_SQL_RESULT_TOO_LARGE;
   * a writing statement whose result is too large has written: the caller undoes it.
   */
  run(bound: readonly unknown[], rowsMax: number, bytesMax = engineResultBytesMax): StatementResult {
    const statement = this.#cost.beforeRun(bound) ?? this.#original;
    if (statement !== this.#statement) this.#use(statement);
    // Discard the warnings of an earlier statement that failed.
    takeWarnings();
    this.#bytesMax = this.readOnly ? bytesMax : engineResultBytesMax;
    this.#bytes = 0;
    const context = this.#triggerContext;
    const ran =
      context === undefined ? this.#runCounting(bound, rowsMax) : this.#runFiring(context, bound, rowsMax);
    const isLarge = this.#bytes > streamFromBytes && this.#bytesMax < engineResultBytesMax;
    const result = isLarge && ran.kind === 'rows' ? { ...ran, isLarge } : ran;
    const warnings = takeWarnings()?.map(errorMessage);
    return warnings === undefined ? result : { ...result, warnings };
  }

  /** SQLite's REPLACE fires DELETE triggers only while `recursive_triggers` is on. */
  #runFiring(context: TriggerContext, bound: readonly unknown[], rowsMax: number): StatementResult {
    const connection = this.#connection;
    const switches =
      context.replaces === true && Number(connection.pragma('recursive_triggers', { simple: true })) === 0;
    if (switches) connection.pragma('recursive_triggers = ON');
    try {
      return withTriggerContext(context, () => this.#runCounting(bound, rowsMax));
    } finally {
      if (switches) connection.pragma('recursive_triggers = OFF');
    }
  }

  #runCounting(bound: readonly unknown[], rowsMax: number): StatementResult {
    if (!this.#counts) return this.#run(bound, rowsMax);
    takeExtraChanges();
    const result = this.#run(bound, rowsMax);
    return result.kind === 'done'
      ? { ...result, changes: Math.max(0, result.changes + takeExtraChanges()) }
      : result;
  }

  #run(bound: readonly unknown[], rowsMax: number): StatementResult {
    if (!this.returnsRows) {
      if (this.#remembered !== undefined) return this.#runRemembering(this.#remembered, bound);
      return this.#write(bound);
    }
    if (this.readOnly || this.#isPragma) return this.#rows(bound, rowsMax);
    const before = this.#lastRowid?.get();
    const result = this.#rows(bound, rowsMax);
    return { ...result, written: this.#done(result.rows.length, before) };
  }

  #rows(bound: readonly unknown[], rowsMax: number): Extract<StatementResult, { kind: 'rows' }> {
    const columns = this.columns();
    if (this.#isExact) return { kind: 'rows', columns, rows: this.#readExact(bound, rowsMax) };
    // Only the value tells the type of such a column, and only a read with bigints tells 1.0 from 1.
    this.#untyped ??= columns.flatMap(({ declaredType }, at) =>
      (declaredType ?? 'ANY') === 'ANY' ? at : [],
    );
    if (this.readOnly && this.#untyped.length === 0)
      return { kind: 'rows', columns, rows: this.#read(bound, rowsMax) };
    const rows = this.#readExact(bound, rowsMax);
    const realColumns = this.#untyped.filter(at => rows.some(row => Number.isInteger(row[at])));
    shrinkIntegers(rows);
    return realColumns.length === 0
      ? { kind: 'rows', columns, rows }
      : { kind: 'rows', columns, rows, realColumns };
  }

  #write(bound: readonly unknown[]): DoneResult {
    if (this.#isPragma) {
      // `run` steps once, but incremental_vacuum frees one page with each step.
      this.#connection.exec(this.sql);
      return { kind: 'done', changes: 0, lastInsertRowid: 0 };
    }
    const before = this.#lastRowid?.get();
    const { changes, lastInsertRowid } = this.#statement.run(bound);
    return this.#done(changes, before, lastInsertRowid);
  }

  /** `before` is the connection's last row id before an upsert. */
  #done(changes: number, before: unknown, rowid?: number | bigint): DoneResult {
    if (!this.#inserts || changes === 0) return { kind: 'done', changes, lastInsertRowid: 0 };
    if (this.#hasNoRowid) return { kind: 'done', changes, lastInsertRowid: 0, rowid: 'none' };
    const lastInsertRowid = this.#exactRowid(rowid);
    return before !== undefined && before === BigInt(lastInsertRowid)
      ? { kind: 'done', changes, lastInsertRowid, rowid: 'doubtful' }
      : { kind: 'done', changes, lastInsertRowid };
  }

  #runRemembering(remembered: RememberedId, bound: readonly unknown[]): DoneResult {
    const { reader } = this.#statement;
    const [result, value] = remembered.during(() =>
      reader ? this.#insertTelling(bound) : this.#write(bound),
    );
    return value === undefined ? result : { ...result, lastInsertRowid: exact(value), remembered: true };
  }

  /** The returned rows are only counted, since the function has recorded the first generated id. */
  #insertTelling(bound: readonly unknown[]): DoneResult {
    const changes = this.#statement.all(bound).length;
    return { kind: 'done', changes, lastInsertRowid: changes > 0 ? this.#exactRowid() : 0 };
  }

  #read(bound: readonly unknown[], rowsMax: number): Cell[][] {
    if (!this.#bigIntegers) {
      const rows = this.#readRows(bound, rowsMax);
      if (!mayHaveLostDigits(rows)) return rows;
      this.#bigIntegers = true;
    }
    const rows = this.#readExact(bound, rowsMax);
    shrinkIntegers(rows);
    return rows;
  }

  #readRows(bound: readonly unknown[], rowsMax: number): Cell[][] {
    if (this.#limited !== undefined && rowsMax >= fastRowsMax) {
      const rows = allOf(this.#limited, bound, this.columns().length);
      if (rows !== undefined && rows.length <= fastRowsMax) return rows;
      this.#limited = undefined;
    }
    return this.#collect(bound, rowsMax);
  }

  /** Every INTEGER is a bigint. A statement that has been read this way once always is. */
  #readExact(bound: readonly unknown[], rowsMax: number): Cell[][] {
    this.#statement.safeIntegers(true);
    this.#limited?.safeIntegers(true);
    return this.#readRows(bound, rowsMax);
  }

  #collect(bound: readonly unknown[], rowsMax: number): Cell[][] {
    const rows: Cell[][] = [];
    let bytes = 0;
    // Discard the warnings of an earlier attempt.
    takeWarnings();
    for (const row of this.#statement.iterate(bound) as Iterable<Cell[]>) {
      if (rows.length >= rowsMax)
        throw new ObError('OBS_SQL_RESULT_TOO_LARGE', { max: rowsMax, unit: 'rows' });
      bytes += rowBytes(row);
      if (bytes > this.#bytesMax) {
        throw new ObError('OBS_SQL_RESULT_TOO_LARGE', { max: this.#bytesMax, unit: 'bytes' });
      }
      rows.push(row);
    }
    this.#bytes = bytes;
    assert(rows[0] === undefined || rows[0].length === this.columns().length, 'a row has its columns');
    return rows;
  }

  /** The binding rounds row ids above 2^53, so those are read again. */
  #exactRowid(rowid?: number | bigint): number | bigint {
    if (typeof rowid === 'number' && Number.isSafeInteger(rowid)) return rowid;
    return exact(lastRowidOf(this.#connection).get() as bigint);
  }

  /** Counts the `?` markers by binding nulls, since the binding does not report their number. */
  parameterCount(): number {
    const binds = (count: number): 'fits' | 'few' | 'many' => {
      try {
        this.#connection.prepare(this.sql).bind(Array.from({ length: count }, () => null));
        return 'fits';
      } catch (error) {
        if (!(error instanceof RangeError)) throw error;
        return error.message.startsWith('Too few') ? 'few' : 'many';
      }
    };
    const guess = this.sql.split('?').length - 1;
    if (binds(guess) === 'fits') return guess;
    // The guess counted a question mark in a string or a name, so search for a smaller count.
    let low = 0;
    let high = guess;
    while (low < high) {
      const middle = (low + high) >> 1;
      const answer = binds(middle);
      if (answer === 'fits') return middle;
      if (answer === 'few') low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

const lastRowidOf = (connection: Connection): Database.Statement =>
  connection.prepare('SELECT last_insert_rowid()').pluck(true).safeIntegers(true);

/** An expression that ends its statement with an error: the integer has no positive counterpart. */
const failing = 'abs(-9223372036854775807 - 1)';

/** Returns undefined on any failure, even an oversized value. The row-by-row fallback reports the cause. */
function allOf(
  statement: Database.Statement,
  bound: readonly unknown[],
  columns: number,
): Cell[][] | undefined {
  try {
    const all = statement.all(bound);
    return (columns === 1 ? all.map(value => [value]) : all) as Cell[][];
  } catch {
    return undefined;
  }
}

/** A plain SELECT takes a LIMIT at its end unless it has one, or something that may swallow it. */
const limitable = /^\s*select\b/i;
const unlimitable = /\blimit\b|--|\/\*|;/i;

const isCacheable = (sql: string): boolean =>
  sql.length <= statementTextCachedMax ||
  (sql.length <= schemaQueryTextCachedMax && sql.includes(' FROM sqlite_schema '));

export class StatementCache {
  readonly loopCatalog: LoopCatalog;
  readonly #connection: Connection;
  readonly #remembered: RememberedId;
  readonly #virtualTables: VirtualTables;
  readonly #declaredTypes: DeclaredTypes;
  readonly #insertTargets: InsertTargets;
  readonly #nullFilters: NullFilters;
  readonly #kept = new Map<string, PreparedStatement>();
  readonly #localTime: LocalTime;
  /** The most recently used statement. */
  #last: PreparedStatement | undefined;
  /** The texts that have been seen once. */
  readonly #seen = new Set<string>();

  constructor(connection: Connection) {
    this.#connection = connection;
    registerFunctions(connection);
    this.#localTime = new LocalTime(connection);
    this.loopCatalog = new LoopCatalog(connection);
    this.#remembered = new RememberedId(connection);
    this.#virtualTables = new VirtualTables(connection);
    this.#declaredTypes = new DeclaredTypes(connection);
    this.#insertTargets = new InsertTargets(connection);
    this.#nullFilters = new NullFilters(connection);
  }

  /** The text that SQLite gets for `sql`. It differs only for vector searches and indexes. */
  completed(sql: string): string {
    return this.#nullFilters.guarded(withVectorIndexes(this.#connection, sql));
  }

  /** The statement for a text that passed the guard as `kind`. Throws SQLite's errors of preparing it. */
  get(sql: string, kind: StatementKind): PreparedStatement {
    this.#localTime.beginStatement();
    if (this.#last?.sql === sql) return this.#last;
    const kept = this.#kept.get(sql);
    if (kept !== undefined) {
      this.#last = kept;
      // Reinserting keeps the Map in order of use.
      this.#kept.delete(sql);
      this.#kept.set(sql, kept);
      return kept;
    }
    if (kind !== 'read') refuseVec0Damage(this.#connection, sql);
    const statement = new PreparedStatement(
      this.#connection,
      this.completed(sql),
      kind,
      this.#remembered,
      this.#virtualTables,
      this.#declaredTypes,
      this.loopCatalog,
      this.#insertTargets,
    );
    if (!isCacheable(sql)) return statement;
    if (this.#seen.delete(sql)) {
      statement.prepareLimited();
      this.#kept.set(sql, statement);
      this.#last = statement;
      if (this.#kept.size > statementsCachedMax) this.#kept.delete(oldest(this.#kept.keys()));
    } else {
      this.#seen.add(sql);
      if (this.#seen.size > statementsCachedMax) this.#seen.delete(oldest(this.#seen));
    }
    return statement;
  }

  /** Call when foreign keys are switched. A cascade may fire triggers whose searches were not checked. */
  foreignKeysSwitched(): void {
    if (this.#nullFilters.maySearch) this.clear();
  }

  clear(): void {
    this.#kept.clear();
    this.#last = undefined;
    this.#seen.clear();
    this.#virtualTables.forget();
    this.#declaredTypes.forget();
    this.#insertTargets.forget();
    this.#nullFilters.forget();
    this.#localTime.forget();
    this.loopCatalog.forget();
  }
}

/** `guardStatement`, but it reads a client's repeated text once. Shared by a tenant's connections. */
export function cachingGuard(): (sql: string, internal: boolean) => StatementKind {
  const kinds = new TextCache<StatementKind>(isCacheable);
  const guardClientText = (sql: string): StatementKind => guardStatement(sql, { internal: false });
  return (sql, internal) => (internal ? guardStatement(sql, { internal }) : kinds.of(sql, guardClientText));
}

const oldest = (keys: Iterable<string>): string => {
  for (const key of keys) return key;
  return '';
};
