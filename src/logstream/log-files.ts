/**
 * The storage of one stream's log: block files, the tail cache, and repair of damaged bytes from other
 * replicas. It does not know about roles or commit; callers pass the limit up to which they may read.
 *
 * Must never: cache anything from truncated log, return bytes that fail verification, write where a durable
 * write may be in flight, or continue after a failed write.
 */
import { ObError } from '../base/errors.ts';
import type { LogChunk, LogPosition } from '../base/log-access.ts';
import { type LogStreamId, type Lsn, lsn, type MonoMs, type Scn } from '../base/scalars.ts';
import { blockIdOf, blockStart } from '../codec/block-header.ts';
import { type ClogProblem, decodeGroups, isProblem } from '../codec/clog.ts';
import type { ClosedGroup } from '../codec/group-builder.ts';
import { codeOf } from '../platform/disk.ts';
import type { Logger } from '../platform/logger.ts';
import { BlockReader, type ReadTargets, type ReadProblem } from './block-reader.ts';
import { type BlockStore, isDiskFull } from './block-store.ts';
import { LogTail } from './log-tail.ts';
import { diskError } from './refusals.ts';

export interface LogFilesOptions {
  readonly stream: LogStreamId;
  readonly store: BlockStore;
  /** The oldest byte on disk. */
  readonly begin: Lsn;
  /** The end of the valid log in a block with a bad header. Nothing before it in that block is needed. */
  readonly headerLostAt: Lsn | null;
  /** Fetches the committed groups after a position from another replica. Null if there is none. */
  readonly fetch: ((at: LogPosition) => Promise<LogChunk | undefined>) | null;
  /** Called when a write begins to wait for disk space. */
  readonly onFull: () => void;
  /** Called when a failed write may have left log only in the page cache. The owner must stop. */
  readonly onFailed: (error: ObError) => void;
  readonly logger: Logger;
}

const uncut = lsn(Number.MAX_SAFE_INTEGER);

export class LogFiles {
  readonly #options: LogFilesOptions;
  readonly #store: BlockStore;
  readonly #reader: BlockReader;
  #tail = new LogTail();
  #begin: Lsn;
  #cuts = 0;
  /** The truncation point, until the next append. No read passes it, even if given a stale, later end. */
  #cutTo = uncut;
  /** The reads in progress, each with the point to which the log was truncated meanwhile. */
  readonly #reads = new Set<{ cutTo: Lsn }>();
  /** The repair write in progress. */
  #mending: Promise<void> | undefined;

  constructor(options: LogFilesOptions) {
    this.#options = options;
    this.#store = options.store;
    this.#store.onFull = options.onFull;
    this.#reader = new BlockReader(options.store);
    this.#begin = options.begin;
  }

  get blockBytes(): number {
    return this.#store.blockBytes;
  }

  /** Oldest byte that can be read. */
  get begin(): Lsn {
    return this.#begin;
  }

  /** True while a write waits for disk space. */
  get isFull(): boolean {
    return this.#store.isFull;
  }

  /** `BlockStore.endWaiting`: the log closes. */
  endWaiting(): void {
    this.#store.endWaiting();
  }

  /** `BlockStore.giveUpWaiting`: the log is being replaced, until `waitAgain`. */
  giveUpWaiting(): void {
    this.#store.giveUpWaiting();
  }

  waitAgain(): void {
    this.#store.waitAgain();
  }

