/** Caches the chain head that a tenant's leader last read or wrote, so readers need not refold the chain. */
import type { Clock } from '../../platform/clock.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import type { ChainHead } from './chain-core.ts';

export class RecentHead {
  readonly #clock: Clock;
  #last: { readonly dest: string; readonly head: ChainHead; readonly at: number } | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  note({ name }: ObjectStore, head: ChainHead): void {
    this.#last = head.state.number === 0 ? null : { dest: name, head, at: this.#clock.now() };
  }

  get ageMs(): number {
    return this.#last === null ? 0 : this.#clock.now() - this.#last.at;
  }

  /** Returns the head if it was current less than `ms` ago. */
  within({ name }: ObjectStore, ms: number): ChainHead | null {
    const last = this.#last;
    return last?.dest === name && this.#clock.now() - last.at < ms ? last.head : null;
  }
}
