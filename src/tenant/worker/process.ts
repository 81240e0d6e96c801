/**
 * Entry point of a worker process. A thread runs SQLite (`thread.ts`), because a statement may never return.
 * This one only ends the process: when the server is gone, when the work takes too much memory, or when the
 * thread fails. It writes the reason to standard output, for `main/worker-link.ts`.
 */
import { writeSync } from 'node:fs';
import { flushCompileCache } from 'node:module';
import { watchMemory, WorkCounter, yieldMemoryFirst } from '../../platform/memory-cap.ts';
import { startOnlyThread } from '../../platform/thread.ts';
import { endOfError, type WorkerEnd, type WorkerStart } from '../worker-start.ts';

// A terminal or a service manager signals all of a server's processes. It needs this one to stop in order.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const) process.on(signal, () => {});

function end(reason?: WorkerEnd): void {
  try {
    if (reason !== undefined) writeSync(1, JSON.stringify(reason));
  } finally {
    // `exit` would wait for the thread, which may be in the middle of a statement.
    process.kill(process.pid, 'SIGKILL');
  }
}

const work = new WorkCounter();
const workerData: WorkerStart = { kind: 'process', work: work.memory, lockPath: process.argv[2] };
startOnlyThread('./thread', import.meta.url, { workerData }).on('error', error => end(endOfError(error)));
process.stdin
  .on('error', () => end())
  .on('close', () => end())
  .resume();
yieldMemoryFirst();
flushCompileCache();
end({ cause: 'memory', why: await watchMemory(work) });
