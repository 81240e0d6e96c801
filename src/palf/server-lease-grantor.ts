/**
 * The follower's side of the lease between two servers, for one session of the holder (`server-lease-holder.ts`). Pure.
 *
 * An instance is one epoch. It holds the tickets of the quiet followers here, and each heartbeat extends the lease that they have
 * granted. When the lease expires, or the holder begins another session, the epoch ends and all of them wake. Nothing is durable:
 * a follower accepts a ticket only if a restart would keep it silent for a whole lease (E4).
 *
 * Must never send a grant that omits a release, or wake a follower with an earlier time than the last grant promised.
 */
import { type MonoMs, monoMs, type WallMicros } from '../base/scalars.ts';
import { serverLeaseAnswersMax, serverLeaseOrdersMax } from '../codec/limits.ts';
import type {
  LeaseAnswer,
  LeaseGrant,
  LeaseHeartbeat,
  LeaseStamp,
  QuiesceOffer,
  QuietStream,
} from '../codec/server-lease-message.ts';

export type GrantorInput =
  | { readonly kind: 'heartbeat'; readonly heartbeat: LeaseHeartbeat; readonly wall: WallMicros }
  /** the follower accepted the ticket, or refused or released it */
  | { readonly kind: 'answer'; readonly ticket: number; readonly isAccepted: boolean }
  /** `graceMs`: this process was stalled, and needs so long to read what has arrived; otherwise 0 */
  | { readonly kind: 'tick'; readonly graceMs: number }
  | { readonly kind: 'end' };

export type GrantorEffect =
  | { readonly kind: 'send'; readonly message: LeaseGrant }
  | {
      readonly kind: 'offer';
      readonly ticket: number;
      readonly key: QuietStream;
      readonly offer: QuiesceOffer;
    }
  /** the ticket is void; the follower honours the lease until `until` */
  | { readonly kind: 'wake'; readonly ticket: number; readonly key: QuietStream; readonly until: MonoMs };

export class ServerLeaseGrantor {
  readonly leaseMs: number;
  readonly #epoch: string;
  readonly #boot: string;
  readonly #session: number;
  #until: MonoMs = monoMs(0);
  #graceUntil: MonoMs | undefined;
  #ordersTaken = 0;
  readonly #answers: LeaseAnswer[] = [];
  #firstAnswer = 0;
  readonly #tickets = new Map<number, QuietStream>();
  #confirmed: LeaseStamp | null = null;
  #isOver = false;

  /** @param epoch a name that no process of this server has used before */
  constructor(epoch: string, { boot, session, leaseMs }: LeaseHeartbeat) {
    this.#epoch = epoch;
    this.#boot = boot;
    this.#session = session;
    this.leaseMs = leaseMs;
  }

  /** When the next `tick` is due; undefined once the epoch has ended. */
  get wakeAt(): MonoMs | undefined {
    return this.#isOver ? undefined : (this.#graceUntil ?? this.#until);
  }

  /** A time, by the clocks here, after which the holder still counted on every ticket that is valid now. */
  get confirmed(): LeaseStamp | null {
    return this.#confirmed;
  }

  /** Whether the heartbeat needs a new epoch. */
  isReplacedBy({ boot, session }: LeaseHeartbeat): boolean {
    return this.#isOver || boot !== this.#boot || session > this.#session;
  }

  step(input: GrantorInput, now: MonoMs): readonly GrantorEffect[] {
    if (this.#isOver) return [];
    switch (input.kind) {
      case 'heartbeat':
        return input.heartbeat.session === this.#session ? this.#onHeartbeat(input, now) : [];
      case 'answer':
        if (!this.#tickets.has(input.ticket)) return [];
        if (!input.isAccepted) this.#tickets.delete(input.ticket);
        this.#answers.push([input.ticket, input.isAccepted]);
        return [];
      case 'tick':
        if (now < (this.#graceUntil ?? this.#until)) return [];
        if (input.graceMs === 0 || this.#graceUntil !== undefined) return this.#end();
        this.#graceUntil = monoMs(now + input.graceMs);
        return [];
      case 'end':
        return this.#end();
    }
  }

  #onHeartbeat({ heartbeat, wall }: GrantorInput & { kind: 'heartbeat' }, now: MonoMs): GrantorEffect[] {
    const { boot, session, sentAt, stamp, first, orders, acknowledged } = heartbeat;
    this.#firstAnswer += this.#answers.splice(0, Math.max(0, acknowledged - this.#firstAnswer)).length;
    if (this.#answers.length > serverLeaseAnswersMax) return this.#end();
    this.#until = monoMs(now + this.leaseMs);
    this.#graceUntil = undefined;
    const effects: GrantorEffect[] = [];
    // After a gap the holder is still in an earlier epoch, and this grant makes it start again.
    for (const order of first > this.#ordersTaken ? [] : orders.slice(this.#ordersTaken - first)) {
      const ticket = this.#ordersTaken++;
      if ('offer' in order) {
        this.#tickets.set(ticket, order.key);
        effects.push({ kind: 'offer', ticket, ...order });
      } else this.#wake(order.wake, effects);
    }
    const isComplete = orders.length < serverLeaseOrdersMax;
    if (isComplete && stamp?.epoch === this.#epoch && stamp.at >= (this.#confirmed?.at ?? 0))
      this.#confirmed = stamp;
    const message: LeaseGrant = {
      kind: 'grant',
      boot,
      session,
      sentAt,
      stamp: { epoch: this.#epoch, at: now, wall },
      first: this.#firstAnswer,
      answers: [...this.#answers],
      acknowledged: this.#ordersTaken,
    };
    return [{ kind: 'send', message }, ...effects];
  }

  #wake(ticket: number, effects: GrantorEffect[]): void {
    const key = this.#tickets.get(ticket);
    if (key === undefined) return;
    this.#tickets.delete(ticket);
    effects.push({ kind: 'wake', ticket, key, until: this.#until });
  }

  #end(): GrantorEffect[] {
    this.#isOver = true;
    const effects: GrantorEffect[] = [];
    for (const ticket of this.#tickets.keys()) this.#wake(ticket, effects);
    return effects;
  }
}
