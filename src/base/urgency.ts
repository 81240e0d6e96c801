/**
 * How soon a tenant should recover on this server. Each replica has one urgency, whether it is open or not,
 * and every queue of a recovery reads it: opens, elections, takeovers, calls to `sys`, logins and retries.
 *
 * It decides only the order of work, so a wrong rank costs time and nothing else.
 */
import { askedMs, writtenMs } from './limits.ts';

/**
 * In order of precedence.
 *
 * - `client`: a client or an operator waits. The tenant's next statement or write ends this.
 * - `guest`: work that visits many tenants waits, such as a migration or a job.
 * - `unshipped`: a standby or an archive may lack log, or commits wait for a standby.
 * - `peer`: another server or site waits.
 * - `owed`: no caller waits yet, but the replica has work to do.
 */
export const ranks = ['client', 'guest', 'unshipped', 'peer', 'owed', 'idle'] as const;
export type Rank = (typeof ranks)[number];

/** Who asks for a tenant. */
export type Demand = Exclude<Rank, 'unshipped' | 'idle'>;

export const precedes = (one: Rank, other: Rank): boolean => ranks.indexOf(one) < ranks.indexOf(other);

export class Urgency {
  readonly #clock: { now(): number };
  /** When each rank was last earned. */
  readonly #earnedAt: Partial<Record<Rank, number>> = {};
  #owes = false;
  /** Most tenants never wait in a queue, and a server may have thousands. */
  #listeners: Set<() => void> | undefined;

  constructor(clock: { now(): number }) {
    this.#clock = clock;
  }

  get rank(): Rank {
    return ranks.find(rank => this.has(rank)) ?? 'idle';
  }

  /** A caller waits for the tenant, whatever the state of its log. */
  get isAwaited(): boolean {
    return this.has('client') || this.has('guest') || this.has('peer');
  }

  /** Infinite if the log has had no write since the server started. */
  get writtenAgoMs(): number {
    return this.#agoMs('unshipped');
  }

  /** Whether the tenant has that rank, even if it also has a higher one. */
  has(rank: Rank): boolean {
    return rank === 'unshipped' ? this.#owes || this.writtenAgoMs < writtenMs : this.#agoMs(rank) < askedMs;
  }

  ask(demand: Demand): void {
    this.#earnedAt[demand] = this.#clock.now();
    this.#announce();
  }

  /** The entry with which a new leader begins its term is no write. */
  noteWrite(now: number = this.#clock.now()): void {
    this.#earnedAt.unshipped = now;
    this.noteServed();
    this.#announce();
  }

  noteServed(): void {
    this.#earnedAt.client = Number.NEGATIVE_INFINITY;
  }

  /** The tenant has synchronous protection, or log that has stayed unshipped. */
  setOwing(owes: boolean): void {
    if (owes === this.#owes) return;
    this.#owes = owes;
    this.#announce();
  }

  /** Calls `listener` whenever the rank may have risen. Returns the function that ends this. */
  watch(listener: () => void): () => void {
    (this.#listeners ??= new Set()).add(listener);
    return () => void this.#listeners?.delete(listener);
  }

  #agoMs(rank: Rank): number {
    return this.#clock.now() - (this.#earnedAt[rank] ?? Number.NEGATIVE_INFINITY);
  }

  #announce(): void {
    if (this.#listeners !== undefined) for (const listener of this.#listeners) listener();
  }
}
