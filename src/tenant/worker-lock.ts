/**
 * Keeps a server from starting while a worker process of its predecessor still runs. Such a process ends
 * soon after its server, but until then it may write to a database without any lock of SQLite's. Each one
 * holds a shared lock on an empty file in the data directory, and gets no request before it does.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { ObError } from '../base/errors.ts';
import { type Clock, sleep } from '../platform/clock.ts';

const waitMsMax = 10_000;
const retryMs = 10;

export const workerLockPath = (dataDirectory: string): string => join(dataDirectory, 'workers.lock');

/** The lock is released if its connection is collected as garbage. */
const held: Database.Database[] = [];

/** Holds the lock until the process ends. */
export function holdWorkerLock(path: string): void {
  held.push(new Database(path).exec('BEGIN; SELECT count(*) FROM sqlite_schema'));
}

/** Call with the directory locked. Throws OBS_SERVER_WORKERS_REMAIN. */
export async function awaitOldWorkers(dataDirectory: string, clock: Clock): Promise<void> {
  const until = clock.now() + waitMsMax;
  while (isHeld(workerLockPath(dataDirectory))) {
    if (clock.now() >= until)
      throw new ObError('OBS_SERVER_WORKERS_REMAIN', { path: dataDirectory, ms: waitMsMax });
    await sleep(clock, retryMs);
  }
}

function isHeld(path: string): boolean {
  if (!existsSync(path)) return false;
  const lock = new Database(path, { timeout: 0 });
  try {
    // Without a journal file, this works on a full disk too.
    lock.exec('PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE');
    return false;
  } catch (error) {
    if ((error as { code?: string }).code === 'SQLITE_BUSY') return true;
    throw error;
  } finally {
    lock.close();
  }
}
