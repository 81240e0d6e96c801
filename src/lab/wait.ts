/** Polls for a state of local servers, for a limited time. */
import { setTimeout as sleep } from 'node:timers/promises';

type Condition = () => boolean | Promise<boolean>;

export async function holdsWithin(timeoutMs: number, holds: Condition, pollMs = 20): Promise<boolean> {
  const deadline = performance.now() + timeoutMs;
  while (!(await holds())) {
    if (performance.now() > deadline) return false;
    await sleep(pollMs);
  }
  return true;
}

export async function waitFor(what: string, timeoutMs: number, holds: Condition, pollMs = 20): Promise<void> {
  if (!(await holdsWithin(timeoutMs, holds, pollMs)))
    throw new Error(`timed out after ${timeoutMs} ms waiting for ${what}`);
}
