/**
 * Limits how much one transaction can grow its database, so that a runaway statement does not fill the disk
 * of all tenants. A large commit needs room for its new pages about three times: in a temporary file, in the
 * log and in the database file. SQLite's `max_page_count` enforces the limit (`size-limit.ts`).
 *
 * Overwritten pages take space in the WAL only, so a statement with interrupt checks also watches the disk.
 */
import { statfsSync } from 'node:fs';
import { ObError } from '../../base/errors.ts';
import { bytesText } from '../../base/quantities.ts';
import { watchStatement } from '../isolation/interrupt-check.ts';
import { writerCacheKibibytesMax } from '../limits.ts';
import type { DatabaseFiles } from '../pages/database-files.ts';
import {
  freeDiskKeepMs,
  growthBytesMin,
  growthDiskShare,
  growthStepBytes,
  shortDiskBytes,
  shortDiskWalSpareBytesMax,
  smallDiskGrowthBytesMax,
  smallDiskGrowthShare,
  unreservedFloorBytes,
  walSpareBytesMax,
  watchedWalBytes,
  watchIntervalMs,
} from '../space/limits.ts';

export function freeDiskBytes(path: string): number {
  const { bavail, bsize } = statfsSync(path);
  return bavail * bsize;
}

/** The write itself reports a disk that has failed. */
function freeOrUnlimitedBytes(path: string): number {
  try {
    return freeDiskBytes(path);
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

/** Throws OBS_TENANT_NO_ROOM unless a transaction without a reservation may write `bytes` more. */
export function refuseWithoutRoom(path: string, bytes: number): void {
  const free = freeOrUnlimitedBytes(path);
  if (free - bytes >= unreservedFloorBytes) return;
  const why = `${bytesText(free)} are free, and it would leave less than ${bytesText(unreservedFloorBytes)}`;
  throw new ObError('OBS_TENANT_NO_ROOM', { why });
}

/** True if a `-wal` file with so much unused space should be truncated. */
export const isWorthShrinking = (path: string, spareBytes: number): boolean =>
  spareBytes > walSpareBytesMax ||
  (spareBytes > shortDiskWalSpareBytesMax && freeOrUnlimitedBytes(path) < shortDiskBytes);

export class TransactionLimit {
  readonly #files: DatabaseFiles;
  readonly #databasePages: () => number;
  #growthBytes = growthBytesMin;
  #measuredMs = Number.NEGATIVE_INFINITY;
  /** The size of the WAL when the running statement last looked at the disk, or first at the WAL. */
  #watchedBytes: number | undefined;
  #watchedMs = 0;

  /** `databasePages` returns the size before the running transaction. */
  constructor(files: DatabaseFiles, databasePages: () => number) {
    this.#files = files;
    this.#databasePages = databasePages;
  }

  /** The database must not grow beyond this. It moves in steps, so that it seldom has to be set again. */
  get databaseBytesMax(): number {
    const bytes = this.#databasePages() * this.#files.pageBytes + this.growthBytes;
    return Math.ceil(bytes / growthStepBytes) * growthStepBytes;
  }

  get growthBytes(): number {
    const now = performance.now();
    if (now - this.#measuredMs < freeDiskKeepMs) return this.#growthBytes;
    this.#measuredMs = now;
    const free = freeOrUnlimitedBytes(this.#files.path);
    const onSmallDisk = Math.min(smallDiskGrowthBytesMax, free * smallDiskGrowthShare);
    this.#growthBytes = Math.max(growthBytesMin, onSmallDisk, free * growthDiskShare);
    return this.#growthBytes;
  }

  /** Call before each statement on the writer. */
  watch(): void {
    this.#watchedBytes = undefined;
    watchStatement(this.#check);
  }

  readonly #check = (now: number): void => {
    if (now - this.#watchedMs < watchIntervalMs) return;
    this.#watchedMs = now;
    const walBytes = this.#files.walFileFrames() * this.#files.frameBytes;
    this.#watchedBytes ??= walBytes;
    if (walBytes - this.#watchedBytes < watchedWalBytes) return;
    this.#watchedBytes = walBytes;
    refuseWithoutRoom(this.#files.path, watchedWalBytes);
  };

  /** False if SQLITE_FULL must have another cause, such as an exhausted AUTOINCREMENT counter. */
  get mayBeReached(): boolean {
    const spilledBytes = this.#files.walFileFrames() * this.#files.pageBytes;
    return spilledBytes + writerCacheKibibytesMax * 1_024 >= this.#growthBytes;
  }

  error(): ObError {
    const why = `it writes more than ${bytesText(this.#growthBytes)}, the most that the free space allows`;
    return new ObError('OBS_TENANT_NO_ROOM', { why });
  }
}
