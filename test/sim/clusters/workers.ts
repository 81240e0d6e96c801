/**
 * The worlds of a process use one SQLite thread after each other, because starting and warming one up costs
 * as much as a short run.
 */
import { startWorkerThread } from '../../../src/tenant/main/worker-link.ts';
import { WorkerPool } from '../../../src/tenant/main/worker-pool.ts';

/** A spare thread keeps the process alive, so it ends when no world has come for this long. */
const spareMs = 1_500;

interface Thread {
  readonly pool: WorkerPool;
  onFatal: (error: unknown) => void;
  timer?: NodeJS.Timeout;
}

const spares = new Set<Thread>();

export function borrowWorkers(onFatal: Thread['onFatal']): { pool: WorkerPool; release(): Promise<void> } {
  let hasFailed = false;
  const [spare] = spares;
  const thread: Thread = spare ?? {
    pool: new WorkerPool({
      workers: 1,
      startWorker: startWorkerThread,
      onFatal: error => thread.onFatal(error),
    }),
    onFatal,
  };
  spares.delete(thread);
  clearTimeout(thread.timer);
  thread.onFatal = error => {
    hasFailed = true;
    onFatal(error);
  };
  const close = (): Promise<void> => {
    spares.delete(thread);
    return thread.pool.close();
  };
  return {
    pool: thread.pool,
    async release() {
      if (hasFailed || thread.pool.tenants > 0) return close();
      spares.add(thread);
      thread.timer = setTimeout(() => void close(), spareMs);
    },
  };
}
