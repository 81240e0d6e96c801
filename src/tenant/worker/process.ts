/**
 * Entry point of a worker process. A thread runs SQLite (`thread.ts`), because a statement may never return.
 * This one only ends the process: when the server is gone, when the work takes too much memory, or when the
 * thread cannot start.
 */
import { flushCompileCache } from 'node:module';
import { watchMemory, WorkCounter, yieldMemoryFirst } from '../../platform/memory-cap.ts';
import { startOnlyThread } from '../../platform/thread.ts';
import { endOfError, unlimitedHeap, type WorkerStart } from '../worker-start.ts';
import { endProcess } from './process-end.ts';

// A terminal or a service manager signals all of a server's processes. It needs this one to stop in order.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const) process.on(signal, () => {});

const work = new WorkCounter();
const workerData: WorkerStart = { kind: 'process', work: work.memory, lockPath: process.argv[2] };
const thread = startOnlyThread('./thread', import.meta.url, { workerData, resourceLimits: unlimitedHeap });
thread.on('error', error => endProcess(endOfError(error)));
process.stdin
  .on('error', () => endProcess())
  .on('close', () => endProcess())
  .resume();
yieldMemoryFirst();
flushCompileCache();
endProcess({ cause: 'memory', why: await watchMemory(work) });
