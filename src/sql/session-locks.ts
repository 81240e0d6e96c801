/**
 * The locks of a session that outlast its transactions: named locks and the table lock. They live in the
 * memory of the tenant's leader, so a leader change loses them. A session that held one learns that from an
 * error in place of its next statement: it must never go on as if it still excluded others.
 */
import { ObError } from '../base/errors.ts';
import type { Clock } from '../platform/clock.ts';
import { NamedLocks } from './named-locks.ts';
import type { SessionOwner } from './session-state.ts';
import { TableLock } from './table-lock.ts';

export class SessionLocks {
  readonly named: NamedLocks;
  readonly tables: TableLock;
  readonly #isOnReplica: boolean;
  /** The session held locks on the server that it came from. */
  #heldElsewhere = false;

  constructor(owner: SessionOwner, clock: Clock) {
    this.named = new NamedLocks(owner, clock);
    this.tables = new TableLock(owner.tenant, clock);
    this.#isOnReplica = owner.purpose === 'replica';
  }

  /** As far as the client knows. */
  get holdsAny(): boolean {
    return this.#heldElsewhere || this.named.holdsAny || this.tables.isHeld || this.tables.isLost;
  }

  /** A proxy has restored the session here: after a move, or after a read on a replica. */
  restore(holdsAny: boolean): void {
    if (!holdsAny) this.releaseAll();
    else if (!this.holdsAny) this.#heldElsewhere = true;
  }

  /**
   * Returns OBS_SQL_LOCKS_LOST until `releaseAll`. A replica only reads, and the locks are still on the
   * leader.
   */
  loss(): ObError | undefined {
    if (!this.holdsAny || this.#isOnReplica) return undefined;
    this.tables.checkLeadership();
    if (!this.#heldElsewhere && !this.named.areLost && !this.tables.isLost) return undefined;
    return new ObError('OBS_SQL_LOCKS_LOST');
  }

  releaseAll(): void {
    this.#heldElsewhere = false;
    this.named.releaseAll();
    this.tables.release();
  }
}
