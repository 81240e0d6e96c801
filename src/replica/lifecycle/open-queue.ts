/**
 * Decides the order and the pace in which a server opens its dormant replicas. Four lanes run side by side,
 * so that a client never waits behind other servers, nor those behind the background work.
 *
 * A client's wake holds a slot until it ends. If a crowd of tenants started together, each would miss its
 * deadlines and begin again. A few slots keep a busy server at work; more are added one at a time, in case
 * those wakes wait for something else. Other servers never wait for these slots, because their elections
 * need this vote.
 *
 * The background lane opens one replica at a time, and then pauses for longer than that took. An open takes
 * several turns of the event loop, flushes and worker requests, so the lane slows down by itself when any of
 * those is short.
 *
 * Most of a tenant's recovery comes after its open: the election, the calls to `sys`, and its standby's
 * login. While the server is behind with those, it opens only a trickle of replicas that nobody waits for.
 * Those can be the whole warm set after a restart, or every cold tenant after a failover. At full speed they
 * would make all calls to `sys` time out, and the retries would keep it so.
 *
 * A tenant that may have unshipped log, or whose protection a restart has interrupted, goes before those
 * (N5). It also takes a free slot of the guests, so that the next one begins as soon as one has recovered.
 *
 * While the other site has a backlog, both kinds open at a trickle. While this site's `sys` has one, they
 * almost stop, because even the trickle would begin recoveries faster than they end.
 */
import type { TenantId } from '../../base/scalars.ts';
import type { Asker } from '../../logstream/election-turn.ts';
import type { Clock, Timer } from '../../platform/clock.ts';
import {
  backgroundOpenPause,
  clientWakesMax,
  clientWakesMin,
  extraWakeMs,
  openingsAtOnce,
  openTurnMsMax,
  slowSysOpenGapMs,
  strainedOpenGapMs,
} from '../limits.ts';

/**
 * - `client`: a client or an operator waits.
 * - `guest`: work that visits many tenants, such as a migration or a job. It has slots of its own, and only
 *   one while clients wait.
 * - `peer`: an election, a commit or another site waits. Turns alternate between the newest request, because
 *   many older ones may have timed out, and the oldest, which a stream of new ones would otherwise starve.
 * - `owed`: nobody waits yet, but the replica has work to do.
 */
export type Demand = 'client' | 'guest' | 'peer' | 'owed';

export const askerOf = (demand: Demand): Asker => (demand === 'client' ? 'client' : 'standby');

export interface OpenQueueOptions {
  readonly clock: Clock;
  readonly isBusy: () => boolean;
  /** The server cannot keep up with the tenants that are already open. */
  readonly isStrained: () => boolean;
  /** What open tenants are queued for, even if this server has time to spare. */
  readonly backlog: () => 'sys' | 'other site' | null;
  /** Must not reject. */
  readonly open: (id: TenantId) => Promise<void>;
  /** Called just before `open`, for a replica that a client or a guest waits for. */
  readonly wakeEnded: (id: TenantId) => Promise<unknown>;
}

export class OpenQueue {
  readonly #options: OpenQueueOptions;
  /** The replicas whose open has not begun, and the demand for each. That of a peer is kept. */
  readonly #waiting = new Map<TenantId, Demand | null>();
  readonly #clients = new Set<TenantId>();
  readonly #guests = new Set<TenantId>();
  readonly #owed = new Set<TenantId>();
  readonly #hurried = new Set<TenantId>();
  /** May list replicas that no longer wait. So may `#background`. Both are taken from the end. */
  readonly #peers: TenantId[] = [];
  #background: Record<'inUse' | 'idle', TenantId[]> = { inUse: [], idle: [] };
  /** The waiting replicas of `#peers`, in the order of their first requests. */
  readonly #peersByAge = new Set<TenantId>();
  #isOldestNext = false;
  #pause: Timer | null = null;
  #extraWake: Timer | null = null;
  #owedRetry: Timer | null = null;
  /** When it last began to open a replica that nobody waits for. */
  #idleTurnAt = Number.NEGATIVE_INFINITY;
  /** Wakes that a client waits for, whichever lane has opened them. */
  #clientWakes = 0;
  #guestWakes = 0;
  #peerOpens = 0;

  constructor(options: OpenQueueOptions) {
    this.#options = options;
  }

  add(id: TenantId): void {
    this.#waiting.set(id, null);
  }

  /** The replica's open has not begun. */
  has(id: TenantId): boolean {
    return this.#waiting.has(id);
  }

  /** Does nothing for a replica whose open has begun. */
  want(id: TenantId, demand: Demand): void {
    const before = this.#waiting.get(id);
    if (before === undefined || (before !== null && before !== 'guest' && demand === 'owed')) return;
    // It may wait in two lanes, because another server's election must not wait for this one's clients.
    if (before !== 'peer') this.#waiting.set(id, demand);
    if (demand === 'client') this.#clients.add(id);
    else if (demand === 'guest') this.#guests.add(id);
    else if (demand === 'owed') this.#owed.add(id);
    else {
      if (before === 'peer') this.#peers.splice(this.#peers.lastIndexOf(id), 1);
      this.#peers.push(id);
      this.#peersByAge.add(id);
    }
    this.#admit();
  }

