/**
 * Decides the order and the pace in which a server opens its dormant replicas. Each rank (`urgency.ts`) has a
 * lane.
 *
 * Most of a recovery comes after the open: the election, the calls to `sys`, and the logins at other sites.
 * So a wake holds a slot of its lane until the replica leads or follows, and a lane slows down by itself when
 * any of those is slow. If a crowd of tenants started together, each would miss its deadlines and begin
 * again. A few slots keep a busy server at work. More are added one at a time, in case those wakes wait for
 * something else.
 *
 * There are two exceptions. Another server never waits for a slot, because its election needs this vote. And
 * a client's tenant that was warm before a restart gives its slot back at once: such tenants have been
 * paused together, and share their messages and flushes if they recover together.
 */
import type { MonoMs, TenantId } from '../../base/scalars.ts';
import type { Rank } from '../../base/urgency.ts';
import type { Clock, Timer } from '../../platform/clock.ts';
import { clientWakesMax, extraWakeMs, openingsAtOnce, wakeSlots, wakeSlotsMax } from '../limits.ts';
import type { Pressure } from '../pressure.ts';

/** None of these may reject. */
export interface Opening {
  /** False if the tenant was warm before a restart. Only its files may show that. */
  readonly wasCold: Promise<boolean>;
  /** Resolves when the log has opened, or has failed to. */
  readonly opened: Promise<void>;
  /** `Wake.ended`. It may come first: a long replay gives up its place, and goes on. */
  readonly ended: Promise<unknown>;
}

export interface OpenQueueOptions {
  readonly clock: Clock;
  readonly pressure: Pick<Pressure, 'level' | 'backgroundLevel'>;
  readonly open: (id: TenantId) => Opening;
}

/** Ranks that share slots, in their order. */
interface Lane {
  readonly name: keyof typeof wakeSlots;
  ranks: readonly Rank[];
  taken: number;
  /** When it last began a wake. */
  beganAt: MonoMs;
}

export class OpenQueue {
  readonly #options: OpenQueueOptions;
  /** The replicas whose open has not begun. */
  readonly #dormant = new Set<TenantId>();
  /** A replica may wait in several lines, because an election must not wait for this server's clients. */
  readonly #lines: Record<Rank, Set<TenantId>> = {
    client: new Set(),
    guest: new Set(),
    unshipped: new Set(),
    peer: new Set(),
    owed: new Set(),
    idle: new Set(),
  };
  readonly #lanes: readonly Lane[];
  #peerOpens = 0;
  /** Those with a slot and those without. */
  #clientWakes = 0;
  #tick: Timer | null = null;

  constructor(options: OpenQueueOptions) {
    const beganAt = options.clock.now();
    this.#options = options;
    this.#lanes = [
      { name: 'clients', ranks: ['client'], taken: 0, beganAt },
      { name: 'guests', ranks: ['guest', 'unshipped'], taken: 0, beganAt },
      { name: 'background', ranks: ['owed', 'idle'], taken: 0, beganAt },
    ];
  }

  add(id: TenantId): void {
    this.#dormant.add(id);
  }

  /** The replica's open has not begun. */
  has(id: TenantId): boolean {
    return this.#dormant.has(id);
  }

  /** Does nothing for a replica whose open has begun. */
  want(id: TenantId, rank: Rank): void {
    if (!this.#dormant.has(id)) return;
    this.#lines[rank].add(id);
    this.#admit();
  }

  /** No further open begins. */
  close(): void {
    this.#tick?.cancel();
    this.#dormant.clear();
    for (const line of Object.values(this.#lines)) line.clear();
  }

  #admit(): void {
    let isWaiting = false;
    for (const lane of this.#lanes)
      for (let id = this.#nextOf(lane); id !== undefined; id = this.#nextOf(lane)) {
        if (!this.#hasSlot(lane)) {
          isWaiting = true;
          break;
        }
        this.#wake(id, lane);
      }
    while (this.#peerOpens < openingsAtOnce) {
      const id = first(this.#lines.peer);
      if (id === undefined) break;
      this.#peerOpens += 1;
      const { opened, ended } = this.#open(id);
      void Promise.race([opened, ended]).then(() => {
        this.#peerOpens -= 1;
        this.#admit();
      });
    }
    // No event announces that the pressure has fallen.
    if (isWaiting)
      this.#tick ??= this.#options.clock.after(extraWakeMs.calm, () => {
        this.#tick = null;
        this.#admit();
      });
  }

  #nextOf({ ranks }: Lane): TenantId | undefined {
    return ranks.map(rank => first(this.#lines[rank])).find(id => id !== undefined);
  }

  /** Even a lane without slots begins a wake now and then, so that every replica opens in the end. */
  #hasSlot({ name, taken, beganAt }: Lane): boolean {
    const { clock, pressure } = this.#options;
    const isForClients = name === 'clients';
    if (isForClients && this.#clientWakes >= clientWakesMax) return false;
    const level = isForClients ? pressure.level : pressure.backgroundLevel;
    if (taken < wakeSlots[name][level]) return true;
    const slotsMax = level === 'behind' && !isForClients ? 1 : wakeSlotsMax;
    return taken < slotsMax && clock.now() - beganAt >= extraWakeMs[level];
  }

  #wake(id: TenantId, lane: Lane): void {
    const isForClient = lane.name === 'clients';
    lane.taken += 1;
    lane.beganAt = this.#options.clock.now();
    if (isForClient) this.#clientWakes += 1;
    // These two ranks take turns, because a migration keeps the line of guests filled until it ends.
    if (lane.name === 'guests') lane.ranks = lane.ranks.toReversed();
    const { wasCold, ended } = this.#open(id);
    const released = wasCold.then(isCold => (isForClient && !isCold ? undefined : ended));
    void Promise.race([released, ended]).then(() => {
      lane.taken -= 1;
      this.#admit();
    });
    if (isForClient) void ended.then(() => (this.#clientWakes -= 1));
  }

  #open(id: TenantId): Opening {
    this.#dormant.delete(id);
    for (const line of Object.values(this.#lines)) line.delete(id);
    return this.#options.open(id);
  }
}

const first = (line: ReadonlySet<TenantId>): TenantId | undefined => line.values().next().value;
