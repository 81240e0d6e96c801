/**
 * Limits how much one transaction can grow its database, so that a runaway statement does not fill the disk
 * of all tenants. A large commit needs room for its new pages about three times: in a temporary file, in the
 * log and in the database file. SQLite's `max_page_count` enforces the limit (`size-limit.ts`).
 */
import { statfsSync } from 'node:fs';
import { ObError } from '../../base/errors.ts';
import { bytesText } from '../../base/quantities.ts';
import { freeDiskKeepMs, growthDiskShare, growthStepBytes, writerCacheKibibytesMax } from '../limits.ts';
import type { DatabaseFiles } from '../pages/database-files.ts';

export function freeDiskBytes(path: string): number {
  const { bavail, bsize } = statfsSync(path);
  return bavail * bsize;
}

export class TransactionLimit {
  readonly #files: DatabaseFiles;
  readonly #databasePages: () => number;
  #growthBytes = growthStepBytes;
  #measuredMs = Number.NEGATIVE_INFINITY;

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
    try {
      this.#growthBytes = Math.max(growthStepBytes, freeDiskBytes(this.#files.path) * growthDiskShare);
    } catch {
      // The write itself reports a disk that has failed.
    }
    return this.#growthBytes;
  }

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
