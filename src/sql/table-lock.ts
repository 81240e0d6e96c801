/**
 * LOCK TABLES … WRITE, which locks all tables of the tenant. The holder's statements commit as usual, so the
 * lock is no transaction. It is a gate in the leader's memory, which other sessions pass before they take a
 * snapshot or the writer, or run a statement outside a transaction.
 *
 * Must never let another session's write commit between the grant and the release (K9, K11). A holder that
 * has lost the lock is told by `session-locks.ts`.
 */
import { ObError } from '../base/errors.ts';
import { type Clock, type Timer, within } from '../platform/clock.ts';
import type { TenantEngine } from '../tenant/engine.ts';
import { WriterQueue, type WriterTurn } from '../tenant/main/writer-queue.ts';
import type { TenantAccess } from './directory.ts';

interface Gate {
  readonly queue: WriterQueue;
  /** The calls that have passed the gate and still run. */
  running: number;
  onQuiet?: (() => void) | undefined;
  holder?: TableLock | undefined;
}

const gates = new WeakMap<TenantEngine, Gate>();

export class TableLock {
  /** The lock has ended without UNLOCK TABLES. */
  isLost = false;
  readonly #tenant: string;
  readonly #engine: TenantEngine;
  readonly #clock: Clock;
  readonly #gate: Gate;
  #held: { readonly turn: WriterTurn; readonly modeChanges: number; readonly idleMs: number } | undefined;
  #idleTimer: Timer | undefined;
  #isClosed = false;

  constructor({ name, engine }: Pick<TenantAccess, 'name' | 'engine'>, clock: Clock) {
    this.#tenant = name;
    this.#engine = engine;
    this.#clock = clock;
    this.#gate = gates.get(engine) ?? { queue: new WriterQueue(name, clock, () => true), running: 0 };
    gates.set(engine, this.#gate);
  }

  get isHeld(): boolean {
    return this.#held !== undefined;
  }

  /** Returns a promise if the call must wait, which rejects with error 1205. Call `leave` after the call. */
  enter(waitMs: number): Promise<void> | undefined {
    const gate = this.#gate;
    gate.holder?.checkLeadership();
    if (this.isLost) throw new ObError('OBS_SQL_LOCKS_LOST');
    if (this.isHeld || gate.queue.isOpen) {
      this.#idleTimer?.cancel();
      gate.running++;
      return undefined;
    }
    return new Promise((resolve, reject) => {
      const grant = (): void => {
        gate.running++;
        resolve();
      };
      gate.queue.shared(waitMs, grant, reject);
    });
  }

  leave(): void {
    if (--this.#gate.running === 0) this.#gate.onQuiet?.();
    this.#startIdleTimer();
  }

  async pass<Result>(waitMs: number, work: () => Promise<Result>): Promise<Result> {
    await this.enter(waitMs);
    try {
      return await work();
    } finally {
      this.leave();
    }
  }

  /** `awaitWriter` resolves when the transaction that holds the writer has ended. Throws error 1205. */
  async lock(waitMs: number, idleMs: number, awaitWriter: () => Promise<void>): Promise<void> {
    const gate = this.#gate;
    gate.holder?.checkLeadership();
    const turn = await gate.queue.acquire(waitMs);
    try {
      const quiet = new Promise<true>(resolve => {
        gate.onQuiet = () => resolve(true);
      });
      if (gate.running > 0 && (await within(this.#clock, waitMs, quiet)) === undefined)
        throw new ObError('OBS_TENANT_LOCK_WAIT', { tenant: this.#tenant });
      const { modeChanges } = this.#engine;
      await awaitWriter();
      if (this.#isClosed) return;
      this.#held = { turn, modeChanges, idleMs };
      gate.holder = this;
      this.#startIdleTimer();
    } finally {
      gate.onQuiet = undefined;
      if (!this.isHeld) turn.release();
    }
  }

  release(): void {
    const held = this.#held;
    this.isLost = false;
    if (held === undefined) return;
    this.#idleTimer?.cancel();
    this.#held = undefined;
    this.#gate.holder = undefined;
    held.turn.release();
  }

  /** A request that is already under way takes no lock after this. */
  close(): void {
    this.#isClosed = true;
    this.release();
  }

  /** Another leader may have taken writes since the lock was granted. */
  checkLeadership(): void {
    if (this.#held !== undefined && this.#held.modeChanges !== this.#engine.modeChanges) this.#lose();
  }

  #startIdleTimer(): void {
    if (this.#held === undefined) return;
    this.#idleTimer?.cancel();
    this.#idleTimer = this.#clock.after(this.#held.idleMs, () => this.#lose());
  }

  #lose(): void {
    this.release();
    this.isLost = true;
  }
}
