/** Entry point of a process that runs potentially unbounded reads. */
import { workInThread } from '../../platform/process.ts';

workInThread('./long-read-thread', import.meta.url);
