/** The one timer that ticks all open databases of a server. It runs only while it has any. */
import type { Clock, Timer } from '../../platform/clock.ts';

/** A sweep that is this late is put off, by a multiple of its delay. */
const lateSweepMs = 100;
const backoffPerLateMs = 10;
const backoffMsMax = 3_000;

export interface Swept {
  /** Its ticks are not put off when the server is overloaded. */
  readonly isHeldAwake: boolean;
  tick(): void;
}

/** By the server's clock, and by interval. */
const sweeps = new WeakMap<Clock, Map<number, IdleSweep>>();

export function idleSweepOf(clock: Clock, intervalMs: number): IdleSweep {
  const byInterval = sweeps.get(clock) ?? new Map<number, IdleSweep>();
  const sweep = byInterval.get(intervalMs) ?? new IdleSweep(clock, intervalMs);
  sweeps.set(clock, byInterval.set(intervalMs, sweep));
  return sweep;
}

export class IdleSweep {
  readonly #clock: Clock;
  readonly #intervalMs: number;
  readonly #members = new Set<Swept>();
  #timer: Timer | undefined;
  #putOffUntil: number | undefined;

  constructor(clock: Clock, intervalMs: number) {
    this.#clock = clock;
    this.#intervalMs = intervalMs;
  }

  add(member: Swept): void {
    this.#members.add(member);
    if (this.#timer === undefined) this.#schedule();
  }

  remove(member: Swept): void {
    this.#members.delete(member);
    if (this.#members.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#putOffUntil = undefined;
  }

  #schedule(): void {
    const dueAt = this.#clock.now() + this.#intervalMs;
    this.#timer = this.#clock.after(this.#intervalMs, () => this.#sweep(dueAt));
  }

  #sweep(dueAt: number): void {
    const now = this.#clock.now();
    const lateMs = now - dueAt;
    // A keep-alive costs as much as a commit, and on an overloaded server every tenant seems to pause.
    if (lateMs >= lateSweepMs) this.#putOffUntil ??= now + Math.min(lateMs * backoffPerLateMs, backoffMsMax);
    if (now >= (this.#putOffUntil ?? now)) this.#putOffUntil = undefined;
    const due = [...this.#members].filter(member => this.#putOffUntil === undefined || member.isHeldAwake);
    this.#schedule();
    for (const member of due) if (this.#members.has(member)) member.tick();
  }
}
