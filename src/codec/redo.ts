/**
 * The redo body: the page changes of one SQLite commit, as byte ranges. The clog, the archive and every
 * standby store it byte for byte.
 *
 *   pageSizeExponent u8 · transactions · databasePages · pageCount
 *   per page:  pgno · rangeCount (0: the whole page follows)
 *   per range: gap from the last range's end · length · bytes
 *
 * Numbers without a width are varints (varint.ts). Writing the ranges in order over the previous image gives
 * the new image, and writing them again changes nothing: redo is idempotent. No page number exceeds
 * `databasePages`.
 *
 * Decoding never throws on untrusted bytes: it validates the whole body once and returns a problem. It must
 * never return a record that would write outside a page or outside the database.
 */
import { assert } from '../base/assert.ts';
import { redoPartBytesMax } from './limits.ts';
import { DeltaRanges } from './page-delta.ts';
import { type Cursor, readVarint, varintBytesMax, writeVarint } from './varint.ts';
import { copyBytes, type WordBuffer, wordBuffer } from './word-buffer.ts';

const pageSizeExponentMin = 9;
const pageSizeExponentMax = 16;
/** This is SQLite's own limit, SQLITE_MAX_PAGE_COUNT. */
const databasePagesMax = 0xff_ff_ff_fe;
/** The header holds the exponent and three varints. */
const headerBytesMax = 1 + 3 * varintBytesMax;

/** A validated redo body. The pages are still encoded; `visitRedoPages` walks them without copying. */
export interface DecodedRedo {
  readonly kind: 'redo';
  readonly pageBytes: number;
  /** The number of client commits in this record; 0 for internal work. */
  readonly transactions: number;
  /** The size of the database after this record. */
  readonly databasePages: number;
  readonly pageCount: number;
  readonly body: Uint8Array;
  /** Where the first page starts in `body`. */
  readonly pagesAt: number;
}

export interface RedoProblem {
  readonly kind: 'problem';
  readonly problem: string;
}

export interface RedoVisitor {
  /** `body[at, at + pageBytes)` is the new page. */
  wholePage(pgno: number, body: Uint8Array, at: number): void;
  /** Is called before the first range of a partial page. An unchanged page has no ranges. */
  beginPage(pgno: number): void;
  /** `body[at, at + length)` replaces the bytes from `offset` in the page of the last `beginPage`. */
  range(offset: number, length: number, body: Uint8Array, at: number): void;
}

const problem = (text: string): RedoProblem => ({ kind: 'problem', problem: text });

/** Validates a whole body. The result keeps a reference to `body`, which must not change while it is used. */
export function decodeRedo(body: Uint8Array): DecodedRedo | RedoProblem {
  const exponent = body[0];
  if (exponent === undefined) return problem('empty body');
  if (exponent < pageSizeExponentMin || exponent > pageSizeExponentMax) {
    return problem(`page size exponent ${exponent}`);
  }
  const pageBytes = 1 << exponent;
  const cursor: Cursor = { bytes: body, offset: 1, end: body.length };
  const transactions = readVarint(cursor);
  const databasePages = readVarint(cursor);
  const pageCount = readVarint(cursor);
  if (transactions < 0 || databasePages < 0 || pageCount < 0) return problem('the header is truncated');
  if (databasePages < 1 || databasePages > databasePagesMax) {
    return problem(`a database of ${databasePages} pages`);
  }
  const pagesAt = cursor.offset;
  for (let page = 0; page < pageCount; page++) {
    const pgno = readVarint(cursor);
    const ranges = readVarint(cursor);
    if (pgno < 0 || ranges < 0) return problem(`page ${page} of ${pageCount} is truncated`);
    if (pgno < 1 || pgno > databasePages) return problem(`page ${pgno} of a database of ${databasePages}`);
    if (ranges === 0) cursor.offset += pageBytes;
    let end = 0;
    for (let range = 0; range < ranges; range++) {
      const gap = readVarint(cursor);
      const length = readVarint(cursor);
      if (gap < 0 || length < 0) return problem(`a range of page ${pgno} is truncated`);
      if (length === 0) return problem(`an empty range in page ${pgno}`);
      end += gap + length;
      if (end > pageBytes) return problem(`a range of page ${pgno} ends at ${end}`);
      cursor.offset += length;
    }
    if (cursor.offset > body.length) return problem(`page ${pgno} is truncated`);
  }
  if (cursor.offset !== body.length)
    return problem(`${body.length - cursor.offset} bytes after the last page`);
  return { kind: 'redo', pageBytes, transactions, databasePages, pageCount, body, pagesAt };
}

