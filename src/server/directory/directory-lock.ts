/** An exclusive file lock, taken through SQLite, that the kernel releases however the process exits. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import type { MonoMs } from '../../base/scalars.ts';
import type { Clock } from '../../platform/clock.ts';
import { requireSupportedPlatform } from '../process/platform-check.ts';

export const serverLockName = 'server.lock';

export interface DirectoryLock {
  close(): void;
}

export interface EarlyLock extends DirectoryLock {
  /** No other server has run in the directory since then. */
  readonly since: MonoMs;
}

/**
 * Locks a data directory that a server has used before, so that the silence after a restart (E4) passes while
 * the program loads. Returns undefined on any failure: opening the directory tries again, and reports it.
 */
export function lockEarly(directory: string, clock: Clock): EarlyLock | undefined {
  const path = join(directory, serverLockName);
  try {
    const lock = existsSync(path) ? takeLock(path) : null;
    return lock === null ? undefined : { since: clock.now(), close: () => lock.close() };
  } catch {
    return undefined;
  }
}

/**
 * Returns null if another process holds the lock. Throws OBS_SERVER_PLATFORM, or the system error if the file
 * cannot be opened.
 */
export function takeLock(path: string): DirectoryLock | null {
  // This is every program's first use of SQLite.
  requireSupportedPlatform();
  const lock = new Database(path, { timeout: 0 });
  try {
    lock.pragma('locking_mode = EXCLUSIVE');
    lock.exec('BEGIN EXCLUSIVE');
    return lock;
  } catch (error) {
    lock.close();
    if ((error as { code?: string }).code === 'SQLITE_BUSY') return null;
    throw error;
  }
}
