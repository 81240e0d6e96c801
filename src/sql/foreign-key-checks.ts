/**
 * Implements foreign_key_checks for one session. SQLite can toggle foreign keys only outside a transaction,
 * so a change requested inside one is deferred until it ends.
 *
 * Turning checks off must not be deferred if rows can still change: a DELETE of parent rows would cascade to
 * children that the client meant to keep. A transaction that has only read therefore ends its engine
 * transaction and begins a new one at its first write. In a transaction that has done more, the change is
 * rejected.
 */
import { ObError } from '../base/errors.ts';

export class ForeignKeyChecks {
  /** The setting in effect in the engine. */
  #on = true;
  /** The setting that the client chose last. */
  #wanted = true;
  /** The open transaction has written, locked or set a savepoint: nothing can take its place. */
  written = false;

  /** The engine is to be told, once no transaction is open. */
  get waits(): boolean {
    return this.#wanted !== this.#on;
  }

  /** The transaction that may write has to end for the engine first, and can. */
  endsUnwritten(on: boolean): boolean {
    return this.#on && !on && !this.written;
  }

  /** `writing`: a transaction is open that may write. Throws OBS_SQL_FOREIGN_KEYS_IN_TRANSACTION. */
  want(on: boolean, writing: boolean): void {
    if (writing && this.#on && !on) {
      this.#wanted = true;
      throw new ObError('OBS_SQL_FOREIGN_KEYS_IN_TRANSACTION');
    }
    this.#wanted = on;
  }

  async settle(engine: { setForeignKeys(on: boolean): Promise<void> }): Promise<void> {
    const wanted = this.#wanted;
    await engine.setForeignKeys(wanted);
    this.#on = wanted;
  }
}
