/** Entry point of the process that finishes the copy of a template. It ends if that takes too much memory. */
import { capMemory } from '../../platform/memory-cap.ts';
import { workInThread } from '../../platform/process.ts';

workInThread('./template-thread', import.meta.url, capMemory());
