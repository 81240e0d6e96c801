/**
 * Virtual time for code that also does real I/O. A file operation or an SQLite request takes one virtual
 * millisecond by default, and time stands still until it has really finished. Leases and timeouts therefore
 * do not depend on the speed of the machine, and waiting for one costs only the events in between.
 */
import type { ClockFaults } from '../../support/sim/clock.ts';
import { EventLoop } from '../../support/sim/event-loop.ts';
import { Costs } from './costs.ts';

export class Scheduler {
  readonly loop = new EventLoop();
  readonly costs = new Costs(() => this.now);
  /** Shared by all processes, so that a test can advance the calendar. */
  readonly clocks: ClockFaults = { rate: 1, skewMicros: 0 };
  /** Time also stands still for file operations that bypass the disk port, as those of an adoption do. */
  waitsForFiles = false;
  /** Real work ends before the next event. Otherwise a worker's batches depend on the speed of the machine. */
  finishesIoAtOnce = false;
  #blockers: Promise<unknown>[] = [];
  #failure: { readonly error: unknown } | null = null;

  get now(): number {
    return this.loop.now;
  }

  sleep(ms: number): Promise<void> {
    return new Promise(resolve => this.loop.after(ms, resolve));
  }

  /** Resolves with false if the condition is still not met after `withinMs`. */
  async until(condition: () => boolean, withinMs: number): Promise<boolean> {
    const deadline = this.now + withinMs;
    while (!condition() && this.now < deadline) await this.sleep(20);
    return condition();
  }

  /** The outcome of real work, delivered as an event. */
  io<T>(work: Promise<T>, ioMs = 1): Promise<T> {
    const ended = work.catch(() => {});
    if (this.finishesIoAtOnce) this.block(ended);
    return new Promise((resolve, reject) => {
      this.loop.after(ioMs, () => this.block(work.then(resolve, reject)));
    });
  }

  /** No event runs until `work` has finished, so it must not wait for one. */
  block(work: Promise<unknown>): void {
    this.#blockers.push(work.catch((error: unknown) => this.fail(error)));
  }

  /** Makes `run` reject. The first failure counts. */
  fail(error: unknown): void {
    this.#failure ??= { error };
  }

  /** Runs events until `work` has finished. */
  async run(work: Promise<unknown>): Promise<void> {
    let isDone = false;
    work.then(
      () => (isDone = true),
      (error: unknown) => this.fail(error),
    );
    for (;;) {
      await this.settle();
      if (this.#failure !== null) throw this.#failure.error;
      if (isDone) return;
      if (!this.loop.turnOnce()) throw new Error('the simulation has no event left');
    }
  }

  /**
   * Resolves when nothing more can happen without an event. The servers batch their work with `setImmediate`.
   */
  async settle(): Promise<void> {
    do {
      while (this.#blockers.length > 0) await Promise.all(this.#blockers.splice(0));
      await new Promise(resolve => setImmediate(resolve));
    } while (this.#blockers.length > 0 || this.#isBusy());
  }

  #isBusy(): boolean {
    const active = process.getActiveResourcesInfo();
    return active.some(name => name === 'Immediate' || (this.waitsForFiles && /FSReq|CloseReq/.test(name)));
  }
}
