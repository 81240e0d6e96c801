/**
 * Processors that take virtual time. A server has a main thread, one for SQLite and one for files. All threads
 * that have work share the machine's cores equally, so each busy server gets the same budget.
 */
import type { Processor } from '../clusters/process.ts';
import type { Scheduler } from '../clusters/scheduler.ts';
import { costOf, helperCostOf, messageMsPerByte, startMs, warmUpFactor } from './work-costs.ts';

interface Job {
  /** The value of `Machine.#served` at which it ends. */
  readonly endsAt: number;
  readonly done: () => void;
}

export class Machine {
  readonly scheduler: Scheduler;
  /** The CPU time that has been charged, by kind of work. */
  readonly chargedMs = new Map<string, number>();
  /** The share of a process's start that is charged. A smaller fleet on fewer cores pays that much less. */
  readonly scale: number;
  #cores = Number.POSITIVE_INFINITY;
  /** Sorted by their ends. */
  readonly #jobs: Job[] = [];
  /** The CPU time that a thread would have had by `#servedAt`, if it had always had work. */
  #served = 0;
  #servedAt = 0;
  #cancel = (): void => {};

  constructor(scheduler: Scheduler, scale: number) {
    this.scheduler = scheduler;
    this.scale = scale;
  }

  /** Until this is called, work is free. */
  limit(cores: number): void {
    this.#advance();
    this.#cores = cores;
    this.#plan();
  }

  get isFree(): boolean {
    return this.#cores === Number.POSITIVE_INFINITY;
  }

  note(kind: string, ms: number): number {
    if (this.isFree) return 0;
    this.chargedMs.set(kind, (this.chargedMs.get(kind) ?? 0) + ms);
    return ms;
  }

  /** Calls `done` when one more thread has had `ms` of CPU time. */
  spend(ms: number, done: () => void): void {
    if (ms === 0) return done();
    this.#advance();
    const endsAt = this.#served + ms;
    this.#jobs.splice(this.#jobs.findLastIndex(job => job.endsAt <= endsAt) + 1, 0, { endsAt, done });
    this.#plan();
  }

  get #speed(): number {
    return Math.min(1, this.#cores / this.#jobs.length);
  }

  #advance(): void {
    this.#served += (this.scheduler.now - this.#servedAt) * this.#speed;
    this.#servedAt = this.scheduler.now;
  }

  #plan(): void {
    this.#cancel();
    const [first] = this.#jobs;
    if (first === undefined) return;
    this.#cancel = this.scheduler.loop.after((first.endsAt - this.#served) / this.#speed, () => {
      this.#advance();
      this.#jobs.shift();
      this.#plan();
      first.done();
    });
  }
}

/** Takes all the work that waits, and finishes it together, as one turn of an event loop does. */
class Thread {
  readonly #machine: Machine;
  readonly #isStopped: () => boolean;
  #timers: (() => void)[] = [];
  #others: (() => void)[] = [];
  #checks: (() => void)[] = [];
  #owedMs = 0;
  /** A thread that began before the machine was limited has warmed up. */
  #workMs: number;
  #isInTurn = false;
  #heldTurn: (() => void) | undefined;
  /** The sockets that the next turn reads. */
  readonly sockets = new Set<object>();

  constructor(machine: Machine, isStopped: () => boolean) {
    this.#machine = machine;
    this.#isStopped = isStopped;
    this.#workMs = machine.isFree ? Number.POSITIVE_INFINITY : 0;
  }

  /** Returns what the work costs this thread now. */
  charge(kind: string, ms: number): number {
    this.#workMs += ms;
    return this.#machine.note(kind, ms * warmUpFactor(this.#workMs / this.#machine.scale));
  }