  /** Makes the groups durable; they follow each other from `start` on, inside one block. */
  append(start: LogPosition, groups: readonly ClosedGroup[]): Promise<void> {
    this.#cutTo = uncut;
    return this.#store.append(
      start,
      groups.map(group => group.bytes),
    );
  }

  /** The groups are durable now: from here on they can be read from memory. */
  remember(groups: readonly ClosedGroup[], now: MonoMs): void {
    this.#tail.push(groups, now);
    this.#reader.onWritten(groups);
  }

  /** Drops the tail cache and closes the open file. Not during a write. False: try again later. */
  release(): boolean {
    this.#tail = new LogTail();
    return this.#store.release();
  }

  /** Returns groups from the one that holds byte `from` up to `end`; undefined if they are not in memory. */
  recent(from: Lsn, bytesMax: number, end: Lsn): LogChunk | undefined {
    return this.#tail.read(from, bytesMax, end);
  }

  recentGroups(from: Lsn, bytesMax: number, end: Lsn): readonly ClosedGroup[] | undefined {
    return this.#tail.groups(from, bytesMax, end);
  }

  /**
   * Reads groups from disk, from the one that holds byte `from` up to `end`. Throws OBS_LOG_CORRUPT,
   * OBS_LOG_BUSY if some of them were truncated meanwhile, and what the disk throws.
   * @param options.mends whether to repair damaged log from another replica
   */
  async read(
    from: Lsn,
    bytesMax: number,
    end: Lsn,
    { mends = true, ...targets }: ReadTargets & { readonly mends?: boolean } = {},
  ): Promise<LogChunk> {
    const { stream } = this.#options;
    const cuts = this.#cuts;
    const reading = { cutTo: this.#cutTo };
    const mustBeThere = (needed: Lsn) => {
      if (needed > reading.cutTo) throw new ObError('OBS_LOG_BUSY', { stream });
    };
    this.#reads.add(reading);
    try {
      for (let mended = -1; ;) {
        targets.groups?.splice(0);
        const found = await this.#reader.read(from, bytesMax, end, targets).catch((error: unknown) => {
          // The file may have been removed by a truncation.
          mustBeThere(end);
          throw error;
        });
        mustBeThere(isProblem(found) ? end : found.end.lsn);
        if (!isProblem(found)) return found;
        // Damage at the same place twice cannot be repaired by rewriting it.
        if (!mends || found.lsn <= mended || !(await this.#mend(found, end, cuts)))
          throw new ObError('OBS_LOG_CORRUPT', { stream, lsn: found.lsn, what: found.what });
        mended = found.lsn;
      }
    } finally {
      this.#reads.delete(reading);
    }
  }

  /**
   * Calls `BlockReader.cutPosition`. Throws OBS_LOG_BUSY if the log was truncated meanwhile,
   * OBS_LOG_RECYCLED, OBS_LOG_DISK_FAILED.
   */
  async cutPosition(at: Scn, from: LogPosition, end: Lsn, kept: Lsn): Promise<LogPosition | ClogProblem> {
    const cuts = this.#cuts;
    const search = this.#reader.cutPosition(at, from, end, kept);
    await search.catch(() => {});
    // After a truncation, the result or failure refers to log that no longer exists.
    const { stream } = this.#options;
    if (cuts !== this.#cuts || end > this.#cutTo) throw new ObError('OBS_LOG_BUSY', { stream });
    return search.catch((error: unknown) => {
      if (codeOf(error) === undefined) throw error;
      if (from.lsn < this.#begin)
        throw new ObError('OBS_LOG_RECYCLED', { from: from.lsn, begin: this.#begin });
      throw diskError(stream, `search for SCN ${at} in its log`, error);
    });
  }

  /** Removes all log after `to`, on disk and in memory. */
  async truncate(to: LogPosition): Promise<void> {
    this.#forget(to.lsn);
    await this.#mending;
    await this.#store.truncate(to, to.lsn === this.#options.headerLostAt);
    // Repeat this for the reads that began in between.
    this.#forget(to.lsn);
    this.#begin = lsn(Math.min(this.#begin, to.lsn));
  }

  /** Removes the whole log, which restarts at `base`. */
  async clear(base: Lsn): Promise<void> {
    this.#forget(lsn(0));
    await this.#mending;
    await this.#store.removeAll();
    this.#forget(lsn(0));
    this.#begin = base;
  }

  /** Removes the oldest block. */
  async removeFirst(): Promise<number> {
    const blockId = blockIdOf(this.#begin, this.blockBytes);
    // Move the start first, so that readers never find the file missing.
    this.#begin = blockStart(blockId + 1, this.blockBytes);
    await this.#store.remove(blockId);
    return blockId;
  }

  close(): Promise<void> {
    return this.#store.close();
  }

  #forget(behind: Lsn): void {
    this.#cuts += 1;
    this.#cutTo = behind;
    for (const reading of this.#reads) reading.cutTo = lsn(Math.min(reading.cutTo, behind));
    this.#tail.cut(behind);
    this.#reader.cut(behind);
  }

  /** Restores the damaged log that a read met, up to `end`, from another replica. */
  async #mend(
    { at, lsn: from, isHeaderLost = false }: ReadProblem,
    end: Lsn,
    cuts: number,
  ): Promise<boolean> {
    const { fetch, onFailed, logger, stream } = this.#options;
    const chunk = at === undefined || fetch === null ? undefined : await fetch(at);
    if (at === undefined || chunk === undefined) return false;
    const blockEnd = blockStart(blockIdOf(at.lsn, this.blockBytes) + 1, this.blockBytes);
    const groups = decodeGroups(chunk.bytes, at);
    if (isProblem(groups)) return false;
    let bytes = 0;
    for (const group of groups) {
      if (group.end.lsn > Math.min(end, blockEnd)) break;
      bytes += group.bytes.length;
    }
    if (bytes === 0) return false;
    // Repairs run one at a time, and never during a truncation.
    while (this.#mending !== undefined) await this.#mending;
    if (cuts !== this.#cuts) throw new ObError('OBS_LOG_BUSY', { stream });
    if (at.lsn < this.#begin) throw new ObError('OBS_LOG_RECYCLED', { from, begin: this.#begin });
    // The log up to the read's end is already written, so no append can interfere there.
    const quietTo = lsn(Math.min(end, blockEnd));
    const restoring = this.#store.restore(at, chunk.bytes.subarray(0, bytes), isHeaderLost, quietTo);
    this.#mending = restoring
      .catch(() => {})
      .finally(() => {
        this.#mending = undefined;
      });
    await restoring.catch((error: unknown) => {
      if (at.lsn < this.#begin) throw new ObError('OBS_LOG_RECYCLED', { from, begin: this.#begin });
      const failure = diskError(stream, `restore its damaged log at LSN ${from}`, error);
      // Without space the damage is unchanged, and another read tries again.
      if (!isDiskFull(error)) onFailed(failure);
      throw failure;
    });
    logger.warn({ lsn: from, bytes }, 'damaged log was restored from another replica');
    return true;
  }
}
