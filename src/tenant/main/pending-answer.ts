/**
 * A pending reply from the worker to a session: one object per request, created when the request is sent. The
 * reply waits for the commits it depends on. If it claims to be current, it is released only in the term in
 * which it was read. A write that has finished waiting was committed by this leader, which stays true after a
 * leader change.
 */
import { must } from '../../base/assert.ts';
import type { ObError } from '../../base/errors.ts';
import type { CommitPipeline, ReplyWaiter } from './commit-pipeline.ts';
import type { RowsResult } from '../engine.ts';
import type { StatementLimit } from '../isolation/statement-limit.ts';
import type { OperationName, WorkerOperations } from '../worker-messages.ts';
import type { Settled, Settler, WorkerChannel } from './worker-pool.ts';

export interface AnswerHost {
  readonly pipeline: CommitPipeline;
  readonly channel: WorkerChannel;
  /** Returns an error if data read in term `claim` may no longer be presented as current. */
  outdated(claim: number): ObError | undefined;
}

/** For a request whose outcome does not matter. */
export const ignored: Settler<unknown> = { settle: () => undefined };

export interface AnswerTaker<Value> {
  readonly resolve: (value: Value) => void;
  readonly reject: (error: unknown) => void;
}

export class PendingAnswer<Name extends OperationName>
  implements Settler<WorkerOperations[Name]['answer']>, ReplyWaiter
{
  readonly limit: StatementLimit | undefined;
  skipsStandby: ReplyWaiter['skipsStandby'];
  readonly #host: AnswerHost;
  readonly #kind: Name;
  /** The term that must still be current, or undefined if the reply may be stale. */
  readonly #claim: number | undefined;
  readonly #taker: AnswerTaker<WorkerOperations[Name]['answer']>;
  #settled: Settled<WorkerOperations[Name]['answer']> | undefined;
  #waited = false;

  constructor(
    host: AnswerHost,
    kind: Name,
    claim: number | undefined,
    taker: AnswerTaker<WorkerOperations[Name]['answer']>,
    limit?: StatementLimit,
  ) {
    this.limit = limit;
    this.#host = host;
    this.#kind = kind;
    this.#claim = claim;
    this.#taker = taker;
  }

  settle(settled: Settled<WorkerOperations[Name]['answer']>): void {
    this.#settled = settled;
    this.#host.pipeline.settle(settled.sequence, this);
    this.#waited = true;
  }

  get mayBeOld(): boolean {
    return this.#claim === undefined;
  }

  get commits(): boolean {
    return this.#kind === 'write' || this.#kind === 'transaction';
  }

  release(refusal?: ObError): void {
    const settled = must(this.#settled, 'an answer is released after it came');
    const isKept = (this.#waited || refusal !== undefined) && this.commits;
    const outdated =
      (this.#claim === undefined || isKept ? undefined : this.#host.outdated(this.#claim)) ?? refusal;
    if (settled.kind === 'answer') {
      if (outdated === undefined) this.#taker.resolve(settled.value);
      else this.#withhold(this.#kind === 'step' ? new UntoldStep(outdated) : outdated);
      return;
    }
    const error = outdated ?? settled.error;
    const hasEnded = settled.transactionEnded && this.#kind === 'step';
    this.#taker.reject(hasEnded ? new EndedTransaction(error) : error);
  }

  undone(error: ObError): void {
    const changes = this.#kind === 'write' || this.#kind === 'step';
    this.#withhold(changes ? error : new UndoneAnswer(error));
  }

  /** The session never learns of rows that the worker holds for this answer. */
  #withhold(error: Error): void {
    const value = this.#settled?.kind === 'answer' ? this.#settled.value : null;
    const heldAs = (value as Partial<RowsResult> | null)?.heldAs;
    if (heldAs !== undefined) this.#host.channel.send('closeCursor', { heldAs }, ignored);
    this.#taker.reject(error);
  }
}

/** The reply showed commits that were undone. */
export class UndoneAnswer extends Error {
  override readonly name = 'UndoneAnswer';
  readonly reason: ObError;
  constructor(reason: ObError) {
    super('what was read was taken back', { cause: reason });
    this.reason = reason;
  }
}

/** A statement ran in its transaction, but its result must not be sent. */
export class UntoldStep extends Error {
  override readonly name = 'UntoldStep';
  readonly reason: ObError;
  constructor(reason: ObError) {
    super('the answer of a statement that ran came too late', { cause: reason });
    this.reason = reason;
  }
}

/** A statement failed and rolled back its whole transaction. */
export class EndedTransaction extends Error {
  override readonly name = 'EndedTransaction';
  readonly reason: ObError;
  constructor(reason: ObError) {
    super('the transaction ended', { cause: reason });
    this.reason = reason;
  }
}
