/**
 * The commit pipeline: appends captured redo to the log in local commit order, and notifies sessions when it
 * is committed there. Local commits continue while earlier ones are being flushed.
 *
 * While transactions queue for the writer, their commits are gathered briefly to share a log write. That
 * delays only their own COMMITs, whose clients would otherwise wait in the queue. Any other reply that
 * depends on them ends the gathering.
 *
 * A commit that the log rejects is undone in the database, along with all later ones. If leadership ends
 * after the log accepted a commit but before it is known to be committed, its outcome is unknown and is never
 * reported as anything else. Maintains K4 and promise 1.
 */
import { isObError, ObError } from '../../base/errors.ts';
import type { LogAppender, LogPosition } from '../../base/log-access.ts';
import type { Lsn } from '../../base/scalars.ts';
import type { Clock, Timer } from '../../platform/clock.ts';
import { commitBytesInFlightMax, commitsInFlightMax, gatherCommitsMax, gatherCommitsMs } from '../limits.ts';
import { ReplyGate } from './reply-gate.ts';
import type { Captured } from './worker-pool.ts';

interface InFlight {
  readonly sequence: number;
  /** This LSN is at or before the first byte of the commit's entry. */
  readonly startLsn: Lsn;
  readonly endLsn: Lsn;
  readonly bytes: number;
}

interface Undo {
  readonly keep: number;
  readonly error: ObError;
  pending: number;
}

export interface CommitPipelineOptions {
  readonly tenant: string;
  readonly log: LogAppender;
  readonly clock: Clock;
  /** True if further transactions are about to commit. */
  readonly expectsMore: () => boolean;
  /** Undoes every local commit after `keep`. The owner calls `undone` when that has finished. */
  readonly undo: (keep: number, cause: ObError) => void;
  /** Resolves when the running staged commit has ended. Undefined if there is none. */
  readonly stagingEnded?: () => Promise<void> | undefined;
  readonly onLost: (cause: ObError) => void;
  readonly hold?: (() => ReplyHold | null) | undefined;
  /** Returns a follower's applied LSN, or undefined on a leader. */
  readonly appliedEnd?: () => Lsn | undefined;
  readonly onRoom: () => void;
  /** Called on an unexpected failure, after which the process must exit. */
  readonly onFatal: (error: unknown) => void;
}

export interface ReplyWaiter {
  /** The reply acknowledges a write outside explicit transactions. */
  readonly commits?: boolean;
  /** The reply acknowledges no write and may be stale, so it does not wait for a standby. */
  readonly mayBeOld?: boolean;
  /** Called before the reply would wait for a standby. If true, the end of the transaction waits instead. */
  readonly skipsStandby?: ((allowsReads: boolean) => boolean) | undefined;
  /** Called once the log has committed it. A `refusal` is sent to the client instead of the reply. */
  release(refusal?: ObError): void;
  undone(error: ObError): void;
}

/** Delays replies whose commits are in the local log until the protection mode lets them leave. */
export interface ReplyHold {
  readonly isOpen: boolean;
  /** Releases `waiter`, whose reply shows the log up to `lsn`, after a bounded wait. */
  hold(lsn: Lsn, waiter: ReplyWaiter): void;
}

export class CommitPipeline {
  readonly #options: CommitPipelineOptions;
  readonly #gate = new ReplyGate<ReplyWaiter>(waiter => this.#release(waiter));
  #inFlight: InFlight[] = [];
  /** Captured commits waiting for space in the log window or, while `#gathering` is set, for more commits. */
  #backlog: Captured[] = [];
  #gathering: Timer | undefined;
  #bytes = 0;
  #appendedSequence = 0;
  /** The last commit that the log refused. */
  #refusedSequence = 0;
  #undo: Undo | undefined;
  #lostBy: ObError | undefined;
  #resume: LogPosition;
  #lastEnd: Lsn;
  #committedEnd: Lsn;
  #quietWaiters: (() => void)[] = [];

  /** `position`: the log's end, which the database has reached. */
  constructor(options: CommitPipelineOptions, position: LogPosition) {
    this.#options = options;
    this.#resume = position;
    this.#lastEnd = position.lsn;
    this.#committedEnd = position.lsn;
  }

  /** While this is false, further writes must wait, or unreplicated commits would pile up. */
  get hasRoom(): boolean {
    return (
      !this.#isBlocked &&
      this.#inFlight.length + this.#backlog.length < commitsInFlightMax &&
      this.#bytes < commitBytesInFlightMax
    );
  }

