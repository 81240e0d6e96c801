/**
 * Holds back new work while the event loop is so late that it endangers leases. A trickle is still admitted,
 * so that a server which other programs starve keeps working. Statements are spread over turns of the event
 * loop, so that heartbeats pass between them. Replication and elections never wait here.
 */
import { ObError } from '../base/errors.ts';
import type { MonoMs } from '../base/scalars.ts';
import { afterEvents, type Clock } from './clock.ts';
import { Periodic } from './periodic.ts';

/**
 * Also at rest. With rarer samples, a crowd of cold tenants begins too many wakes before the server knows
 * that it is busy, and clients get errors (N9).
 */
const sampleMs = 100;
/** The weight of one sample in the average delay. */
const smoothing = 0.2;
/** The server is saturated while the average delay exceeds this share of a lease. */
const leaseShare = 0.1;
/** The server is busy while the average delay exceeds this. */
const busyMs = 10;
/** Admissions per kind and sample after saturation ends. Admitting the whole queue would bring it back. */
const drainPerSample = 32;
const statementsPerTurn = 8;
const waitingMax = 1_024;
/** Throttled work stays throttled this long, since resuming it at once would saturate the server again. */
const recoveryMs = 5_000;

/** `perSample` are admitted during saturation. A login must finish within the client's usual 10 s timeout. */
const kinds = {
  logins: { perSample: 4, waitMs: 5_000 },
  'new tenants': { perSample: 0.25, waitMs: 60_000 },
  'background jobs': { perSample: 0.05, waitMs: 60_000 },
} as const;
export type WorkKind = keyof typeof kinds;

interface Queue {
  /** How many may be admitted at the next sample. */
  credit: number;
  readonly waiting: ({ readonly deadline: number } & PromiseWithResolvers<void>)[];
}

export class LoadShedder {
  readonly #clock: Clock;
  readonly #leaseMs: number;
  readonly #samples: Periodic;
  readonly #queues = new Map<WorkKind, Queue>();
  /** At most one for each connection. */
  readonly #statements: (() => void)[] = [];
  #onSample: ((lateMs: number) => void) | null = null;
  #sampledAt: MonoMs;
  #delayMs = 0;
  #recoveredAt = 0;
  #busyAt = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, leaseMs: number) {
    this.#clock = clock;
    this.#leaseMs = leaseMs;
    this.#sampledAt = clock.now();
    this.#samples = new Periodic(clock, sampleMs, () => this.#sample()).start();
  }

  get isBusy(): boolean {
    return this.#delayMs > busyMs;
  }

  /** When the server was last found busy. */
  get busyAt(): number {
    return this.#busyAt;
  }

  get isSaturated(): boolean {
    return this.#delayMs > this.#leaseMs * leaseShare;
  }

  /** The server is saturated, or was a moment ago. */
  get wasSaturated(): boolean {
    return this.#sampledAt < this.#recoveredAt;
  }

  /** Sets the sole listener, which is told how late each sample was. */
  onSample(listener: (lateMs: number) => void): void {
    this.#onSample = listener;
  }

  /** Resolves when the work may begin. Rejects with OBS_SERVER_OVERLOADED. */
  admit(kind: WorkKind): Promise<void> {
    if (!this.isSaturated && !this.#queues.has(kind)) return Promise.resolve();
    const queue = this.#queues.get(kind) ?? { credit: 0, waiting: [] };
    this.#queues.set(kind, queue);
    if (queue.waiting.length >= waitingMax) return Promise.reject(this.#overloaded(kind));
    const entry = { deadline: this.#clock.now() + kinds[kind].waitMs, ...Promise.withResolvers<void>() };
    queue.waiting.push(entry);
    return entry.promise;
  }

  /** Returns undefined if a statement may start at once. Otherwise it is queued, and never refused. */
  pace(): Promise<void> | undefined {
    if (!this.wasSaturated) return undefined;
    if (this.#statements.length === 0) afterEvents(this.#clock, this.#beginStatements);
    return new Promise(begin => this.#statements.push(begin));
  }

  readonly #beginStatements = (): void => {
    for (const begin of this.#statements.splice(0, statementsPerTurn)) begin();
    if (this.#statements.length > 0) afterEvents(this.#clock, this.#beginStatements);
  };

  stop(): void {
    this.#samples.stop();
    this.#delayMs = 0;
    for (const { waiting } of this.#queues.values())
      for (const { reject } of waiting) reject(new ObError('OBS_SERVER_CLOSING'));
    this.#queues.clear();
  }

  #sample(): void {
    const now = this.#clock.now();
    this.#onSample?.(Math.max(0, now - this.#sampledAt - sampleMs));
    // A single stall, however long, is forgotten within a second.
    const lateMs = Math.min(now - this.#sampledAt - sampleMs, this.#leaseMs);
    this.#sampledAt = now;
    this.#delayMs += (lateMs - this.#delayMs) * smoothing;
    if (this.isBusy) this.#busyAt = now;
    if (this.isSaturated) this.#recoveredAt = now + recoveryMs;
    for (const [kind, queue] of this.#queues) {
      queue.credit += this.isSaturated ? kinds[kind].perSample : drainPerSample;
      for (const { resolve } of queue.waiting.splice(0, Math.floor(queue.credit))) resolve();
      queue.credit %= 1;
      while ((queue.waiting[0]?.deadline ?? Infinity) <= now)
        queue.waiting.shift()?.reject(this.#overloaded(kind));
      if (queue.waiting.length === 0) this.#queues.delete(kind);
    }
  }

  #overloaded(what: WorkKind): ObError {
    return new ObError('OBS_SERVER_OVERLOADED', { what, delayMs: Math.round(this.#delayMs) });
  }
}
