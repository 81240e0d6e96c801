/**
 * The only data file of an arbiter or an observer: an append-only key-value journal in which the newest value
 * of each key wins. Each batch is durable before anything acts on it. Changes made while a batch is being
 * written share the next write.
 *
 * Each batch is stored twice in a row: {magic u32, sequence u32, payload bytes u32, crc32 u32 over the first
 * 12 header bytes and the payload}, then the payload as JSON. A final batch with no intact copy is a torn
 * write and is truncated; nothing acted on it. If a later batch follows it, durable promises are lost and the
 * journal is rejected (A2); the damage is never skipped. When the disk is full, the batch is retried at the
 * same offset until it succeeds.
 *
 * Must never lose a value that was reported as durable, or repair by guessing.
 */
import { crc32 } from 'node:zlib';
import { AssertionError, assert } from '../../base/assert.ts';
import { ObError } from '../../base/errors.ts';
import { type Clock, Sleepers } from '../../platform/clock.ts';
import { codeOf, type Disk, type DiskFile, isNoRoom } from '../../platform/disk.ts';
import type { Logger } from '../../platform/logger.ts';
import {
  arbiterBatchBytesMax,
  arbiterCompactBytesMin,
  arbiterJournalBytesMax,
  diskFullRetryMs,
} from '../limits.ts';

const headerBytes = 16;
export const journalMagic = 0x4a42_524f;
const copies = 2;
/** The journal is compacted when it is this many times as long as its live values. */
const compactFactor = 4;

/** A key and its value. Null deletes the key. */
type Change = readonly [key: string, value: string | null];

interface Batch {
  readonly sequence: number;
  readonly changes: readonly Change[];
  /** The offset after this copy. */
  readonly end: number;
}

interface Noted {
  readonly change: Change;
  readonly durable: () => void;
}

const owners = {
  arbiter: { damaged: 'OBS_ARBITER_JOURNAL_DAMAGED', failed: 'OBS_ARBITER_DISK_FAILED', work: 'voting' },
  observer: { damaged: 'OBS_OBSERVER_JOURNAL_DAMAGED', failed: 'OBS_OBSERVER_DISK_FAILED', work: 'failover' },
} as const;

export type JournalOwner = keyof typeof owners;

export interface ArbiterJournalOptions {
  /** The program that errors name; by default the arbiter. */
  readonly owner?: JournalOwner;
  readonly disk: Disk;
  readonly path: string;
  /** Used to wait for space on a full disk. If null, a full disk is an ordinary failure. */
  readonly waits: { readonly clock: Clock; readonly logger: Logger } | null;
  /** Called when a write fails. Nothing more is promised, and the process must exit. */
  readonly onFatal: (error: unknown) => void;
}

export interface ArbiterJournalStatus {
  readonly bytes: number;
  /** The size of the live values. */
  readonly liveBytes: number;
  /** The number of durable writes. */
  readonly writes: number;
  /** A write is waiting for disk space. */
  readonly isFull: boolean;
}

export class ArbiterJournal {
  readonly #options: ArbiterJournalOptions;
  readonly #values = new Map<string, string>();
  #file: DiskFile;
  #bytes = 0;
  #liveBytes = 0;
  #sequence = 0;
  #waiting: Noted[] = [];
  #running: Promise<void> = Promise.resolve();
  #isWriting = false;
  #failed = false;
  #writes = 0;
  /** The journal's size when a compaction last found no space. */
  #fullAt = 0;
  #isFull = false;
  #isClosing = false;
  readonly #waitingForSpace = new Sleepers();

  private constructor(options: ArbiterJournalOptions, file: DiskFile) {
    this.#options = options;
    this.#file = file;
  }

  /** Reads the journal, or creates it. Throws the owner's JOURNAL_DAMAGED and DISK_FAILED. */
  static async open(options: ArbiterJournalOptions): Promise<ArbiterJournal> {
    const { disk, path } = options;
    try {
      const bytes = (await disk.readFile(path)) ?? new Uint8Array();
      const journal = new ArbiterJournal(options, await disk.open(path, { create: true }));
      await journal.#recover(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength));
      return journal;
    } catch (error) {
      throw error instanceof ObError ? error : diskFailed(options, 'read', error);
    }
  }

  get path(): string {
    return this.#options.path;
  }

  get(key: string): string | undefined {
    return this.#values.get(key);
  }

  entries(): IterableIterator<[string, string]> {
    return this.#values.entries();
  }

  get status(): ArbiterJournalStatus {
    return {
      bytes: this.#bytes,
      liveBytes: this.#liveBytes,
      writes: this.#writes,
      isFull: this.#isFull,
    };
  }

