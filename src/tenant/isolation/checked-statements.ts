/**
 * Decides which statements of a connection get interrupt checks, and prepares them. Checks cost time, so only
 * statements that may run long by their plan and the size of the database have them.
 */
import type Database from 'better-sqlite3';
import type { Connection } from '../pages/connection.ts';
import { type Loops, loopsOf, mayCombineTables, mayScan, mayTakeLong } from '../query-plan.ts';
import { isSqliteError } from '../sqlite-errors.ts';
import { firstWord, type StatementKind } from '../statement-guard.ts';
import { isSharing, isSupervised, leaveIfLong, registerInterruptCheck } from './interrupt-check.ts';
import { longStatementMs, scannedBytesPerMs } from './limits.ts';
import { type LoopSchema, withLoopChecks } from './loop-checks.ts';

/** These read or rewrite whole tables in code that has no place for a check. */
const passesOverTables =
  /^\s*(?:create\s+(?:unique\s+)?index|drop\s+(?:table|index)|alter|reindex|analyze|vacuum|pragma\s+\S*_check)\b/i;

const mayHaveQuery = /^(?:SELECT|VALUES|WITH|INSERT|REPLACE|UPDATE|DELETE|CREATE)$/;

/** The database properties that one connection needs to estimate the cost of its statements. */
export class LoopCatalog implements LoopSchema {
  readonly connection: Connection;
  #views: ReadonlyMap<string, string> | undefined;
  #pageCount: Database.Statement | undefined;
  #pageBytes: number | undefined;

  constructor(connection: Connection) {
    this.connection = connection;
    registerInterruptCheck(connection);
  }

  get pages(): number {
    this.#pageCount ??= this.connection.prepare('PRAGMA page_count').pluck(true);
    return this.#pageCount.get() as number;
  }

  /** An estimate for one pass over the whole database. */
  get scanMs(): number {
    this.#pageBytes ??= this.connection.pragma('page_size', { simple: true }) as number;
    return (this.pages * this.#pageBytes) / scannedBytesPerMs;
  }

  firstColumn(query: string): string | undefined {
    return this.tryPrepare(query)?.columns()[0]?.name;
  }

  view(name: string): string | undefined {
    return this.#allViews.get(name);
  }

  mayNameView(sql: string): boolean {
    if (this.#allViews.size === 0) return false;
    const text = sql.toLowerCase();
    return [...this.#allViews.keys()].some(name => text.includes(name));
  }

  tryPrepare(sql: string): Database.Statement | undefined {
    try {
      return this.connection.prepare(sql);
    } catch (error) {
      if (isSqliteError(error, 'SQLITE_ERROR') || error instanceof RangeError) return undefined;
      throw error;
    }
  }

  /** Call after a schema change. */
  forget(): void {
    this.#views = undefined;
  }

  get #allViews(): ReadonlyMap<string, string> {
    if (this.#views !== undefined) return this.#views;
    const query = this.connection.prepare("SELECT name, sql FROM sqlite_schema WHERE type = 'view'");
    const rows = query.raw(true).all() as [string, string][];
    this.#views = new Map(rows.map(([name, sql]) => [name.toLowerCase(), sql]));
    return this.#views;
  }
}

const noLoops: Loops = { scans: 0, searches: 0 };

/** The cost of one prepared statement. Every `bound` comes from `bindable`. */
export class StatementCost {
  readonly #catalog: LoopCatalog;
  readonly #sql: string;
  readonly #passesOverTables: boolean;
  readonly #isRead: boolean;
  #loops: Loops | undefined;
  #isRewritten = false;
  #hasUncheckedView = false;
  #checked: Database.Statement | undefined;

  constructor(catalog: LoopCatalog, sql: string, kind: StatementKind) {
    this.#catalog = catalog;
    this.#sql = sql;
    this.#isRead = kind === 'read';
    this.#passesOverTables = kind !== 'write' && passesOverTables.test(sql);
    const verb = firstWord(sql);
    if (!mayHaveQuery.test(verb) || (verb === 'CREATE' && !/^\s*create\s+table\b/i.test(sql)))
      this.#loops = noLoops;
  }

  /** True if the statement is recursive, or a product of tables that are not tiny. */
  mayBeUnbounded(bound: readonly unknown[]): boolean {
    const { scans } = this.#loopsOf(bound);
    return scans > 1 && mayTakeLong(scans, this.#catalog.pages);
  }

  /**
   * True if a deadline would end it soon. A recursion can double its work many times between two checks.
   * Throws as `beforeRun` does.
   */
  mayBeAttempted(bound: readonly unknown[]): boolean {
    const isRecursive = !Number.isFinite(this.#loopsOf(bound).scans);
    return !isRecursive && this.beforeRun(bound) !== undefined && !this.#hasUncheckedView;
  }

  /**
   * Call before each run. Returns a statement with checks if this run must use it instead of the original.
   * Throws OBS_TENANT_STATEMENT_LONG for a long statement that cannot have checks.
   */
  beforeRun(bound: readonly unknown[]): Database.Statement | undefined {
    if (this.#isRewritten) return this.#isReadOfOneTable && !isSharing() ? undefined : this.#checked;
    if (!isSupervised()) return undefined;
    const catalog = this.#catalog;
    if (this.#passesOverTables) leaveIfLong(catalog.scanMs);
    const { scans, searches } = this.#loopsOf(bound);
    const isProduct = scans + searches > 1 && mayTakeLong(scans + searches, catalog.pages);
    // Checks slow a plain scan by half, so a read-only scan has them only to protect other tenants.
    const isLongScan = scans > 0 && (!this.#isRead || isSharing()) && catalog.scanMs >= longStatementMs;
    if (!isProduct && !isLongScan) return undefined;
    const text = withLoopChecks(this.#sql, catalog, { scans, searches }, () => {
      this.#hasUncheckedView = true;
    });
    const checked = text === undefined ? undefined : catalog.tryPrepare(text);
    if (checked === undefined && this.mayBeUnbounded(bound)) leaveIfLong(Number.POSITIVE_INFINITY);
    else this.#isRewritten = true;
    this.#checked = checked;
    return checked;
  }

  get #isReadOfOneTable(): boolean {
    return this.#isRead && this.#loops?.scans === 1 && this.#loops.searches === 0;
  }

  /** Most statements are judged by their text alone, because a plan costs as much as preparing them again. */
  #loopsOf(bound: readonly unknown[]): Loops {
    if (this.#loops !== undefined) return this.#loops;
    const [catalog, sql] = [this.#catalog, this.#sql];
    const needsPlan =
      mayCombineTables(sql) ||
      catalog.mayNameView(sql) ||
      (mayScan(sql) && catalog.scanMs >= longStatementMs);
    this.#loops = needsPlan ? loopsOf(catalog.connection, sql, bound) : noLoops;
    return this.#loops;
  }
}
