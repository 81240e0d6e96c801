/**
 * Copies committed pages, and only those, from the WAL into the database file.
 *
 * A leader's WAL runs ahead of the majority, and an uncommitted page could never be removed from the file. A
 * read transaction that keeps SQLite from copying newer frames is not enough: SQLite then skips every page
 * that has a newer frame, including its older versions, and counts it as copied. The file would lack changes
 * that the checkpoint record claims, and a WAL rewound to that commit would miss them. A checkpoint therefore
 * copies all or nothing. `pin` records the position when everything in the WAL is, or is about to be, in the
 * log. `copy` runs once that position is committed, and only if no commit followed it. The engine holds its
 * writer in between.
 *
 * `makeDurable` then flushes the file and writes the checkpoint record while writes continue. On a leader,
 * SQLite restarts the WAL at the next write; a follower calls `WalInjector.restartLog`.
 */
import type Database from 'better-sqlite3';
import { assert, must } from '../../base/assert.ts';
import type { LogPosition } from '../../base/log-access.ts';
import { lsn as asLsn, type Lsn } from '../../base/scalars.ts';
import type { CheckpointRecord } from '../../codec/checkpoint-record.ts';
import type { CheckpointMeta } from './checkpoint-meta.ts';
import type { Connection } from './connection.ts';
import type { DatabaseFiles } from './database-files.ts';
import type { WalMark } from './wal-format.ts';
import { WalIndexHeader } from './wal-index-header.ts';

interface Pin {
  readonly position: LogPosition;
  readonly lsn: Lsn;
  readonly mark: WalMark;
  /** The whole WAL was already in the file when it was pinned. */
  readonly copied: boolean;
}

export type CopyOutcome =
  /** The file contains everything up to the pin, which is released. */
  | { readonly kind: 'complete' }
  /** A reader still needs older pages. The pin stays for a later attempt. */
  | { readonly kind: 'held-back'; readonly copiedFrames: number; readonly wantedFrames: number }
  /** Commits followed the pin, which was released. Nothing was copied. */
  | { readonly kind: 'outdated' };

interface CheckpointResult {
  readonly busy: number;
  readonly log: number;
  readonly checkpointed: number;
}

export class Checkpointer {
  readonly #files: DatabaseFiles;
  readonly #guard: Connection;
  readonly #worker: Connection;
  readonly #meta: CheckpointMeta;
  readonly #incarnation: string;
  readonly #header: WalIndexHeader;
  readonly #begin: Database.Statement;
  readonly #look: Database.Statement;
  readonly #end: Database.Statement;
  #pin: Pin | undefined;
  #copied: Pin | undefined;
  #handedLsn: Lsn;
  /** The frames that SQLite counted as copied when the whole WAL was last known to be committed. */
  #safe = { salt1: 0, frames: 0 };

  /**
   * The `guard` connection is always open and is used only for pins. The `worker` connection must have no
   * open transaction when `copy` is called; it may be the writer.
   */
  constructor(options: {
    readonly files: DatabaseFiles;
    readonly guard: Connection;
    readonly worker: Connection;
    readonly meta: CheckpointMeta;
    readonly incarnation: string;
  }) {
    this.#files = options.files;
    this.#guard = options.guard;
    this.#worker = options.worker;
    this.#meta = options.meta;
    this.#incarnation = options.incarnation;
    this.#header = new WalIndexHeader(options.files);
    this.#begin = options.guard.prepare('BEGIN');
    this.#look = options.guard.prepare('SELECT 1 FROM sqlite_schema LIMIT 1');
    this.#end = options.guard.prepare('COMMIT');
    this.#handedLsn = options.meta.record?.position.lsn ?? asLsn(0);
  }

  /** The newest LSN whose pages may be in the file; a snapshot or recovery must redo at least up to it. */
  get handedLsn(): Lsn {
    return this.#handedLsn;
  }

  /**
   * Records the database's current position, replacing any older pin. `lsn` is the log's end after the last
   * captured or applied commit. `position` goes into the checkpoint record, and must be committed and not
   * after `lsn`. Call while no write transaction is open.
   */
  pin(position: LogPosition, lsn: Lsn): void {
    assert(position.lsn <= lsn, 'the record starts redo no later than what was copied');
    this.release();
    this.#begin.run();
    this.#look.get();
    this.#header.read();
    const copied = this.#header.backfilled >= this.#header.maxFrame;
    this.#pin = { position, lsn, mark: this.#header.mark(), copied };
  }

