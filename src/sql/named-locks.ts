/** GET_LOCK and its family. `session-locks.ts` reports their loss in a leader change. */
import type { Cell } from '../base/cell.ts';
import { ObError } from '../base/errors.ts';
import type { Clock } from '../platform/clock.ts';
import type { TenantEngine } from '../tenant/engine.ts';
import { lockNameLengthMax, lockWaitSecondsMax, namedLocksMax } from './limits.ts';
import type { LockFunction } from './plan.ts';
import type { SessionOwner } from './session-state.ts';

interface Lock {
  holder: NamedLocks;
  /** A session may take its own lock again. */
  count: number;
  /** The waiting sessions, in order of arrival. */
  readonly waiters: Map<NamedLocks, (isGranted: boolean) => void>;
}

/** The locks of one period of leadership. */
interface LockTable {
  readonly modeChanges: number;
  readonly locks: Map<string, Lock>;
}

const tables = new WeakMap<TenantEngine, LockTable>();

function tableOf(engine: TenantEngine): LockTable {
  const known = tables.get(engine);
  if (known?.modeChanges === engine.modeChanges) return known;
  const table: LockTable = { modeChanges: engine.modeChanges, locks: new Map() };
  tables.set(engine, table);
  return table;
}

export class NamedLocks {
  readonly #owner: SessionOwner;
  readonly #clock: Clock;
  readonly #held = new Map<string, LockTable>();
  #awaited: Lock | undefined;
  #isClosed = false;

  constructor(owner: SessionOwner, clock: Clock) {
    this.#owner = owner;
    this.#clock = clock;
  }

  get holdsAny(): boolean {
    return this.#held.size > 0;
  }

  get areLost(): boolean {
    const [table] = this.#held.values();
    return table !== undefined && table !== tableOf(this.#owner.tenant.engine);
  }

  async call(action: LockFunction, [given = null, timeout = null]: readonly Cell[]): Promise<Cell> {
    if (action === 'release_all_locks') return this.releaseAll();
    const name = lockName(given);
    const table = tableOf(this.#owner.tenant.engine);
    const lock = table.locks.get(name);
    if (action === 'get_lock') return Number(await this.#take(table, name, Number(timeout) || 0));
    if (action === 'is_free_lock') return Number(lock === undefined);
    if (lock === undefined) return null;
    if (action === 'is_used_lock') return lock.holder.#owner.connectionId;
    if (lock.holder !== this) return 0;
    if (--lock.count === 0) this.#release(table, name);
    return 1;
  }

  /** Returns how many times they were taken. */
  releaseAll(): number {
    let count = 0;
    for (const [name, table] of this.#held) {
      count += table.locks.get(name)?.count ?? 0;
      this.#release(table, name);
    }
    return count;
  }

  /** A call that was already under way takes no lock after this. */
  close(): void {
    this.#isClosed = true;
    this.interrupt();
    this.releaseAll();
  }

  /** Ends a wait as if it had timed out. False: there is none. */
  interrupt(): boolean {
    const settle = this.#awaited?.waiters.get(this);
    settle?.(false);
    return settle !== undefined;
  }

  /** A negative timeout waits as long as a timer can. */
  async #take(table: LockTable, name: string, seconds: number): Promise<boolean> {
    if (this.#isClosed) return false;
    const lock = table.locks.get(name);
    if (lock?.holder === this) {
      lock.count++;
      return true;
    }
    if (this.#held.size >= namedLocksMax)
      throw new ObError('OBS_SQL_NOT_SUPPORTED', { what: `more than ${namedLocksMax} locks in a session` });
    if (lock === undefined) {
      table.locks.set(name, { holder: this, count: 1, waiters: new Map() });
      this.#held.set(name, table);
      return true;
    }
    if (seconds === 0) return false;
    for (let next: Lock | undefined = lock; next !== undefined; next = next.holder.#awaited)
      if (next.holder === this) throw new ObError('OBS_SQL_LOCK_DEADLOCK');
    const waitMs = Math.min(seconds < 0 ? lockWaitSecondsMax : seconds, lockWaitSecondsMax) * 1_000;
    const isGranted = await new Promise<boolean>(resolve => {
      const timer = this.#clock.after(waitMs, () => this.interrupt());
      this.#awaited = lock;
      lock.waiters.set(this, granted => {
        timer.cancel();
        lock.waiters.delete(this);
        this.#awaited = undefined;
        resolve(granted);
      });
    });
    if (!this.areLost) return isGranted;
    this.releaseAll();
    throw new ObError('OBS_SQL_LOCKS_LOST');
  }

  #release(table: LockTable, name: string): void {
    this.#held.delete(name);
    const lock = table.locks.get(name);
    const [first] = lock?.waiters ?? [];
    if (lock === undefined || first === undefined) {
      table.locks.delete(name);
      return;
    }
    const [waiter, settle] = first;
    lock.holder = waiter;
    lock.count = 1;
    waiter.#held.set(name, table);
    settle(true);
  }
}

function lockName(given: Cell): string {
  const name = given instanceof Uint8Array ? Buffer.from(given).toString() : String(given ?? '');
  if (name === '' || name.length > lockNameLengthMax)
    throw new ObError('OBS_SQL_LOCK_NAME', { name: name.slice(0, lockNameLengthMax) });
  return name.toLowerCase();
}