export function visitRedoPages(redo: DecodedRedo, visitor: RedoVisitor): void {
  let at = redo.pagesAt;
  for (let page = 0; page < redo.pageCount; page++) at = visitRedoPage(redo, at, visitor);
  assert(at === redo.body.length, 'a decoded redo body does not change');
}

export function redoPageNumbers(records: readonly DecodedRedo[]): Set<number> {
  const pages = new Set<number>();
  const add = (pgno: number): void => void pages.add(pgno);
  for (const record of records) visitRedoPages(record, { wholePage: add, beginPage: add, range() {} });
  return pages;
}

/** Visits the page that starts at offset `at` of the body, and returns the offset of the next one. */
export function visitRedoPage({ body, pageBytes }: DecodedRedo, at: number, visitor: RedoVisitor): number {
  const cursor: Cursor = { bytes: body, offset: at, end: body.length };
  const pgno = readVarint(cursor);
  const ranges = readVarint(cursor);
  if (ranges === 0) {
    visitor.wholePage(pgno, body, cursor.offset);
    return cursor.offset + pageBytes;
  }
  visitor.beginPage(pgno);
  let offset = 0;
  for (let range = 0; range < ranges; range++) {
    offset += readVarint(cursor);
    const length = readVarint(cursor);
    visitor.range(offset, length, body, cursor.offset);
    cursor.offset += length;
    offset += length;
  }
  return cursor.offset;
}

/**
 * Builds redo bodies: call `begin`, add the pages, then call `finish`. One encoder serves all tenants of a
 * thread. The caller owns the result, and the encoder keeps no reference to it.
 */
export class RedoEncoder {
  readonly #ranges = new DeltaRanges();
  readonly #memory = wordBuffer(redoPartBytesMax);
  readonly #out = this.#memory.bytes;
  readonly #header = new Uint8Array(headerBytesMax);
  #at = 0;
  #pageBytes = 0;
  #exponent = 0;
  #pageCount = 0;
  #parts: Uint8Array<ArrayBuffer>[] = [];

  /** The ranges that the last `changedPage` found. They are valid until the next call. */
  get changes(): DeltaRanges {
    return this.#ranges;
  }

  /** The size of the pages that were added since `begin`. */
  get bytes(): number {
    return this.#parts.reduce((sum, part) => sum + part.length, this.#at - headerBytesMax);
  }

