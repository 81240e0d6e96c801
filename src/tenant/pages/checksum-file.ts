/**
 * The durable page checksums of one database (format: codec/checksum-record.ts). They take 8 bytes for each
 * page, in `tenants/ID/db/checksums`. `tenant.db` beside that file stays a plain SQLite file.
 *
 * Checksums are written ahead: a record for LSN X is durable before the log is told that the file may hold
 * pages up to X. Recovery redoes the log to exactly that LSN, so it knows every page's checksum, however far
 * the copy had come.
 *
 * Must never supply a checksum that an intact page could fail. A checksum that may be outdated is dropped
 * instead, and is computed again from the page. That covers a missing or damaged file, a file that was not
 * kept up to date, and a record that did not fit on a full disk.
 */
import fs from 'node:fs';
import { dirname } from 'node:path';
import type { Lsn } from '../../base/scalars.ts';
import {
  type ChecksumRecord,
  decodeChecksumRecord,
  encodeChecksumRecord,
} from '../../codec/checksum-record.ts';
import { type DecodedRedo, visitRedoPages } from '../../codec/redo.ts';
import { isNoRoom, withDescriptor } from '../../platform/disk.ts';
import { checksumFileSlackBytes } from '../limits.ts';
import { fileFailed } from './database-files.ts';
import { PageTable } from './page-table.ts';
import { syncDirectory } from './recovery-guard.ts';

export class ChecksumFile {
  /** The checksums as of the last record; 0 for a page that has none. */
  readonly table = new PageTable();
  /** False if the file was missing, unreadable, or older than the checkpoint. */
  readonly wasUsable: boolean;
  readonly #path: string;
  readonly #incarnation: string;
  readonly #loadedLsn: number;
  #lsn: Lsn;
  #databasePages = 0;
  /** The end of the last valid record. */
  #bytes = 0;
  /** The file does not match `table`, so appending to it would be wrong. */
  #isOutdated: boolean;
  #writes: Promise<void> = Promise.resolve();

  /**
   * Loads the checksums for a recovery that redoes the log from `checkpoint` to at least `redoTo`. Later
   * records describe a copy that never began. Without a checkpoint the database is rebuilt from the log, and
   * nothing is loaded.
   */
  constructor(path: string, incarnation: string, checkpoint: Lsn | undefined, redoTo: Lsn) {
    this.#path = path;
    this.#incarnation = incarnation;
    this.#lsn = checkpoint !== undefined && checkpoint > redoTo ? checkpoint : redoTo;
    this.#loadedLsn = checkpoint === undefined ? -1 : this.#load();
    this.wasUsable = this.#loadedLsn >= (checkpoint ?? 0);
    this.#isOutdated = !this.wasUsable;
    if (!this.wasUsable) this.table.clear();
  }

  /** The LSN of the last record, or undefined while the file lacks some of `table`. */
  get savedLsn(): Lsn | undefined {
    return this.#isOutdated ? undefined : this.#lsn;
  }

