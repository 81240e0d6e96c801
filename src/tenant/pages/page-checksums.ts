/**
 * The checksum of every page of an open database, in the file and in the WAL, and the checks against them.
 *
 * A checksum is computed when a page is captured or injected, from an image whose predecessor was verified.
 * It moves to the file's table when SQLite copies the frame. Must never compute a checksum from the disk for
 * a page that has one: that would approve damage. A page without one (0) gets it when the file is first read.
 *
 * A failed check throws OBS_TENANT_PAGE_DAMAGED, and `damage` keeps the first such error.
 */
import fs from 'node:fs';
import { crc32 } from 'node:zlib';
import { isObError, ObError } from '../../base/errors.ts';
import type { DeltaRanges } from '../../codec/page-delta.ts';
import { crcChange } from './crc-change.ts';
import { pageReadBytesMax } from '../limits.ts';
import type { VerifiedPages } from '../worker-messages.ts';
import type { ChecksumFile } from './checksum-file.ts';
import { type DatabaseFiles, fileFailed } from './database-files.ts';
import { PageTable } from './page-table.ts';
import { threadScratch } from './scratch.ts';
import { frameHeaderBytes, framePosition, type WalMark } from './wal-format.ts';
import { WalIndexHeader } from './wal-index-header.ts';

/** CRC-32 as a signed word. Never 0, which stands for "none". */
export const pageChecksum = (page: Uint8Array): number => crc32(page) | 0 || 1;

const pageDamaged = (path: string, page: number, detail: string): ObError =>
  new ObError('OBS_TENANT_PAGE_DAMAGED', { path, page, detail });

/** Verifies some pages of a database that no connection of this process has open. */
export function verifyClosedFile(
  path: string,
  pageBytes: number,
  checksums: PageTable,
  pages: Iterable<number>,
): void {
  const page = new Uint8Array(pageBytes);
  let fd: number | undefined;
  let pgno = 1;
  try {
    for (pgno of pages) {
      if (checksums.get(pgno) === 0) continue;
      fd ??= fs.openSync(path, 'r');
      const got = fs.readSync(fd, page, 0, pageBytes, (pgno - 1) * pageBytes);
      if (got < pageBytes) throw pageDamaged(path, pgno, 'the file is truncated');
      if (pageChecksum(page) !== checksums.get(pgno))
        throw pageDamaged(path, pgno, 'its checksum in the file does not match');
    }
  } catch (error) {
    if (isObError(error)) throw error;
    if (!['ENOENT', 'EIO'].includes((error as NodeJS.ErrnoException).code ?? ''))
      throw fileFailed('read', path, error);
    throw pageDamaged(path, pgno, 'the file is missing or unreadable');
  } finally {
    if (fd !== undefined) fs.closeSync(fd);
  }
}

export class PageChecksums {
  readonly #files: DatabaseFiles;
  readonly #header: WalIndexHeader;
  readonly #stored: ChecksumFile | undefined;
  /** Maps a page to its checksum in the database file. */
  readonly #inFile: PageTable;
  /** Maps a page to its newest uncopied frame, or to 0 if SQLite reads it from the file. */
  readonly #frameOf = new PageTable();
  // By frame: its page, its checksum, and the `#frameOf` that it replaced.
  readonly #pageAt = new PageTable();
  readonly #checksumAt = new PageTable();
  readonly #replacedAt = new PageTable();
  /** The position of the last commit. */
  #mark: WalMark;
  #copiedFrames = 0;
  /** The number of frames that `changes` has returned. */
  #reportedFrames = 0;
  /** The pages that another program copied before `changes` returned them. */
  readonly #unreported = new Set<number>();
  #damage: ObError | undefined;

  /** `stored`: the checksums of the file after recovery, while the WAL is empty. */
  constructor(files: DatabaseFiles, stored?: ChecksumFile) {
    this.#files = files;
    this.#stored = stored;
    this.#inFile = stored?.table.copy() ?? new PageTable();
    this.#header = new WalIndexHeader(files);
    this.#header.read();
    this.#mark = this.#header.mark();
  }

  get damage(): ObError | undefined {
    return this.#damage;
  }

  /** The size of the database after the last commit. */
  get databasePages(): number {
    return this.#mark.databasePages;
  }

  // --- following the WAL ---

