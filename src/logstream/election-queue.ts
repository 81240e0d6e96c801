/**
 * Limits how many log streams of a server run an election at once. When a server with thousands of leaders dies, unlimited
 * elections would queue behind each other for the disk until all of them time out, and delay the renewal of other leases.
 *
 * Streams that a client waits for go first, then those whose voters have answered. Streams whose last attempt failed go last.
 * The limit grows while elections finish quickly, and shrinks when they take a large part of a lease.
 * A turn ends after one lease at the latest.
 */
import type { MonoMs } from '../base/scalars.ts';
import type { Clock, Timer } from '../platform/clock.ts';
import { electionsMax, electionsMin, electionsStart } from './limits.ts';

export type ElectionRank = 'urgent' | 'answered' | 'first' | 'retry';

export interface Candidate {
  /** Its turn has come. It calls `leave` when the election is over. */
  admit(): void;
}

export class ElectionQueue {
  readonly #clock: Clock;
  readonly #leaseMs: number;
  readonly #waiting = {
    urgent: new Set<Candidate>(),
    answered: new Set<Candidate>(),
    first: new Set<Candidate>(),
    retry: new Set<Candidate>(),
  };
  /** The queues, most urgent first. */
  readonly #queues = Object.values(this.#waiting);
  /** The start time of each running turn, oldest first. */
  readonly #running = new Map<Candidate, MonoMs>();
  #limit = electionsStart;
  #timer: Timer | undefined;
  #isAdmitting = false;

  constructor(clock: Clock, leaseMs: number) {
    this.#clock = clock;
    this.#leaseMs = leaseMs;
  }

  /** Replaces the candidate's place or turn, if it has one. May admit it before it returns. */
  enter(candidate: Candidate, rank: ElectionRank): void {
    this.#remove(candidate);
    this.#waiting[rank].add(candidate);
    this.#admit();
  }

  leave(candidate: Candidate): void {
    this.#remove(candidate);
    this.#admit();
  }

  hasTurn(candidate: Candidate): boolean {
    return this.#running.has(candidate);
  }

  #remove(candidate: Candidate): void {
    for (const queue of this.#queues) queue.delete(candidate);
    const since = this.#running.get(candidate);
    if (since === undefined) return;
    this.#running.delete(candidate);
    const isSlow = this.#clock.now() - since > this.#leaseMs / 3;
    this.#limit = Math.min(electionsMax, Math.max(electionsMin, this.#limit + (isSlow ? -1 : 0.5)));
  }

  #admit(): void {
    if (this.#isAdmitting) return;
    this.#isAdmitting = true;
    try {
      for (let next = this.#next(); next !== undefined; next = this.#next()) {
        this.#remove(next);
        this.#running.set(next, this.#clock.now());
        next.admit();
      }
    } finally {
      this.#isAdmitting = false;
    }
    this.#watchTurns();
  }

  /** Urgent streams have a few turns of their own, so that they do not wait for one to end. */
  #next(): Candidate | undefined {
    const queue = this.#queues.find(each => each.size > 0);
    const limit = this.#limit + (queue === this.#waiting.urgent ? electionsMin : 0);
    return limit - this.#running.size >= 1 ? queue?.values().next().value : undefined;
  }

  #watchTurns(): void {
    const oldest = this.#running.values().next().value;
    if (this.#timer !== undefined || oldest === undefined || this.#queues.every(each => each.size === 0))
      return;
    this.#timer = this.#clock.after(Math.max(1, oldest + this.#leaseMs - this.#clock.now()), () => {
      this.#timer = undefined;
      for (const [candidate, since] of this.#running)
        if (this.#clock.now() - since >= this.#leaseMs) this.#remove(candidate);
      this.#admit();
    });
  }
}