  /** Recovery: the database file may contain these records. Drops the checksums that they make outdated. */
  mayContain(records: readonly DecodedRedo[], endLsns: readonly Lsn[]): void {
    if (!this.wasUsable) return;
    const drop = (pgno: number): void => this.table.set(pgno, 0);
    for (const [index, redo] of records.entries()) {
      if ((endLsns[index] as Lsn) <= this.#loadedLsn) continue;
      visitRedoPages(redo, { wholePage: drop, beginPage: drop, range: () => {} });
      this.table.cut(redo.databasePages);
      this.#isOutdated = true;
    }
  }

  /** Sets the size of the database at the end of recovery. */
  recovered(databasePages: number): void {
    this.#databasePages = Math.max(databasePages, this.table.highest);
  }

  /** Adopts a checksum computed from the database file, for a page no record has changed since recovery. */
  adopt(pgno: number, checksum: number): void {
    if (this.table.get(pgno) !== 0 || pgno > this.#databasePages) return;
    this.table.set(pgno, checksum);
    this.#isOutdated = true;
  }

  /** Resolves when the record is durable. */
  append(record: ChecksumRecord): Promise<void> {
    return this.#write(async () => {
      try {
        // The previous state stays in the file: recovery needs it if the copy does not begin.
        if (this.#isOutdated) await this.#rewrite();
      } finally {
        this.#apply(record);
        this.#lsn = record.lsn;
      }
      const bytes = encodeChecksumRecord(record, this.#incarnation);
      await writeDurably(this.#path, this.#bytes, bytes);
      this.#bytes += bytes.length;
    });
  }

  /** Makes dropped and adopted checksums durable. */
  save(): Promise<void> {
    return this.#write(async () => {
      if (this.#isOutdated) await this.#rewrite();
    });
  }

  /** Rewrites a long file as one record. Call after a copy, when recovery no longer needs earlier states. */
  compact(): Promise<void> {
    return this.#write(async () => {
      if (this.#bytes > 2 * 8 * this.table.highest + checksumFileSlackBytes) await this.#rewrite();
    });
  }

  /** Resolves when no write is running. */
  idle(): Promise<void> {
    return this.#writes;
  }

  /** Serializes writes. A full disk is ignored: it must not stop the checkpoint that would free log space. */
  #write(work: () => Promise<void>): Promise<void> {
    const writing = this.#writes.then(work).catch((error: unknown) => {
      this.#isOutdated = true;
      if (!isNoRoom(error)) throw fileFailed('write', this.#path, error);
      fs.rmSync(`${this.#path}.tmp`, { force: true });
    });
    this.#writes = writing.catch(() => undefined);
    return writing;
  }

  async #rewrite(): Promise<void> {
    const entries = new Int32Array(2 * this.table.highest);
    for (let pgno = 1; pgno <= this.table.highest; pgno++) {
      entries[2 * pgno - 2] = pgno;
      entries[2 * pgno - 1] = this.table.get(pgno);
    }
    const record = { lsn: this.#lsn, databasePages: this.#databasePages, entries };
    const bytes = encodeChecksumRecord(record, this.#incarnation);
    this.#isOutdated = false;
    await writeDurably(`${this.#path}.tmp`, 0, bytes);
    fs.renameSync(`${this.#path}.tmp`, this.#path);
    await withDescriptor(() => syncDirectory(dirname(this.#path)));
    this.#bytes = bytes.length;
  }

  /** Returns the LSN of the last record applied, or -1. */
  #load(): number {
    let file: Uint8Array;
    try {
      file = fs.readFileSync(this.#path);
    } catch (error) {
      if (['ENOENT', 'EIO'].includes((error as NodeJS.ErrnoException).code ?? '')) return -1;
      throw fileFailed('read', this.#path, error);
    }
    for (let loaded = -1; ;) {
      const next = decodeChecksumRecord(file, this.#bytes, this.#incarnation);
      if (next === undefined || next.record.lsn > this.#lsn) return loaded;
      this.#apply(next.record);
      this.#bytes = next.end;
      loaded = next.record.lsn;
    }
  }

  #apply({ entries, databasePages }: ChecksumRecord): void {
    for (let at = 0; at < entries.length; at += 2)
      this.table.set(entries[at] as number, entries[at + 1] as number);
    this.table.cut(databasePages);
    this.#databasePages = databasePages;
  }
}

/**
 * Replaces all data from `position` on. If the file was deleted, the gap makes the new file unreadable, as
 * intended.
 */
async function writeDurably(path: string, position: number, bytes: Uint8Array): Promise<void> {
  const fd = await withDescriptor(() => fs.openSync(path, 'a', 0o600));
  try {
    fs.ftruncateSync(fd, position);
    fs.writeFileSync(fd, bytes);
    await new Promise<void>((resolve, reject) => {
      fs.fdatasync(fd, error => (error === null ? resolve() : reject(error)));
    });
  } finally {
    fs.closeSync(fd);
  }
}
