/**
 * Runs potentially unbounded reads in separate processes. A SQLite statement can be stopped only by
 * terminating what runs it, and a tenant's worker serves many other tenants. Each read has a timeout and is
 * cancelled when its client disconnects. Other reads come here too while a long write has their worker.
 *
 * These reads see the current state of the file and do not know what is committed; the session checks that
 * afterwards. The number of processes is bounded and each runs one read. One tenant cannot take them all, and
 * its reads are rejected when too many of them are waiting.
 */
import { ObError, reviveError } from '../../base/errors.ts';
import { type Clock, nodeClock } from '../../platform/clock.ts';
import { type Cancellable, JobPool } from '../../platform/job-pool.ts';
import { processRunner, startProcess } from '../../platform/process.ts';
import type { BusyTime } from '../busy-time.ts';
import type { Parameter, PlannedSchema, StatementDescription, StatementResult } from '../engine.ts';
import {
  longReadProcessesMax,
  longReadProcessesPerTenantMax,
  longReadRestMs,
  longReadsWaitingMax,
} from '../limits.ts';
import type { ErrorMessage } from '../worker-messages.ts';
import type { ProcessLoss } from '../worker-start.ts';
import { lossOfJob } from './worker-link.ts';

export interface LongReadOrder {
  readonly path: string;
  readonly sql: string;
  readonly parameters: readonly Parameter[];
  readonly rowsMax: number;
  readonly plannedFor?: PlannedSchema | undefined;
  readonly internal?: boolean | undefined;
  /** The statement is prepared, and not run. */
  readonly describes?: boolean;
  /** A leader may be writing to the database, so the answer says which commits it has seen. */
  readonly isServed?: boolean;
  /** Applies only to a read that would have run in its worker. */
  readonly bytesMax?: number | undefined;
}

/** The end of the WAL in a read's snapshot. */
export interface SeenWal {
  readonly walSalt: number;
  readonly walBytes: number;
  /** The database file has all of it. */
  readonly isCopied: boolean;
}

export interface LongReadResult {
  readonly result: StatementResult;
  readonly description?: StatementDescription;
  /** Undefined if a commit came while the snapshot was taken. */
  readonly seen: SeenWal | undefined;
}

export type LongReadAnswer =
  | ({ readonly kind: 'answer' } & LongReadResult)
  | { readonly kind: 'failure'; readonly error: ErrorMessage }
  | { readonly kind: 'fault'; readonly loss: ProcessLoss };

export type LongRead = Cancellable<LongReadResult>;

/** Called for each read that has ended its process, or met an internal error. */
type OnEnded = (loss: ProcessLoss, tenant: string, sql: string) => void;

/** A read that has crashed its process, or taken too much memory, would do so again anywhere. */
class EndingRead extends Error {
  readonly loss: ProcessLoss;

  constructor(loss: ProcessLoss) {
    super(loss.why);
    this.loss = loss;
  }
}

function errorOfLoss(why: string, signal?: string): Error {
  const loss = lossOfJob(signal);
  return loss === undefined ? new ObError('OBS_SQL_READ_LOST', { why }) : new EndingRead(loss);
}

export class LongReads {
  readonly #onEnded: OnEnded;
  readonly #clock: Clock;
  readonly #pool: JobPool<LongReadOrder, LongReadAnswer>;

  constructor(clock: Clock = nodeClock, onEnded: OnEnded = () => {}) {
    this.#onEnded = onEnded;
    this.#clock = clock;
    this.#pool = new JobPool<LongReadOrder, LongReadAnswer>({
      clock,
      runnersMax: longReadProcessesMax,
      runnersPerOwnerMax: longReadProcessesPerTenantMax,
      idleMs: longReadRestMs,
      start: events => processRunner(startProcess('./long-read-process', import.meta.url), events),
      lost: errorOfLoss,
    });
  }

  /** Throws OBS_TENANT_OVERLOADED. The answer rejects with OBS_SQL_TIMEOUT after `limitMs`. */
  start(tenant: string, order: LongReadOrder, limitMs: number, busy?: BusyTime): LongRead {
    const count = this.#pool.count(order.path);
    if (count >= longReadsWaitingMax)
      throw new ObError('OBS_TENANT_OVERLOADED', { tenant, count, what: 'long-running reads' });
    let endCount: (() => void) | undefined;
    const job = this.#pool.run(order.path, order, () => {
      endCount = busy?.beginLongRead();
    });
    const timer = this.#clock.after(limitMs, () =>
      job.cancel(new ObError('OBS_SQL_TIMEOUT', { ms: limitMs })),
    );
    const answer = job.answer
      .finally(() => {
        timer.cancel();
        endCount?.();
      })
      .then(reply => {
        if (reply.kind === 'answer') return reply;
        throw reply.kind === 'fault' ? new EndingRead(reply.loss) : reviveError(reply.error);
      })
      .catch((error: unknown) => {
        if (!(error instanceof EndingRead)) throw error;
        this.#onEnded(error.loss, tenant, order.sql);
        throw new ObError('OBS_SQL_ENGINE_ENDED', { why: error.loss.why });
      });
    return { ...job, answer };
  }

  /** Ends all reads of a database; resolves when none of these processes has its file open. */
  end(path: string, reason: Error): Promise<void> {
    return this.#pool.end(path, reason);
  }

  close(): Promise<void> {
    return this.#pool.close(new ObError('OBS_SQL_SERVER_SHUTDOWN'));
  }
}
