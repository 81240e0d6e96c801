/** Reports changes to a log stream's role, leader, lease, access mode, membership, impairment or parking. */
import { assert } from '../base/assert.ts';
import type { PalfOutline } from '../palf/view.ts';
import { committedListenersMax } from './limits.ts';

export class StateWatch {
  #listeners: readonly (() => void)[] = [];
  #seen: PalfOutline | undefined;
  #isDue = false;

  add(listener: () => void): () => void {
    assert(this.#listeners.length < committedListenersMax, 'listeners of a log stream are bounded');
    this.#listeners = [...this.#listeners, listener];
    return () => {
      this.#listeners = this.#listeners.filter(other => other !== listener);
    };
  }

  /** Call after each step of the core. */
  compare(now: PalfOutline): void {
    const seen = this.#seen;
    const isSame =
      seen !== undefined &&
      seen.isLeader === now.isLeader &&
      seen.isActive === now.isActive &&
      seen.isParked === now.isParked &&
      seen.leader === now.leader &&
      seen.proposalId === now.proposalId &&
      seen.record === now.record &&
      seen.impaired === now.impaired;
    if (isSame) return;
    this.#seen = now;
    this.changed();
  }

  /** Listeners run in a microtask, outside the step, and once for all changes of a turn. */
  changed(): void {
    if (this.#isDue || this.#listeners.length === 0) return;
    this.#isDue = true;
    queueMicrotask(() => {
      this.#isDue = false;
      for (const listener of this.#listeners) if (this.#listeners.includes(listener)) listener();
    });
  }
}
