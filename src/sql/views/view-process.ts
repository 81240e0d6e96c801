/** Entry point of the process that runs queries over the views. It ends if one takes too much memory. */
import { capMemory } from '../../platform/memory-cap.ts';
import { workInThread } from '../../platform/process.ts';

workInThread('./view-worker', import.meta.url, capMemory());
