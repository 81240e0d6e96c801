/**
 * A server's time of day: the system clock without its steps. Pure.
 *
 * Against the time since boot, the system clock has a constant offset, even while it is slewed or the machine
 * is suspended. A step changes that offset. Either the old or the new offset is wrong, so the server keeps
 * the old one until the new one is confirmed or has lasted long enough.
 *
 * Must never follow a step that is undone within `clockHoldMsMin` (Y4).
 */
import { clockCorrectionsMax, clockDoubtMs, clockHoldMsMin, clockStepMsMin } from './limits.ts';

/** A range of times, in microseconds, in which SCNs do not tell when commits happened. */
export interface TimeSpan {
  readonly from: number;
  readonly to: number;
}

/** The time of day minus the time since boot, and the time since boot at which it was first seen. */
interface Offset {
  readonly ms: number;
  readonly since: number;
}

export interface SteadyState {
  readonly accepted: Offset;
  readonly held: Offset | null;
  /** An offset that was given up without confirmation. Deletions respect it for `clockDoubtMs`. */
  readonly former: Offset | null;
  readonly corrections: readonly TimeSpan[];
}

export interface HeldStep {
  /** The size is positive if the system clock is ahead of the server's time. */
  readonly ms: number;
  readonly acceptedInMs: number;
}

const matches = (offset: Offset | null, ms: number): offset is Offset =>
  offset !== null && Math.abs(ms - offset.ms) < clockStepMsMin;

/** The state after a boot. A long time since `lastKnownMs` may be downtime, or a wrong clock. */
export const stateAtBoot = (systemMs: number, bootMs: number, lastKnownMs?: number): SteadyState => ({
  accepted: { ms: systemMs - bootMs, since: bootMs },
  held: null,
  former: lastKnownMs === undefined ? null : { ms: lastKnownMs - bootMs, since: bootMs },
  corrections: [],
});

export class SteadyTime {
  #accepted: Offset;
  #held: Offset | null;
  #former: Offset | null;
  #corrections: readonly TimeSpan[];
  #bootMs = 0;

  constructor(state: SteadyState) {
    this.#accepted = state.accepted;
    this.#held = state.held;
    this.#former = state.former;
    this.#corrections = state.corrections;
  }

  get state(): SteadyState {
    return {
      accepted: this.#accepted,
      held: this.#held,
      former: this.#former,
      corrections: this.#corrections,
    };
  }

  /** Whether the system clock has run without a step since the last reading. */
  expects(systemMs: number, bootMs: number): boolean {
    return matches(this.#held ?? this.#accepted, systemMs - bootMs);
  }

  /** Returns the server's time. The other members describe the moment of the last reading. */
  read(systemMs: number, bootMs: number): number {
    const ms = systemMs - bootMs;
    const accepted = this.#accepted;
    this.#bootMs = bootMs;
    if (Math.abs(ms - accepted.ms) < clockStepMsMin) {
      this.#accepted = { ms, since: accepted.since };
      this.#held = null;
      return systemMs;
    }
    this.#held = { ms, since: matches(this.#held, ms) ? this.#held.since : bootMs };
    if ((this.step?.acceptedInMs ?? 0) > 0) return Math.round(bootMs + accepted.ms);
    const former = { ms: this.earliestMs - bootMs, since: bootMs };
    this.confirm();
    this.#former = former;
    return systemMs;
  }

  /**
   * A step is accepted once it has lasted as long as its size, so that its harm ends as quickly as it came.
   * It need not outlast the old offset, which is the suspect if the server started with it a moment ago.
   */
  get step(): HeldStep | null {
    if (this.#held === null) return null;
    const { since } = this.#held;
    const ms = this.#held.ms - this.#accepted.ms;
    const holdMs = Math.max(clockHoldMsMin, Math.min(Math.abs(ms), since - this.#accepted.since));
    return { ms, acceptedInMs: since + holdMs - this.#bootMs };
  }

  /** The earliest time that may be the true one. */
  get earliestMs(): number {
    const isInDoubt = this.#former !== null && this.#bootMs - this.#former.since < clockDoubtMs;
    const offsets = [this.#accepted, this.#held, isInDoubt ? this.#former : null];
    return Math.round(this.#bootMs + Math.min(...offsets.flatMap(offset => offset?.ms ?? [])));
  }

  /** The corrections so far, and the one that the held step would make. */
  get doubtfulSpans(): readonly TimeSpan[] {
    if (this.#held === null) return this.#corrections;
    const { ms, since } = this.#accepted;
    const [low, high] = [Math.min(ms, this.#held.ms), Math.max(ms, this.#held.ms)];
    // Nothing tells when the time became wrong, so the span also reaches back by the size of the step.
    const from = Math.max(0, low + Math.max(since, this.#held.since - (high - low)));
    const to = high + this.#bootMs;
    return [...this.#corrections, { from: Math.round(from) * 1_000, to: Math.round(to) * 1_000 }];
  }

  /** An operator or the other servers vouch for the system clock. */
  confirm(): void {
    this.#corrections = this.doubtfulSpans.slice(-clockCorrectionsMax);
    this.#accepted = this.#held ?? this.#accepted;
    this.#held = null;
    this.#former = null;
  }
}

/** Whether the servers that responded all have this time, and form a majority with the one that asks. */
export const othersAgree = (systemMs: number, othersMs: readonly number[], servers: number): boolean =>
  othersMs.length > 0 &&
  othersMs.length + 1 > servers / 2 &&
  othersMs.every(ms => Math.abs(ms - systemMs) < clockStepMsMin);
