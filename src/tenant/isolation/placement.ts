/**
 * Decides which worker serves each tenant. Tenants start on the shared workers. A heavy tenant gets a
 * dedicated one: it moves there, or, if it cannot move, the other tenants leave its worker. A dedicated
 * worker is shared again when its tenant has calmed down, and workers beyond the configured number end when
 * they are empty.
 *
 * A move closes the database at a checkpoint and reopens it elsewhere. It may fail, and only latency depends
 * on it.
 */
import { must } from '../../base/assert.ts';
import { type Clock, within } from '../../platform/clock.ts';
import type { BusyTime } from '../busy-time.ts';
import type { TenantHandle } from '../worker-messages.ts';
import {
  blockedMs,
  concurrentMovesMax,
  dedicatedMs,
  evacuationMsMax,
  loadWindowMs,
  moveAttemptsMax,
  moveRetryMs,
  overloadedShare,
  strandedWaitMs,
} from './limits.ts';
import type { WorkerLoad } from './load-meter.ts';
import type { WorkerSignals } from './worker-signals.ts';

/** A tenant, across closing and reopening. */
export interface Movable {
  /** Its name. */
  readonly tenant: string;
  readonly busy?: BusyTime;
  /** True if every other tenant depends on it. */
  readonly isVital?: boolean;
  /** Closes its database, so that its next request is placed again. False if it cannot now. Never rejects. */
  move(): Promise<boolean>;
}

export interface PlacedWorker {
  readonly signals: Pick<WorkerSignals, 'allowLong'>;
  /** Resolves when the worker has loaded its code, or has ended. */
  readonly started: Promise<void>;
  /** When the worker received the message that it is working on. */
  readonly busySinceMs: number | undefined;
  /** The requests that wait for this worker. */
  readonly outgoing: readonly { readonly tenant: TenantHandle }[];
}

export interface PlacementOptions<Worker> {
  readonly clock: Clock;
  readonly workers: number;
  readonly extraWorkers: number;
  /** False while the server has no room for another worker. */
  readonly mayStart?: () => boolean;
  readonly start: () => Worker;
  readonly stop: (worker: Worker) => void;
}

interface Slot<Worker> {
  readonly worker: Worker;
  readonly tenants: Map<TenantHandle, Movable | undefined>;
  isStarted: boolean;
  /** Undefined for a shared worker. */
  dedicatedUntilMs: number | undefined;
  /** Until this time a shared worker allows long statements, because they have nowhere else to go. */
  toleratesUntilMs: number | undefined;
  /** Counts the tenants that are moving to this worker, or waiting for the others to leave it. */
  claims: number;
  /** The tenants that could not leave a dedicated worker, and their wait before its statement restarts. */
  stranded: { readonly handles: readonly TenantHandle[]; readonly waitMs: number } | undefined;
  load: { readonly share: number; readonly atMs: number };
}

export class Placement<Worker extends PlacedWorker> {
  readonly #options: PlacementOptions<Worker>;
  readonly #slots = new Map<Worker, Slot<Worker>>();
  readonly #seats = new Map<Movable, Slot<Worker>>();
  readonly #destinations = new WeakMap<Movable, Slot<Worker>>();
  /** The isolations in progress. A transaction must not join a move, which may be waiting for its writer. */
  readonly #moving = new Map<Movable, Promise<void>>();
  readonly #staying = new Map<Movable, Promise<void>>();
  readonly #retryAtMs = new WeakMap<Movable, number>();
  #isBalancing = false;
  #isClosed = false;

  constructor(options: PlacementOptions<Worker>) {
    this.#options = options;
    for (let count = 0; count < options.workers; count++) this.#start().isStarted = true;
  }

  /** No more workers are started. */
  close(): void {
    this.#isClosed = true;
  }

  /** The worker has ended. Its tenants are placed again, which also starts a worker to replace it. */
  forget(worker: Worker): void {
    const slot = this.#slots.get(worker);
    if (slot === undefined) return;
    for (const tenant of slot.tenants.values()) if (tenant !== undefined) this.#seats.delete(tenant);
    slot.tenants.clear();
    this.#slots.delete(worker);
  }

  place(handle: TenantHandle, tenant: Movable | undefined): Worker {
    this.#tidy();
    const wanted = tenant && this.#destinations.get(tenant);
    const slot = wanted !== undefined && this.#slots.has(wanted.worker) ? wanted : this.#leastLoaded();
    slot.tenants.set(handle, tenant);
    if (tenant !== undefined) {
      this.#destinations.delete(tenant);
      this.#seats.set(tenant, slot);
    }
    return slot.worker;
  }

