/** Entry point of the process of one columnstore. */
import { yieldMemoryFirst } from '../../platform/memory-cap.ts';
import { workInThread } from '../../platform/process.ts';

yieldMemoryFirst();
workInThread('./thread', import.meta.url);
