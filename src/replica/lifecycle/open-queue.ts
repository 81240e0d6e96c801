/**
 * Decides the order and the pace in which a server opens its dormant replicas. Three lanes run side by side,
 * so that a client never waits behind other servers, nor those behind the background work.
 *
 * The background lane opens one replica at a time, and then pauses for longer than that took. An open takes
 * several turns of the event loop, flushes and worker requests, so the lane slows down by itself when any of
 * those is short.
 */
import type { TenantId } from '../../base/scalars.ts';
import type { Asker } from '../../logstream/election-turn.ts';
import { type Clock, sleep, type Timer } from '../../platform/clock.ts';
import { backgroundOpenPause, openingsAtOnce, openTurnMsMax, startingReplicas } from '../limits.ts';

/**
 * - `client`: a client or an operator waits.
 * - `peer`: an election, a commit or another site waits. The newest request goes first, because older ones
 *   have timed out.
 * - `owed`: nobody waits yet, but the replica has work to do.
 */
export type Demand = 'client' | 'peer' | 'owed';

export const askerOf = (demand: Demand): Asker => (demand === 'client' ? 'client' : 'standby');

interface Lane {
  free: number;
  readonly take: () => TenantId | undefined;
}

export class OpenQueue {
  readonly #clock: Clock;
  readonly #open: (id: TenantId) => Promise<void>;
  /** The replicas whose open has not begun, and the demand for each. That of a peer is kept. */
  readonly #waiting = new Map<TenantId, Demand | null>();
  readonly #clients = new Set<TenantId>();
  readonly #owed = new Set<TenantId>();
  /** May list replicas that no longer wait. So may `#background`. Both are taken from the end. */
  readonly #peers: TenantId[] = [];
  #background: TenantId[] = [];
  readonly #lanes: readonly Lane[] = [
    {
      free: openingsAtOnce.client,
      take: () => (this.#starting < startingReplicas.max ? first(this.#clients) : undefined),
    },
    { free: openingsAtOnce.peer, take: () => this.#pop(this.#peers) ?? first(this.#owed) },
  ];
  #pause: Timer | null = null;
  #starting = 0;

  /** `open` must not reject. */
  constructor(clock: Clock, open: (id: TenantId) => Promise<void>) {
    this.#clock = clock;
    this.#open = open;
  }

  add(id: TenantId): void {
    this.#waiting.set(id, null);
  }

  /** Does nothing for a replica whose open has begun. */
  want(id: TenantId, demand: Demand): void {
    const before = this.#waiting.get(id);
    if (before === undefined || (before !== null && demand === 'owed')) return;
    // It may wait in two lanes, because another server's election must not wait for this one's clients.
    if (before !== 'peer') this.#waiting.set(id, demand);
    if (demand === 'client') this.#clients.add(id);
    else if (demand === 'owed') this.#owed.add(id);
    else {
      if (before === 'peer') this.#peers.splice(this.#peers.lastIndexOf(id), 1);
      this.#peers.push(id);
    }
    this.#admit();
  }

  /**
   * Counts a replica against the client lane while `isStarting` holds. If a crowd of tenants started
   * together, each would miss its deadlines and begin again.
   */
  async holdWhile(isStarting: () => boolean): Promise<void> {
    const deadline = this.#clock.now() + startingReplicas.msMax;
    this.#starting += 1;
    while (isStarting() && this.#clock.now() < deadline) await sleep(this.#clock, startingReplicas.pollMs);
    this.#starting -= 1;
    this.#admit();
  }

  /** Starts the background lane. Call once. */
  openInBackground(order: readonly TenantId[]): void {
    this.#background = order.toReversed();
    this.#nextInBackground();
  }

  /** No further open begins. */
  close(): void {
    this.#pause?.cancel();
    this.#waiting.clear();
    this.#clients.clear();
    this.#owed.clear();
  }

  #admit(): void {
    for (const lane of this.#lanes)
      while (lane.free > 0) {
        const id = lane.take();
        if (id === undefined) break;
        lane.free -= 1;
        this.#run(id, () => {
          lane.free += 1;
          this.#admit();
        });
      }
  }

  #nextInBackground(): void {
    const isYielding = this.#lanes.some(({ free }) => free === 0);
    if (isYielding) return this.#pauseBackground(openTurnMsMax / 10);
    const id = this.#pop(this.#background);
    if (id !== undefined) this.#run(id, tookMs => this.#pauseBackground(tookMs));
  }

  #pauseBackground(tookMs: number): void {
    if (this.#waiting.size === 0) return;
    const { factor, msMin } = backgroundOpenPause;
    this.#pause = this.#clock.after(Math.max(msMin, factor * tookMs), () => this.#nextInBackground());
  }

  /** A long replay gives up its turn, and goes on. */
  #run(id: TenantId, onTurnEnded: (tookMs: number) => void): void {
    this.#waiting.delete(id);
    this.#clients.delete(id);
    this.#owed.delete(id);
    const began = this.#clock.now();
    const limit = Promise.withResolvers<void>();
    const timer = this.#clock.after(openTurnMsMax, limit.resolve);
    void Promise.race([this.#open(id), limit.promise]).then(() => {
      timer.cancel();
      onTurnEnded(this.#clock.now() - began);
    });
  }

  #pop(stack: TenantId[]): TenantId | undefined {
    for (let id = stack.pop(); id !== undefined; id = stack.pop()) if (this.#waiting.has(id)) return id;
    return undefined;
  }
}

const first = (queue: ReadonlySet<TenantId>): TenantId | undefined => queue.values().next().value;