  /** `frame` holds `page`, the new image of `pgno`. Follow with `committed` or `rewind`. */
  written(frame: number, pgno: number, page: Uint8Array): void {
    this.#record(frame, pgno, pageChecksum(page));
  }

  /** Like `written`, but cheaper for a page that differs from `previous` only in small `ranges`. */
  changed(frame: number, pgno: number, page: Uint8Array, previous: Uint8Array, ranges: DeltaRanges): void {
    const old = this.#newest(pgno);
    // 0 is no checksum, and 1 may stand for 0.
    const isDerivable = old !== 0 && old !== 1 && (ranges.bytes + ranges.count * 16) * 16 <= page.length;
    this.#record(
      frame,
      pgno,
      isDerivable ? old ^ crcChange(previous, page, ranges) || 1 : pageChecksum(page),
    );
  }

  #newest(pgno: number): number {
    const frame = this.#frameOf.get(pgno);
    return frame === 0 ? this.#inFile.get(pgno) : this.#checksumAt.get(frame);
  }

  #record(frame: number, pgno: number, checksum: number): void {
    this.#pageAt.set(frame, pgno);
    this.#checksumAt.set(frame, checksum);
    this.#replacedAt.set(frame, this.#frameOf.get(pgno));
    this.#frameOf.set(pgno, frame);
  }

  committed(mark: WalMark): void {
    this.#mark = mark;
  }

  /** Forgets the frames after `mark`; by default, those after the last commit. */
  rewind(mark: WalMark = this.#mark): void {
    for (let frame = this.#pageAt.highest; frame > mark.frame; frame--) {
      const pgno = this.#pageAt.get(frame);
      const replaced = this.#replacedAt.get(frame);
      if (pgno !== 0) this.#frameOf.set(pgno, replaced > this.#copiedFrames ? replaced : 0);
    }
    this.#pageAt.cut(mark.frame);
    this.#mark = mark;
  }

  /** Accounts for frames that SQLite copied into the file, and for a WAL restart. Call between commits. */
  followCopies(): void {
    const header = this.#header;
    header.read();
    const { salt1, salt2 } = header;
    if (salt1 === this.#mark.salt1 && salt2 === this.#mark.salt2) {
      this.#copied(Math.min(header.backfilled, this.#mark.frame));
      return;
    }
    this.#copied(this.#mark.frame);
    this.#pageAt.clear();
    this.#copiedFrames = 0;
    this.#reportedFrames = 0;
    this.#mark = { salt1, salt2, frame: 0, databasePages: this.#mark.databasePages };
  }

  /** SQLite copies only the newest frame of a page, and truncates the file when it has copied all frames. */
  #copied(frames: number): void {
    if (frames <= this.#copiedFrames) return;
    const { databasePages } = this.#mark;
    for (let frame = this.#copiedFrames + 1; frame <= frames; frame++) {
      const pgno = this.#newestAt(frame);
      if (pgno === 0) continue;
      this.#frameOf.set(pgno, 0);
      this.#inFile.set(pgno, pgno <= databasePages ? this.#checksumAt.get(frame) : 0);
      if (frame > this.#reportedFrames) this.#unreported.add(pgno);
    }
    if (frames === this.#mark.frame) this.#inFile.cut(databasePages);
    this.#copiedFrames = frames;
  }

  /** The page whose newest image is in `frame`, or 0. */
  #newestAt(frame: number): number {
    const pgno = this.#pageAt.get(frame);
    return pgno !== 0 && this.#frameOf.get(pgno) === frame ? pgno : 0;
  }

  /** The checksums that changed since the last call, as the entries of a checksum record. */
  changes(): Int32Array {
    this.followCopies();
    const entries: number[] = [];
    for (const pgno of this.#unreported) entries.push(pgno, this.#inFile.get(pgno));
    for (let frame = this.#reportedFrames + 1; frame <= this.#mark.frame; frame++) {
      const pgno = this.#newestAt(frame);
      if (pgno !== 0) entries.push(pgno, this.#checksumAt.get(frame));
    }
    this.#unreported.clear();
    this.#reportedFrames = this.#mark.frame;
    return Int32Array.from(entries);
  }

  // --- checks ---

  /** Verifies the newest image of a page, as far as it could be read. */
  verify(pgno: number, page: Uint8Array): void {
    const expected = this.#newest(pgno);
    if (expected === 0 || pageChecksum(page) === expected) return;
    throw this.#damaged(pgno, this.#frameOf.get(pgno) === 0 ? 'the file' : 'the WAL', page.length);
  }

  /** Reads and verifies a page's newest image, from where SQLite reads it. Returns false if there is none. */
  read(pgno: number, into: Uint8Array): boolean {
    const { frameBytes, pageBytes } = this.#files;
    const frame = this.#frameOf.get(pgno);
    const got =
      frame === 0
        ? this.#files.readDatabase(into, 0, pageBytes, (pgno - 1) * pageBytes)
        : this.#files.readWal(into, 0, pageBytes, framePosition(frame, frameBytes) + frameHeaderBytes);
    this.verify(pgno, into.subarray(0, got));
    return got === pageBytes;
  }

  /** Verifies the frames that the next copy will write into the file. */
  verifyWal(): void {
    this.followCopies();
    const { bytes } = threadScratch().previous;
    for (let frame = this.#copiedFrames + 1; frame <= this.#mark.frame; frame++) {
      const pgno = this.#newestAt(frame);
      if (pgno !== 0) this.read(pgno, bytes);
    }
  }

  /** Verifies bytes just read from the file at `position`, a page boundary. No bytes means end of file. */
  verifyFile(position: number, bytes: Uint8Array): void {
    this.followCopies();
    const { pageBytes } = this.#files;
    const first = Math.floor(position / pageBytes) + 1;
    const last = bytes.length === 0 ? this.#inFile.highest : first + Math.ceil(bytes.length / pageBytes) - 1;
    for (let pgno = first; pgno <= last; pgno++) {
      const page = bytes.subarray((pgno - first) * pageBytes, (pgno - first + 1) * pageBytes);
      const checksum = pageChecksum(page);
      const expected = this.#inFile.get(pgno);
      if (expected === 0) {
        if (page.length < pageBytes) continue;
        this.#inFile.set(pgno, checksum);
        this.#stored?.adopt(pgno, checksum);
      } else if (checksum !== expected && !this.#isInWal(pgno, checksum)) {
        throw this.#damaged(pgno, 'the file', page.length);
      }
    }
  }

  /** Verifies one slice of pages from `first` on, in the file and in the WAL. */
  verifySlice(first: number): VerifiedPages {
    const { pageBytes, path } = this.#files;
    const { frames, previous } = threadScratch();
    const pages = Math.max(this.#mark.databasePages, this.#inFile.highest);
    const count = Math.min(pageReadBytesMax / pageBytes, pages - first + 1);
    if (count <= 0) return { pages: 0, bytes: 0, isLast: true };
    try {
      const position = (first - 1) * pageBytes;
      const got = this.#files.readDatabase(frames.bytes, 0, count * pageBytes, position);
      this.verifyFile(position, frames.bytes.subarray(0, got));
      if (got < count * pageBytes) this.verifyFile(position + got, frames.bytes.subarray(0, 0));
      for (let pgno = first; pgno < first + count; pgno++) {
        if (this.#frameOf.get(pgno) !== 0) this.read(pgno, previous.bytes);
      }
    } catch (error) {
      // An unreadable sector is damage to repair. As a disk failure it would stop the server at every start.
      if (!isObError(error, 'OBS_TENANT_FILE_FAILED')) throw error;
      this.#damage ??= pageDamaged(path, first, `it or a following page is unreadable (${error.message})`);
      throw this.#damage;
    }
    return { pages: count, bytes: count * pageBytes, isLast: first + count > pages };
  }

  /** A partial copy, or another program's, may have put any of the page's frames into the file. */
  #isInWal(pgno: number, checksum: number): boolean {
    for (let frame = this.#frameOf.get(pgno); frame !== 0; frame = this.#replacedAt.get(frame)) {
      if (this.#checksumAt.get(frame) === checksum) return true;
    }
    return false;
  }

  #damaged(pgno: number, place: string, bytesRead: number): ObError {
    const detail =
      bytesRead < this.#files.pageBytes ? `${place} is truncated` : `its checksum in ${place} does not match`;
    this.#damage ??= pageDamaged(this.#files.path, pgno, detail);
    return this.#damage;
  }
}
