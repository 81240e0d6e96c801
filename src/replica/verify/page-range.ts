/**
 * Consecutive pages of a database in memory. They are read from the file while checkpoints write to it, so
 * they belong to no single LSN. Redo is idempotent: applied from the checkpoint before the read to any LSN
 * that the file had not passed, it yields the exact pages at that LSN, as in recovery.
 */
import { hash } from 'node:crypto';
import { type DecodedRedo, type RedoVisitor, visitRedoPages } from '../../codec/redo.ts';

/** Bytes of SHA-256 kept for each page. */
export const pageHashBytes = 8;

export class PageRange implements RedoVisitor {
  readonly firstPage: number;
  readonly pageBytes: number;
  readonly bytes: Buffer;
  /** The size of the whole database after the redo applied so far. */
  #databasePages: number;
  /** The offset of the page that `range` writes to, or null if that page is outside this range. */
  #pageAt: number | null = null;

  /** `databasePages` is the size of the database at the checkpoint where redo starts. */
  constructor(options: {
    readonly firstPage: number;
    readonly pages: number;
    readonly pageBytes: number;
    readonly databasePages: number;
  }) {
    this.firstPage = options.firstPage;
    this.pageBytes = options.pageBytes;
    this.bytes = Buffer.alloc(options.pages * options.pageBytes);
    this.#databasePages = options.databasePages;
  }

  get databasePages(): number {
    return this.#databasePages;
  }

  /** How many pages of this range are inside the database. */
  get pages(): number {
    const inDatabase = Math.max(0, this.#databasePages - this.firstPage + 1);
    return Math.min(inDatabase, this.bytes.length / this.pageBytes);
  }

  apply(redo: DecodedRedo): void {
    visitRedoPages(redo, this);
    const before = this.pages;
    this.#databasePages = redo.databasePages;
    if (this.pages < before) this.bytes.fill(0, this.pages * this.pageBytes, before * this.pageBytes);
  }

  /** `index` counts from the first page of the range. */
  hashOf(index: number): Buffer {
    const page = this.bytes.subarray(index * this.pageBytes, (index + 1) * this.pageBytes);
    return hash('sha256', page, 'buffer').subarray(0, pageHashBytes);
  }

  wholePage(pgno: number, body: Uint8Array, at: number): void {
    this.beginPage(pgno);
    this.range(0, this.pageBytes, body, at);
  }

  beginPage(pgno: number): void {
    const at = (pgno - this.firstPage) * this.pageBytes;
    this.#pageAt = at >= 0 && at < this.bytes.length ? at : null;
  }

  range(offset: number, length: number, body: Uint8Array, at: number): void {
    if (this.#pageAt !== null) this.bytes.set(body.subarray(at, at + length), this.#pageAt + offset);
  }
}
