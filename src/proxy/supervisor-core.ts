/**
 * Decides whether a silent worker is hung. Killing a worker disconnects its clients, so one that merely waits
 * for a processor or for the disk, or that works through a burst, gets more time. Pure. Silence is counted in
 * the supervisor's own ticks, so a pause of the supervisor or of the whole machine does not count.
 */

/** Interval of the supervisor's checks, and of the heartbeats of a worker that has clients. */
export const tickMs = 100;
/** A worker that is stopped or blocked is killed after this much silence. */
const blockedMs = 700;
/** One that computes is killed when it has used this much processor time without a heartbeat. */
const spinningCpuMs = 4_000;
/** One that gets no processor is killed after this much silence. A new worker has as long to start. */
export const starvedMs = 60_000;

/** What the operating system says of a process. */
export interface ProcessSample {
  /** A thread is running, ready to run, or waiting for the disk. */
  readonly isRunnable: boolean;
  readonly cpuMs: number;
}

export class HangDetector {
  #silentMs = 0;
  #cpuMsBefore: number | null = null;
  #wasBlocked = false;

  heartbeat(): void {
    this.#silentMs = 0;
    this.#cpuMsBefore = null;
    this.#wasBlocked = false;
  }

  /** Returns why the worker is hung, or null. `sample` runs only during a silence; null means unknown. */
  tick(sample: () => ProcessSample | null): string | null {
    this.#silentMs += tickMs;
    if (this.#silentMs < blockedMs - tickMs) return null;
    const state = sample();
    if (state === null) return this.#silentMs >= spinningCpuMs ? 'it does not respond' : null;
    this.#cpuMsBefore ??= state.cpuMs;
    // Twice in a row: it may have just sent a heartbeat and gone back to sleep.
    if (!state.isRunnable && this.#wasBlocked) return 'it is stopped or blocked';
    this.#wasBlocked = !state.isRunnable;
    if (state.cpuMs - this.#cpuMsBefore >= spinningCpuMs) return 'it is in a loop';
    return this.#silentMs >= starvedMs ? 'it gets no processor time' : null;
  }
}
