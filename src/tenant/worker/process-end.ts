/**
 * How a worker process ends. Its thread must never end first: that would close its connections in any order,
 * and SQLite copies the WAL into the file when a writer closes last. The WAL may have commits that the log
 * lacks, and a copy that is interrupted looks like damage.
 */
import { writeSync } from 'node:fs';
import { endOfError, type WorkerEnd } from '../worker-start.ts';

/** At its heap's limit a thread would end. The memory cap or the kernel ends the process instead. */
export const unlimitedHeap = { maxOldGenerationSizeMb: 2 ** 20 };

/** Writes the reason to standard output, for `main/worker-link.ts`. */
export function endProcess(reason?: WorkerEnd): void {
  try {
    if (reason !== undefined) writeSync(1, JSON.stringify(reason));
  } finally {
    process.kill(process.pid, 'SIGKILL');
  }
}

/** Call in the thread, before it opens a database. */
export function endProcessWithThread(): void {
  process.on('uncaughtException', error => endProcess(endOfError(error)));
  process.on('exit', () => endProcess());
}
