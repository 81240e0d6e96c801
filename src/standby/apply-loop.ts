/**
 * Feeds a standby's local log to its engine, in order and each group exactly once, with a bounded number of
 * batches in flight.
 *
 * Log that arrives after an idle period is applied immediately. A stream of small groups is batched for
 * `applyGatherMs`, or until the batch is large. A Paxos follower batches for longer, which leaves the CPU to
 * its acks, on which commits wait.
 *
 * The loop reads locally durable log, whatever wrote it, so it is independent of pulling. An apply delay
 * holds groups back until they are old enough, and the limit of a tenant group until its other members are as
 * far; neither delays receiving them. Must never skip a group: an error stops the loop (D2, D3).
 */
import { must } from '../base/assert.ts';
import { ObError } from '../base/errors.ts';
import type { LogChunk, LogReader, LogTailReader } from '../base/log-access.ts';
import { type Lsn, monoMs, type Scn, scn, type WallMicros } from '../base/scalars.ts';
import { decodeChunk, type Group, isProblem } from '../codec/clog.ts';
import { type Clock, earliestWall, type Timer } from '../platform/clock.ts';
import { nextFollowerApply } from './apply-pace.ts';
import { cutAt } from './chunk-cut.ts';
import { closedBefore, laterScn } from './closed-scn.ts';
import type { GroupLimit } from './group-limit.ts';
import { appliesMax, applyBytes, applyGatherMs } from './limits.ts';

export type ApplyChunk = (
  chunk: LogChunk,
) => Promise<{ readonly appliedLsn: Lsn; readonly readableScn: Scn }>;

export interface AppliedPosition {
  readonly lsn: Lsn;
  /** The SCN of the last applied entry or, once the next entry is known, the SCN just before that. */
  readonly scn: Scn;
}

export interface ApplyLoopOptions {
  readonly log: LogReader & LogTailReader;
  readonly apply: ApplyChunk;
  /** The group boundary that the engine has already reached. */
  readonly applied: AppliedPosition;
  readonly delayMs: number;
  readonly limit?: Pick<GroupLimit, 'scn' | 'raise' | 'isAsOf'> | undefined;
  readonly clock: Clock;
  readonly onApplied: (position: AppliedPosition) => void;
  /** Called when no apply or read is in progress. */
  readonly onRest: () => void;
  /** Called after a failure has stopped the loop and the applies in flight have ended. */
  readonly onFailed: (error: unknown) => void;
}

/** A delayed standby applies log at most this often. The maximum wait covers a change of the wall clock. */
const delayCheckMs = 1_000;
const delayCheckMsMax = 60_000;

export class ApplyLoop {
  readonly #options: ApplyLoopOptions;
  readonly #unsubscribe: () => void;
  #delayMs: number;
  /** The end of the log that was passed to the engine. */
  #handed: Lsn;
  /** The time at which the next batch is due, however small it is. */
  #gatheredAt = monoMs(0);
  #gather: Timer | null = null;
  #applied: AppliedPosition;
  #running = 0;
  /** The next group was younger than the delay at the last check. */
  #isKeptBack = false;
  /** The start and the SCN of the last group that the delay held back. */
  #heldBack: AppliedPosition | null = null;
  /** The SCN of the next group, if that was beyond the limit. */
  #limitedScn: Scn | null = null;
  #reading = false;
  #closed = false;
  /** The error that stopped the loop, until it is reported. */
  #failure: { readonly error: unknown } | null = null;
  #timer: Timer | null = null;
  #idle: (() => void)[] = [];

  /** Starts at once. */
  constructor(options: ApplyLoopOptions) {
    this.#options = options;
    this.#delayMs = options.delayMs;
    this.#handed = options.applied.lsn;
    this.#applied = options.applied;
    this.#unsubscribe = options.log.onCommitted(end => this.#onCommitted(end.lsn));
    this.#pump();
  }

  get applied(): AppliedPosition {
    return this.#applied;
  }

  /** The end of the log that was passed to the engine, whether applied yet or not. */
  get handed(): Lsn {
    return this.#handed;
  }

