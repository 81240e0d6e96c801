/**
 * One log stream's place in the `ElectionQueue`. It holds back the timer that would start an election until the stream's turn.
 *
 * A turn whose pre-vote gets no answer ends with that round, so streams without a majority do not hold up the others. Support that
 * arrives after the turn is dropped, and earns the stream another turn: a slow voter would otherwise start all elections at once.
 */
import type { MonoMs } from '../base/scalars.ts';
import type { PalfMessage } from '../codec/palf-message.ts';
import type { PalfCore } from '../palf/core.ts';
import type { Candidate, ElectionQueue, ElectionRank } from './election-queue.ts';

export interface ElectingStream extends Pick<PalfCore, 'election'> {
  isCanvassing(): boolean;
  /** Delivers the timer to the core. */
  wake(): void;
}

export class ElectionTurn implements Candidate {
  readonly #queue: ElectionQueue;
  readonly #stream: ElectingStream;
  readonly #isAlwaysUrgent: boolean;
  #state: 'out' | 'waiting' | 'running' = 'out';
  #isUrgent = false;
  /** Another voter is ready for an election. */
  #isAnswered = false;

  constructor(queue: ElectionQueue, stream: ElectingStream, isUrgent: boolean) {
    this.#queue = queue;
    this.#stream = stream;
    this.#isAlwaysUrgent = isUrgent;
  }

  /** The core's timer has expired, or the lease of a parked follower. */
  onAlarm(now: MonoMs): void {
    if (this.#stream.election(now) !== 'due') return this.#stream.wake();
    if (this.#state === 'waiting') return;
    if (this.#state === 'out') return this.#wait('first');
    const isPromising = this.#isAnswered || !this.#stream.isCanvassing();
    if (isPromising && this.#queue.hasTurn(this)) return this.#stream.wake();
    this.#isAnswered = false;
    this.#wait('retry');
  }

  /** False if the core must not get the message. */
  mayDeliver(message: PalfMessage): boolean {
    const isAnswer = message.kind === 'support' || (message.kind === 'oppose' && !message.hard);
    if (!isAnswer || this.#state === 'out') return true;
    const isNews = !this.#isAnswered;
    this.#isAnswered = true;
    if (this.#state === 'waiting' && isNews) this.#wait('answered');
    return this.#state !== 'waiting';
  }

  admit(): void {
    this.#state = 'running';
    this.#isUrgent = false;
    this.#stream.wake();
  }

  /** Call after each step. */
  review(now: MonoMs): void {
    if (this.#state === 'out') return;
    const election = this.#stream.election(now);
    const wasWaiting = this.#state === 'waiting';
    if (wasWaiting ? election === 'due' : election !== 'none') return;
    this.leave();
    // The core asks for no other timer before it has had this one.
    if (wasWaiting) this.#stream.wake();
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
    this.#isAnswered = false;
    this.#queue.leave(this);
  }

  #wait(rank: ElectionRank): void {
    this.#state = 'waiting';
    this.#queue.enter(this, this.#isUrgent || this.#isAlwaysUrgent ? 'urgent' : rank);
  }
}
