/**
 * Enforces a tenant's size limit through SQLite's `max_page_count`, so that a statement fails before it has
 * filled the disk, and measures how near the tenant is to its limits. A full tenant can still be read, delete
 * rows, reuse its free pages, and have its credentials and its limit changed.
 *
 * SQLite has one such setting, so this also enforces the growth that `transaction-limit.ts` allows.
 */
import type Database from 'better-sqlite3';
import { ObError } from '../../base/errors.ts';
import { bytesText } from '../../base/quantities.ts';
import { type TenantUsage, usersMax, warningShare } from '../../base/tenant-usage.ts';
import { fullDiskBytes } from '../limits.ts';
import type { Connection } from '../pages/connection.ts';
import { removesData } from '../removals.ts';
import { isSqliteError } from '../sqlite-errors.ts';
import type { Statement, StorageState } from '../worker-messages.ts';
import { type CredentialUsage, readCredentialUsage } from './credential-usage.ts';
import { freeDiskBytes, type TransactionLimit } from './transaction-limit.ts';

const sqlitePagesMax = 0xff_ff_ff_fe;
const liftedPagesMax = 256;

type Limit = Pick<TenantUsage, 'limitBytes' | 'isDefaultLimit'>;

export class SizeLimit {
  /** The limit of a tenant that has none of its own. 0 stands for no limit. */
  defaultBytes = 0;
  transactionLimit: TransactionLimit | undefined;
  readonly #writer: Connection;
  #limit: Limit | undefined;
  #credentials: CredentialUsage | undefined;
  #enforced: number | undefined;
  /** `#enforced` in pages. */
  #pagesMax = 0;
  /** The last statement was limited by the size of its transaction, and not by that of the tenant. */
  #limitsTransaction = false;
  #deleteRoom: { readonly limitBytes: number; readonly bytes: number } | undefined;
  #wasDeleting = false;
  readonly #pragmas = new Map<string, Database.Statement>();

  constructor(writer: Connection) {
    this.#writer = writer;
  }

  /** Call after a transaction that changed the schema, a VACUUM, or a change below the connection. */
  forget(): void {
    this.#limit = undefined;
    this.#credentials = undefined;
    // SQLite has raised the limit to the size that the database had then.
    this.#enforced = undefined;
  }

  /** Call before each statement on the writer. */
  enforce({ sql, internal }: Statement): void {
    if (internal && sql.includes('__obs_user')) this.#credentials = undefined;
    this.transactionLimit?.watch();
    this.#limit ??= this.#readLimit();
    const limitBytes = internal ? 0 : this.#limit.limitBytes;
    const [wasDeleting, isDeleting] = [this.#wasDeleting, limitBytes > 0 && removesData(sql)];
    this.#wasDeleting = isDeleting;
    if (wasDeleting && !isDeleting && this.#writer.inTransaction) this.#flushFullText();
    const tenantBytes =
      (isDeleting ? this.#roomToDelete(limitBytes) : limitBytes) || Number.POSITIVE_INFINITY;
    const bytes = Math.min(tenantBytes, this.transactionLimit?.databaseBytesMax ?? tenantBytes);
    this.#limitsTransaction = bytes < tenantBytes;
    if (bytes === this.#enforced) return;
    this.#setLimit(bytes);
  }

  /**
   * Runs the server's own `work` without the tenant's limit, inside a client's transaction. It must add fewer
   * than `liftedPagesMax` pages. Changing the limit takes longer than a small write, so one that is out of
   * reach stays.
   */
  lifted<Result>(work: () => Result): Result {
    const bytes = this.#enforced;
    if (bytes !== undefined && (this.#limitsTransaction || this.#hasRoom())) return work();
    // A full-text index would otherwise write the client's pending changes without the limit.
    this.#flushFullText();
    this.#setLimit(Number.POSITIVE_INFINITY);
    try {
      return work();
    } finally {
      if (bytes !== undefined) this.#setLimit(bytes);
    }
  }

  #hasRoom(): boolean {
    return this.#pragma('page_count') + liftedPagesMax <= this.#pagesMax;
  }

  #setLimit(bytes: number): void {
    const pages = Math.ceil(bytes / this.#pragma('page_size'));
    this.#pagesMax = Math.min(pages, sqlitePagesMax);
    this.#writer.pragma(`max_page_count = ${this.#pagesMax}`);
    this.#enforced = bytes;
  }

  /** A full-text index keeps a delete in memory until a savepoint or the commit, when it would lack room. */
  #flushFullText(): void {
    try {
      this.#writer.exec('SAVEPOINT __obs_statement; RELEASE __obs_statement');
    } catch (error) {
      if (this.#writer.inTransaction) this.#writer.exec('ROLLBACK');
      throw error;
    }
  }

  /**
   * A full-text index or a trigger may need new pages to delete rows. The room does not grow with what the
   * deletes add, or a trigger could fill the disk.
   */
  #roomToDelete(limitBytes: number): number {
    const pageBytes = this.#pragma('page_size');
    const size = this.#pragma('page_count') * pageBytes;
    // A rewind may have brought back a larger database.
    if (this.#deleteRoom?.limitBytes !== limitBytes || size - pageBytes >= this.#deleteRoom.bytes)
      this.#deleteRoom = { limitBytes, bytes: 2 * Math.max(limitBytes, size) };
    return this.#deleteRoom.bytes;
  }

  /** Call outside transactions. `if-limited` spares the commits of a tenant that no limit concerns. */
  measure(
    { databasePages, pageBytes }: StorageState,
    when: 'always' | 'if-limited',
  ): TenantUsage | undefined {
    try {
      const limit = (this.#limit ??= this.#readLimit());
      const { users, tokens } = (this.#credentials ??= readCredentialUsage(this.#writer));
      const isLimited = limit.limitBytes > 0 || tokens.length > 0 || users >= usersMax * warningShare;
      if (when === 'if-limited' && !isLimited) return undefined;
      return {
        usedBytes: (databasePages - this.#pragma('freelist_count')) * pageBytes,
        ...limit,
        users,
        tokens,
      };
    } catch (error) {
      // The commit has succeeded. The next statement or page check reports why the database is unreadable.
      if (!isSqliteError(error)) throw error;
      return undefined;
    }
  }

  /** SQLite reports either limit as a full disk. */
  explain(error: ObError): ObError {
    if (error.code !== 'OBS_SQL_DISK_FULL') return error;
    try {
      const bytes = this.#readLimit().limitBytes;
      if (freeDiskBytes(this.#writer.name) < fullDiskBytes) return error;
      if (this.#limitsTransaction && this.transactionLimit?.mayBeReached)
        return this.transactionLimit.error();
      if (bytes === 0 || this.#limitsTransaction) return error;
      return new ObError('OBS_TENANT_SIZE_LIMIT', { ...error.details, limit: bytesText(bytes) });
    } catch {
      // The disk itself has failed.
      return error;
    }
  }

  #readLimit(): Limit {
    const valueOf = (sql: string) => this.#writer.prepare<[], number>(sql).pluck().get();
    const own =
      valueOf("SELECT 1 FROM sqlite_schema WHERE name = '__obs_size_limit'") &&
      valueOf('SELECT bytes FROM __obs_size_limit');
    return { limitBytes: own ?? this.defaultBytes, isDefaultLimit: own === undefined };
  }

  #pragma(name: 'page_size' | 'page_count' | 'freelist_count'): number {
    const statement = this.#pragmas.get(name) ?? this.#writer.prepare(`PRAGMA ${name}`).pluck();
    this.#pragmas.set(name, statement);
    return Number(statement.get());
  }
}
