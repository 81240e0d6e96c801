/**
 * Delays replies: a reply that depends on commit n of this engine waits until the log has committed n (K4:
 * data shown in a reply is never lost). Pure; works only with sequence numbers.
 */
import { assert } from '../../base/assert.ts';

interface Waiter {
  /** Called when the log has committed the commit that this waiter depends on. */
  release(): void;
}

interface Dependents<Waiting> {
  readonly sequence: number;
  readonly waiters: Waiting[];
}

export class ReplyGate<Waiting extends Waiter> {
  #committed = 0;
  /** Sorted by sequence. A Map would keep the waiters alive for too long (`base/awaited-replies.ts`). */
  readonly #waiting: Dependents<Waiting>[] = [];

  readonly #release: (waiter: Waiting) => void;

  constructor(release = (waiter: Waiting): void => waiter.release()) {
    this.#release = release;
  }

  get committed(): number {
    return this.#committed;
  }

  /** Releases `waiter` once `sequence` is committed, unless `undo` removes it first. */
  wait(sequence: number, waiter: Waiting): void {
    if (sequence <= this.#committed) {
      this.#release(waiter);
      return;
    }
    const place = this.#countUpTo(sequence);
    const others = place > 0 ? this.#waiting[place - 1] : undefined;
    if (others?.sequence === sequence) others.waiters.push(waiter);
    else this.#waiting.splice(place, 0, { sequence, waiters: [waiter] });
  }

  commit(sequence: number): void {
    assert(sequence >= this.#committed, 'commits do not go back');
    this.#committed = sequence;
    for (const { waiters } of this.#waiting.splice(0, this.#countUpTo(sequence))) {
      for (const waiter of waiters) this.#release(waiter);
    }
  }

  /** Removes the waiters of commits after `sequence`, and passes each to `undone` with its commit number. */
  undo(sequence: number, undone: (waiter: Waiting, waited: number) => void): void {
    assert(sequence >= this.#committed, 'a committed change is never taken back');
    for (const { sequence: waited, waiters } of this.#waiting.splice(this.#countUpTo(sequence))) {
      for (const waiter of waiters) undone(waiter, waited);
    }
  }

  /** Searches from the end, because nearly all replies wait for the last commit. */
  #countUpTo(sequence: number): number {
    return this.#waiting.findLastIndex(dependents => dependents.sequence <= sequence) + 1;
  }
}
