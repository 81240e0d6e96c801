/**
 * The block files of one log stream: maps LSNs to files and writes them durably.
 *
 * A block is created when the log reaches it, and is zero-filled ahead in growing steps, so that a log write
 * changes no file metadata and an idle stream uses little disk. A block file exists only after all earlier
 * log is durable; the scanner relies on that. A write never crosses a block boundary. Disk-full errors occur
 * before the log is touched (when creating or zero-filling a block), and are retried unless the log is closed
 * or replaced. Any other failed write or rewrite is fatal for the owner, and so is any failed flush, whatever
 * the cause.
 *
 * Writes run in the thread pool, because on the event loop a stalled disk would stop leases, and in a worker
 * a long statement would. Several writes in flight, or `O_DIRECT`, gain under 5 %; recovery relies on one
 * write, and readers on the page cache. Tenants share no journal: its damage would affect all of them, and
 * even without recovery, one commits only 1.5 times as often before CPU time is the limit.
 *
 * Must never: touch a file after it is closed, leave log after a truncation point, or write log into a block
 * whose header is invalid or not durable.
 */
import { assert } from '../base/assert.ts';
import { ObError } from '../base/errors.ts';
import type { LogPosition } from '../base/log-access.ts';
import { type LogStreamId, type Lsn, lsn } from '../base/scalars.ts';
import {
  blockFileName,
  blockHeaderBytes,
  blockIdOf,
  blockIdOfFileName,
  blockStart,
  decodeBlockHeader,
  encodeBlockHeader,
  positionInBlock,
} from '../codec/block-header.ts';
import { isProblem } from '../codec/clog.ts';
import { type Clock, Sleepers } from '../platform/clock.ts';
import { codeOf, type Disk, type DiskFile } from '../platform/disk.ts';
import type { Logger } from '../platform/logger.ts';
import {
  blockReadBytes,
  diskFullRetryMs,
  zeroFillBytesMax,
  zeroFillBytesMin,
  zeroFillLargeBytes,
} from './limits.ts';
import { isReadable, readAround, writeOver } from './lost-sectors.ts';

/** Shared and never written, so it takes no memory. */
const zeroFill = new Uint8Array(zeroFillBytesMax);

export interface BlockStoreOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly directory: string;
  readonly stream: LogStreamId;
  readonly incarnation: string;
  readonly blockBytes: number;
  readonly logger: Logger;
}

/** A write found no space while the log was being replaced, and was abandoned. */
export class WriteGivenUp extends Error {}

interface WriteBlock {
  readonly blockId: number;
  readonly file: DiskFile;
  /** The file is allocated up to this position, and is zero after the log. */
  filledTo: number;
  step: number;
}

export class BlockStore {
  readonly #options: BlockStoreOptions;
  #writing: WriteBlock | undefined;
  /** The block that was being written when its file was released. Its header is known to be durable. */
  #released: Omit<WriteBlock, 'file'> | undefined;
  #releasing: Promise<void> | undefined;
  /** The zero-fill in progress. */
  #filling: Promise<void> | undefined;
  /** The error that stops all further writes. */
  #fillError: unknown;
  #isFull = false;
  /** Called when a write begins to wait for space. */
  onFull: (() => void) | undefined;
  /** What a write does when it finds no space. */
  #whenFull: 'wait' | 'fail' | 'give up' = 'wait';
  readonly #waitingForSpace = new Sleepers();
  #appending: Promise<void> | undefined;
  #isClosed = false;

  constructor(options: BlockStoreOptions) {
    this.#options = options;
  }

  get blockBytes(): number {
    return this.#options.blockBytes;
  }

  /** True while a write waits for disk space. */
  get isFull(): boolean {
    return this.#isFull;
  }

  path(blockId: number): string {
    return `${this.#options.directory}/${blockFileName(blockId)}`;
  }

  /** Ids of the blocks on disk, ascending. */
  async list(): Promise<number[]> {
    const names = await this.#options.disk.list(this.#options.directory);
    return names.map(blockIdOfFileName).filter(id => id !== undefined);
  }

  /** Makes a full disk an ordinary error from now on, including for a write that is already waiting. */
  endWaiting(): void {
    this.#whenFull = 'fail';
    this.#waitingForSpace.wake();
  }

