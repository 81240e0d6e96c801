/**
 * Manages the disk quota of one stream's log. Rejects writes that would exceed it. Recycles the oldest blocks
 * below the base and all holds when its owner reports that no reader needs them, and otherwise when the quota
 * is nearly used, the disk is full, or the server reports low disk space.
 *
 * Must never remove log that is not yet in the database, log under a hold, or the log's last block (L7).
 */
import { ObError } from '../base/errors.ts';
import { recycleAtShare, refuseAtShare } from '../base/limits.ts';
import type { LogPosition } from '../base/log-access.ts';
import type { LogStreamId, Lsn } from '../base/scalars.ts';
import { blockIdOf, blockStart } from '../codec/block-header.ts';
import type { Logger } from '../platform/logger.ts';
import { writeRoomBytes } from './limits.ts';
import type { LogFiles } from './log-files.ts';
import { LogHolds } from './log-holds.ts';

export interface LogRoomOptions {
  readonly stream: LogStreamId;
  readonly files: LogFiles;
  /** The log's disk quota, which may change while the stream is open. */
  readonly limits: { readonly diskBytesMax: number };
  /** Returns the log's current positions. */
  readonly now: () => { readonly base: LogPosition; readonly committed: LogPosition; readonly maxLsn: Lsn };
  readonly onFailed: (error: unknown) => void;
  readonly logger: Logger;
}

export class LogRoom {
  readonly holds = new LogHolds(() => this.recycle());
  readonly #options: LogRoomOptions;
  /** The pass that is running. */
  #pass: Promise<void> | null = null;
  #neededFrom = 0;
  #isClosed = false;

  constructor(options: LogRoomOptions) {
    this.#options = options;
  }

  /** Throws OBS_LOG_DISK_FULL if a log that ends at `maxLsn` must not take `bytes` more. */
  mustHave(bytes: number, maxLsn: number): void {
    if (this.#hasRoom(bytes, maxLsn)) return;
    // Ordinary recycling would never make room for a write that is this large.
    this.recycle(bytes > (refuseAtShare - recycleAtShare) * this.#bytesMax);
    throw new ObError('OBS_LOG_DISK_FULL', {
      stream: this.#options.stream,
      why: this.#why(maxLsn + bytes),
      holders: this.#holders(),
    });
  }

  /** Explains why a log that ends at `maxLsn` refuses writes, or returns null. It has no side effects. */
  problem(maxLsn: number): string | null {
    if (this.#hasRoom(writeRoomBytes, maxLsn)) return null;
    return `${this.#why(maxLsn)}; the log is retained for: ${this.#holders()}`;
  }

  /**
   * Call when more log may have become recyclable. Does nothing while a pass is running.
   * @param isDiskShort recycles all that it can, however little of its quota the log uses
   */
  recycle(isDiskShort = false): void {
    if (this.#pass !== null || this.#isClosed) return;
    this.#pass = this.#removeBlocks(isDiskShort).then(
      () => {
        this.#pass = null;
      },
      (error: unknown) => this.#options.onFailed(error),
    );
  }

  /** No reader without a hold needs the log below `lsn`. Resolves when the pass has ended. */
  async recycleBelow(lsn: Lsn): Promise<void> {
    this.#neededFrom = Math.max(this.#neededFrom, lsn);
    await this.#pass;
    this.recycle();
    await this.#pass;
  }

  /** Stops recycling. */
  close(): void {
    this.#isClosed = true;
  }

  #hasRoom(bytes: number, maxLsn: number): boolean {
    const { files } = this.#options;
    return maxLsn - files.begin + bytes <= refuseAtShare * this.#bytesMax && !files.isFull;
  }

  #why(end: number): string {
    const { files } = this.#options;
    if (files.isFull) return 'the file system has no free space';
    return `${end - files.begin} of ${this.#bytesMax} bytes are used`;
  }

  #holders(): string {
    const { base } = this.#options.now();
    const holders = this.holds.below(base.lsn);
    return holders.length > 0 ? holders.join(', ') : `the next checkpoint (LSN ${base.lsn})`;
  }

  get #bytesMax(): number {
    return Math.max(this.#options.limits.diskBytesMax, 4 * this.#options.files.blockBytes);
  }

  async #removeBlocks(isDiskShort: boolean): Promise<void> {
    const { files, logger, now } = this.#options;
    for (;;) {
      const { base, committed, maxLsn } = now();
      const { begin, blockBytes } = files;
      const end = blockStart(blockIdOf(begin, blockBytes) + 1, blockBytes);
      const isNeeded = end > this.holds.lowest(base.lsn) || end >= committed.lsn;
      const isShort = isDiskShort || files.isFull;
      const isUnread = end <= this.#neededFrom;
      const isEnough = !isShort && !isUnread && maxLsn - begin <= recycleAtShare * this.#bytesMax;
      if (isNeeded || isEnough || this.#isClosed) return;
      const blockId = await files.removeFirst();
      logger[isUnread ? 'debug' : 'info']({ blockId, beginLsn: end }, 'a block was recycled');
    }
  }
}