  add(phase: 'timers' | 'poll' | 'check', ms: number, task: () => void): void {
    if (this.#machine.isFree && phase !== 'check') return task();
    ({ timers: this.#timers, poll: this.#others, check: this.#checks })[phase].push(task);
    this.#owedMs += ms;
    if (this.#isInTurn) return;
    this.#isInTurn = true;
    this.#machine.scheduler.loop.after(0, () => this.#turn());
  }

  resume(): void {
    const held = this.#heldTurn;
    this.#heldTurn = undefined;
    held?.();
  }

  #unlessStopped(step: () => void): void {
    if (this.#isStopped()) this.#heldTurn = step;
    else step();
  }

  #turn(): void {
    this.#unlessStopped(() => {
      const tasks = [...this.#timers.splice(0), ...this.#others.splice(0), () => this.#endTurn()];
      const ms = this.#owedMs;
      this.#owedMs = 0;
      this.sockets.clear();
      // Node runs the promise continuations between two immediates, and those that they add after all.
      this.#machine.spend(ms, () => this.#unlessStopped(() => tasks.forEach(task => this.#soon(task))));
    });
  }

  #endTurn(): void {
    for (const task of this.#checks.splice(0)) this.#soon(task);
    this.#soon(() => {
      this.#isInTurn = this.#timers.length + this.#others.length + this.#checks.length > 0;
      if (this.#isInTurn) this.#machine.scheduler.loop.after(0, () => this.#turn());
    });
  }

  #soon(task: () => void): void {
    setImmediate(() => {
      try {
        task();
      } catch (error) {
        this.#machine.scheduler.fail(error);
      }
    });
  }
}

/** The threads of one run of a server. */
export class Threads implements Processor {
  /** Each request to the database of `sys` takes this much longer, one at a time. */
  sysDelayMs = 0;
  /** Messages from these hosts are lost. */
  deafTo: readonly string[] = [];
  readonly #machine: Machine;
  readonly #main: Thread;
  readonly #sqlite: Thread;
  readonly #files: Thread;
  #isStopped = false;
  #sysFreeAt = 0;

  constructor(machine: Machine) {
    this.#machine = machine;
    const thread = (): Thread => new Thread(machine, () => this.#isStopped);
    [this.#main, this.#sqlite, this.#files] = [thread(), thread(), thread()];
    this.#main.add('timers', machine.note('start', startMs.main * machine.scale), () => {});
    this.#sqlite.add('timers', machine.note('start', startMs.workers * machine.scale), () => {});
  }

  /** As SIGSTOP does. */
  stop(): void {
    this.#isStopped = true;
  }

  resume(): void {
    this.#isStopped = false;
    for (const thread of [this.#main, this.#sqlite, this.#files]) thread.resume();
  }

  run(kind: string, task: () => void): void {
    this.#main.add(kind === 'timer' ? 'timers' : 'poll', this.#main.charge(kind, costOf(kind)), task);
  }

  afterEvents(task: () => void): void {
    this.#main.add('check', 0, task);
  }

  receive(socket: { readonly remoteAddress: string }, bytes: number, task: () => void): void {
    if (this.deafTo.some(host => socket.remoteAddress.startsWith(`${host}:`))) return;
    const readMs = this.#main.sockets.has(socket) ? 0 : costOf('message');
    this.#main.sockets.add(socket);
    this.#main.add('poll', this.#main.charge('message', readMs + bytes * messageMsPerByte), task);
  }

  finish(kind: string, tenant: string, task: () => void): void {
    const finish = (): void => {
      const [ms, done] = [helperCostOf(kind), () => this.run(kind, task)];
      if (kind.startsWith('sqlite')) this.#sqlite.add('poll', this.#sqlite.charge(kind, ms), done);
      else this.#files.add('poll', this.#machine.note(kind, ms), done);
    };
    if (tenant !== 'sys' || this.sysDelayMs === 0) return finish();
    const { loop } = this.#machine.scheduler;
    this.#sysFreeAt = Math.max(this.#sysFreeAt, loop.now) + this.sysDelayMs;
    loop.after(this.#sysFreeAt - loop.now, finish);
  }
}
