/**
 * The queue port: carries run ids from the scheduler to a worker. Schedules, runs and history are rows in the
 * sys tenant with every back end, and the scheduler offers an unfinished run again and again. So a queue may
 * lose a run or deliver it twice.
 */
import type { JobList } from '../../api/cluster/job-types.ts';
import type { ObError } from '../../base/errors.ts';

/** Executes one run on this server. Never rejects. */
export type RunHandler = (runId: number) => Promise<void>;

export interface JobQueue {
  readonly backend: JobList['queue']['backend'];
  /** Why the queue accepts no runs, or null. */
  readonly problem: ObError | null;
  /** Queues the run, unless it is waiting or executing. Never rejects; a failure sets `problem`. */
  offer(runId: number): Promise<void>;
  /** Stops delivering. Does not wait for the runs that are executing. */
  close(): Promise<void>;
}
