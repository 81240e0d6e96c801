/**
 * The housekeeping tick of a process. Waking an idle process costs more than most of its periodic work, so
 * that work shares one timer. A pause is rounded to whole ticks: do not use it for a lease or a sign of life.
 */
import type { Clock, Timer } from './clock.ts';

export const tickMs = 500;
/** The interval of housekeeping that nobody waits for. */
export const housekeepingMs = 2 * tickMs;

interface Due {
  readonly timer: Timer;
  readonly tasks: Set<{ readonly run: () => void }>;
}

class Tick implements Pick<Clock, 'after'> {
  readonly #clock: Clock;
  /** By the number of the tick. A tick without tasks has no timer. */
  readonly #due = new Map<number, Due>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  after(delayMs: number, run: () => void): Timer {
    const number = Math.round((this.#clock.now() + Math.max(delayMs, tickMs)) / tickMs);
    const { timer, tasks } = this.#due.get(number) ?? this.#schedule(number);
    const task = { run };
    tasks.add(task);
    return {
      cancel: () => {
        if (!tasks.delete(task) || tasks.size > 0) return;
        timer.cancel();
        this.#due.delete(number);
      },
    };
  }

  #schedule(number: number): Due {
    const tasks: Due['tasks'] = new Set();
    const timer = this.#clock.after(Math.round(number * tickMs - this.#clock.now()), () => {
      this.#due.delete(number);
      for (const { run } of tasks) run();
    });
    this.#due.set(number, { timer, tasks });
    return { timer, tasks };
  }
}

const ticks = new WeakMap<Clock, Tick>();

/** Timers that fire at the tick of the process that has this clock. */
export function onTick(clock: Clock): Pick<Clock, 'after'> {
  const system = clock.steady?.system ?? clock;
  const tick = ticks.get(system) ?? new Tick(system);
  ticks.set(system, tick);
  return tick;
}
