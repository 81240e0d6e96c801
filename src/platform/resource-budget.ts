/**
 * Driver of `base/resource-plan.ts`. It closes the databases that were used least recently when descriptors
 * or memory run short, and makes others wait to open, in order and for a bounded time.
 */
import type { Server } from 'node:http';
import { ObError } from '../base/errors.ts';
import { budgetTiming, databaseDescriptors, evictionsAtOnce } from '../base/limits.ts';
import {
  isTight,
  lackForConnection,
  lackForDatabase,
  lackForTenant,
  type Resources,
  type Usage,
} from '../base/resource-plan.ts';
import { type Clock, sleep } from './clock.ts';
import { IdleConnections } from './idle-connections.ts';
import type { Logger } from './logger.ts';
import { Periodic } from './periodic.ts';
import { ResourceGauge } from './resource-gauge.ts';
import { onTick } from './tick.ts';

export interface OpenDatabase {
  readonly idleMs: number;
  /** Closes the database unless it is in use, and otherwise frees what it can. Never rejects. */
  evict(): Promise<void>;
}

interface Waiter {
  readonly until: number;
  readonly resolve: () => void;
  readonly reject: (error: ObError) => void;
}

type Gauge = Pick<ResourceGauge, 'descriptors' | 'memory' | 'holdSpares' | 'releaseSpares'>;

export class ResourceBudget {
  /** The ids of the processes that have the databases open. */
  readonly processes = new Set<number>();
  readonly #gauge: Gauge;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #checks: Periodic;
  /** It runs only during a shortage. */
  readonly #relief: Periodic;
  /** The value is the time before which the database is left alone. */
  readonly #databases = new Map<OpenDatabase, number>();
  /** Each tenant waits at most once. */
  readonly #waiters: Waiter[] = [];
  readonly #idle = new IdleConnections();
  #opening = 0;
  #evictions = 0;
  #memory: Usage;
  #descriptors: Usage | null = null;
  #measuredAt = Number.NEGATIVE_INFINITY;
  /** The descriptors that were granted, and that the last measurement may not include. */
  #promised = 0;
  #refusal: { readonly lack: string; readonly at: number } | null = null;