  /**
   * Until `waitAgain`, a write that finds no space throws `WriteGivenUp`. Used while the log is being
   * replaced.
   */
  giveUpWaiting(): void {
    if (this.#whenFull === 'wait') this.#whenFull = 'give up';
    this.#waitingForSpace.wake();
  }

  /** The log is not being replaced any more. */
  waitAgain(): void {
    if (this.#whenFull === 'give up') this.#whenFull = 'wait';
  }

  /** Makes the groups durable; they start at `start` and stay inside one block. One at a time. */
  append(start: LogPosition, parts: readonly Uint8Array[]): Promise<void> {
    this.#appending = this.#append(start, parts);
    return this.#appending;
  }

  async #append(start: LogPosition, parts: readonly Uint8Array[]): Promise<void> {
    const { blockBytes } = this.#options;
    if (this.#fillError !== undefined) throw this.#fillError;
    const blockId = blockIdOf(start.lsn, blockBytes);
    if (this.#writing?.blockId !== blockId) await this.#whileFull(() => this.#openForWriting(blockId, start));
    const block = this.#writing;
    assert(block !== undefined && block.blockId === blockId, 'the block to write is open');
    const position = positionInBlock(start.lsn, blockBytes);
    const end = position + parts.reduce((sum, part) => sum + part.length, 0);
    assert(end <= blockBytes, 'a log write stays inside its block');
    if (end > block.filledTo) {
      if (this.#filling !== undefined) await this.#filling;
      if (end > block.filledTo) await this.#whileFull(() => this.#fill(block, end));
    }
    await block.file.writeDurable(position, parts);
    const aheadMin = Math.min(block.step / 2, block.filledTo / 4);
    if (block.filledTo - end < aheadMin && block.filledTo < blockBytes) this.#fillAhead(block);
  }

  /**
   * Closes the open file until the next write. Not during an `append`. False: it is being zero-filled, and
   * stays open.
   */
  release(): boolean {
    if (this.#filling !== undefined) return false;
    if (this.#writing === undefined) return true;
    const { file, ...block } = this.#writing;
    this.#writing = undefined;
    this.#released = block;
    // All that was written to it is durable, so a failure loses nothing.
    this.#releasing = file.close().catch(() => {});
    return true;
  }

  /** Log bytes [from, from + length) of one block; short where its file ends. */
  async read(from: Lsn, length: number, into?: Uint8Array): Promise<Uint8Array> {
    const blockId = blockIdOf(from, this.blockBytes);
    const position = positionInBlock(from, this.blockBytes);
    return this.readFile(blockId, position, Math.min(length, this.blockBytes - position), into);
  }

  /** Reads bytes of a block's file. Unreadable sectors are returned as damaged data. */
  async readFile(blockId: number, position: number, length: number, into?: Uint8Array): Promise<Uint8Array> {
    const file = await this.#options.disk.open(this.path(blockId), { create: false });
    try {
      return await readAround(file, position, length, into);
    } finally {
      await file.close();
    }
  }

  /** Returns false if any of these log bytes, which lie in one block, are in an unreadable sector. */
  async isReadable(from: Lsn, length: number): Promise<boolean> {
    const path = this.path(blockIdOf(from, this.blockBytes));
    const file = await this.#options.disk.open(path, { create: false });
    try {
      return await isReadable(file, positionInBlock(from, this.blockBytes), length);
    } finally {
      await file.close();
    }
  }

  /**
   * Syncs the blocks between `from` and `end`. A killed process may have repaired any of them without
   * flushing it.
   */
  async sync(from: Lsn, end: Lsn): Promise<void> {
    const oldest = blockIdOf(from, this.blockBytes);
    for (const blockId of await this.list()) {
      if (blockId < oldest || blockStart(blockId, this.blockBytes) > end) continue;
      const file = await this.#options.disk.open(this.path(blockId), { create: false });
      try {
        await file.sync();
      } finally {
        await file.close();
      }
    }
  }

  /** Whether there is a file for the block that holds `at`. */
  async has(at: Lsn): Promise<boolean> {
    return (await this.list()).includes(blockIdOf(at, this.blockBytes));
  }

  async fileBytes(blockId: number): Promise<number> {
    const file = await this.#options.disk.open(this.path(blockId), { create: false });
    try {
      return await file.size();
    } finally {
      await file.close();
    }
  }

  /**
   * Removes all log from `to` on. Later blocks are removed first, so that a crash leaves a shorter log and
   * never a hole.
   * @param isHeaderLost the block that holds `to` has no valid header, and nothing before `to` in it is
   * needed
   */
  async truncate(to: LogPosition, isHeaderLost = false): Promise<void> {
    await this.#closeWriting();
    const blocks = await this.list();
    for (const blockId of blocks.toReversed()) {
      const isBehind = blockStart(blockId, this.blockBytes) >= to.lsn;
      const holdsCut = blockId === blockIdOf(to.lsn, this.blockBytes);
      // The first block of the log stays, even if it is empty.
      if (isBehind && !(holdsCut && blockId === blocks[0]))
        await this.#options.disk.remove(this.path(blockId));
      else if (holdsCut) {
        await this.#erase(blockId, to.lsn);
        if (isHeaderLost) await this.#writeHeader(blockId, to);
      }
    }
  }

  async #writeHeader(blockId: number, start: LogPosition): Promise<void> {
    const { stream, incarnation, blockBytes } = this.#options;
    const file = await this.#options.disk.open(this.path(blockId), { create: false });
    try {
      await file.writeDurable(0, [encodeBlockHeader({ stream, incarnation, blockId, blockBytes, start })]);
    } finally {
      await file.close();
    }
  }

  /**
   * Overwrites the block after `from` with zeros, so that it can never be read as log again.
   * @param bytesMax the caller knows that nothing lies further than this
   */
  async eraseBehind(from: Lsn, bytesMax?: number): Promise<void> {
    await this.#closeWriting();
    await this.#erase(blockIdOf(from, this.blockBytes), from, bytesMax);
  }

  /** Rewrites existing groups that end at `end` and lie in one block. */
  async rewrite(end: Lsn, parts: readonly Uint8Array[]): Promise<void> {
    const start = lsn(end - parts.reduce((sum, part) => sum + part.length, 0));
    if (start === end) return;
    const path = this.path(blockIdOf(start, this.blockBytes));
    const file = await this.#options.disk.open(path, { create: false });
    try {
      await file.writeDurable(positionInBlock(start, this.blockBytes), parts);
    } finally {
      await file.close();
    }
  }

  /**
   * Durably restores damaged log: whole groups that begin at `start`, inside one block. A failure is fatal
   * for the owner. The page cache may then show the log as repaired, but the evidence of the damage stays and
   * is found again. A full disk is not waited for, since the log is no worse than before and the reader
   * retries.
   * @param withHeader the block has no valid header, and its log begins here
   * @param quietTo concurrent writes go only after this LSN
   */
  async restore(
    start: LogPosition,
    bytes: Uint8Array,
    withHeader: boolean,
    quietTo = blockStart(blockIdOf(start.lsn, this.blockBytes) + 1, this.blockBytes),
  ): Promise<void> {
    const { disk, stream, incarnation, blockBytes } = this.#options;
    const blockId = blockIdOf(start.lsn, blockBytes);
    assert(
      blockIdOf(lsn(start.lsn + bytes.length - 1), blockBytes) === blockId,
      'restored log lies in one block',
    );
    const file = await disk.open(this.path(blockId), { create: withHeader });
    try {
      if (withHeader)
        await file.writeDurable(0, [encodeBlockHeader({ stream, incarnation, blockId, blockBytes, start })]);
      const position = positionInBlock(start.lsn, blockBytes);
      await writeOver(file, position, bytes, position + (quietTo - start.lsn));
    } finally {
      await file.close();
    }
  }

  /** Removes all blocks, from the last one on, so that a crash in between leaves no hole. */
  async removeAll(): Promise<void> {
    await this.#closeWriting();
    for (const blockId of (await this.list()).toReversed()) await this.remove(blockId);
  }

  /** Removes a whole block from disk. */
  async remove(blockId: number): Promise<void> {
    assert(this.#writing?.blockId !== blockId, 'the block being written stays');
    await this.#options.disk.remove(this.path(blockId));
  }

  /** Resolves when no write is in progress. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.endWaiting();
    // The caller of the append receives its outcome.
    await this.#appending?.catch(() => {});
    await this.#closeWriting();
  }

  async #erase(blockId: number, from: Lsn, bytesMax = Infinity): Promise<void> {
    const file = await this.#options.disk.open(this.path(blockId), { create: false });
    try {
      const position = positionInBlock(from, this.blockBytes);
      const end = Math.min(await file.size(), position + bytesMax);
      const zeros = new Uint8Array(Math.min(blockReadBytes, Math.max(0, end - position)));
      for (let at = position; at < end; at += zeros.length)
        await writeOver(file, at, zeros.subarray(0, Math.min(zeros.length, end - at)), this.blockBytes);
    } finally {
      await file.close();
    }
  }

  async #openForWriting(blockId: number, start: LogPosition): Promise<void> {
    const { disk, stream, incarnation, blockBytes } = this.#options;
    const released = this.#released;
    await this.#closeWriting();
    if (released?.blockId === blockId) {
      this.#writing = { ...released, file: await disk.open(this.path(blockId), { create: false }) };
      return;
    }
    const file = await disk.open(this.path(blockId), { create: true });
    try {
      const bytes = await file.size();
      const isNew = positionInBlock(start.lsn, blockBytes) === blockHeaderBytes || bytes < blockHeaderBytes;
      // An existing header is rewritten, because a failed write may have left it only in the page cache.
      const header = isNew
        ? encodeBlockHeader({ stream, incarnation, blockId, blockBytes, start })
        : this.#checked(await file.read(0, blockHeaderBytes), blockId);
      await file.writeDurable(0, [header]);
      const filledTo = Math.max(blockHeaderBytes, bytes);
      this.#writing = { blockId, file, filledTo, step: zeroFillBytesMin };
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /**
   * Validates a block's header. Throws OBS_LOG_CORRUPT, because recovery would miss log written after a bad
   * one.
   */
  #checked(bytes: Uint8Array, blockId: number): Uint8Array {
    const { stream, incarnation, blockBytes } = this.#options;
    const header = decodeBlockHeader(bytes);
    const isOwn =
      !isProblem(header) &&
      header.stream === stream &&
      header.incarnation === incarnation &&
      header.blockId === blockId &&
      header.blockBytes === blockBytes;
    if (isOwn) return bytes;
    const what = isProblem(header) ? header.what : 'the header belongs to another block';
    throw new ObError('OBS_LOG_CORRUPT', { stream, lsn: blockStart(blockId, blockBytes), what });
  }

  #fillAhead(block: WriteBlock): void {
    if (this.#filling !== undefined || this.#isClosed) return;
    this.#filling = this.#fill(block, block.filledTo + 1)
      .catch((error: unknown) => {
        // A full disk is detected again, and waited for, when the space is needed.
        if (!isDiskFull(error)) this.#fillError = error;
      })
      .finally(() => {
        this.#filling = undefined;
      });
  }

  /** Zero-fills the next step of a block, at least up to `needed`. */
  async #fill(block: WriteBlock, needed: number): Promise<void> {
    const { blockBytes } = this.#options;
    const to = Math.min(blockBytes, Math.max(needed, block.filledTo + block.step));
    // The page cache groups the bytes of one write, and walks the whole group for each later small write
    // there. So writes are small, except ahead of a large waiting write, whose flush many round trips would
    // make look slow.
    for (let at = block.filledTo; at < to;) {
      const isLarge = needed - at >= zeroFillLargeBytes;
      const length = Math.min(to - at, isLarge ? Math.min(needed - at, zeroFillBytesMax) : zeroFillBytesMin);
      await block.file.write(at, zeroFill.subarray(0, length));
      at += length;
    }
    try {
      await block.file.sync();
    } catch (error) {
      // The kernel had accepted these bytes, and may have lost more of the file, so this is not a full disk
      // to wait for.
      this.#fillError = error;
      throw error;
    }
    block.filledTo = to;
    block.step = Math.min(block.step * 2, zeroFillBytesMax);
  }

  /** Retries a step that touches no log bytes until the disk has space, or waiting is turned off. */
  async #whileFull(step: () => Promise<void>): Promise<void> {
    const { directory, logger } = this.#options;
    try {
      for (;;) {
        try {
          return await step();
        } catch (error) {
          if (!isDiskFull(error) || error === this.#fillError || this.#whenFull === 'fail') throw error;
          if (this.#whenFull === 'give up') throw new WriteGivenUp();
        }
        if (!this.#isFull) {
          logger.warn({ directory }, 'the disk is full; log writes are waiting for free space');
          this.#isFull = true;
          this.onFull?.();
        }
        await this.#waitingForSpace.sleep(this.#options.clock, diskFullRetryMs);
      }
    } finally {
      if (this.#isFull) logger.info({ directory }, 'log writes are no longer waiting for free space');
      this.#isFull = false;
    }
  }

  async #closeWriting(): Promise<void> {
    if (this.#filling !== undefined) await this.#filling;
    if (this.#releasing !== undefined) await this.#releasing;
    const file = this.#writing?.file;
    this.#writing = undefined;
    this.#released = undefined;
    this.#releasing = undefined;
    if (file !== undefined) await file.close();
  }
}

export const isDiskFull = (error: unknown): boolean =>
  codeOf(error) === 'ENOSPC' || codeOf(error) === 'EDQUOT';
