/**
 * Redo capture on the leader: after each COMMIT, turns the frames that it appended to the WAL into one redo
 * body.
 *
 * A page that this leader has logged before is logged as a delta against its previous image. Any other page
 * is logged whole, unless the commit might then exceed a log entry.
 *
 * Either way the previous image is read from where SQLite read it, and verified; so are the
 * pages that a commit truncates, whose content it may have moved. If one is damaged, the commit is not
 * captured and must be rewound. That read is skipped while SQLite cannot have read the page either, because
 * it is still in the writer's page cache from an earlier commit. The previous image then comes from the
 * thread's image cache.
 *
 * Frames of pages beyond the commit's database size (spilled, then truncated by the same transaction) are
 * neither logged nor used as the base of a delta.
 *
 * Must never miss a commit: a delta against an image that is not in the log would corrupt every standby.
 * SQLite counts its commits in the wal-index, and that count must have grown by exactly the number of commit
 * frames seen. Otherwise capture throws OBS_TENANT_CAPTURE_LOST and this replica must step down.
 *
 * Reading the wal-index costs as much as reading the frames, so it is skipped when the frames alone prove
 * what was committed: no frame of this WAL generation followed the last commit, and now one commit follows
 * it, again with nothing after it. This is checked, not assumed, because rollbacks, failed commits and
 * rewinds leave such frames. The count is still compared periodically, and whenever anything else is found.
 */
import { assert } from '../../base/assert.ts';
import { ObError } from '../../base/errors.ts';
import { entryBodyBytesMax } from '../../base/limits.ts';
import { pageReadBytesMax, provenFramesMax, uncountedCapturesMax } from '../limits.ts';
import type { DatabaseFiles } from './database-files.ts';
import { PageChecksums } from './page-checksums.ts';
import { PageTable } from './page-table.ts';
import { threadScratch } from './scratch.ts';
import { frameHeaderBytes, framePosition, readUint32BigEndian, type WalMark } from './wal-format.ts';
import { WalIndexHeader } from './wal-index-header.ts';

export interface CapturedCommit {
  /** The redo body, in parts of at most `redoPartBytesMax`. Small parts share a buffer. */
  readonly parts: readonly Uint8Array<ArrayBuffer>[];
  /** The length of the redo body. */
  readonly bytes: number;
  readonly databasePages: number;
  /** The number of SQLite commits since the previous capture. */
  readonly commits: number;
  /** The position just before this commit in the current WAL generation, to which an undo rewinds. */
  readonly frameStart: WalMark;
  readonly frameEnd: WalMark;
}

/** Is offered the frames of a commit that may be large. Returns true if it has rewound them. */
export type TakeLarge = (frames: { readonly start: WalMark; readonly end: WalMark }) => boolean;

/** One of the SQLite commits of a capture. */
interface CommitSpan {
  readonly lastFrame: number;
  /** The size of the database at this commit. */
  readonly databasePages: number;
  /** This commit, or a later one of the same capture, truncates the pages above this one. */
  readonly keptPages: number;
}

/** In the page table: the newest logged image is in the database file. Positive numbers are WAL frames. */
const inDatabaseFile = -1;

export class WalCapture {
  readonly #files: DatabaseFiles;
  readonly #header: WalIndexHeader;
  /** Maps a page to the location of its newest logged image, or to 0 if it was not logged since `reset`. */
  readonly #logged = new PageTable();
  readonly #checksums: PageChecksums;
  /** The key of those images in the thread's cache that the writer's page cache also holds. */
  #imageKey = threadScratch().images.newKey();
  /** A database of up to this many pages fits in the writer's page cache, so that SQLite evicts nothing. */
  #writerCachePages = 0;
  #position: WalMark;
  #change: number;
  /** No frame of this generation followed `#position` before the writer's next commit. */
  #endsClean = false;
  /** The number of captures since the commit count was last compared. */
  #uncounted = 0;
  /** The frame count of the last counted commit. Later captures read that many frames. */
  #frames = 1;
  /** The commit that is being captured is large, so each of its pages is logged as a delta if possible. */
  #isLarge = false;

  /** Starts after the last commit in the WAL: a new leader. Call between transactions of the writer. */
  constructor(files: DatabaseFiles, checksums = new PageChecksums(files)) {
    this.#checksums = checksums;
    this.#files = files;
    this.#header = new WalIndexHeader(files);
    this.#header.read();
    this.#position = this.#header.mark();
    this.#change = this.#header.change;
  }

