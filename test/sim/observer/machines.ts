/**
 * The machines of the observer simulation: clocks that drift, processes that pause and crash, and the network
 * between them.
 */
import { assert } from '../../../src/base/assert.ts';
import { isObError, ObError } from '../../../src/base/errors.ts';
import { monoMs, wallMicros } from '../../../src/base/scalars.ts';
import type { Clock } from '../../../src/platform/clock.ts';
import { EventLoop } from '../../support/sim/event-loop.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { outsidePromises } from '../../support/sim/settle.ts';

export type Trace = ((line: string) => void) | undefined;

/** Only a traced run has stack traces, which would take a tenth of the time. */
export const simulate = <Result>(trace: Trace, run: () => Result): Promise<Result> =>
  outsidePromises(() => {
    const { stackTraceLimit } = Error;
    if (trace === undefined) Error.stackTraceLimit = 0;
    try {
      return run();
    } finally {
      Error.stackTraceLimit = stackTraceLimit;
    }
  });

/** Time, randomness, counts and the trace of one run. */
export class Sim {
  readonly loop = new EventLoop();
  readonly random: SimRandom;
  readonly counts: Record<string, number> = {};
  readonly trace: Trace;
  /** No timer fires sooner. Late timers are legal, and keep a run cheap. */
  grainMs = 300;
  /** The longest time of a durable write, and of an effect of the role manager. */
  stepMsMax = 2;
  /** Called before and after every durable write, and after every effect of a role manager. */
  onStep: (process: Process) => void = () => {};
  #failure: { readonly error: unknown } | null = null;

  constructor(seed: number, trace: Trace) {
    this.random = new SimRandom(seed);
    this.trace = trace && (line => trace(`${this.now.toFixed(1)} ${line}`));
  }

  get now(): number {
    return this.loop.now;
  }

  readonly fail = (error: unknown): void => {
    this.#failure ??= { error };
  };

  /** For work whose caller ignores a catalogued error. */
  readonly tolerate = (error: unknown): void => {
    if (!isObError(error) || error.kind === 'bug') this.fail(error);
  };

