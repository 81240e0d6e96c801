/** An exclusive file lock, taken through SQLite, that the kernel releases however the process exits. */
import Database from 'better-sqlite3';
import { requireSupportedPlatform } from '../process/platform-check.ts';

export interface DirectoryLock {
  close(): void;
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
