/** Entry point of the process of one columnstore. */
import { writeFileSync } from 'node:fs';
import { workInThread } from '../../platform/process.ts';

try {
  // When the machine runs out of memory, Linux should end this process and not the server.
  writeFileSync('/proc/self/oom_score_adj', '1000');
} catch {
  // Other systems have no such setting.
}

workInThread('./thread', import.meta.url);