  count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }

  chance(share: number): boolean {
    assert(share >= 0 && share <= 1, 'chance takes a probability');
    return share > 0 && this.random.fraction() < share;
  }

  upTo(most: number): number {
    return this.random.fraction() * most;
  }

  runFor(ms: number): void {
    let isOver = false;
    this.loop.after(ms, () => {
      isOver = true;
    });
    while (!isOver && this.#failure === null) this.loop.turn();
    if (this.#failure !== null) throw this.#failure.error;
  }

  runUntil(holds: () => boolean, msMax: number): boolean {
    for (const end = this.now + msMax; !holds(); this.runFor(this.grainMs)) if (this.now >= end) return false;
    return true;
  }
}

export class Machine {
  readonly name: string;
  /** A site's name, or `observer`. */
  readonly party: string;
  rate = 1;
  wallOffsetMs = 0;
  /** The time that the monotonic clock has missed in suspensions. */
  missedMs = 0;
  isDiskHung = false;

  constructor(name: string, party: string) {
    this.name = name;
    this.party = party;
  }
}

/** One life of a program on a machine. After a crash nothing of it runs, and its promises never settle. */
export class Process {
  readonly machine: Machine;
  readonly clock: Clock;
  readonly #sim: Sim;
  #isAlive = true;
  #pause: { readonly since: number; readonly isSuspended: boolean; readonly due: (() => void)[] } | null =
    null;

  constructor(sim: Sim, machine: Machine) {
    this.#sim = sim;
    this.machine = machine;
    const pausedMs = (): number => (this.#pause?.isSuspended === true ? sim.now - this.#pause.since : 0);
    this.clock = {
      now: () => monoMs((sim.now - machine.missedMs - pausedMs()) * machine.rate),
      wall: () => wallMicros(Math.round((1e9 + sim.now * machine.rate + machine.wallOffsetMs) * 1_000)),
      after: (ms, callback) => this.after(ms > 0 ? Math.max(ms / machine.rate, sim.grainMs) : 0, callback),
    };
  }

  get isAlive(): boolean {
    return this.#isAlive;
  }

  get runs(): boolean {
    return this.#isAlive && this.#pause === null;
  }

  /** `ms` is true time. */
  after(ms: number, callback: () => void): { cancel(): void } {
    let isCancelled = false;
    const run = (): void => {
      if (isCancelled || !this.#isAlive) return;
      if (this.#pause === null) callback();
      else this.#pause.due.push(run);
    };
    const cancel = this.#sim.loop.after(ms, run);
    return {
      cancel: () => {
        isCancelled = true;
        cancel();
      },
    };
  }

  crash(): void {
    this.#isAlive = false;
  }

  /** In a suspension the monotonic clock stands still too. */
  pause(isSuspended: boolean): void {
    this.#pause ??= { since: this.#sim.now, isSuspended, due: [] };
  }

  /** What became due meanwhile runs in any order. */
  resume(): void {
    const pause = this.#pause;
    if (pause === null || !this.#isAlive) return;
    this.#pause = null;
    if (pause.isSuspended) this.machine.missedMs += this.#sim.now - pause.since;
    for (const run of pause.due) this.#sim.loop.after(this.#sim.upTo(3), run);
  }
}

/** Makes changes durable in order, each some time after it was submitted. */
export class Journal {
  readonly #sim: Sim;
  readonly #process: Process;
  #saved: Promise<void> = Promise.resolve();
  #pending: (() => void) | null = null;
  #isClosed = false;

  constructor(sim: Sim, process: Process) {
    this.#sim = sim;
    this.#process = process;
  }

  get saved(): Promise<void> {
    return this.#saved;
  }

  write(apply: () => void): void {
    const sim = this.#sim;
    const process = this.#process;
    const write = (resolve: () => void, reject: (error: unknown) => void): void => {
      if (this.#isClosed) return reject(notLeader);
      this.#pending = apply;
      sim.onStep(process);
      const finish = (): void => {
        if (this.#isClosed) return reject(notLeader);
        if (process.machine.isDiskHung) return void process.after(sim.grainMs, finish);
        this.#pending = null;
        apply();
        sim.onStep(process);
        process.after(0.01, resolve);
      };
      process.after(0.01 + sim.upTo(sim.stepMsMax), finish);
    };
    this.#saved = this.#saved.then(() => new Promise(write));
    this.#saved.catch(() => {});
  }

  /** Another process takes over. The change in progress is either durable or lost. */
  close(): void {
    if (!this.#isClosed && this.#pending !== null && this.#sim.chance(0.5)) this.#pending();
    this.#isClosed = true;
  }
}

export const notLeader = new ObError('OBS_CLUSTER_NOT_LEADER', { what: 'it', self: '', node: null });
const timedOut = new ObError('OBS_PEER_TIMEOUT', { address: 'the peer', what: 'a request', timeoutMs: 0 });

export interface Weather {
  readonly loss: number;
  readonly duplicates: number;
  /** The share of messages that take up to `lateMsMax`. */
  readonly late: number;
  readonly lateMsMax: number;
}

export const calm: Weather = { loss: 0, duplicates: 0, late: 0, lateMsMax: 0 };

export class Network {
  /**
   * Links `from>to` that drop everything, between parties or between machines, each with its number of
   * causes.
   */
  readonly cuts = new Map<string, number>();
  weather = calm;
  readonly #sim: Sim;

  constructor(sim: Sim) {
    this.#sim = sim;
  }

  isCut(from: Machine, to: Machine): boolean {
    const { cuts } = this;
    return cuts.size > 0 && (cuts.has(`${from.party}>${to.party}`) || cuts.has(`${from.name}>${to.name}`));
  }

  send(from: Process, to: Process, deliver: () => void, weather: Weather = this.weather): void {
    const sim = this.#sim;
    if (from !== to && (this.isCut(from.machine, to.machine) || sim.chance(weather.loss))) return;
    to.after(0.1 + sim.upTo(sim.chance(weather.late) ? weather.lateMsMax : 2), deliver);
    if (sim.chance(weather.duplicates)) to.after(sim.upTo(weather.lateMsMax), deliver);
  }

  /** A request that is delivered after its caller has given up is still served. */
  call<Value>(
    from: Process,
    to: Process | undefined,
    timeoutMs: number,
    serve: () => Promise<Value>,
    weather: Weather = this.weather,
  ): Promise<Value> {
    return new Promise((resolve, reject) => {
      const timer = from.after(timeoutMs, () => reject(timedOut));
      if (to === undefined) return;
      const answer = (settle: () => void): void =>
        this.send(to, from, () => {
          timer.cancel();
          settle();
        });
      const onValue = (value: Value): void => answer(() => resolve(value));
      const onError = (error: unknown): void => {
        this.#sim.tolerate(error);
        answer(() => reject(error));
      };
      const deliver = (): void => {
        try {
          serve().then(onValue, onError);
        } catch (error) {
          onError(error);
        }
      };
      this.send(from, to, deliver, weather);
    });
  }
}