  /** True if all log that may be applied now has been applied. */
  get isAtRest(): boolean {
    if (this.#running > 0 || this.#reading) return false;
    return this.#isKeptBack || this.isLimited || this.#options.log.state().end.lsn <= this.#handed;
  }

  /** True while the next log waits for the other members of the tenant's group. */
  get isLimited(): boolean {
    return this.#limitedScn !== null && this.#limitedScn > (this.#options.limit?.scn ?? this.#limitedScn);
  }

  /** Whether the log up to `end` is applied, except for what the delay or the limit held back at `asOf`. */
  shows(end: Lsn, asOf: WallMicros): boolean {
    if (this.#applied.lsn >= end) return true;
    if (this.isLimited && this.#running === 0 && this.#options.limit?.isAsOf(asOf) === true) return true;
    const held = this.#heldBack;
    if (held === null || !Number.isFinite(this.#delayMs) || this.#delayMs === 0) return false;
    const dueAt = Math.min(asOf, earliestWall(this.#options.clock));
    return this.#applied.lsn >= held.lsn && held.scn > dueAt - this.#delayMs * 1_000;
  }

  /** A reader is waiting: applies what is due without batching it. */
  hurry(): void {
    this.#gatheredAt = monoMs(0);
    this.#pump();
  }

  /** A delay of 0 releases the log that was held back, as a role change requires. */
  setDelay(delayMs: number): void {
    this.#delayMs = delayMs;
    this.#pump();
  }

  /** Stops the loop. Resolves when the batches in flight have been applied or have failed. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#failure = null;
    this.#unsubscribe();
    this.#timer?.cancel();
    this.#gather?.cancel();
    if (this.#running > 0 || this.#reading) await new Promise<void>(resolve => this.#idle.push(resolve));
  }

  /** Runs for every group. While a small batch is being gathered, it leaves the work to the timer. */
  #onCommitted(end: Lsn): void {
    if (this.#gather === null || end - this.#handed >= applyBytes) this.#pump();
  }

  #pump(): void {
    try {
      this.#handAll();
    } catch (error) {
      this.#fail(error);
      // The failure is reported later, after the caller has returned.
      queueMicrotask(() => this.#settled());
    }
  }

  #handAll(): void {
    const { log } = this.#options;
    while (!this.#closed && !this.#reading && this.#running < appliesMax) {
      const left = log.state().end.lsn - this.#handed;
      if (left > 0 && this.isLimited) return this.#options.limit?.raise();
      if (left <= 0 || (left < applyBytes && this.#isGathering())) return;
      const chunk = log.readRecent(this.#handed, applyBytes);
      if (chunk === undefined) {
        void this.#readFromDisk();
        return;
      }
      if (!this.#hand(chunk)) return;
    }
  }

  /** True while the current batch may still grow. A timer resumes the loop when that time is over. */
  #isGathering(): boolean {
    const { clock } = this.#options;
    const waitMs = this.#gatheredAt - clock.now();
    if (waitMs <= 0) return false;
    // Node drops the fraction of a delay, and the timer would have to be set again.
    this.#gather ??= clock.after(Math.ceil(waitMs), () => {
      this.#gather = null;
      this.#pump();
    });
    return true;
  }

  async #readFromDisk(): Promise<void> {
    this.#reading = true;
    try {
      const chunk = await this.#options.log.read(this.#handed, applyBytes);
      this.#reading = false;
      if (!this.#closed && this.#hand(chunk)) this.#pump();
    } catch (error) {
      this.#reading = false;
      this.#fail(error);
    } finally {
      this.#settled();
    }
  }

  /** Returns false if none of the chunk may be applied yet. */
  #hand(read: LogChunk): boolean {
    if (this.#applied.lsn === read.start.lsn)
      this.#applied = { lsn: read.start.lsn, scn: laterScn(this.#applied.scn, closedBefore(read)) };
    const due = this.#delayMs > 0 ? this.#oldEnough(read) : read;
    this.#isKeptBack = due.bytes.length === 0;
    if (this.#isKeptBack) {
      queueMicrotask(() => this.#settled());
      return false;
    }
    const chunk = this.#withinLimit(due);
    if (chunk.bytes.length === 0) return false;
    this.#handed = chunk.end.lsn;
    const { log, clock } = this.#options;
    this.#gatheredAt =
      log.state().role === 'leader' ? monoMs(clock.now() + applyGatherMs) : nextFollowerApply(clock);
    this.#running += 1;
    this.#options.apply(chunk).then(
      ({ readableScn }) => {
        this.#running -= 1;
        // The engine replies in order, so readers now see the log up to the chunk's end.
        this.#applied = { lsn: chunk.end.lsn, scn: readableScn };
        if (!this.#closed) this.#options.onApplied(this.#applied);
        this.#pump();
        this.#settled();
      },
      (error: unknown) => {
        this.#running -= 1;
        this.#fail(error);
        this.#settled();
      },
    );
    return true;
  }

  #withinLimit(chunk: LogChunk): LogChunk {
    const { limit } = this.#options;
    this.#limitedScn = null;
    if (limit === undefined || chunk.end.scn <= limit.scn) return chunk;
    const { scn: until } = limit;
    const groups = this.#groupsOf(chunk);
    this.#limitedScn = groups.find(group => group.end.scn > until)?.end.scn ?? chunk.end.scn;
    limit.raise();
    queueMicrotask(() => this.#settled());
    return cutAt(chunk, groups, until);
  }

  #groupsOf(chunk: LogChunk): readonly Group[] {
    const groups = decodeChunk(chunk);
    if (!isProblem(groups)) return groups;
    const { stream } = this.#options.log.state();
    throw new ObError('OBS_LOG_CORRUPT', { stream, what: groups.what, lsn: groups.lsn });
  }

  #oldEnough(chunk: LogChunk): LogChunk {
    const limit = scn(Math.max(0, earliestWall(this.#options.clock) - this.#delayMs * 1_000));
    if (chunk.end.scn <= limit) return chunk;
    const groups = this.#groupsOf(chunk);
    const young = groups.find(group => group.end.scn > limit);
    const dueMs = Math.ceil(((young?.end.scn ?? limit) - limit) / 1_000);
    this.#timer?.cancel();
    const waitMs = Math.min(Math.max(dueMs, delayCheckMs), delayCheckMsMax);
    this.#timer = this.#options.clock.after(waitMs, () => this.#pump());
    if (young !== undefined) this.#heldBack = { lsn: young.start.lsn, scn: young.end.scn };
    return cutAt(chunk, groups, limit);
  }

  #fail(error: unknown): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#failure = { error };
    this.#unsubscribe();
    this.#timer?.cancel();
    this.#gather?.cancel();
  }

  #settled(): void {
    if (this.#running > 0 || this.#reading) return;
    while (this.#idle.length > 0) must(this.#idle.pop(), 'a waiter')();
    const failure = this.#failure;
    this.#failure = null;
    if (failure !== null) this.#options.onFailed(failure.error);
    else if (!this.#closed) this.#options.onRest();
  }
}
