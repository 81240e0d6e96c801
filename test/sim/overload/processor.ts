/**
 * The one thread of a simulated server. Work takes virtual time, and timers, messages and disk completions
 * wait for it in order of arrival, so a server with too much to do is late.
 */
import type { EventLoop, SimTime } from '../../support/sim/event-loop.ts';

/**
 * Milliseconds of processor time on a core of its own. An awake stream costs about 1 ms a second, as
 * measured.
 */
const costMs = { step: 0.03, message: 0.02, flush: 0.1, call: 1.5, open: 2 };

export class Processor implements SimTime {
  /** The total work so far, before the slowdown is applied. */
  workMs = 0;
  /** Until this time, all work takes three times as long. */
  contendedUntil = 0;
  stalledUntil = 0;
  isDead = false;
  readonly #loop: EventLoop;
  readonly #slowdown: number;
  #freeAt = 0;
  #tasks: (() => void)[] = [];
  #next = 0;
  #isScheduled = false;

  /** @param slowdown how many times longer all work takes */
  constructor(loop: EventLoop, slowdown: number) {
    this.#loop = loop;
    this.#slowdown = slowdown;
  }

  /** Advances during a task. */
  get now(): number {
    return Math.max(this.#loop.now, this.#freeAt);
  }

  get isStalled(): boolean {
    return this.#loop.now < this.stalledUntil;
  }

  charge(what: keyof typeof costMs): void {
    this.workMs += costMs[what];
    this.#freeAt = this.now + costMs[what] * this.#slowdown * (this.now < this.contendedUntil ? 3 : 1);
  }

  /** Other work, such as clients' statements, takes this long. */
  occupy(ms: number): void {
    this.#freeAt = this.now + ms;
  }

  stall(ms: number): void {
    this.#freeAt = this.now + ms;
    this.stalledUntil = this.#freeAt;
  }

  after(delayMs: number, run: () => void): () => void {
    let isCancelled = false;
    this.at(this.now + delayMs, () => (isCancelled ? undefined : run()));
    return () => {
      isCancelled = true;
    };
  }

  /** The task joins the queue at this time. */
  at(time: number, task: () => void): void {
    this.#loop.after(time - this.#loop.now, () => {
      this.#tasks.push(task);
      if (!this.#isScheduled) this.#runNext();
    });
  }

  readonly #runNext = (): void => {
    if (this.isDead) return;
    if (this.#freeAt <= this.#loop.now + 1e-6) this.#tasks[this.#next++]?.();
    if (this.#next > 0 && this.#next * 2 >= this.#tasks.length) {
      this.#tasks = this.#tasks.slice(this.#next);
      this.#next = 0;
    }
    this.#isScheduled = this.#tasks.length > 0;
    if (this.#isScheduled) this.#loop.after(this.#freeAt - this.#loop.now, this.#runNext);
  };
}