  /** Opens a replica before the `owed` ones, and faster than the trickle. */
  hurry(id: TenantId): void {
    if (!this.#waiting.has(id)) return;
    this.#hurried.add(id);
    this.#admit();
  }

  /** Starts the background lane. Call once. */
  openInBackground(idle: readonly TenantId[], inUse: readonly TenantId[] = []): void {
    this.#background = { inUse: inUse.toReversed(), idle: idle.toReversed() };
    this.#nextInBackground();
  }

  /** No further open begins. */
  close(): void {
    this.#pause?.cancel();
    this.#extraWake?.cancel();
    this.#owedRetry?.cancel();
    this.#waiting.clear();
    this.#clients.clear();
    this.#guests.clear();
    this.#owed.clear();
    this.#hurried.clear();
    this.#peersByAge.clear();
  }

  #admit(): void {
    for (const id of this.#clients) {
      if (this.#clientWakes >= clientWakesMin) break;
      void this.#open(id);
    }
    if (this.#clients.size > 0 && this.#clientWakes < clientWakesMax) this.#addWakeLater();
    for (const id of this.#guests) {
      if (this.#guestWakes >= this.#guestSlots) break;
      void this.#open(id);
    }
    for (const id of this.#hurried) {
      if (this.#guestWakes >= Math.min(this.#guestSlots, clientWakesMin)) break;
      if (this.#options.backlog() !== null) break;
      this.#guests.add(id);
      void this.#open(id);
    }
    while (this.#peerOpens < openingsAtOnce.peer) {
      const id = this.#nextPeer() ?? this.#nextOwed();
      if (id === undefined) break;
      this.#peerOpens += 1;
      this.#run(id, () => {
        this.#peerOpens -= 1;
        this.#admit();
      });
    }
  }

  get #guestSlots(): number {
    if (this.#clientWakes > 0) return 1;
    return this.#options.isBusy() ? clientWakesMin : clientWakesMax;
  }

  #addWakeLater(): void {
    const { clock, isBusy } = this.#options;
    this.#extraWake ??= clock.after(isBusy() ? extraWakeMs.busy : extraWakeMs.calm, () => {
      this.#extraWake = null;
      const id = first(this.#clients);
      if (id !== undefined && this.#clientWakes < clientWakesMax) void this.#open(id);
      this.#admit();
    });
  }

  #nextOwed(): TenantId | undefined {
    const next = first(this.#hurried) ?? first(this.#owed);
    if (next === undefined || this.#takeIdleTurn()) return next;
    this.#owedRetry ??= this.#options.clock.after(openTurnMsMax / 10, () => {
      this.#owedRetry = null;
      this.#admit();
    });
    return undefined;
  }

  /** Whether a replica that nobody waits for may open now. */
  #takeIdleTurn(): boolean {
    const { clock, isStrained } = this.#options;
    const [backlog, sinceMs] = [this.#options.backlog(), clock.now() - this.#idleTurnAt];
    if (backlog === 'sys' && sinceMs < slowSysOpenGapMs) return false;
    if ((backlog !== null || isStrained()) && sinceMs < strainedOpenGapMs) return false;
    this.#idleTurnAt = clock.now();
    return true;
  }

  #nextPeer(): TenantId | undefined {
    const id = this.#isOldestNext ? first(this.#peersByAge) : this.#pop(this.#peers);
    if (id !== undefined) this.#isOldestNext = !this.#isOldestNext;
    return id;
  }

  #open(id: TenantId): Promise<void> {
    this.#waiting.delete(id);
    this.#owed.delete(id);
    this.#hurried.delete(id);
    this.#peersByAge.delete(id);
    const isForGuest = this.#guests.delete(id);
    if (this.#clients.delete(id)) {
      this.#clientWakes += 1;
      void this.#options.wakeEnded(id).then(() => {
        this.#clientWakes -= 1;
        this.#admit();
      });
    } else if (isForGuest) {
      this.#guestWakes += 1;
      void this.#options.wakeEnded(id).then(() => {
        this.#guestWakes -= 1;
        this.#admit();
      });
    }
    return this.#options.open(id);
  }

  #nextInBackground(): void {
    const isYielding = this.#clients.size > 0 || this.#peerOpens >= openingsAtOnce.peer;
    if (isYielding) return this.#pauseBackground(openTurnMsMax / 10);
    const { inUse, idle } = this.#background;
    let id = this.#options.backlog() === null ? this.#pop(inUse) : undefined;
    if (id === undefined) {
      if (this.#hurried.size > 0 || !this.#takeIdleTurn()) return this.#pauseBackground(openTurnMsMax / 10);
      id = this.#pop(inUse) ?? this.#pop(idle);
    }
    if (id !== undefined) this.#run(id, tookMs => this.#pauseBackground(tookMs));
  }

  #pauseBackground(tookMs: number): void {
    if (this.#waiting.size === 0) return;
    const { factor, msMin } = backgroundOpenPause;
    this.#pause = this.#options.clock.after(Math.max(msMin, factor * tookMs), () => this.#nextInBackground());
  }

  /** A long replay gives up its turn, and goes on. */
  #run(id: TenantId, onTurnEnded: (tookMs: number) => void): void {
    const { clock } = this.#options;
    const began = clock.now();
    const limit = Promise.withResolvers<void>();
    const timer = clock.after(openTurnMsMax, limit.resolve);
    void Promise.race([this.#open(id), limit.promise]).then(() => {
      timer.cancel();
      onTurnEnded(clock.now() - began);
    });
  }

  #pop(stack: TenantId[]): TenantId | undefined {
    for (let id = stack.pop(); id !== undefined; id = stack.pop()) if (this.#waiting.has(id)) return id;
    return undefined;
  }
}

const first = (queue: ReadonlySet<TenantId>): TenantId | undefined => queue.values().next().value;
