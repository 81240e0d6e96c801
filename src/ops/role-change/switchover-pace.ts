/**
 * Decides how many tenants of a site switch over at a time. Switchovers that wait for the network overlap at
 * no cost. Those that wait for a processor end no sooner together than in turn, and each of their clients
 * pauses for longer. So the number starts at one, and rises only while the switchovers stay quick. Pure.
 *
 * Must never let a switchover that hangs hold the others up, or cost a stopping server its handover (Z20).
 */

/** A switchover is quick if it takes at most this long, or at most this multiple of the quickest one. */
const quickMs = 500;
const quickFactor = 1.5;
/** The first switchovers also open stores and connections, so their times are no measure of the others. */
const firstSwitchovers = 2;
/** A switchover takes no slot once it has run for this multiple of a quick one's time. */
const overdueFactor = 4;
/** After this many slow switchovers in a row with one slot, the quickest one was only an exception. */
const slowAloneMax = 4;
/** A stopping server waits for a minute (`stop-handover.ts`), and its cold tenants come last. */
const pacedMsMax = 45_000;

export class SwitchoverPace {
  readonly #slotsMax: number;
  readonly #endsAt: number;
  #slots = 1;
  #overdue = 0;
  #switched = 0;
  #quickestMs = Number.POSITIVE_INFINITY;
  #slowAloneMs: number[] = [];

  constructor(slotsMax: number, now: number) {
    this.#slotsMax = slotsMax;
    this.#endsAt = now + pacedMsMax;
  }

  get slots(): number {
    return Math.min(this.#slotsMax, this.#slots + this.#overdue);
  }

  get overdueMs(): number {
    return overdueFactor * this.#quickMs;
  }

  get #quickMs(): number {
    return this.#switched > firstSwitchovers ? Math.max(quickMs, quickFactor * this.#quickestMs) : quickMs;
  }

  /** A switchover has become overdue (1), or one that was has ended (-1). */
  countOverdue(change: 1 | -1): void {
    this.#overdue += change;
  }

  /** Whether the tenants that are left would end too late with these slots, if each took `ms`. */
  isBehind(ms: number, left: number, now: number): boolean {
    return now + (left * ms) / this.#slots > this.#endsAt;
  }

  switched(ms: number): void {
    this.#switched += 1;
    this.#quickestMs = Math.min(this.#quickestMs, ms);
    if (ms <= this.#quickMs) this.widen();
    else if (this.#slots > 1) this.#slots -= 1;
    else if (this.#slowAloneMs.push(ms) === slowAloneMax)
      this.#quickestMs = Math.min(...this.#slowAloneMs.splice(0));
  }

  widen(): void {
    this.#slowAloneMs = [];
    this.#slots = Math.min(this.#slotsMax, this.#slots + 1);
  }
}
