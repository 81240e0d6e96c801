/** Records the requests that the servers of a simulation send to their SQLite workers. */
import { onTestFinished } from 'vitest';
import { WorkerPool } from '../../../src/tenant/main/worker-pool.ts';

export interface WorkerRequest {
  readonly tenant: string;
  readonly kind: string;
  /** The text of a single statement. */
  readonly sql: string | undefined;
}

/** Call before the servers start. Returns a function that gives the requests sent while its `work` ran. */
export function recordWorkerRequests(): (work: () => Promise<unknown>) => Promise<WorkerRequest[]> {
  const { attach } = WorkerPool.prototype;
  let recorded: WorkerRequest[] | undefined;
  WorkerPool.prototype.attach = function (...listeners) {
    const channel = attach.apply(this, listeners);
    let tenant = '';
    return {
      ...channel,
      send(kind, request, settler) {
        tenant = request.tenantName ?? request.database?.tenantName ?? tenant;
        recorded?.push({ tenant, kind, sql: request.statement?.sql });
        channel.send(kind, request, settler);
      },
    };
  };
  onTestFinished(() => void Object.assign(WorkerPool.prototype, { attach }));
  return async work => {
    const requests: WorkerRequest[] = [];
    recorded = requests;
    await work().finally(() => (recorded = undefined));
    return requests;
  };
}
