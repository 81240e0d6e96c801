/**
 * Decides when all pages of an open database are verified again: before it leads, periodically in the
 * background, and on request. SQLite's own reads cannot be checked, so these passes are what finds damage in
 * pages that are only read.
 *
 * A pass asks the worker for one slice at a time, so statements and replay run in between. The databases
 * of a server take turns in one rotation, in which a suspended one is due much more rarely.
 */
import { isObError, ObError } from '../../base/errors.ts';
import { type Clock, Sleepers, type Timer } from '../../platform/clock.ts';
import type { PageCheckOptions } from '../engine.ts';
import {
  leadCheckBytesMax,
  leadCheckWaitMs,
  scrubBytesPerSecond,
  scrubPauseMs,
  scrubTurnMs,
  suspendedScrubMs,
  urgentCheckBytesPerSecond,
} from '../limits.ts';
import type { SuspendableChannel } from './suspendable-channel.ts';
import type { WorkerPool } from './worker-pool.ts';

class Pace {
  readonly #bytesPerSecond: number;
  #paidUntilMs = Number.NEGATIVE_INFINITY;

  constructor(bytesPerSecond: number) {
    this.#bytesPerSecond = bytesPerSecond;
  }

  /** Accounts for `bytes`, and returns how long to wait. */
  spend(bytes: number, nowMs: number): number {
    this.#paidUntilMs = Math.max(this.#paidUntilMs, nowMs - 1_000) + (bytes / this.#bytesPerSecond) * 1_000;
    return this.#paidUntilMs - nowMs;
  }
}

/** A server's background scrub: the rate that all tenants share, and their rotation. */
class ServerScrub {
  readonly pace = new Pace(scrubBytesPerSecond);
  readonly #clock: Clock;
  /** Maps each database that waits for its turn to the end of its last pass, oldest first. */
  readonly #waiting = new Map<PageScrub, number>();
  #next: { readonly at: number; readonly timer: Timer } | undefined;
  #reopenedAt = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(scrub: PageScrub): void {
    const now = this.#clock.now();
    this.#waiting.set(scrub, now);
    this.#turnBy(now + scrubPauseMs);
  }

  remove(scrub: PageScrub): boolean {
    return this.#waiting.delete(scrub);
  }

  #turnBy(at: number): void {
    if (at >= (this.#next?.at ?? Number.POSITIVE_INFINITY)) return;
    this.#next?.timer.cancel();
    this.#next = { at, timer: this.#clock.after(at - this.#clock.now(), () => this.#takeTurn()) };
  }

  #takeTurn(): void {
    const now = this.#clock.now();
    const due = [...this.#waiting].flatMap(([scrub, since]) =>
      this.#dueAt(scrub, since) <= now ? scrub : [],
    );
    // Suspended databases get few turns, which the open ones must not take from them.
    const chosen = due.find(scrub => scrub.isSuspended) ?? due[0];
    if (chosen?.isSuspended === true) this.#reopenedAt = now;
    chosen?.resume();
    let nextAt = Number.POSITIVE_INFINITY;
    for (const [scrub, since] of this.#waiting) nextAt = Math.min(nextAt, this.#dueAt(scrub, since));
    this.#next = undefined;
    this.#turnBy(Math.max(nextAt, now + scrubTurnMs));
  }

  #dueAt({ isSuspended }: PageScrub, since: number): number {
    if (!isSuspended) return since + scrubPauseMs;
    return Math.max(since + suspendedScrubMs, this.#reopenedAt + scrubPauseMs);
  }
}

const serverScrubs = new WeakMap<WorkerPool, ServerScrub>();

export interface PageScrubOptions {
  readonly tenant: string;
  readonly pool: WorkerPool;
  readonly channel: SuspendableChannel;
  readonly clock: Clock;
  /** An automatic pass failed for another reason than damage, which the channel reports. */
  readonly onFailure: (error: unknown) => void;
}

export class PageScrub {
  readonly #options: PageScrubOptions;
  readonly #sleepers = new Sleepers();
  #urgent: Promise<void> | undefined;
  readonly #server: ServerScrub;
  #passes = 0;
  #isStopped = false;

  constructor(options: PageScrubOptions) {
    this.#options = options;
    this.#server = serverScrubs.get(options.pool) ?? new ServerScrub(options.clock);
    serverScrubs.set(options.pool, this.#server);
  }

  get isRunning(): boolean {
    return this.#passes > 0;
  }

  get isSuspended(): boolean {
    return this.#options.channel.isSuspended;
  }

  awaitTurn(): void {
    if (!this.#isStopped) this.#server.add(this);
  }

  /** Call after a reopening, which has verified all pages. */
  waitAnew(): void {
    if (this.#server.remove(this)) this.awaitTurn();
  }

  /** Runs the next background pass now, unless one is running. */
  resume(): void {
    if (!this.#server.remove(this)) return;
    void this.#pass(this.#server.pace)
      .catch((error: unknown) => {
        // A database that cannot reopen now gets another turn.
        if (!isObError(error, 'OBS_TENANT_FILE_IN_USE') && !isObError(error, 'OBS_SERVER_EXHAUSTED'))
          throw error;
      })
      .then(() => this.awaitTurn())
      .catch((error: unknown) => this.#failed(error));
  }

  stop(): void {
    this.#isStopped = true;
    this.#server.remove(this);
    this.#sleepers.wake();
  }

  /** Starts a fast pass unless one is running. Resolves when it has ended, whatever it found. */
  checkSoon(): Promise<void> {
    this.#urgent ??= this.#pass(new Pace(urgentCheckBytesPerSecond))
      .catch((error: unknown) => this.#failed(error))
      .then(() => {
        this.#urgent = undefined;
      });
    return this.#urgent;
  }

  /**
   * Waits for the whole verification of a database that has just opened. Otherwise it verifies a small one
   * again, for a bounded time. A suspended one is verified as it reopens.
   */
  async beforeLeading(databaseBytes: number, isJustVerified: boolean): Promise<void> {
    const { channel } = this.#options;
    const verification = channel.whenVerified();
    if (channel.isSuspended || verification !== undefined) return verification;
    const pass = !isJustVerified && databaseBytes <= leadCheckBytesMax ? this.checkSoon() : this.#urgent;
    if (pass !== undefined) await this.#wait(leadCheckWaitMs, pass);
  }

  check({ bytesPerSecond, signal }: PageCheckOptions): Promise<{ readonly pages: number }> {
    return this.#pass(new Pace(bytesPerSecond), signal);
  }

  async #pass(pace: Pace, signal?: AbortSignal): Promise<{ readonly pages: number }> {
    const { channel, clock, tenant } = this.#options;
    this.#passes += 1;
    try {
      for (let pages = 0; ;) {
        signal?.throwIfAborted();
        if (this.#isStopped) throw new ObError('OBS_TENANT_NOT_OPEN', { tenant, state: 'closed' });
        const slice = await channel.ask('verifyPages', { first: pages + 1 });
        pages += slice.pages;
        const waitMs = pace.spend(slice.bytes, clock.now());
        if (slice.isLast) return { pages };
        if (waitMs > 0) await this.#wait(waitMs);
      }
    } finally {
      this.#passes -= 1;
    }
  }

  /** Ends early at `stop`, and when `until` resolves. */
  #wait(ms: number, until?: Promise<void>): Promise<void> {
    return this.#isStopped ? Promise.resolve() : this.#sleepers.sleep(this.#options.clock, ms, until);
  }

  #failed(error: unknown): void {
    if (!this.#isStopped && !isObError(error, 'OBS_TENANT_PAGE_DAMAGED')) this.#options.onFailure(error);
  }
}