  /**
   * Stores a value, or deletes it if null. `durable` is called once it is durable, in the order of the calls.
   */
  put(key: string, value: string | null, durable: () => void): void {
    if (this.#failed) return;
    this.#waiting.push({ change: [key, value], durable });
    if (this.#isWriting) return;
    this.#isWriting = true;
    this.#running = this.#run();
  }

  /**
   * Flushes and closes the file. Changes that find no space are dropped; they were never reported as durable.
   */
  async close(): Promise<void> {
    this.#isClosing = true;
    this.#waitingForSpace.wake();
    await this.#running;
    await this.#file.close();
  }

  async #run(): Promise<void> {
    try {
      // The changes of this turn share one write.
      await Promise.resolve();
      await this.#write();
    } catch (error) {
      this.#failed = true;
      this.#options.onFatal(
        error instanceof ObError || error instanceof AssertionError
          ? error
          : diskFailed(this.#options, 'write', error),
      );
    }
  }

  async #write(): Promise<void> {
    while (this.#waiting.length > 0) {
      const noted = this.#takeBatch();
      const batch = encodeBatch(
        this.#sequence + 1,
        noted.map(({ change }) => change),
      );
      if (!(await this.#append(Array<Uint8Array>(copies).fill(batch)))) {
        this.#failed = true;
        return;
      }
      this.#sequence += 1;
      this.#bytes += copies * batch.length;
      this.#writes += 1;
      for (const { change } of noted) this.#apply(change);
      for (const { durable } of noted) durable();
      const least = Math.max(arbiterCompactBytesMin, compactFactor * copies * this.#liveBytes);
      if (this.#bytes > Math.max(least, 2 * this.#fullAt)) await this.#shorten();
    }
    this.#isWriting = false;
  }

  /** Returns false if the journal was closed while it waited for space. */
  async #append(parts: readonly Uint8Array[]): Promise<boolean> {
    const { path, waits, owner = 'arbiter' } = this.#options;
    const { work } = owners[owner];
    for (;;) {
      try {
        await this.#file.writeDurable(this.#bytes, parts);
        if (this.#isFull) waits?.logger.info({ path }, `disk space is available again; ${work} resumes`);
        this.#isFull = false;
        return true;
      } catch (error) {
        if (waits === null || !isNoRoom(error)) throw error;
      }
      // Half a batch would be repaired at the next start, which needs space.
      await this.#file.truncate(this.#bytes);
      if (this.#isClosing) return false;
      if (!this.#isFull)
        waits.logger.error({ path }, `the disk is full; ${work} is suspended until space is freed`);
      this.#isFull = true;
      await this.#waitingForSpace.sleep(waits.clock, diskFullRetryMs);
    }
  }

  /** Takes as many changes as fit in one batch, and at least one. */
  #takeBatch(): readonly Noted[] {
    let bytes = 0;
    let count = 0;
    for (const { change } of this.#waiting) {
      bytes += changeBytes(change);
      if (count > 0 && bytes > arbiterBatchBytesMax) break;
      count += 1;
    }
    return this.#waiting.splice(0, count);
  }

  /** Compacts the journal. Without space it stays as it is, and still has every promise. */
  async #shorten(): Promise<void> {
    try {
      await this.#compact();
      this.#fullAt = 0;
    } catch (error) {
      if (!isNoRoom(error)) throw error;
      // The compacted file may already be in place, so later writes to the open one would be lost.
      const { disk, path } = this.#options;
      if ((await disk.readFile(path))?.length !== this.#bytes) throw error;
      this.#fullAt = this.#bytes;
    }
  }

  /** Replaces the file atomically. The old and the new one have the same values. */
  async #compact(): Promise<void> {
    const { disk, path } = this.#options;
    const parts: Uint8Array[] = [];
    let changes: Change[] = [];
    let bytes = 0;
    let sequence = 0;
    const close = (): void => {
      const batch = encodeBatch((sequence += 1), changes);
      parts.push(...Array<Uint8Array>(copies).fill(batch));
      changes = [];
      bytes = 0;
    };
    for (const change of this.#values) {
      if (bytes > 0 && bytes + changeBytes(change) > arbiterBatchBytesMax) close();
      changes.push(change);
      bytes += changeBytes(change);
    }
    close();
    const whole = Buffer.concat(parts);
    await disk.replaceFile(path, whole);
    await this.#file.close();
    this.#file = await disk.open(path, { create: false });
    this.#bytes = whole.length;
    this.#sequence = sequence;
  }

  #apply([key, value]: Change): void {
    const before = this.#values.get(key);
    if (before !== undefined) this.#liveBytes -= changeBytes([key, before]);
    if (value === null) this.#values.delete(key);
    else {
      this.#values.set(key, value);
      this.#liveBytes += changeBytes([key, value]);
    }
  }

  async #recover(bytes: Buffer): Promise<void> {
    if (bytes.length > arbiterJournalBytesMax)
      throw damaged(this.#options, 0, 'the file exceeds the maximum journal size');
    let isWhole = true;
    let at = 0;
    let last: readonly Uint8Array[] = [];
    while (at < bytes.length) {
      const next = findBatch(bytes, at, this.#sequence + 1);
      if (next === undefined) break;
      if (next.sequence !== this.#sequence + 1)
        throw damaged(
          this.#options,
          at,
          `batch ${this.#sequence + 1} is missing before batch ${next.sequence}`,
        );
      for (const change of next.changes) this.#apply(change);
      this.#sequence = next.sequence;
      const size = next.end - next.start;
      const isFirst = next.start === at;
      // The other copy takes the same space, intact or not. At the very end it may be missing.
      const end = Math.min(isFirst ? next.end + size : next.end, bytes.length);
      isWhole &&= isFirst && isSame(bytes, next.start, next.end, end);
      last = [bytes.subarray(at, at + size), bytes.subarray(at + size, end)];
      at = end;
    }
    this.#bytes = at;
    if (at < bytes.length) await this.#file.truncate(at);
    // What was read may be in the page cache alone, left there by a process that was killed.
    await this.#file.sync();
    if (!isWhole) return this.#compact();
    // The last write may have failed. The kernel reported that only to the old process, and marks the pages
    // clean.
    let from = at - last.reduce((sum, copy) => sum + copy.length, 0);
    for (const copy of last) {
      await this.#file.writeDurable(from, [copy]);
      from += copy.length;
    }
  }
}

const changeBytes = ([key, value]: Change): number => key.length + (value?.length ?? 0) + 8;

function encodeBatch(sequence: number, changes: readonly Change[]): Buffer {
  const payload = Buffer.from(JSON.stringify(changes));
  const batch = Buffer.allocUnsafe(headerBytes + payload.length);
  batch.writeUInt32LE(journalMagic, 0);
  batch.writeUInt32LE(sequence, 4);
  batch.writeUInt32LE(payload.length, 8);
  batch.writeUInt32LE(crc32(payload, crc32(batch.subarray(0, 12))), 12);
  batch.set(payload, headerBytes);
  return batch;
}

/** Finds the first intact copy, at or after `from`, of a batch numbered `sequence` or higher. */
export function findBatch(
  bytes: Buffer,
  from: number,
  sequence: number,
): (Batch & { readonly start: number }) | undefined {
  const mark = Buffer.alloc(4);
  mark.writeUInt32LE(journalMagic);
  for (let at = bytes.indexOf(mark, from); at >= 0; at = bytes.indexOf(mark, at + 1)) {
    const batch = decodeBatch(bytes, at);
    // Copies of the batch before are passed over.
    if (batch !== undefined && batch.sequence >= sequence) return { ...batch, start: at };
  }
  return undefined;
}

export function decodeBatch(bytes: Buffer, at: number): Batch | undefined {
  if (bytes.length - at < headerBytes) return undefined;
  const length = bytes.readUInt32LE(at + 8);
  const end = at + headerBytes + length;
  if (end > bytes.length) return undefined;
  const payload = bytes.subarray(at + headerBytes, end);
  if (crc32(payload, crc32(bytes.subarray(at, at + 12))) !== bytes.readUInt32LE(at + 12)) return undefined;
  const changes = JSON.parse(payload.toString()) as Change[];
  assert(Array.isArray(changes), 'a batch that was written is a list');
  return { sequence: bytes.readUInt32LE(at + 4), changes, end };
}

const isSame = (bytes: Buffer, start: number, end: number, otherEnd: number): boolean =>
  bytes.subarray(start, end).equals(bytes.subarray(end, otherEnd));

const damaged = ({ path, owner = 'arbiter' }: ArbiterJournalOptions, at: number, what: string): ObError =>
  new ObError(owners[owner].damaged, { path, at, what });

const diskFailed = (
  { path, owner = 'arbiter' }: ArbiterJournalOptions,
  what: string,
  cause: unknown,
): ObError => new ObError(owners[owner].failed, { path, what, why: codeOf(cause) ?? String(cause) }, cause);