  /** Starts a record; an unfinished one is dropped. */
  begin(pageBytes: number): void {
    const exponent = 31 - Math.clz32(pageBytes);
    assert(
      exponent >= pageSizeExponentMin && exponent <= pageSizeExponentMax && pageBytes === 1 << exponent,
      'a page is 512 to 65536 bytes',
    );
    this.#pageBytes = pageBytes;
    this.#exponent = exponent;
    this.#pageCount = 0;
    if (this.#parts.length > 0) this.#parts = [];
    this.#at = headerBytesMax;
  }

  /** Logs the whole page `image[at, at + pageBytes)`. */
  wholePage(pgno: number, image: WordBuffer, at: number): void {
    this.#makeRoom();
    this.#varint(pgno);
    this.#out[this.#at++] = 0;
    this.#copy(image, at, this.#pageBytes);
    this.#pageCount++;
  }

  /**
   * Logs a page whose previous image is already in the log as the ranges that changed, or whole if that is
   * shorter. `at` and `previousAt` are byte offsets of the images. Returns false, and logs nothing, if
   * nothing changed.
   */
  changedPage(
    pgno: number,
    image: WordBuffer,
    at: number,
    previous: WordBuffer,
    previousAt: number,
  ): boolean {
    const ranges = this.#ranges;
    ranges.find(image, at >> 2, previous, previousAt >> 2, this.#pageBytes >> 2);
    const { count, bounds } = ranges;
    if (count === 0) return false;
    if (ranges.bytes + 2 * count >= this.#pageBytes) {
      this.wholePage(pgno, image, at);
      return true;
    }
    this.#makeRoom();
    this.#varint(pgno);
    this.#varint(count);
    let end = 0;
    for (let index = 0; index < count; index++) {
      const start = bounds[index * 2] as number;
      const stop = bounds[index * 2 + 1] as number;
      this.#varint(start - end);
      this.#varint(stop - start);
      this.#copy(image, at + start, stop - start);
      end = stop;
    }
    this.#pageCount++;
    return true;
  }

  /** Returns the body in parts of at most `redoPartBytesMax`. A small body is one part in shared memory. */
  finish(transactions: number, databasePages: number): Uint8Array<ArrayBuffer>[] {
    assert(this.#exponent > 0, 'a record was begun');
    assert(databasePages >= 1 && databasePages <= databasePagesMax, 'a database has pages');
    const parts = this.#parts;
    const headerBytes = this.#encodeHeader(transactions, databasePages);
    const room = headerBytesMax - headerBytes;
    const first = parts[0];
    const target = first ?? this.#out;
    for (let index = 0; index < headerBytes; index++) target[room + index] = this.#header[index] as number;
    this.#exponent = 0;
    if (first === undefined) return [bodyOf(this.#out, room, this.#at)];
    parts[0] = first.subarray(room);
    if (this.#at > 0) parts.push(copyOf(this.#out, 0, this.#at));
    this.#parts = [];
    return parts;
  }

  /** Encodes the header into a separate buffer, and returns its length. */
  #encodeHeader(transactions: number, databasePages: number): number {
    const header = this.#header;
    header[0] = this.#exponent;
    let at = writeVarint(header, 1, transactions);
    at = writeVarint(header, at, databasePages);
    return writeVarint(header, at, this.#pageCount);
  }

  /** Reserves the worst case for one page: its bytes, and ranges whose numbers take three bytes each. */
  #makeRoom(): void {
    if (this.#at + 4 * this.#pageBytes + 64 <= this.#out.length) return;
    this.#parts.push(copyOf(this.#out, 0, this.#at));
    this.#at = 0;
  }

  #varint(value: number): void {
    if (value < 0x80) this.#out[this.#at++] = value;
    else this.#at = writeVarint(this.#out, this.#at, value);
  }

  #copy(source: WordBuffer, from: number, length: number): void {
    copyBytes(source, from, this.#memory, this.#at, length);
    this.#at += length;
  }
}

const copyOf = (source: Uint8Array, from: number, to: number): Uint8Array<ArrayBuffer> => {
  const copy = new Uint8Array(to - from);
  copy.set(source.subarray(from, to));
  return copy;
};

/** Bodies up to this size share memory. A larger one owns its memory, which can move to another thread. */
const sharedBytesMax = 4_096;

/** Copies a whole body. A small one goes into shared memory, which is ten times cheaper to allocate. */
const bodyOf = (source: Buffer, from: number, to: number): Uint8Array<ArrayBuffer> => {
  if (to - from > sharedBytesMax) return copyOf(source, from, to);
  const copy = Buffer.allocUnsafe(to - from);
  source.copy(copy, 0, from, to);
  return copy;
};
