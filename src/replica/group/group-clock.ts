/**
 * Driver of `role/group/order.ts` for one server: raises the other servers' floors, and holds the replies
 * that wait for that. Each group has its own floor, so that one whose SCNs are ahead takes no other with it.
 */
import { isSurvivable } from '../../base/errors.ts';
import { type NodeId, type Scn, scn } from '../../base/scalars.ts';
import type { Clock, Timer } from '../../platform/clock.ts';
import { Periodic } from '../../platform/periodic.ts';
import type { GroupDefinition } from '../../role/group/membership.ts';
import { clockWaitMs, ScnOrder } from '../../role/group/order.ts';
import { toServer } from '../../rpc/call-table.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import type { ReplyHold, ReplyWaiter } from '../../tenant/main/commit-pipeline.ts';
import { replicaCalls } from '../calls.ts';

export interface GroupClockOptions {
  readonly clock: Clock;
  readonly calls: Pick<NodeCalls, 'request' | 'onRequest'>;
  /** Every other server of the cluster, since any of them may come to lead a member. */
  readonly others: () => readonly NodeId[];
  readonly onFatal: (error: unknown) => void;
}

interface Waiter {
  readonly scn: Scn;
  readonly timer: Timer;
  readonly release: () => void;
}

/** A member that this server leads. */
interface LedMember {
  /** The SCN of a primary's last entry, and 0 for a standby. */
  scn(): Scn;
  /** The member appends keep-alive entries until the returned function is called. */
  keepAwake(): () => void;
}

export class GroupClock {
  readonly #options: GroupClockOptions;
  readonly #floors = new Map<string, GroupFloor>();
  /** A request without a group raises the floor of every group. */
  #sharedFloor = scn(0);

  constructor(options: GroupClockOptions) {
    this.#options = options;
    replicaCalls.serve(options.calls, {
      'group.floor': ({ scn: floor, group }) => {
        if (group !== undefined) return this.#withKey(group).raise(floor);
        this.#sharedFloor = scn(Math.max(this.#sharedFloor, floor));
        for (const each of this.#floors.values()) each.raise(floor);
      },
    });
  }

  /** The key is not the group's name, which a group of new tenants may take over. */
  of({ members }: GroupDefinition): GroupFloor {
    return this.#withKey(members[0]?.incarnation ?? '');
  }

  #withKey(key: string): GroupFloor {
    const floor = this.#floors.get(key) ?? new GroupFloor(this.#options, key);
    this.#floors.set(key, floor);
    floor.raise(this.#sharedFloor);
    return floor;
  }
}

class GroupFloor {
  readonly #key: string;
  readonly #options: GroupClockOptions;
  readonly #order = new ScnOrder();
  /** Bounded by the sessions, each of which waits for one reply. */
  readonly #waiters = new Set<Waiter>();
  /** The servers with a request in flight. The next one covers all replies that came meanwhile. */
  readonly #asked = new Set<NodeId>();
  /** The value ends the member's keep-alive entries, and is null while it appends none for the group. */
  readonly #members = new Map<LedMember, (() => void) | null>();
  readonly #pacing: Periodic;

  constructor(options: GroupClockOptions, key: string) {
    this.#options = options;
    this.#key = key;
    this.#pacing = new Periodic(options.clock, clockWaitMs, () => this.#pace());
  }

  raise(to: Scn): void {
    this.#order.raise(to);
    if (this.#order.isAheadOf(this.#options.clock.wall())) this.#pacing.start();
  }

  /** Returns the function that removes the member. */
  join(member: LedMember): () => void {
    this.#members.set(member, null);
    this.raise(member.scn());
    return () => {
      this.#members.get(member)?.();
      this.#members.delete(member);
    };
  }

  /**
   * While the group is ahead of the clock, an idle member would hold back the cut of all. So every member
   * appends keep-alive entries above the floor, and servers that have restarted learn the floor again.
   */
  #pace(): void {
    const { clock, others } = this.#options;
    for (const member of this.#members.keys()) this.#order.raise(member.scn());
    const isAhead = this.#members.size > 0 && this.#order.isAheadOf(clock.wall());
    for (const [member, release] of this.#members) {
      if (!isAhead) release?.();
      this.#members.set(member, isAhead ? (release ?? member.keepAwake()) : null);
    }
    if (isAhead) for (const server of others()) this.#ask(server);
    else this.#pacing.stop();
  }

  /** Members append only above this SCN. */
  get floor(): Scn {
    return this.#order.floor;
  }

  /**
   * Holds a member's replies until any later commit gets a higher SCN than `shown`. `next` must pass a reply
   * twice: at once, because it would take a write for a read after the leader has stepped down, and again
   * when the reply leaves (X1).
   */
  before(next: ReplyHold, shown: () => Scn): ReplyHold {
    const isPassed = (): boolean => this.#order.isPassed(shown(), this.#options.others());
    return {
      get isOpen() {
        return isPassed() && next.isOpen;
      },
      hold: (lsn, waiter) => {
        const ask = (each: ReplyWaiter): void => (next.isOpen ? each.release() : next.hold(lsn, each));
        let waits = 2;
        const passed = (): void => {
          waits -= 1;
          if (waits === 0) ask(waiter);
        };
        this.#pass(shown(), passed);
        ask({
          skipsStandby: waiter.skipsStandby,
          release: refusal => (refusal === undefined ? passed() : waiter.release(refusal)),
          undone: error => waiter.undone(error),
        });
      },
    };
  }

  #pass(at: Scn, release: () => void): void {
    const { clock, others } = this.#options;
    this.raise(at);
    const lagging = this.#order.lagging(at, others());
    if (lagging.length === 0) return release();
    const timer = clock.after(clockWaitMs, () => {
      this.#order.outwaited(at);
      this.#release();
    });
    this.#waiters.add({ scn: at, timer, release });
    for (const server of lagging) this.#ask(server);
  }

  #ask(server: NodeId): void {
    if (this.#asked.has(server)) return;
    this.#asked.add(server);
    const { calls, onFatal } = this.#options;
    const { floor } = this;
    replicaCalls.ask(toServer(calls, server), 'group.floor', { scn: floor, group: this.#key }).then(
      () => {
        this.#asked.delete(server);
        this.#order.confirmed(server, floor);
        this.#release();
        if ([...this.#waiters].some(waiter => waiter.scn > floor)) this.#ask(server);
      },
      (error: unknown) => {
        // The replies wait for the clocks instead.
        this.#asked.delete(server);
        if (!isSurvivable(error)) onFatal(error);
      },
    );
  }

  #release(): void {
    const others = this.#options.others();
    for (const waiter of this.#waiters) {
      if (!this.#order.isPassed(waiter.scn, others)) continue;
      this.#waiters.delete(waiter);
      waiter.timer.cancel();
      waiter.release();
    }
  }
}
