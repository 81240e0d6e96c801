/** The clock port. Only drivers read it; pure cores get `now` as an argument. */
import { type MonoMs, monoMs, type WallMicros, wallMicros } from '../base/scalars.ts';
import type { SteadyTime } from '../base/steady-time.ts';

export interface Timer {
  cancel(): void;
}

export interface Clock {
  /** The monotonic time, which never decreases and may be fractional. */
  now(): MonoMs;
  /** The time of day in microseconds, to the millisecond. It can jump forward and back; see `steady`. */
  wall(): WallMicros;
  /** Runs `callback` once after `delayMs`. A pending timer does not keep the process alive. */
  after(delayMs: number, callback: () => void): Timer;
  /** Runs `callback` after the currently ready I/O events are handled. Absent on a simulated clock. */
  readonly afterEvents?: (callback: () => void) => void;
  /** Present on a server's clock, whose `wall` follows a system clock step only once the step is accepted. */
  readonly steady?: {
    readonly system: Clock;
    time(): Pick<SteadyTime, 'state' | 'step' | 'earliestMs' | 'doubtfulSpans'>;
    confirm(): Promise<void>;
  };
}

/** The time with every step. Leases use it, because a step may be the only sign of a paused machine. */
export const systemWall = (clock: Clock): WallMicros => (clock.steady?.system ?? clock).wall();

/** The earliest time that may be the true one. Decisions that cannot be undone, such as deletions, use it. */
export const earliestWall = (clock: Clock): WallMicros =>
  clock.steady === undefined ? clock.wall() : wallMicros(clock.steady.time().earliestMs * 1_000);

export const nodeClock: Clock = {
  now: () => monoMs(performance.now()),
  wall: () => wallMicros(Date.now() * 1_000),
  after(delayMs, callback) {
    const timer = setTimeout(callback, delayMs);
    timer.unref();
    return { cancel: () => clearTimeout(timer) };
  },
  afterEvents: callback => void setImmediate(callback),
};

export function afterEvents(clock: Clock, callback: () => void): void {
  if (clock.afterEvents === undefined) clock.after(0, callback);
  else clock.afterEvents(callback);
}

/** Resolves after `ms` on the given clock. Like all its timers, this does not keep the process alive. */
export const sleep = (clock: Clock, ms: number): Promise<void> =>
  new Promise(resolve => clock.after(ms, resolve));

/** Stops waiting after `ms`, and resolves with undefined. The work goes on. */
export function within<Value>(clock: Clock, ms: number, work: Promise<Value>): Promise<Value | undefined> {
  const late = Promise.withResolvers<undefined>();
  const timer = clock.after(ms, () => late.resolve(undefined));
  return Promise.race([work, late.promise]).finally(() => timer.cancel());
}

/** Sleeps that their owner can end early. */
export class Sleepers {
  readonly #ends = new Set<() => void>();

  get size(): number {
    return this.#ends.size;
  }

  /** Resolves after `ms`, at the next `wake`, or when `until` resolves. */
  sleep(clock: Clock, ms: number, until?: Promise<void>): Promise<void> {
    return new Promise(resolve => {
      const end = (): void => {
        timer.cancel();
        this.#ends.delete(end);
        resolve();
      };
      const timer = clock.after(ms, end);
      this.#ends.add(end);
      void until?.then(end);
    });
  }

  /** Ends the sleeps in progress, but no later one. */
  wake(): void {
    for (const end of this.#ends) end();
  }
}
