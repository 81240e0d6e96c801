/**
 * Limits how many log streams of a server are awake for recovery. When a server with thousands of leaders
 * dies, unlimited elections would queue behind each other for the disk and the processor until they time out.
 * The streams that they wake would delay the renewal of other leases, and so cause more elections.
 *
 * A turn has two parts: the election, and the time until the stream is quiet again. Urgent streams wait only
 * for other elections; all others wait for whole turns. Each recovery starts at a low limit, which leaves the
 * processor to the streams in use. The limit grows with each quick turn, and shrinks when a turn is slow or
 * the event loop is late. After the first few, the turns of idle streams are spread evenly: one limit's worth
 * in each lease.
 *
 * Streams without a majority ask for turns again and again. So that they cannot starve lower ranks, each rank
 * of election gets at least one turn in a lease, unless the server is busy with streams that it has just
 * elected.
 */
import { must } from '../base/assert.ts';
import type { MonoMs } from '../base/scalars.ts';
import type { Clock, Timer } from '../platform/clock.ts';
import {
  electionLeasesSlow,
  electionsMax,
  electionsMin,
  electionsOverloaded,
  settlingLeasesMax,
  settlingLeasesSlow,
} from './limits.ts';
import { StreamTimers } from './stream-timers.ts';

/**
 * In order of precedence. `urgent`: a client uses the stream. `owing`: a standby or an archive may be waiting
 * for its log. `answered`: another voter or a standby is ready. `retry`: its last attempt failed. `transfer`:
 * it has a leader, in the wrong zone.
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
  /** When each rank last had a turn, or began to wait. */
  readonly #servedAt = new Map<ElectionRank, MonoMs>();
  #limit = electionsMin;
  /** Idle streams that may begin their turns before the next tick. */
  #permits = electionsMin;
  #timer: Timer | undefined;
  #isAdmitting = false;

  constructor(clock: Clock, leaseMs: number) {
    this.#clock = clock;
    this.#leaseMs = leaseMs;
  }

  /** Replaces the candidate's place or turn, if it has one. May admit it before it returns. */
  enter(candidate: Candidate, rank: ElectionRank): void {
    this.#end(candidate);
    if (this.#waiting.get(rank)?.add(candidate).size === 1) this.#servedAt.set(rank, this.#clock.now());
    this.#admit();
  }

  /** The candidate has a leader, or another server woke it. While awake it has a turn, despite the limit. */
  settle(candidate: Candidate): void {
    if (this.#wasSlow(candidate) === true) this.#adjust(-2);
    this.#remove(candidate);
    this.#settling.set(candidate, this.#clock.now());
    this.#admit();
  }

  leave(candidate: Candidate): void {
    this.#end(candidate);
    if (this.#taken === 0 && !this.hasWaiting) {
      this.#limit = electionsMin;
      this.#permits = electionsMin;
    }
    this.#admit();
  }

  get hasWaiting(): boolean {
    return this.#firstRank !== undefined;
  }

  isElecting(candidate: Candidate): boolean {
    return this.#electing.has(candidate);
  }

  #remove(candidate: Candidate): void {
    for (const queue of this.#waiting.values()) queue.delete(candidate);
    this.#electing.delete(candidate);
    this.#settling.delete(candidate);
  }

  #end(candidate: Candidate): void {
    const wasSlow = this.#wasSlow(candidate);
    if (wasSlow !== undefined) this.#adjust(wasSlow ? -2 : 0.5);
    this.#remove(candidate);
  }

  /** Judges the current part of a turn. Undefined if there is none, or it did no work. */
  #wasSlow(candidate: Candidate): boolean | undefined {
    const now = this.#clock.now();
    const since = this.#electing.get(candidate) ?? this.#settling.get(candidate) ?? now;
    if (now - since < 1) return undefined;
    const leases = this.#electing.has(candidate) ? electionLeasesSlow : settlingLeasesSlow;
    return now - since > leases * this.#leaseMs || StreamTimers.of(this.#clock).stalledAt(now) > since;
  }

  get #taken(): number {
    return this.#electing.size + this.#settling.size;
  }

  #adjust(by: number): void {
    this.#limit = Math.min(electionsMax, Math.max(electionsOverloaded, this.#limit + by));
  }

  #admit(): void {
    if (this.#isAdmitting) return;
    this.#isAdmitting = true;
    try {
      for (let rank = this.#nextRank; rank !== undefined; rank = this.#nextRank) {
        const next = must(this.#waiting.get(rank)?.values().next().value, 'a waiting stream');
        this.#remove(next);
        this.#electing.set(next, this.#clock.now());
        next.admit();
        // A stream whose lease was renewed meanwhile leaves at once.
        if (!this.#electing.has(next) && !this.#settling.has(next)) continue;
        this.#permits -= 1;
        this.#servedAt.set(rank, this.#clock.now());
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

  /** The rank that may begin a turn now. */
  get #nextRank(): ElectionRank | undefined {
    const first = this.#firstRank;
    if (first === undefined || this.#hasRoom(first)) return first;
    if (this.#settling.size >= electionsMin) return undefined;
    const starvedAt = this.#clock.now() - this.#leaseMs;
    for (const [rank, { size }] of this.#waiting)
      if (size > 0 && rank !== 'transfer' && (this.#servedAt.get(rank) ?? 0) < starvedAt) return rank;
    return undefined;
  }

  /** The first two ranks need no permit, and each has a few turns of its own. */
  #hasRoom(rank: ElectionRank): boolean {
    if (rank === 'urgent') return this.#electing.size + 1 <= this.#limit + 2 * electionsMin;
    if (rank === 'owing') return this.#taken + 1 <= this.#limit + electionsMin;
    return (
      this.#permits > 0 &&
      this.#taken + 1 <= Math.min(this.#limit, rank === 'transfer' ? electionsMin : Infinity)
    );
  }

  /** While streams wait, each tick permits one more turn, and ends the turns that take too long. */
  #watchTurns(): void {
    if (this.#timer !== undefined || !this.hasWaiting) return;
    this.#timer = this.#clock.after(this.#leaseMs / this.#limit, () => {
      this.#timer = undefined;
      this.#permits = Math.max(this.#permits, 1);
      this.#expire(this.#electing, this.#leaseMs);
      this.#expire(this.#settling, settlingLeasesMax * this.#leaseMs);
      this.#admit();
    });
  }

  #expire(turns: ReadonlyMap<Candidate, MonoMs>, msMax: number): void {
    for (const [candidate, since] of turns) if (this.#clock.now() - since >= msMax) this.#end(candidate);
  }
}
