/**
 * Applies a replica's local log to its engine while the engine is a follower, whether the log comes from
 * other cluster members or from a remote site. Stopped before the engine is promoted and restarted after it
 * is demoted. An error stops applying until the next restart; a broken invariant or a disk failure is fatal
 * to the process (D2, D3).
 */
import { isFatal, isObError } from '../base/errors.ts';
import type { LogReader, LogTailReader } from '../base/log-access.ts';
import { type Lsn, lsn, scn, type WallMicros } from '../base/scalars.ts';
import type { ServicePorts } from '../platform/service-ports.ts';
import { type AppliedPosition, type ApplyChunk, ApplyLoop } from './apply-loop.ts';
import { GroupLimit, type GroupLimitOptions } from './group-limit.ts';

/** The part of the apply state that the puller uses. */
export interface LocalApply {
  /** The position that local readers see. */
  readonly applied: AppliedPosition;
  /** The error that stopped applying, or null. */
  readonly problem: unknown;
  /** Replay waits for the other members of the group. Listeners are also called when that begins. */
  readonly isLimited?: boolean;
  /** Sets the minimum age of log to apply. 0 releases the log that was held back. */
  setDelay(delayMs: number): void;
  /** Returns the unsubscribe function. */
  onApplied(listener: () => void): () => void;
}

export interface FollowerApplyOptions extends ServicePorts {
  readonly log: LogReader & LogTailReader;
  readonly apply: ApplyChunk;
  /** Returns the engine's position, a group boundary. Throws OBS_TENANT_NOT_OPEN while the engine reopens. */
  readonly applied: () => AppliedPosition;
  /** Defaults to 0. An infinite delay applies nothing until `setDelay` is called. */
  readonly delayMs?: number;
  /** Without this, a member of a group gets no further than the SCN of its rule. */
  readonly completeScn?: GroupLimitOptions['completeScn'];
  /** Called when a non-fatal error stops applying. */
  readonly onFailed?: (error: unknown) => void;
}

export class FollowerApply implements LocalApply {
  readonly limit: GroupLimit;
  readonly #options: FollowerApplyOptions;
  readonly #listeners = new Set<() => void>();
  /** The callers of `idle` that wait for a change. */
  #idlers: (() => void)[] = [];
  #loop: ApplyLoop | null = null;
  #last: AppliedPosition = { lsn: lsn(0), scn: scn(0) };
  #problem: unknown = null;
  #delayMs: number;
  /** Applying was stopped after all log that the delay allowed, as a failover does to fix its fork point. */
  #isFrozen = false;

  constructor(options: FollowerApplyOptions) {
    this.#options = options;
    this.#delayMs = options.delayMs ?? 0;
    this.limit = new GroupLimit({
      clock: options.clock,
      completeScn: options.completeScn ?? (() => Promise.resolve(scn(0))),
      isOwnLog: () => options.log.state().accessMode === 'APPEND',
      onChange: () => this.hurry(),
    });
  }

  /** Returns the last known position while the engine reopens, because status reporting must not fail. */
  get applied(): AppliedPosition {
    if (this.#loop !== null) return this.#loop.applied;
    try {
      this.#last = this.#options.applied();
    } catch (error) {
      if (!isObError(error) || error.code !== 'OBS_TENANT_NOT_OPEN') throw error;
    }
    return this.#last;
  }

  /** The end of the log that was passed to the engine, whether visible yet or not. */
  get reached(): Lsn {
    return this.#loop?.handed ?? this.applied.lsn;
  }

  get delayMs(): number {
    return this.#delayMs;
  }

  get problem(): unknown {
    return this.#problem;
  }

  get isLimited(): boolean {
    return this.#loop?.isLimited === true;
  }

  /** The member of the tenant's group for which the next log has waited for a long time, or null. */
  get stalledMember(): string | null {
    return this.isLimited ? this.limit.stalledMember : null;
  }

  setDelay(delayMs: number): void {
    this.#delayMs = delayMs;
    this.#loop?.setDelay(delayMs);
    this.#wake();
  }

  onApplied(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Resolves when all log that is old enough has been applied, or applying has stopped. */
  async idle(): Promise<void> {
    while (this.#loop !== null && !this.#loop.isAtRest)
      await new Promise<void>(resolve => this.#idlers.push(resolve));
  }

  /** Whether readers see the log up to `end`, except for what the delay held back at `asOf`. */
  shows(end: Lsn, asOf: WallMicros): boolean {
    return this.#loop?.shows(end, asOf) ?? (this.#isFrozen || this.applied.lsn >= end);
  }

  /** A reader is waiting: applies what is due without batching it. */
  hurry(): void {
    this.#loop?.hurry();
  }

  /** Does nothing if applying is already running. */
  start(): void {
    if (this.#loop !== null) return;
    const { log, apply, applied, clock } = this.#options;
    this.#problem = null;
    this.#isFrozen = false;
    this.#loop = new ApplyLoop({
      log,
      apply,
      applied: applied(),
      delayMs: this.#delayMs,
      limit: this.limit,
      clock,
      onApplied: () => this.#notify(),
      onRest: () => (this.isLimited ? this.#notify() : this.#wake()),
      onFailed: error => this.#failed(error),
    });
  }

  /** Stops a delayed standby where it is. If it had caught up, it keeps serving strong reads. */
  async freeze(): Promise<void> {
    const isAtRest = this.#loop?.isAtRest ?? this.#isFrozen;
    const stopping = this.stop();
    this.#isFrozen = isAtRest;
    await stopping;
  }

  /** Resolves when nothing more is handed to the engine. */
  async stop(): Promise<void> {
    const loop = this.#loop;
    this.#loop = null;
    this.#isFrozen = false;
    this.limit.forget();
    await loop?.close();
    this.#wake();
  }

  #notify(): void {
    for (const listener of this.#listeners) listener();
    this.#wake();
  }

  #wake(): void {
    for (const resolve of this.#idlers.splice(0)) resolve();
  }

  #failed(error: unknown): void {
    const { logger, onFailed, onFatal } = this.#options;
    if (isFatal(error)) {
      onFatal(error);
      return;
    }
    // A restart continues from the engine's position at that time.
    this.#last = this.applied;
    this.#loop = null;
    this.#problem = error;
    this.#wake();
    logger.error({ err: error }, 'replica stopped applying its log');
    onFailed?.(error);
  }
}
