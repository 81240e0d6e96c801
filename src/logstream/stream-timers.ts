/**
 * One timer for all log streams of a process. Wake-ups are rounded up to clock ticks, so that streams with
 * similar deadlines wake in one turn, their messages share one packet per node, and hundreds of idle streams
 * cost the event loop one timer.
 *
 * Must never: wake a stream early, keep the process alive, or wake streams in an order that depends on
 * anything but the order of their requests.
 */
import { type MonoMs, monoMs } from '../base/scalars.ts';
import type { Clock, Timer } from '../platform/clock.ts';
import { loopStallMs, streamTickMs } from './limits.ts';

/** The wake-up of one stream. A new request replaces the previous one. */
export class StreamAlarm {
  readonly #timers: StreamTimers;
  readonly #wake: () => void;
  #tick: number | undefined;

  constructor(timers: StreamTimers, wake: () => void) {
    this.#timers = timers;
    this.#wake = wake;
  }

  /** Replaces the wake-up asked for before. */
  set(at: MonoMs): void {
    const tick = Math.ceil(at / streamTickMs);
    if (tick === this.#tick) return;
    this.cancel();
    this.#tick = tick;
    this.#timers.add(tick, this);
  }

  cancel(): void {
    if (this.#tick !== undefined) this.#timers.remove(this.#tick, this);
    this.#tick = undefined;
  }

  /** `StreamTimers` calls this when `tick` is due. */
  ring(tick: number): void {
    if (this.#tick !== tick) return;
    this.#tick = undefined;
    this.#wake();
  }
}

export class StreamTimers {
  readonly #clock: Clock;
  readonly #ticks = new Map<number, Set<StreamAlarm>>();
  #armed: { readonly tick: number; readonly dueAt: number; readonly timer: Timer } | undefined;
  #stalledAt: MonoMs = monoMs(0);
  #endOfTurn: (() => void)[] = [];

  /** The timers of everything that runs on this clock. */
  static of(clock: Clock): StreamTimers {
    let timers = ofClock.get(clock);
    if (timers === undefined) {
      timers = new StreamTimers(clock);
      ofClock.set(clock, timers);
    }
    return timers;
  }

  private constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The last time at which the event loop was seen to be late. */
  stalledAt(now: MonoMs): MonoMs {
    if (now - (this.#armed?.dueAt ?? now) > loopStallMs) this.#stalledAt = now;
    return this.#stalledAt;
  }

  /** Calls `wake` after the current event is handled. All streams that it touched share one microtask. */
  atEndOfTurn(wake: () => void): void {
    if (this.#endOfTurn.push(wake) === 1) queueMicrotask(this.#endTurn);
  }

  readonly #endTurn = (): void => {
    const due = this.#endOfTurn;
    this.#endOfTurn = [];
    for (const wake of due) wake();
  };

  alarm(wake: () => void): StreamAlarm {
    return new StreamAlarm(this, wake);
  }

  /** Only `StreamAlarm` calls this and `remove`. */
  add(tick: number, alarm: StreamAlarm): void {
    const waiting = this.#ticks.get(tick);
    if (waiting === undefined) this.#ticks.set(tick, new Set([alarm]));
    else waiting.add(alarm);
    this.#armFor(tick);
  }

  remove(tick: number, alarm: StreamAlarm): void {
    const waiting = this.#ticks.get(tick);
    if (waiting?.delete(alarm) === true && waiting.size === 0) this.#ticks.delete(tick);
  }

  #armFor(tick: number): void {
    if (this.#armed !== undefined && this.#armed.tick <= tick) return;
    this.#armed?.timer.cancel();
    const now = this.#clock.now();
    const dueAt = Math.max(now, tick * streamTickMs);
    this.#armed = { tick, dueAt, timer: this.#clock.after(dueAt - now, () => this.#ring()) };
  }

  /** Wakes the due alarms, earlier ticks first, then arms the timer for the next requested tick. */
  #ring(): void {
    const now = this.#clock.now();
    this.stalledAt(now);
    this.#armed = undefined;
    const due = [...this.#ticks.keys()].filter(tick => tick * streamTickMs <= now).sort((a, b) => a - b);
    for (const tick of due) {
      // A woken stream may postpone other alarms, of the same tick or a later one.
      const waiting = this.#ticks.get(tick) ?? [];
      this.#ticks.delete(tick);
      for (const alarm of waiting) alarm.ring(tick);
    }
    if (this.#ticks.size > 0) this.#armFor(Math.min(...this.#ticks.keys()));
  }
}

const ofClock = new WeakMap<Clock, StreamTimers>();