  /**
   * True if another program has checkpointed this WAL since the last `copy`. It may have skipped pages that
   * have uncommitted frames, so the WAL must not be rewound.
   */
  wasCopiedByAnother(): boolean {
    this.#header.read();
    const { backfilled, salt1 } = this.#header;
    return backfilled > (salt1 === this.#safe.salt1 ? this.#safe.frames : 0);
  }

  release(): void {
    this.#pin = undefined;
    if (this.#guard.inTransaction) this.#end.run();
  }

  /** Copies everything up to the pin, whose LSN the majority must have committed. */
  copy(): CopyOutcome {
    const pin = must(this.#pin, 'a checkpoint is pinned before it copies');
    assert(this.#guard.inTransaction, 'the pin is held');
    assert(!this.#worker.inTransaction, 'a checkpoint runs outside transactions');
    const header = this.#header;
    // A WAL that was all copied when it was pinned needs nothing, whatever was written since.
    if (!pin.copied) {
      header.read();
      if (!samePlace(header.mark(), pin.mark)) {
        this.release();
        return { kind: 'outdated' };
      }
      this.#handedLsn = pin.lsn;
      this.#worker.pragma('wal_checkpoint(PASSIVE)');
      header.read();
      assert(samePlace(header.mark(), pin.mark), 'nobody else commits while a checkpoint copies');
    }
    const wantedFrames = pin.mark.frame;
    const copiedFrames = pin.copied ? wantedFrames : header.backfilled;
    this.#safe = { salt1: pin.mark.salt1, frames: copiedFrames };
    if (copiedFrames < wantedFrames) return { kind: 'held-back', copiedFrames, wantedFrames };
    this.#copied = pin;
    this.release();
    return { kind: 'complete' };
  }

  /**
   * Copies and empties a WAL that is above its limit, blocking the thread for up to `waitMs` while readers
   * finish. Call only while the majority has committed every local commit, at `position`.
   */
  copyAll(position: LogPosition, waitMs: number): CopyOutcome {
    this.release();
    assert(!this.#worker.inTransaction, 'a checkpoint runs outside transactions');
    this.#header.read();
    const mark = this.#header.mark();
    this.#handedLsn = position.lsn;
    const [result] = this.#withTimeout(waitMs, () => this.#worker.pragma('wal_checkpoint(TRUNCATE)'));
    const { log, checkpointed } = must(result, 'a checkpoint answers with one row');
    this.#header.read();
    this.#safe = { salt1: this.#header.salt1, frames: this.#header.backfilled };
    if (checkpointed < log) {
      return { kind: 'held-back', copiedFrames: checkpointed, wantedFrames: log };
    }
    this.#copied = { position, lsn: position.lsn, mark, copied: true };
    return { kind: 'complete' };
  }

  /** Empties a WAL whose changes are all in the file already. False if a reader still uses it. */
  truncate(): boolean {
    this.release();
    const [result] = this.#worker.pragma('wal_checkpoint(TRUNCATE)') as CheckpointResult[];
    this.#header.read();
    this.#safe = { salt1: this.#header.salt1, frames: this.#header.backfilled };
    return result?.busy === 0;
  }

  /** Flushes the file and writes the record of the last complete copy. Blocks for the time of two flushes. */
  makeDurable(): LogPosition {
    const copied = must(this.#copied, 'a copy was completed');
    this.#files.syncDatabase();
    this.#meta.write(this.#recordOf(copied));
    return copied.position;
  }

  /** Like `makeDurable`, with both flushes in the thread pool. */
  async makeDurableLater(): Promise<LogPosition> {
    const copied = must(this.#copied, 'a copy was completed');
    await this.#files.syncDatabaseLater();
    await this.#meta.writeLater(this.#recordOf(copied));
    return copied.position;
  }

  #recordOf(copied: Pin): CheckpointRecord {
    return {
      position: copied.position,
      databasePages: copied.mark.databasePages,
      pageBytes: this.#files.pageBytes,
      incarnation: this.#incarnation,
    };
  }

  #withTimeout(waitMs: number, run: () => unknown): CheckpointResult[] {
    const before = this.#worker.pragma('busy_timeout', { simple: true });
    this.#worker.pragma(`busy_timeout = ${Math.floor(waitMs)}`);
    try {
      return run() as CheckpointResult[];
    } finally {
      this.#worker.pragma(`busy_timeout = ${String(before)}`);
    }
  }
}

const samePlace = (one: WalMark, other: WalMark): boolean =>
  one.frame === other.frame && one.salt1 === other.salt1 && one.salt2 === other.salt2;
