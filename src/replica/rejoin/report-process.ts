/** Entry point of the process that writes the SQL file of `reinstate`, with a cap on its memory. */
import { capMemory } from '../../platform/memory-cap.ts';
import { workInThread } from '../../platform/process.ts';

workInThread('./report-thread', import.meta.url, capMemory());
