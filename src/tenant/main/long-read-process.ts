/** Entry point of a process that runs potentially unbounded reads. It ends if one takes too much memory. */
import { capMemory } from '../../platform/memory-cap.ts';
import { workInThread } from '../../platform/process.ts';

workInThread('./long-read-thread', import.meta.url, capMemory());
