/**
 * Ends a child process whose work takes too much memory, before its server lacks any. The cap applies to the
 * growth during one piece of work, because a child may rightly hold the caches of thousands of databases.
 * SQLite's own heap limit has no effect in this build, which keeps no memory statistics.
 */
import { writeFileSync } from 'node:fs';
import { memoryShares } from '../base/limits.ts';
import { bytesText } from '../base/quantities.ts';
import type { Usage } from '../base/resource-plan.ts';
import { memoryUsage } from './resource-gauge.ts';

/** How often the watch looks for work that lasts, and how often it then measures. */
const lookMs = 100;
const measureMs = 25;
/** Measuring costs more than looking, so growth counts from a measurement up to this many looks old. */
const looksPerBaseline = 10;
/** Work that has taken less is never ended, since the shortage has another cause. */
const growthBytesMin = 64 * 2 ** 20;

/** What one piece of work may take on a server with that memory limit. */
const memoryGrowthMax = (limitBytes: number): number => Math.min(2 ** 30, limitBytes / 2);

/** Returns why work that has grown its process by that much must end, or null. */
export function memoryExcess(grownBytes: number, measure: () => Usage): string | null {
  if (grownBytes < growthBytesMin) return null;
  const { used, limit } = measure();
  const bytesMax = memoryGrowthMax(limit);
  if (grownBytes > bytesMax) return `it took more than ${bytesText(bytesMax)} of memory`;
  return used > limit * memoryShares.critical
    ? `it took ${bytesText(grownBytes)} of memory, and the server had no more of its ${bytesText(limit)}`
    : null;
}

/** Counts the beginnings and ends of work, in memory that the working thread and the watching one share. */
export class WorkCounter {
  readonly memory: SharedArrayBuffer;
  readonly #count: Int32Array;

  constructor(memory = new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)) {
    this.memory = memory;
    this.#count = new Int32Array(memory);
  }

  begin(): void {
    Atomics.add(this.#count, 0, 1);
    Atomics.notify(this.#count, 0);
  }

  end(): void {
    Atomics.add(this.#count, 0, 1);
  }

  /** Odd during work. */
  get count(): number {
    return Atomics.load(this.#count, 0);
  }

  async whenChanged(count: number): Promise<void> {
    await Atomics.waitAsync(this.#count, 0, count).value;
  }
}

/** Resolves with the reason when the process must end. While there is no work, it sets no timer. */
export function watchMemory(work: WorkCounter): Promise<string> {
  const { promise, resolve } = Promise.withResolvers<string>();
  let [seen, looks, baseline] = [0, 0, 0];
  const look = (): void => {
    const { count } = work;
    if (count !== seen) {
      seen = count;
      if (looks++ % looksPerBaseline === 0) baseline = residentBytes() ?? baseline;
      timer.refresh();
    } else if (count % 2 === 0) {
      looks = 0;
      void work.whenChanged(count).then(look);
    } else {
      const excess = memoryExcess((residentBytes() ?? baseline) - baseline, memoryUsage);
      if (excess !== null && work.count === count) return resolve(excess);
      // What this work keeps must not count for the next.
      looks = 0;
      setTimeout(look, measureMs);
    }
  };
  // A new timer and promise for each look would double what the watch costs a lightly loaded worker.
  const timer = setTimeout(look, lookMs);
  return promise;
}

/** It ends a process at once, as SIGKILL does, and tells the parent why. */
export const memoryCapSignal = 'SIGUSR2';

/** Ends this child process when the work that is counted takes too much memory. */
export function capMemory(): WorkCounter {
  const work = new WorkCounter();
  yieldMemoryFirst();
  void watchMemory(work).then(() => process.kill(process.pid, memoryCapSignal));
  return work;
}

function residentBytes(): number | undefined {
  try {
    return process.memoryUsage.rss();
  } catch {
    // It needs a file descriptor.
    return undefined;
  }
}

/** When the machine runs out of memory, Linux should end this process and not the server. */
export function yieldMemoryFirst(): void {
  try {
    writeFileSync('/proc/self/oom_score_adj', '1000');
  } catch {
    // Other systems have no such setting.
  }
}
