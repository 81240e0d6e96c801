/**
 * The periodic work of an engine that is in use. It appends keep-alive entries while it is held
 * awake, starts a checkpoint when the last one is old, releases the caches of a large database after a
 * moment, and at last closes the database. It has no timer: the server's sweep (`idle-sweep.ts`) ticks it,
 * from a statement or new log until the database is closed. Most ticks only count time.
 */
import { ObError } from '../../base/errors.ts';
import type { LogAppender } from '../../base/log-access.ts';
import type { Lsn } from '../../base/scalars.ts';
import type { Clock } from '../../platform/clock.ts';
import type { OpenDatabase } from '../../platform/resource-budget.ts';
import type { CheckpointSchedule } from './checkpoint-schedule.ts';
import type { EngineLimits } from '../engine-limits.ts';
import { type IdleSweep, idleSweepOf, type Swept } from './idle-sweep.ts';
import { crowdedCloseAfterMs, openDatabasesMax, recoveredDatabasesMax } from '../limits.ts';
import type { SuspendableChannel } from './suspendable-channel.ts';

export interface IdleTickerOptions {
  readonly clock: Clock;
  readonly limits: EngineLimits;
  readonly log: LogAppender;
  readonly channel: SuspendableChannel;
  readonly checkpoints: CheckpointSchedule;
  readonly databaseBytes: () => number;
  /** True while the log accepts entries from this engine. */
  readonly leads: () => boolean;
  /** True if no commit is in flight and no page check is running. */
  readonly maySuspend: () => boolean;
  readonly beforeSuspend?: (() => Promise<void>) | undefined;
  readonly onFailure: (error: unknown) => void;
}

export class IdleTicker implements OpenDatabase, Swept {
  readonly #options: IdleTickerOptions;
  readonly #sweep: IdleSweep;
  /** The log may have grown since the last tick. */
  #isStirred = false;
  #isRunning = false;
  #isSuspending = false;
  /** The appended end at the last tick, or after its keep-alive. */
  #lastEnd: Lsn | undefined;
  #used = false;
  /** A client has used the database since it opened, or its log has grown. */
  #isInUse = false;
  /** The time since the last statement. */
  #idleMs = 0;
  /** The time since the log last grew, not counting this ticker's keep-alives. */
  #quietMs = Number.POSITIVE_INFINITY;
  /** The time since the last refused attempt to close the database. */
  #refusedMs = Number.POSITIVE_INFINITY;
  #holds = 0;

  constructor(options: IdleTickerOptions) {
    this.#options = options;
    this.#sweep = idleSweepOf(options.clock, options.limits.keepAliveMs);
  }

  start(): void {
    this.#isRunning = true;
    this.#lastEnd = this.#options.log.state().maxLsn;
    this.wake();
  }

  stop(): void {
    this.#isRunning = false;
    this.#isStirred = false;
    this.#sweep.remove(this);
  }

  busy(isClient = false): void {
    this.#used = true;
    this.#isInUse ||= isClient;
    this.wake();
  }

  wake(): void {
    if (this.#isStirred || !this.#isRunning) return;
    this.#isStirred = true;
    this.#sweep.add(this);
  }

  get isHeldAwake(): boolean {
    return this.#holds > 0;
  }

  /** Keep-alives continue until the returned function is called. */
  keepAwake(): () => void {
    let isHeld = true;
    this.#holds += 1;
    this.wake();
    return () => {
      if (isHeld) this.#holds -= 1;
      isHeld = false;
    };
  }

  get idleMs(): number {
    return this.#used ? 0 : Math.min(this.#idleMs, this.#quietMs);
  }

  async evict(): Promise<void> {
    const { channel, maySuspend, onFailure } = this.#options;
    try {
      if (!this.#isSuspending && maySuspend()) await this.#suspend();
      if (this.#isRunning) await channel.ask('rest', {});
    } catch (error) {
      onFailure(error);
    }
  }

  get #watchesLog(): boolean {
    return this.isHeldAwake || this.#quietMs === 0;
  }

  tick(): void {
    const { channel, checkpoints, leads, limits, log } = this.#options;
    const state = this.#isStirred || this.#watchesLog ? log.state() : undefined;
    const hasGrown = state !== undefined && this.#lastEnd !== state.maxLsn;
    this.#lastEnd = state?.maxLsn ?? this.#lastEnd;
    this.#isStirred = false;
    this.#isInUse ||= hasGrown;
    const wasIdleMs = this.#idleMs;
    this.#quietMs = hasGrown ? 0 : this.#quietMs + limits.keepAliveMs;
    this.#idleMs = this.#used ? 0 : this.#idleMs + limits.keepAliveMs;
    this.#refusedMs += limits.keepAliveMs;
    this.#used = false;

    checkpoints.tick();
    // Otherwise the last keep-alive is still in flight, or real entries advance the SCN.
    const isCaughtUp = state !== undefined && !hasGrown && state.end.lsn === state.maxLsn;
    if (this.isHeldAwake && isCaughtUp && leads()) this.#keepAlive();
    if (wasIdleMs < limits.restAfterMs && this.#idleMs >= limits.restAfterMs && this.#restsEarly)
      channel.ask('rest', {}).catch(this.#options.onFailure);
    if (this.#isDueToSuspend()) this.#suspend().catch(this.#options.onFailure);
    if (channel.isSuspended && !this.#watchesLog && !this.#isStirred) this.#sweep.remove(this);
  }

  get #restsEarly(): boolean {
    const { databaseBytes, limits } = this.#options;
    return limits.closeAfterMs === 0 || databaseBytes() >= limits.restFromBytes;
  }

  #isDueToSuspend(): boolean {
    const { channel, limits, maySuspend } = this.#options;
    if (this.#isSuspending || channel.isSuspended || limits.closeAfterMs === 0) return false;
    const isCrowded = channel.openDatabases > (this.#isInUse ? openDatabasesMax : recoveredDatabasesMax);
    const afterMs = isCrowded ? Math.min(crowdedCloseAfterMs, limits.closeAfterMs) : limits.closeAfterMs;
    return Math.min(this.#idleMs, this.#quietMs, this.#refusedMs) >= afterMs && maySuspend();
  }

  async #suspend(): Promise<void> {
    const { channel, checkpoints, beforeSuspend, maySuspend } = this.#options;
    this.#isSuspending = true;
    try {
      if (beforeSuspend !== undefined) {
        await beforeSuspend();
        if (!this.#isRunning || !maySuspend()) return;
      }
      if ((await channel.suspend()) !== 'unsaved' || !this.#isRunning) return;
      await checkpoints.attempt();
      if (this.#isRunning) await channel.suspend();
    } finally {
      this.#isSuspending = false;
      if (channel.isSuspended) this.#isInUse = false;
      else this.#refusedMs = 0;
    }
  }

  #keepAlive(): void {
    const { log } = this.#options;
    try {
      log.append({ kind: 'keep-alive', body: [] });
      this.#lastEnd = log.state().maxLsn;
    } catch (error) {
      // Writes also notice a lost leadership or a full log, so dropping this entry hides nothing.
      const isTransient =
        error instanceof ObError && (error.kind === 'not-leader' || error.kind === 'unavailable');
      if (!isTransient) this.#options.onFailure(error);
    }
  }
}
