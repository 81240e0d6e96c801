/** Reuses worker threads within a test process, because starting one costs more than most tests do. */
import { type Clock, nodeClock } from '../../src/platform/clock.ts';
import { startWorkerThread } from '../../src/tenant/main/worker-link.ts';
import type { WorkerPool } from '../../src/tenant/main/worker-pool.ts';

interface Spare {
  readonly pool: WorkerPool;
  /** The current borrower's list of fatal errors. */
  fatal: Error[];
}

export interface BorrowedPool {
  readonly pool: WorkerPool;
  release(): Promise<void>;
}

/** Null outside a test file, where a spare thread would keep the process alive. */
let spares: Spare[] | null = null;

/** Keeps released pools until vitest ends the process. */
export function keepSparePools(): void {
  spares ??= [];
}

/**
 * Returns a pool of one worker for the caller alone. It is a thread, so it shares the limits that a test gives
 * this process. The caller passes the class, so that the setup of other test files does not load the engine.
 */
export function borrowPool(Pool: typeof WorkerPool, fatal: Error[], clock: Clock = nodeClock): BorrowedPool {
  // A pool's scrub keeps the clock of its first tenant.
  const isReusable = clock === nodeClock;
  const spare: Spare = (isReusable ? spares?.pop() : undefined) ?? {
    pool: new Pool({ workers: 1, startWorker: startWorkerThread, onFatal: error => spare.fatal.push(error) }),
    fatal,
  };
  spare.fatal = fatal;
  let isReleased = false;
  return {
    pool: spare.pool,
    async release() {
      if (isReleased) return;
      isReleased = true;
      if (isReusable && spares !== null && fatal.length === 0 && spare.pool.tenants === 0) spares.push(spare);
      else await spare.pool.close();
    },
  };
}