  remove(worker: Worker, handle: TenantHandle): void {
    const { tenants } = must(this.#slots.get(worker), 'a worker with a tenant');
    const tenant = tenants.get(handle);
    tenants.delete(handle);
    if (tenant !== undefined) this.#seats.delete(tenant);
    this.#tidy();
  }

  /** Resolves when the tenant's long statements may run. `canMove`: false if it has a transaction open. */
  isolate(tenant: Movable, canMove: boolean): Promise<void> {
    if (this.#options.extraWorkers === 0) return Promise.resolve();
    const running = canMove ? this.#moving : this.#staying;
    let isolating = running.get(tenant);
    if (isolating === undefined) {
      isolating = this.#isolate(tenant, canMove).finally(() => running.delete(tenant));
      running.set(tenant, isolating);
    }
    return isolating;
  }

  loaded(worker: Worker, { share, tenants, busiest, heavy }: WorkerLoad): void {
    const slot = this.#slots.get(worker);
    if (slot === undefined || this.#options.extraWorkers === 0) return;
    const now = this.#options.clock.now();
    slot.load = { share, atMs: now };
    if (heavy !== undefined && slot.dedicatedUntilMs !== undefined) slot.dedicatedUntilMs = now + dedicatedMs;
    this.#tidy();
    if (tenants < 2 || slot.dedicatedUntilMs !== undefined) return;
    const tenant = slot.tenants.get(heavy ?? busiest);
    if (tenant === undefined || now < (this.#retryAtMs.get(tenant) ?? 0)) return;
    if (heavy !== undefined && this.#hasRoom) {
      this.#retryAtMs.set(tenant, now + moveRetryMs);
      void this.isolate(tenant, true);
    } else if (share >= overloadedShare && !this.#isBalancing) void this.#balance(tenant, share);
  }

  async #balance(tenant: Movable, share: number): Promise<void> {
    const target = this.#leastLoaded();
    if (this.#shareOf(target) * 2 >= share) return;
    this.#retryAtMs.set(tenant, this.#options.clock.now() + moveRetryMs);
    this.#isBalancing = true;
    await this.#moveTo(target, tenant, 1);
    this.#isBalancing = false;
  }

  async #isolate(tenant: Movable, canMove: boolean): Promise<void> {
    const home = this.#seats.get(tenant);
    if (home?.dedicatedUntilMs !== undefined && home.stranded === undefined) return this.#dedicate(home);
    const target = canMove && home?.tenants.size !== 1 ? this.#workerForHeavy(home) : undefined;
    if (target !== undefined) {
      this.#dedicate(target);
      if (await this.#moveTo(target, tenant, moveAttemptsMax)) {
        // The tenants that could not leave keep the worker.
        if (home?.stranded !== undefined && home.claims === 0) this.#share(home);
        return this.#dedicate(target);
      }
      if (target.tenants.size === 0 && target.claims === 0) this.#share(target);
    }
    const slot = this.#seats.get(tenant);
    if (slot === undefined) return;
    const isLastShared = slot.dedicatedUntilMs === undefined && this.#shared.length === 1;
    // The last shared worker stays shared if no other can start. Its tenants then wait for the statement.
    if (isLastShared && !this.#hasRoom) this.#tolerate(slot);
    else await this.#evacuate(slot, tenant);
  }

  /** Returns an empty worker if the limit allows one; otherwise heavy tenants share a worker. */
  #workerForHeavy(home: Slot<Worker> | undefined): Slot<Worker> | undefined {
    const dedicated = [...this.#slots.values()].filter(
      slot => slot !== home && slot.dedicatedUntilMs !== undefined,
    );
    const isEmpty = (slot: Slot<Worker>): boolean => slot.tenants.size === 0 && slot.claims === 0;
    return (
      dedicated.find(isEmpty) ??
      (this.#hasRoom ? this.#start() : this.#best(dedicated.filter(slot => !this.#isBlocked(slot))))
    );
  }

  async #moveTo(target: Slot<Worker>, tenant: Movable, attempts: number): Promise<boolean> {
    target.claims += 1;
    await target.worker.started;
    this.#destinations.set(tenant, target);
    let hasMoved = false;
    for (let attempt = 0; attempt < attempts && !hasMoved; attempt++) hasMoved = await tenant.move();
    if (!hasMoved) this.#destinations.delete(tenant);
    target.claims -= 1;
    return hasMoved;
  }

  /** Dedicates a worker to a tenant that stays on it. */
  async #evacuate(slot: Slot<Worker>, stays: Movable): Promise<void> {
    const { clock } = this.#options;
    slot.claims += 1;
    slot.dedicatedUntilMs = clock.now() + dedicatedMs;
    if (this.#shared.length === 0) this.#start();
    const leaving = [...slot.tenants.values()].filter(other => other !== undefined && other !== stays);
    const moveSome = async (): Promise<void> => {
      await this.#leastLoaded().worker.started;
      for (let other = leaving.shift(); other !== undefined; other = leaving.shift()) {
        for (let attempt = 0; attempt < moveAttemptsMax && this.#seats.get(other) === slot; attempt++)
          await other.move();
      }
    };
    const movers = Array.from({ length: Math.min(concurrentMovesMax, leaving.length) }, moveSome);
    await within(clock, evacuationMsMax, Promise.all(movers));
    leaving.length = 0;
    slot.claims -= 1;
    const handles = [...slot.tenants].filter(([, other]) => other !== stays).map(([handle]) => handle);
    const waitMs = slot.stranded === undefined ? strandedWaitMs : 2 * slot.stranded.waitMs;
    slot.stranded = handles.length === 0 ? undefined : { handles, waitMs };
    this.#dedicate(slot);
    this.#watchStranded(slot, waitMs);
  }

  /**
   * A tenant with an open transaction cannot leave. When it waits for the worker, the long statement is
   * restarted, so that it can finish and leave. The time doubles with each restart, so a statement that is
   * merely slow completes in the end.
   */
  #watchStranded(slot: Slot<Worker>, afterMs: number): void {
    const { stranded, worker } = slot;
    if (stranded === undefined) return;
    this.#options.clock.after(afterMs, () => {
      if (slot.stranded !== stranded || this.#isClosed || !this.#slots.has(worker)) return;
      const isWaiting = worker.outgoing.some(({ tenant }) => stranded.handles.includes(tenant));
      if (isWaiting && this.#isBlocked(slot)) worker.signals.allowLong(false);
      else this.#tidy();
      this.#watchStranded(slot, blockedMs);
    });
  }

  #dedicate(slot: Slot<Worker>): void {
    slot.dedicatedUntilMs = this.#options.clock.now() + dedicatedMs;
    slot.worker.signals.allowLong(true);
  }

  /** Applies to all its tenants: two that revoked each other's permission would never finish a statement. */
  #tolerate(slot: Slot<Worker>): void {
    slot.toleratesUntilMs = this.#options.clock.now() + dedicatedMs;
    slot.worker.signals.allowLong(true);
  }

  #share(slot: Slot<Worker>): void {
    slot.dedicatedUntilMs = undefined;
    slot.toleratesUntilMs = undefined;
    slot.stranded = undefined;
    slot.worker.signals.allowLong(false);
  }

  /** Returns the least loaded shared worker, after replacing any that became dedicated. */
  #leastLoaded(): Slot<Worker> {
    const { workers } = this.#options;
    if (this.#shared.length === 0 || (this.#shared.length < workers && this.#hasRoom)) this.#start();
    return must(this.#best(this.#shared.slice(0, workers)), 'a shared worker');
  }

  #best(slots: readonly Slot<Worker>[]): Slot<Worker> | undefined {
    const rank = (slot: Slot<Worker>): number => {
      if (this.#isBlocked(slot)) return 3;
      return slot.isStarted ? Number(this.#shareOf(slot) >= overloadedShare) : 2;
    };
    return slots.toSorted(
      (one, other) => rank(one) - rank(other) || one.tenants.size - other.tenants.size,
    )[0];
  }

  /** An idle worker sends no reports. */
  #shareOf({ load }: Slot<Worker>): number {
    return this.#options.clock.now() - load.atMs > 4 * loadWindowMs ? 0 : load.share;
  }

  #isBlocked({ worker }: Slot<Worker>): boolean {
    return worker.busySinceMs !== undefined && this.#options.clock.now() - worker.busySinceMs >= blockedMs;
  }

  get #shared(): Slot<Worker>[] {
    return [...this.#slots.values()].filter(slot => slot.dedicatedUntilMs === undefined);
  }

  get #hasRoom(): boolean {
    const { workers, extraWorkers, mayStart } = this.#options;
    return !this.#isClosed && this.#slots.size < workers + extraWorkers && mayStart?.() !== false;
  }

  #tidy(): void {
    const now = this.#options.clock.now();
    for (const slot of this.#slots.values()) {
      const untilMs = slot.dedicatedUntilMs ?? slot.toleratesUntilMs;
      const isCalm = untilMs !== undefined && untilMs <= now;
      if (isCalm && slot.claims === 0 && slot.worker.busySinceMs === undefined) this.#share(slot);
    }
    for (const { claims, tenants, worker } of this.#shared.slice(this.#options.workers)) {
      if (tenants.size > 0 || claims > 0) continue;
      this.#slots.delete(worker);
      this.#options.stop(worker);
    }
  }

  #start(): Slot<Worker> {
    const worker = this.#options.start();
    const slot: Slot<Worker> = {
      worker,
      tenants: new Map(),
      isStarted: false,
      dedicatedUntilMs: undefined,
      toleratesUntilMs: undefined,
      claims: 0,
      stranded: undefined,
      load: { share: 0, atMs: 0 },
    };
    this.#slots.set(worker, slot);
    if (this.#options.extraWorkers === 0) worker.signals.allowLong(true);
    void worker.started.then(() => {
      slot.isStarted = true;
    });
    return slot;
  }
}
