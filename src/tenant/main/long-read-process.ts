/** Entry point of a process that runs potentially unbounded reads. It ends if one takes too much memory. */
import { watchMemory, WorkCounter, yieldMemoryFirst } from '../../platform/memory-cap.ts';
import { workInThread } from '../../platform/process.ts';

const work = new WorkCounter();
yieldMemoryFirst();
workInThread('./long-read-thread', import.meta.url, work);
await watchMemory(work);
process.kill(process.pid, 'SIGKILL');
