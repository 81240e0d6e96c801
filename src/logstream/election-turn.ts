/** One log stream's place in the `ElectionQueue`. It holds back the timer that would start an election until the stream's turn. */
import type { MonoMs } from '../base/scalars.ts';
import type { PalfCore } from '../palf/core.ts';
import type { Candidate, ElectionQueue } from './election-queue.ts';

export class ElectionTurn implements Candidate {
  readonly #queue: ElectionQueue;
  readonly #core: Pick<PalfCore, 'election'>;
  readonly #wake: () => void;
  readonly #isAlwaysUrgent: boolean;
  #state: 'out' | 'waiting' | 'running' = 'out';
  #isUrgent = false;

  /** @param wake delivers the timer to the core */
  constructor(queue: ElectionQueue, core: Pick<PalfCore, 'election'>, wake: () => void, isUrgent: boolean) {
    this.#queue = queue;
    this.#core = core;
    this.#wake = wake;
    this.#isAlwaysUrgent = isUrgent;
  }

  /** The core's timer has expired. */
  onAlarm(now: MonoMs): void {
    if (this.#core.election(now) !== 'due') return this.#wake();
    const ordinary = this.#state === 'running' ? 'retry' : 'first';
    this.#state = 'waiting';
    this.#queue.enter(this, this.#isUrgent || this.#isAlwaysUrgent ? 'urgent' : ordinary);
  }

  admit(): void {
    this.#state = 'running';
    this.#isUrgent = false;
    this.#wake();
  }

  /** After each step. */
  review(now: MonoMs): void {
    if (this.#state === 'out') return;
    const election = this.#core.election(now);
    const wasWaiting = this.#state === 'waiting';
    if (wasWaiting ? election === 'due' : election !== 'none') return;
    this.leave();
    // The core asks for no other timer before it has had this one.
    if (wasWaiting) this.#wake();
  }

  /** A client waits for this stream: its next election goes first. */
  expedite(): void {
    if (this.#isUrgent) return;
    this.#isUrgent = true;
    if (this.#state === 'waiting') this.#queue.enter(this, 'urgent');
  }

  leave(): void {
    this.#state = 'out';
    this.#isUrgent = false;
    this.#queue.leave(this);
  }
}