  get #isBlocked(): boolean {
    return this.#backlog.length > 0 && this.#gathering === undefined;
  }

  get quiet(): boolean {
    return this.#inFlight.length === 0 && this.#backlog.length === 0 && this.#undo === undefined;
  }

  /** True from the loss of leadership until the next term. */
  get lost(): boolean {
    return this.#lostBy !== undefined;
  }

  /** The newest group boundary after which all entries are in flight or do not belong to this database. */
  get resume(): LogPosition {
    return this.#resume;
  }

  /** Entries that end here or before are in the database, and committed. */
  get reachedLsn(): Lsn {
    return this.#committedEnd > this.#resume.lsn ? this.#committedEnd : this.#resume.lsn;
  }

  /** Starts a term: the database has everything up to `position`, the log's end. */
  lead(position: LogPosition): void {
    this.#lostBy = undefined;
    this.#resume = position;
    this.#lastEnd = position.lsn;
    this.#committedEnd = position.lsn;
  }

  /**
   * Ends the term. No further commit of this term may be appended, even if this replica leads again. The log
   * reports the outcome of commits in flight, since it may have just committed some of them.
   */
  leadershipEnded(cause: ObError): void {
    this.#end(cause);
    this.#stopGathering();
    if (this.#inFlight.length === 0 && this.#backlog.length > 0) this.#takeBack(this.#gate.committed, cause);
  }

  captured(commit: Captured): void {
    // This commit ran before the worker received the undo, which removes it too.
    if (this.#undo !== undefined && commit.sequence > this.#undo.keep) return;
    this.#bytes += commit.bytes;
    const [isBlocked, hasRoom] = [this.#isBlocked, this.hasRoom];
    this.#backlog.push(commit);
    if (isBlocked) return;
    const { clock, expectsMore } = this.#options;
    if (expectsMore() && hasRoom && this.#backlog.length < gatherCommitsMax)
      this.#gathering ??= clock.after(gatherCommitsMs, () => this.#appendGathered());
    else this.#appendGathered();
  }

  /** `isCommit`: the reply acknowledges an explicit transaction. */
  settle(sequence: number, given: ReplyWaiter, isCommit = false): void {
    const ended = isCommit || given.commits === true ? this.#options.stagingEnded?.() : undefined;
    const waiter = ended === undefined ? given : releasedAfter(ended, given);
    if (this.#gathering !== undefined && !isCommit && sequence > this.#lastTaken) this.#appendGathered();
    const undo = this.#undo;
    if (undo === undefined || sequence <= undo.keep) this.#gate.wait(sequence, waiter);
    else waiter.undone(this.#whyUndone(sequence, undo.error));
  }

  /** The log's committed end has moved, while this engine leads. */
  advanced(end: LogPosition): void {
    const next = this.#inFlight.find(({ endLsn }) => endLsn > end.lsn);
    if (next === undefined || next.startLsn >= end.lsn) this.#resume = end;
    if (this.#isBlocked) queueMicrotask(() => this.#retry());
  }

  undone(): void {
    const undo = this.#undo;
    if (undo === undefined) return;
    undo.pending -= 1;
    if (undo.pending > 0) return;
    this.#undo = undefined;
    this.#settled();
  }

  /** Resolves when every commit in flight has been committed or undone. */
  whenQuiet(): Promise<void> {
    if (this.#gathering !== undefined) this.#appendGathered();
    if (this.quiet) return Promise.resolve();
    return new Promise(resolve => this.#quietWaiters.push(resolve));
  }

  #release(waiter: ReplyWaiter): void {
    const hold = this.#options.hold?.() ?? null;
    if (hold === null || hold.isOpen || waiter.mayBeOld === true) waiter.release();
    else hold.hold(this.#options.appliedEnd?.() ?? this.#committedEnd, waiter);
  }

  /** False if the commit waits in the backlog, or was refused. */
  #append(commit: Captured): boolean {
    const { log } = this.#options;
    if (this.#lostBy !== undefined) {
      this.#takeBack(this.#lastTaken, this.#lostBy);
      return false;
    }
    try {
      const { endLsn } = log.append({ kind: 'redo', body: commit.body });
      this.#inFlight.push({
        sequence: commit.sequence,
        startLsn: this.#lastEnd,
        endLsn,
        bytes: commit.bytes,
      });
      this.#lastEnd = endLsn;
      this.#appendedSequence = commit.sequence;
      log.committed(endLsn).then(
        () => this.#committed(commit.sequence, endLsn),
        (error: unknown) => this.#abandoned(error),
      );
      return true;
    } catch (error) {
      if (isObError(error, 'OBS_LOG_WINDOW_FULL') && this.#logIsBusy()) this.#backlog.unshift(commit);
      else if (error instanceof ObError) this.#refused(commit, error);
      else this.#options.onFatal(error);
      return false;
    }
  }

  /** True if a pending entry will free space in the window when it commits. */
  #logIsBusy(): boolean {
    const { end, maxLsn } = this.#options.log.state();
    return this.#inFlight.length > 0 || end.lsn < maxLsn;
  }

  #appendGathered(): void {
    this.#stopGathering();
    this.#retry();
  }

  #stopGathering(): void {
    this.#gathering?.cancel();
    this.#gathering = undefined;
  }

  #retry(): void {
    if (this.#gathering !== undefined) return;
    for (let commit = this.#backlog.shift(); commit !== undefined; commit = this.#backlog.shift()) {
      if (!this.#append(commit)) return;
    }
  }

  #committed(sequence: number, endLsn: Lsn): void {
    // The commit may be off the list: a later one committed first, or it was undone with an unknown outcome.
    const oldest = this.#inFlight[0];
    if (oldest === undefined || oldest.sequence > sequence) return;
    let kept = 0;
    for (const commit of this.#inFlight) {
      if (commit.sequence > sequence) break;
      this.#bytes -= commit.bytes;
      kept += 1;
    }
    this.#inFlight.splice(0, kept);
    this.#committedEnd = endLsn;
    this.#gate.commit(sequence);
    this.#retry();
    this.#settled();
  }

  /** The newest commit that the log accepted and that was not undone. Later numbers may have gaps. */
  get #lastTaken(): number {
    return this.#inFlight.at(-1)?.sequence ?? this.#gate.committed;
  }

  #refused({ sequence }: Captured, error: ObError): void {
    this.#refusedSequence = sequence;
    if (error.kind === 'disk' || error.kind === 'bug') this.#options.onFatal(error);
    // A lapsed lease may return under the same proposal. Otherwise the log reports the end of leadership.
    if (error.kind === 'not-leader' && error.code !== 'OBS_LOG_LEASE_LOST') this.#end(error);
    this.#takeBack(this.#lastTaken, error);
  }

  /** Called when the log will never report the outcome of the commits in flight. */
  #abandoned(cause: unknown): void {
    if (!(cause instanceof ObError)) {
      this.#options.onFatal(cause);
      return;
    }
    if (this.lost && this.#inFlight.length === 0) return;
    this.#end(cause);
    this.#inFlight = [];
    const { tenant } = this.#options;
    this.#takeBack(this.#gate.committed, new ObError('OBS_TENANT_UNDONE', { tenant, why: cause.message }));
    this.#settled();
  }

  #end(cause: ObError): void {
    if (this.#lostBy !== undefined) return;
    this.#lostBy = cause;
    this.#options.onLost(cause);
  }

  #takeBack(keep: number, error: ObError): void {
    this.#stopGathering();
    this.#backlog = [];
    this.#bytes = 0;
    for (const commit of this.#inFlight) this.#bytes += commit.bytes;
    const pending = (this.#undo?.pending ?? 0) + 1;
    this.#undo = { keep: Math.min(keep, this.#undo?.keep ?? keep), error, pending };
    this.#gate.undo(this.#undo.keep, (waiter, waited) =>
      waiter.undone(this.#whyUndone(waited, this.#undo?.error)),
    );
    this.#options.undo(this.#undo.keep, error);
  }

  #whyUndone(sequence: number, error: ObError | undefined): ObError {
    const { tenant } = this.#options;
    if (sequence <= this.#appendedSequence) return new ObError('OBS_TENANT_OUTCOME_UNKNOWN', { tenant });
    // The worker refuses such commits itself, except another program's. Its advice is not for later ones.
    if (error?.code === 'OBS_LOG_ENTRY_TOO_LARGE' && sequence !== this.#refusedSequence)
      return new ObError('OBS_TENANT_UNDONE', {
        tenant,
        why: 'they followed a transaction that was too large',
      });
    return error ?? new ObError('OBS_TENANT_UNDONE', { tenant, why: 'the log rejected them' });
  }

  #settled(): void {
    if (this.quiet) for (const resolve of this.#quietWaiters.splice(0)) resolve();
    this.#options.onRoom();
  }
}

/** A staged commit may have a second pass. If it were acknowledged before, the next write could time out. */
const releasedAfter = (ended: Promise<void>, waiter: ReplyWaiter): ReplyWaiter => ({
  release: refusal => void ended.then(() => waiter.release(refusal)),
  undone: error => waiter.undone(error),
});