  constructor(clock: Clock, logger: Logger, gauge: Gauge = new ResourceGauge()) {
    this.#gauge = gauge;
    this.#clock = clock;
    this.#logger = logger;
    this.#memory = gauge.memory();
    this.#relief = new Periodic(clock, budgetTiming.reliefMs, () => this.#relieve());
    this.#checks = new Periodic(onTick(clock), budgetTiming.checkMs, () => {
      this.#memory = gauge.memory(this.processes);
      if (isTight(this.resources)) this.#relief.start({ runNow: true });
      else gauge.holdSpares();
    }).start({ runNow: true });
  }

  get resources(): Resources {
    const now = this.#clock.now();
    if (now - this.#measuredAt >= budgetTiming.reliefMs) {
      this.#descriptors = this.#gauge.descriptors(this.processes);
      this.#measuredAt = now;
      this.#promised = this.#opening * databaseDescriptors;
      if (this.#descriptors && this.#descriptors.used >= this.#descriptors.limit) this.#gauge.releaseSpares();
    }
    const measured = this.#descriptors;
    return {
      descriptors: measured && { ...measured, used: measured.used + this.#promised },
      memory: this.#memory,
    };
  }

  /** What the server lacks so much that it refuses work, or did a moment ago. */
  get shortage(): string | null {
    this.#closeIdleConnections();
    return (
      this.#recentLack ??
      lackForTenant(this.resources) ??
      lackForConnection(this.resources, this.#databases.size, 0)
    );
  }

  /** Runs `open` when there is room for another database. Throws OBS_SERVER_EXHAUSTED if none comes. */
  async admitDatabase<Value>(open: () => Promise<Value>): Promise<Value> {
    await new Promise<void>((resolve, reject) => {
      this.#waiters.push({ until: this.#clock.now() + budgetTiming.waitMs, resolve, reject });
      this.#admit();
      if (this.#waiters.length > 0) this.#relief.start({ runNow: true });
    });
    try {
      return await open();
    } finally {
      this.#opening -= 1;
    }
  }

  /** Throws OBS_SERVER_EXHAUSTED. */
  admitTenant(): void {
    const lack = lackForTenant(this.resources);
    if (lack !== null) throw this.#refuse(lack);
  }

  /** Returns the error for a client that connects beside that many others, or null if there is room. */
  refuseConnection(connections: number): ObError | null {
    this.#closeIdleConnections();
    const lack = lackForConnection(this.resources, this.#databases.size, connections);
    if (lack !== null) return this.#refuse(lack);
    this.#promised += 1;
    return null;
  }

  /** Lets the idle connections of an HTTP server use only the descriptors that no other client needs. */
  watch(server: Server): void {
    this.#idle.watch(server);
    server.on('connection', () => {
      this.#promised += 1;
      this.#closeIdleConnections();
    });
  }

  opened(database: OpenDatabase): void {
    this.#databases.set(database, this.#clock.now() + budgetTiming.graceMs);
  }

  closed(database: OpenDatabase): void {
    this.#databases.delete(database);
  }

  stop(): void {
    this.#checks.stop();
    this.#gauge.releaseSpares();
    this.#relief.stop();
    for (const { reject } of this.#waiters.splice(0)) reject(new ObError('OBS_SERVER_CLOSING'));
  }

  #closeIdleConnections(): void {
    while (lackForConnection(this.resources, this.#databases.size, 0) !== null && this.#idle.closeOldest())
      this.#promised -= 1;
  }

  #admit(): void {
    for (let [first] = this.#waiters; first !== undefined; [first] = this.#waiters) {
      const lack = lackForDatabase(this.resources, this.#databases.size + this.#opening);
      if (lack !== null && this.#clock.now() < first.until) return;
      this.#waiters.shift();
      if (lack !== null) first.reject(this.#refuse(lack));
      else {
        this.#opening += 1;
        this.#promised += databaseDescriptors;
        first.resolve();
      }
    }
  }

  #relieve(): void {
    this.#admit();
    const { resources } = this;
    const isUrgent =
      lackForDatabase(resources, this.#databases.size + this.#opening) !== null || this.#waiters.length > 0;
    const now = this.#clock.now();
    const candidates = [...this.#databases]
      .flatMap(([each, from]) =>
        from <= now && (isUrgent || each.idleMs >= budgetTiming.idleMs) ? each : [],
      )
      .sort((one, other) => other.idleMs - one.idleMs);
    if (!isUrgent && (candidates.length === 0 || !isTight(resources))) return this.#relief.stop();
    for (const database of candidates.slice(0, evictionsAtOnce - this.#evictions)) void this.#evict(database);
  }

  async #evict(database: OpenDatabase): Promise<void> {
    this.#evictions += 1;
    this.#databases.set(database, Number.POSITIVE_INFINITY);
    // A database that waits for a long statement or for a majority must not hold up the others.
    const evicted = database.evict();
    await Promise.race([evicted, sleep(this.#clock, budgetTiming.checkMs)]);
    this.#evictions -= 1;
    await evicted;
    if (this.#databases.has(database))
      this.#databases.set(database, this.#clock.now() + budgetTiming.checkMs);
  }

  get #recentLack(): string | null {
    const refusal = this.#refusal;
    return refusal !== null && this.#clock.now() - refusal.at < budgetTiming.reportMs ? refusal.lack : null;
  }

  #refuse(lack: string): ObError {
    const error = new ObError('OBS_SERVER_EXHAUSTED', { lack });
    if (this.#recentLack === null) this.#logger.error({ code: error.code, hint: error.hint }, error.message);
    this.#refusal = { lack, at: this.#clock.now() };
    this.#relief.start();
    return error;
  }
}
