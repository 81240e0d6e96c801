/**
 * Runs jobs in a bounded number of threads or child processes, which start on demand and end when idle. Each
 * runs one job at a time, and is killed to cancel it. Jobs have an owner, such as a tenant, and owners take
 * turns. The caller bounds the queue with `count`.
 */
import { messageOf } from '../base/errors.ts';
import type { Clock, Timer } from './clock.ts';

export interface Runner<Order> {
  send(order: Order): void;
  /** Must lead to `onExit`. */
  kill(): void;
}

export interface RunnerEvents<Reply> {
  readonly onReply: (reply: Reply) => void;
  /** `signal` is the one that ended a process. */
  readonly onExit: (why: string, signal?: string) => void;
}

export interface JobPoolOptions<Order, Reply> {
  readonly clock: Clock;
  readonly runnersMax: number;
  readonly runnersPerOwnerMax: number;
  readonly idleMs: number;
  readonly start: (events: RunnerEvents<Reply>) => Runner<Order>;
  /** The error of a job whose runner could not start, or has exited. */
  readonly lost: (why: string, signal?: string) => Error;
}

export interface Cancellable<Value> {
  readonly answer: Promise<Value>;
  /** Rejects `answer` with `reason`, unless it has settled. */
  cancel(reason: Error): void;
}

interface Job<Order, Reply> extends PromiseWithResolvers<Reply> {
  readonly owner: string;
  readonly order: Order;
  readonly onStart: (() => void) | undefined;
}

interface Slot<Order, Reply> {
  readonly runner: Runner<Order>;
  readonly exited: Promise<void>;
  /** A cancelled job keeps its slot until the runner has exited. */
  job: Job<Order, Reply> | undefined;
  idleTimer?: Timer;
  isKilled?: true;
}

export class JobPool<Order, Reply> {
  readonly #options: JobPoolOptions<Order, Reply>;
  readonly #slots = new Set<Slot<Order, Reply>>();
  /** By owner, in the order of their turns. */
  readonly #waiting = new Map<string, Set<Job<Order, Reply>>>();

  constructor(options: JobPoolOptions<Order, Reply>) {
    this.#options = options;
  }

  /** The number of the owner's jobs that wait for a runner. */
  count(owner: string): number {
    return this.#waiting.get(owner)?.size ?? 0;
  }

  run(owner: string, order: Order, onStart?: () => void): Cancellable<Reply> {
    const job = { owner, order, onStart, ...Promise.withResolvers<Reply>() };
    this.#waiting.set(owner, (this.#waiting.get(owner) ?? new Set()).add(job));
    this.#assign();
    return { answer: job.promise, cancel: reason => void this.#cancel(other => other === job, reason) };
  }

  /** Cancels the owner's jobs, and waits until their runners have exited. */
  end(owner: string, reason: Error): Promise<void> {
    return this.#cancel(job => job?.owner === owner, reason);
  }

  close(reason: Error): Promise<void> {
    return this.#cancel(() => true, reason);
  }

  async #cancel(matches: (job: Job<Order, Reply> | undefined) => boolean, reason: Error): Promise<void> {
    for (const queue of this.#waiting.values())
      for (const job of queue) if (matches(job) && queue.delete(job)) job.reject(reason);
    const slots = [...this.#slots].filter(({ job }) => matches(job));
    for (const slot of slots) {
      slot.job?.reject(reason);
      kill(slot);
    }
    await Promise.all(slots.map(({ exited }) => exited));
  }

  #assign(): void {
    const { runnersMax, runnersPerOwnerMax, lost } = this.#options;
    for (const [owner, queue] of this.#waiting) {
      const slots = [...this.#slots];
      if (slots.filter(({ job }) => job?.owner === owner).length >= runnersPerOwnerMax) continue;
      let slot = slots.find(({ job, isKilled }) => job === undefined && !isKilled);
      if (slot === undefined && slots.length >= runnersMax) return;
      const [job] = queue;
      this.#waiting.delete(owner);
      if (job === undefined) continue;
      queue.delete(job);
      if (queue.size > 0) this.#waiting.set(owner, queue);
      try {
        slot ??= this.#start();
        slot.idleTimer?.cancel();
        slot.job = job;
        slot.runner.send(job.order);
        job.onStart?.();
      } catch (error) {
        job.reject(lost(messageOf(error)));
        if (slot !== undefined) kill(slot);
      }
    }
  }

  #start(): Slot<Order, Reply> {
    const { clock, idleMs, start, lost } = this.#options;
    const exit = Promise.withResolvers<void>();
    const runner = start({
      onReply: reply => {
        if (slot.isKilled || !this.#slots.has(slot)) return;
        slot.job?.resolve(reply);
        slot.job = undefined;
        slot.idleTimer = clock.after(idleMs, () => kill(slot));
        this.#assign();
      },
      onExit: (why, signal) => {
        if (!this.#slots.delete(slot)) return;
        slot.idleTimer?.cancel();
        slot.job?.reject(lost(why, signal));
        exit.resolve();
        this.#assign();
      },
    });
    const slot: Slot<Order, Reply> = { runner, exited: exit.promise, job: undefined };
    this.#slots.add(slot);
    return slot;
  }
}

function kill<Order, Reply>(slot: Slot<Order, Reply>): void {
  slot.isKilled = true;
  slot.idleTimer?.cancel();
  slot.runner.kill();
}
