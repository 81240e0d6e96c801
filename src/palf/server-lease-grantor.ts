/**
 * The follower's side of the lease between two servers, for one session of the holder
 * (`server-lease-holder.ts`). Pure.
 *
 * An instance is one epoch. It holds the tickets of the parked followers here, and each heartbeat extends the
 * lease that they have granted. When the holder begins another session, the epoch ends and all of them wake.
 * Nothing is durable: a follower accepts a ticket only if a restart would keep it silent for a whole lease
 * (E4).
 *
 * When the lease expires, each follower stays parked until it can take part in an election, and then releases
 * its ticket. If the holder was only stalled, its next heartbeat renews the remaining tickets, and those
 * streams keep their leader.
 *
 * Must never send a grant that omits a release, or wake a follower with an earlier time than the last grant
 * promised.
 */
import { leaseMsMax } from '../base/limits.ts';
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
  /** `mayStretch`: a restart would keep all voters here silent for `leaseMsMax`. */
  | {
      readonly kind: 'heartbeat';
      readonly heartbeat: LeaseHeartbeat;
      readonly wall: WallMicros;
      readonly mayStretch: boolean;
    }
  /** The follower accepted the ticket, or refused or released it. */
  | { readonly kind: 'answer'; readonly ticket: number; readonly isAccepted: boolean }
  /** Grants the last heartbeat. Call when its offers have been answered. */
  | { readonly kind: 'grant' }
  /** The follower asks to be woken. This is ignored unless the lease has expired. */
  | { readonly kind: 'release'; readonly ticket: number }
  /** `graceMs` is the time that a stalled process needs to read what has arrived; otherwise it is 0. */
  | { readonly kind: 'tick'; readonly graceMs: number; readonly patienceMs?: number }
  | { readonly kind: 'end' };

export type GrantorEffect =
  | { readonly kind: 'send'; readonly message: LeaseGrant }
  | {
      readonly kind: 'offer';
      readonly ticket: number;
      readonly key: QuietStream;
      readonly offer: QuiesceOffer;
    }
  /** The lease has expired, but the ticket is still valid. */
  | { readonly kind: 'expired'; readonly ticket: number; readonly key: QuietStream }
  | TicketEnd;

/** The ticket is void. */
export interface TicketEnd {
  readonly kind: 'wake';
  readonly ticket: number;
  readonly key: QuietStream;
  /** The follower honours the lease until this time. */
  readonly until: MonoMs;
  /** The last `confirmed` covering this ticket. The heartbeat that withdraws it confirms only others (Q5). */
  readonly confirmed: LeaseStamp | null;
}

export class ServerLeaseGrantor {
  readonly leaseMs: number;
  readonly #epoch: string;
  readonly #boot: string;
  readonly #session: number;
  #until: MonoMs = monoMs(0);
  #stretchMs = 0;
  #graceUntil: MonoMs | undefined;
  #ordersTaken = 0;
  readonly #answers: LeaseAnswer[] = [];
  #firstAnswer = 0;
  readonly #tickets = new Map<number, QuietStream>();
  #confirmed: LeaseStamp | null = null;
  /** Of the last heartbeat, until it is granted. */
  #asked: Pick<LeaseGrant, 'sentAt' | 'stamp' | 'stretchMs'> | undefined;
  #hasExpired = false;
  #isOver = false;

  /** @param epoch a name that no process of this server has used before */
  constructor(epoch: string, { boot, session, leaseMs }: LeaseHeartbeat) {
    this.#epoch = epoch;
    this.#boot = boot;
    this.#session = session;
    this.leaseMs = leaseMs;
  }

  /** When the next `tick` is due; undefined while there is no lease to expire. */
  get wakeAt(): MonoMs | undefined {
    return this.#isOver || this.#hasExpired ? undefined : (this.#graceUntil ?? this.#until);
  }

  /** The end of all grants so far. */
  get until(): MonoMs {
    return this.#until;
  }

  /** How far that end is beyond an ordinary lease from the last heartbeat. */
  get stretchMs(): number {
    return this.#stretchMs;
  }

  /** No heartbeat has come for a whole lease. */
  get hasExpired(): boolean {
    return this.#hasExpired;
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
      case 'grant':
        return this.#grant();
      case 'answer':
        if (!this.#tickets.has(input.ticket)) return [];
        if (!input.isAccepted) this.#tickets.delete(input.ticket);
        this.#answers.push([input.ticket, input.isAccepted]);
        return [];
      case 'release':
        return this.#hasExpired ? this.#release(input.ticket) : [];
      case 'tick':
        if (this.#hasExpired) return [];
        if (now < (this.#graceUntil ?? this.#until)) return [];
        // The next tick may have less patience, because the holder's connection has closed.
        if (now < this.#until + (input.patienceMs ?? 0)) {
          this.#graceUntil = monoMs(now + this.leaseMs / 8);
          return [];
        }
        if (input.graceMs === 0 || this.#graceUntil !== undefined) return this.#expire();
        this.#graceUntil = monoMs(now + input.graceMs);
        return [];
      case 'end':
        return this.#end();
    }
  }

  #onHeartbeat(
    { heartbeat, wall, mayStretch }: GrantorInput & { kind: 'heartbeat' },
    now: MonoMs,
  ): GrantorEffect[] {
    const { sentAt, stamp, first, orders, acknowledged } = heartbeat;
    this.#firstAnswer += this.#answers.splice(0, Math.max(0, acknowledged - this.#firstAnswer)).length;
    if (this.#answers.length > serverLeaseAnswersMax) return this.#end();
    const stretchMs = mayStretch ? Math.min(heartbeat.stretchMs, Math.floor(leaseMsMax - this.leaseMs)) : 0;
    this.#until = monoMs(Math.max(this.#until, now + this.leaseMs + stretchMs));
    this.#stretchMs = this.#until - (now + this.leaseMs);
    this.#graceUntil = undefined;
    this.#hasExpired = false;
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
    this.#asked = { sentAt, stretchMs, stamp: { epoch: this.#epoch, at: now, wall } };
    return effects;
  }

  #grant(): GrantorEffect[] {
    if (this.#asked === undefined) return [];
    const message: LeaseGrant = {
      kind: 'grant',
      boot: this.#boot,
      session: this.#session,
      ...this.#asked,
      first: this.#firstAnswer,
      answers: [...this.#answers],
      acknowledged: this.#ordersTaken,
    };
    this.#asked = undefined;
    return [{ kind: 'send', message }];
  }

  #wake(ticket: number, effects: GrantorEffect[]): void {
    const key = this.#tickets.get(ticket);
    if (key === undefined) return;
    this.#tickets.delete(ticket);
    effects.push({ kind: 'wake', confirmed: this.#confirmed, ticket, key, until: this.#until });
  }

  #expire(): GrantorEffect[] {
    this.#hasExpired = true;
    return Array.from(this.#tickets, ([ticket, key]) => ({ kind: 'expired', ticket, key }));
  }

  #release(ticket: number): GrantorEffect[] {
    const effects: GrantorEffect[] = [];
    if (this.#tickets.has(ticket)) this.#answers.push([ticket, false]);
    this.#wake(ticket, effects);
    return effects;
  }

  #end(): GrantorEffect[] {
    this.#isOver = true;
    const effects: GrantorEffect[] = [];
    for (const ticket of this.#tickets.keys()) this.#wake(ticket, effects);
    return effects;
  }
}