  /** Everything up to here has been captured. */
  get position(): WalMark {
    return this.#position;
  }

  /** Bytes of the WAL in use. */
  get walBytes(): number {
    return framePosition(this.#position.frame + 1, this.#files.frameBytes);
  }

  /** Forgets everything, as for a new term: every page is logged whole at its next change. */
  reset(): void {
    this.#logged.clear();
    this.writerCacheDropped();
    this.#checksums.followCopies();
    this.#header.read();
    this.#position = this.#header.mark();
    this.#change = this.#header.change;
    this.#endsClean = false;
  }

  /** Call after `rewindWal` went back to `mark`. The undone pages are logged whole at their next change. */
  rewound(mark: WalMark): void {
    this.#header.read();
    assert(
      this.#header.maxFrame === mark.frame && this.#header.salt1 === mark.salt1,
      'the WAL ends where it was rewound to',
    );
    this.#checksums.rewind(mark);
    this.writerCacheDropped();
    this.#logged.replaceAbove(mark.frame, 0);
    this.#logged.cut(mark.databasePages);
    this.#position = mark;
    this.#change = this.#header.change;
    this.#endsClean = false;
  }

  /**
   * Returns the commits since the last call as one record of `transactions` client transactions, or undefined
   * if there were none. Call after every statement that may have committed, while the writer has no open
   * transaction. Also returns undefined if `takeLarge` has taken them.
   */
  capture(transactions: number, takeLarge?: TakeLarge): CapturedCommit | undefined {
    const isProven = this.#endsClean && this.#uncounted < uncountedCapturesMax;
    return (
      (isProven ? this.#captureNext(transactions) : undefined) ??
      this.#captureCounted(transactions, takeLarge)
    );
  }

  /** The size of the writer's page cache, less a margin for SQLite's bookkeeping. */
  set writerCacheBytes(bytes: number) {
    this.#writerCachePages = Math.floor((bytes * 0.9) / (this.#files.pageBytes + 256));
    this.writerCacheDropped();
  }

  /** The writer may have dropped pages from its cache, and will read them from the disk again. */
  writerCacheDropped(): void {
    this.#imageKey = threadScratch().images.newKey();
  }

  /** Returns false if there has been a commit since the last capture. */
  hasAll(): boolean {
    this.#header.read();
    return this.#header.change === this.#change;
  }

  /**
   * Call after a failed commit or another program's. All its frames may be in the WAL without ever becoming
   * visible.
   */
  commitFailed(): void {
    this.#endsClean = false;
  }

  /** Captures one commit from its frames alone. If they do not prove it, only returns undefined. */
  #captureNext(transactions: number): CapturedCommit | undefined {
    const { frameBytes, pageBytes } = this.#files;
    const { encoder, frames } = threadScratch();
    const start = this.#position;
    const wanted = this.#frames;
    const got = this.#files.readWal(
      frames.bytes,
      0,
      wanted * frameBytes + frameHeaderBytes,
      framePosition(start.frame + 1, frameBytes),
    );
    let count = 0;
    let databasePages = 0;
    while (databasePages === 0) {
      const at = count * frameBytes;
      if (count === wanted || at + frameBytes > got || !this.#isOfGeneration(at)) return undefined;
      databasePages = readUint32BigEndian(frames.bytes, at + 4);
      count++;
    }
    const behind = count * frameBytes;
    if (behind + frameHeaderBytes <= got && this.#isOfGeneration(behind)) return undefined;
    if (databasePages < start.databasePages) return undefined;
    encoder.begin(pageBytes);
    this.#isLarge = false;
    const last = start.frame + count;
    this.#encodeFrames(start.frame + 1, count, { lastFrame: last, databasePages, keptPages: databasePages });
    this.#uncounted++;
    this.#change = (this.#change + 1) >>> 0;
    const { salt1, salt2 } = start;
    return this.#captured(transactions, { salt1, salt2, frame: last, databasePages }, 1);
  }

  #captureCounted(transactions: number, takeLarge: TakeLarge | undefined): CapturedCommit | undefined {
    const header = this.#header;
    header.read();
    this.#followRestart();
    const start = this.#position;
    const end = header.mark();
    const commits = (header.change - this.#change) >>> 0;
    if (end.frame === start.frame) {
      if (commits !== 0) throw this.#lost(`${commits} commits wrote no WAL frame`);
      return undefined;
    }
    if (end.frame < start.frame)
      throw this.#lost(`the end of the WAL moved back from frame ${start.frame} to ${end.frame}`);
    if (takeLarge?.({ start, end }) === true) return undefined;
    // The numbers of a page's ranges can add 1% to its size.
    this.#isLarge = (end.frame - start.frame) * this.#files.frameBytes * 1.01 > entryBodyBytesMax;
    // A commit of another program empties the writer's cache.
    if (commits !== 1) this.writerCacheDropped();
    const spans = commits === 1 ? [wholeSpan(end)] : this.#findCommits(start.frame, end, commits);
    const { encoder, previous } = threadScratch();
    for (let pgno = (spans[0] as CommitSpan).keptPages + 1; pgno <= start.databasePages; pgno++)
      this.#checksums.read(pgno, previous.bytes);
    encoder.begin(this.#files.pageBytes);
    let first = start.frame + 1;
    let databasePages = start.databasePages;
    for (const span of spans) {
      this.#encodeCommit(first, span);
      if (span.databasePages < databasePages) this.#logged.cut(span.databasePages);
      databasePages = span.databasePages;
      first = span.lastFrame + 1;
    }
    this.#change = header.change;
    this.#uncounted = 0;
    this.#frames = Math.min(end.frame - start.frame, provenFramesMax, this.#framesPerRead);
    const captured = this.#captured(transactions, end, commits);
    this.#endsClean = this.#isCleanBehind(end);
    return captured;
  }

  /** Completes the record. The next capture begins after `end`. */
  #captured(transactions: number, end: WalMark, commits: number): CapturedCommit {
    const { databasePages } = end;
    const parts = threadScratch().encoder.finish(transactions, databasePages);
    const frameStart = this.#position;
    this.#position = end;
    this.#checksums.committed(end);
    if (databasePages > this.#writerCachePages) this.writerCacheDropped();
    let bytes = 0;
    for (const part of parts) bytes += part.length;
    return { parts, bytes, databasePages, commits, frameStart, frameEnd: end };
  }

  /** True if no frame after `end` could be mistaken for a commit. */
  #isCleanBehind(end: WalMark): boolean {
    const { bytes } = threadScratch().frames;
    const position = framePosition(end.frame + 1, this.#files.frameBytes);
    const got = this.#files.readWal(bytes, 0, frameHeaderBytes, position);
    return got < frameHeaderBytes || !this.#isOfGeneration(0);
  }

  /** True if the frame at `at` of the scratch buffer has the salts of the last known WAL generation. */
  #isOfGeneration(at: number): boolean {
    const { words } = threadScratch().frames;
    const { salt1, salt2 } = this.#position;
    return words[(at >> 2) + 2] === salt1 && words[(at >> 2) + 3] === salt2;
  }

  get #framesPerRead(): number {
    return Math.max(1, Math.floor(pageReadBytesMax / this.#files.frameBytes));
  }

  /** New salts mean that SQLite restarted the WAL, so all of the old one is in the database file. */
  #followRestart(): void {
    const { salt1, salt2 } = this.#header;
    if (salt1 === this.#position.salt1 && salt2 === this.#position.salt2) return;
    this.#logged.replaceAbove(0, inDatabaseFile);
    this.#checksums.followCopies();
    this.#position = { salt1, salt2, frame: 0, databasePages: this.#position.databasePages };
  }

  #encodeCommit(first: number, span: CommitSpan): void {
    const framesPerRead = this.#framesPerRead;
    for (let from = first; from <= span.lastFrame; from += framesPerRead) {
      const count = Math.min(framesPerRead, span.lastFrame - from + 1);
      this.#readFrames(from, count);
      this.#encodeFrames(from, count, span);
    }
  }

  /** Encodes the `count` frames that the scratch has, the first of which is number `from`. */
  #encodeFrames(from: number, count: number, span: CommitSpan): void {
    const { frameBytes } = this.#files;
    for (let index = 0; index < count; index++) {
      const at = index * frameBytes;
      const frame = from + index;
      const pgno = this.#checkFrame(frame, at, frame === span.lastFrame ? span.databasePages : 0);
      if (pgno > span.keptPages) continue;
      this.#encodePage(frame, pgno, at + frameHeaderBytes);
      this.#logged.set(pgno, frame);
    }
  }

  /** Encodes the page at `at` of the scratch against its previous image, if the log has one. */
  #encodePage(frame: number, pgno: number, at: number): void {
    const { encoder, frames, previous, images } = threadScratch();
    const { pageBytes } = this.#files;
    const { databasePages } = this.#position;
    const isLogged = this.#logged.get(pgno) !== 0;
    const cached = isLogged ? images.find(this.#imageKey, pgno) : -1;
    const page = frames.bytes.subarray(at, at + pageBytes);
    if (cached >= 0) {
      encoder.changedPage(pgno, frames, at, images.memory, cached);
      const before = images.memory.bytes.subarray(cached, cached + pageBytes);
      this.#checksums.changed(frame, pgno, page, before, encoder.changes);
      images.change(cached, frames, at, encoder.changes);
      return;
    }
    const hasPrevious = (isLogged || pgno <= databasePages) && this.#checksums.read(pgno, previous.bytes);
    if ((isLogged || this.#isLarge) && hasPrevious) {
      encoder.changedPage(pgno, frames, at, previous, 0);
      this.#checksums.changed(frame, pgno, page, previous.bytes, encoder.changes);
    } else {
      encoder.wholePage(pgno, frames, at);
      this.#checksums.written(frame, pgno, page);
    }
    if (databasePages <= this.#writerCachePages)
      images.put(this.#imageKey, pgno, frames.bytes, at, pageBytes);
  }

  #readFrames(first: number, count: number): void {
    const { frameBytes } = this.#files;
    const wanted = count * frameBytes;
    const got = this.#files.readWal(
      threadScratch().frames.bytes,
      0,
      wanted,
      framePosition(first, frameBytes),
    );
    if (got !== wanted) throw this.#lost(`frames ${first} to ${first + count - 1} are not in the WAL`);
  }

  /** Checks the frame at `at` of the scratch against the commit it belongs to; returns its page number. */
  #checkFrame(frame: number, at: number, databasePages: number): number {
    const { bytes } = threadScratch().frames;
    const pgno = readUint32BigEndian(bytes, at);
    if (!this.#isOfGeneration(at)) throw this.#lost(`frame ${frame} belongs to another WAL generation`);
    const size = readUint32BigEndian(bytes, at + 4);
    if (size !== databasePages || pgno === 0) {
      throw this.#lost(`frame ${frame} of page ${pgno} commits ${size} pages, not ${databasePages}`);
    }
    return pgno;
  }

  /** Finds the commit frames after `after`, which must be `commits` in number. */
  #findCommits(after: number, end: WalMark, commits: number): CommitSpan[] {
    const { frameBytes } = this.#files;
    const { bytes } = threadScratch().frames;
    const framesPerRead = this.#framesPerRead;
    const found: { lastFrame: number; databasePages: number }[] = [];
    for (let from = after + 1; from <= end.frame; from += framesPerRead) {
      const count = Math.min(framesPerRead, end.frame - from + 1);
      this.#readFrames(from, count);
      for (let index = 0; index < count; index++) {
        const databasePages = readUint32BigEndian(bytes, index * frameBytes + 4);
        if (databasePages !== 0) found.push({ lastFrame: from + index, databasePages });
      }
    }
    if (found.length !== commits) {
      throw this.#lost(`SQLite counted ${commits} commits, the WAL has ${found.length}`);
    }
    if (found.at(-1)?.lastFrame !== end.frame) throw this.#lost(`frame ${end.frame} is not a commit frame`);
    let keptPages = Number.MAX_SAFE_INTEGER;
    const spans = found.toReversed().map(commit => {
      keptPages = Math.min(keptPages, commit.databasePages);
      return { ...commit, keptPages };
    });
    return spans.toReversed();
  }

  #lost(detail: string): ObError {
    return new ObError('OBS_TENANT_CAPTURE_LOST', { path: this.#files.path, detail });
  }
}

const wholeSpan = (end: WalMark): CommitSpan => ({
  lastFrame: end.frame,
  databasePages: end.databasePages,
  keptPages: end.databasePages,
});
