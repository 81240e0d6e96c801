/**
 * Limits how many log streams of a server are awake for recovery. When a server with thousands of leaders dies, unlimited
 * elections would queue behind each other for the disk and the processor until they time out. The streams that they wake would
 * delay the renewal of other leases, and so cause more elections.
 *
 * A turn has two parts: the election, and the time until the stream is quiet again. Urgent streams wait only for other elections;
 * all others wait for whole turns. The limit grows while turns are quick, and shrinks when they are slow.
 */
import type { MonoMs } from '../base/scalars.ts';
import type { Clock, Timer } from '../platform/clock.ts';
import {
  electionsMax,
  electionsMin,
  electionsStart,
  settlingLeasesMax,
  settlingLeasesSlow,
  transferTurnsMax,
} from './limits.ts';

/**
 * In order of precedence. `urgent`: a client uses the stream. `owing`: a standby or an archive may be waiting for its log.
 * `answered`: another voter or a standby is ready. `retry`: its last attempt failed. `transfer`: it has a leader, in the wrong zone.
 */
export type ElectionRank = 'urgent' | 'owing' | 'answered' | 'first' | 'retry' | 'transfer';

export interface Candidate {
  /** Its turn has come. It calls `settle` when it has a leader, and `leave` when it is quiet or in use. */
  admit(): void;
}

export class ElectionQueue {
  readonly #clock: Clock;
  readonly #leaseMs: number;
  readonly #waiting = new Map(
    (['urgent', 'owing', 'answered', 'first', 'retry', 'transfer'] as const).map(rank => [
      rank,
      new Set<Candidate>(),
    ]),
  );
  /** The turns in each part, with the time at which that part began. */
  readonly #electing = new Map<Candidate, MonoMs>();
  readonly #settling = new Map<Candidate, MonoMs>();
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
    this.#waiting.get(rank)?.add(candidate);
    this.#admit();
  }

  /** The candidate has a leader, and keeps its turn while it is awake. */
  settle(candidate: Candidate): void {
    this.#remove(candidate);
    this.#settling.set(candidate, this.#clock.now());
    this.#admit();
  }

  leave(candidate: Candidate): void {
    this.#remove(candidate);
    this.#admit();
  }

  isElecting(candidate: Candidate): boolean {
    return this.#electing.has(candidate);
  }

  #remove(candidate: Candidate): void {
    for (const queue of this.#waiting.values()) queue.delete(candidate);
    const now = this.#clock.now();
    const electingSince = this.#electing.get(candidate);
    const settlingMs = now - (this.#settling.get(candidate) ?? now);
    this.#electing.delete(candidate);
    this.#settling.delete(candidate);
    if (electingSince !== undefined) this.#adjust(now - electingSince > this.#leaseMs / 3 ? -1 : 0.5);
    if (settlingMs > settlingLeasesSlow * this.#leaseMs) this.#adjust(-1);
  }

  #adjust(by: number): void {
    this.#limit = Math.min(electionsMax, Math.max(electionsMin, this.#limit + by));
  }

  #admit(): void {
    if (this.#isAdmitting) return;
    this.#isAdmitting = true;
    try {
      for (let next = this.#next(); next !== undefined; next = this.#next()) {
        this.#remove(next);
        this.#electing.set(next, this.#clock.now());
        next.admit();
      }
    } finally {
      this.#isAdmitting = false;
    }
    this.#watchTurns();
  }

  get #firstRank(): ElectionRank | undefined {
    for (const [rank, queue] of this.#waiting) if (queue.size > 0) return rank;
    return undefined;
  }

  #next(): Candidate | undefined {
    const rank = this.#firstRank;
    if (rank === undefined || this.#freeTurns(rank) < 1) return undefined;
    return this.#waiting.get(rank)?.values().next().value;
  }

  /** The first two ranks each have a few turns of their own, so that they do not wait for one to end. */
  #freeTurns(rank: ElectionRank): number {
    if (rank === 'urgent') return this.#limit + 2 * electionsMin - this.#electing.size;
    const taken = this.#electing.size + this.#settling.size;
    if (rank === 'transfer') return Math.min(this.#limit, transferTurnsMax) - taken;
    return this.#limit + (rank === 'owing' ? electionsMin : 0) - taken;
  }

  /** Ends the turns that take too long, while other streams wait. */
  #watchTurns(): void {
    if (this.#timer !== undefined || this.#firstRank === undefined) return;
    const oldest = this.#electing.values().next().value ?? this.#clock.now();
    this.#timer = this.#clock.after(Math.max(1, oldest + this.#leaseMs - this.#clock.now()), () => {
      this.#timer = undefined;
      this.#expire(this.#electing, this.#leaseMs);
      this.#expire(this.#settling, settlingLeasesMax * this.#leaseMs);
      this.#admit();
    });
  }

  #expire(turns: ReadonlyMap<Candidate, MonoMs>, msMax: number): void {
    for (const [candidate, since] of turns) if (this.#clock.now() - since >= msMax) this.#remove(candidate);
  }
}
