/**
 * How a worker ends. Its thread must never end before its process: that would close its connections in any
 * order, and SQLite copies the WAL into the file when a writer closes last. The WAL may have commits that the
 * log lacks, and a copy that is interrupted looks like damage.
 */
import { writeSync } from 'node:fs';
import { parentPort } from 'node:worker_threads';
import { endOfError, type WorkerEnd } from '../worker-start.ts';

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

/** The same for a thread of the server. It reports its error, and waits until the server has logged it. */
export function endServerWithThread(): void {
  process.on('uncaughtException', error => {
    parentPort?.postMessage(error instanceof Error ? (error.stack ?? error.message) : String(error));
    Atomics.wait(new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)), 0, 0);
  });
}
