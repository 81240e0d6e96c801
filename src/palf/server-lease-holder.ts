/**
 * The leader's side of the lease between two servers: one heartbeat renews the leases of all log streams that
 * this server leads and the other follows (compare CockroachDB's store liveness). Pure.
 * `server-lease-grantor.ts` is the other side.
 *
 * A session is named by this side, and an epoch by the other; neither name is ever used again. Within one
 * session and epoch, heartbeats carry an ordered list of orders (park a follower, wake it) and grants an
 * ordered list of answers (accepted, released), each repeated until it is acknowledged. So the two sides
 * cannot disagree for long about a stream, whatever is lost.
 *
 * Safety (E2): a grant lists every release made before it, and they are applied before the grant counts. A
 * stream is therefore credited only with grants that its follower honours. When either side restarts, the
 * session ends, and with it all tickets.
 *
 * While the lease has expired, a few tickets are withdrawn at each heartbeat, and the session ends with the
 * last. A server cannot afford to wake thousands of streams at once, and after a mere stall the next grant
 * renews those that remain. A grant after a longer outage than `serverLeaseGapMsMax` ends the session instead
 * (Q6). Withdrawals cost work, so an overloaded server makes them later, and fewer (`patience.ts`).
 *
 * Offers are made only to a server that answers heartbeats, so streams keep their own renewals with any
 * other.
 */
import { type MonoMs, monoMs } from '../base/scalars.ts';
import { serverLeaseOrdersMax } from '../codec/limits.ts';
import type {
  LeaseGrant,
  LeaseHeartbeat,
  LeaseOrder,
  LeaseStamp,
  QuiesceOffer,
  QuietStream,
} from '../codec/server-lease-message.ts';
import type { RestNews } from './inputs.ts';
import {
  absentWakesMax,
  expiredWithdrawalsMax,
  lateWithdrawalsMax,
  serverLeaseGapMsMax,
  serverLeaseIdleLeases,
  serverLeaseOffersMax,
} from './limits.ts';
import { type PalfSettings, renewalAt } from './settings.ts';

export type ServerLeaseTiming = Pick<PalfSettings, 'leaseMs' | 'renewMs' | 'renewalParts'>;

/** `S` identifies a log stream of this server. */
export type HolderInput<S> =
  /** Without an offer, the stream only asks whether the other server is down. */
  | {
      readonly kind: 'offer';
      readonly stream: S;
      readonly key: QuietStream;
      readonly offer: QuiesceOffer | null;
    }
  /** Keeps the heartbeats going without a ticket. */
  | { readonly kind: 'watch' }
  | { readonly kind: 'withdraw'; readonly stream: S }
  | { readonly kind: 'grant'; readonly grant: LeaseGrant }
  /** `isLate`: this process was stalled, and may not have read what has arrived. */
  | {
      readonly kind: 'tick';
      readonly isConnected: boolean;
      readonly isLate: boolean;
      readonly patienceMs?: number;
      /** What the heartbeat asks for beyond the lease. */
      readonly stretchMs: number;
    };

export type HolderEffect<S> =
  | { readonly kind: 'send'; readonly message: LeaseHeartbeat }
  | ({ readonly kind: 'tell'; readonly stream: S } & RestNews);

export class ServerLeaseHolder<S> {
  readonly #boot: string;
  readonly #timing: ServerLeaseTiming;
  #session = 0;
  /** The stamp of the newest grant that came in time, or null until the session has one. */
  #stamp: LeaseStamp | null = null;
  /** The send time of the newest granted heartbeat or, before the first, the start of the wait for one. */
  #grantedAt: MonoMs = monoMs(0);
  #stretchMs = 0;
  /** When `#stamp` arrived. */
  #stampedAt: MonoMs = monoMs(0);
  #orders: LeaseOrder[] = [];
  #firstOrder = 0;
  #answersTaken = 0;
  readonly #streams = new Map<number, S>();
  readonly #tickets = new Map<S, number>();
  /** The streams that wait for the other server to return. */
  readonly #absent = new Set<S>();
  #isDown = false;
  /** The other server has answered a heartbeat since it connected. */
  #hasAnswered = false;
  #hasHadGrace = false;
  #offeredAt: MonoMs = monoMs(0);
  #wakeAt: MonoMs | undefined;

  constructor(boot: string, timing: ServerLeaseTiming) {
    this.#boot = boot;
    this.#timing = timing;
  }

  /** When the next `tick` is due; undefined while no stream needs this lease. */
  get wakeAt(): MonoMs | undefined {
    return this.#wakeAt;
  }

  /**
   * When the newest granted heartbeat was sent. It applies to a stream that was notified of `parked`, as long
   * as the stream holds its ticket.
   */
  grantedAt(stream: S): MonoMs | undefined {
    return this.#tickets.has(stream) ? this.#grantedAt : undefined;
  }

  /** What that heartbeat was granted beyond the lease. */
  get stretchMs(): number {
    return this.#stretchMs;
  }

  step(input: HolderInput<S>, now: MonoMs): readonly HolderEffect<S>[] {
    switch (input.kind) {
      case 'offer':
        return this.#offer(input, now);
      case 'watch':
        this.#watch(now);
        return [];
      case 'withdraw':
        this.#withdraw(input.stream);
        return [];
      case 'grant':
        return this.#onGrant(input.grant, now);
      case 'tick':
        return this.#tick(input, now);
    }
  }

  #watch(now: MonoMs): void {
    this.#offeredAt = now;
    if (this.#wakeAt !== undefined) return;
    this.#wakeAt = now;
    this.#grantedAt = now;
  }

  #offer({ stream, key, offer }: HolderInput<S> & { kind: 'offer' }, now: MonoMs): HolderEffect<S>[] {
    this.#watch(now);
    if (this.#isDown) {
      this.#absent.add(stream);
      return [{ kind: 'tell', stream, rest: 'absent' }];
    }
    if (offer === null || this.#stamp === null || this.#orders.length >= serverLeaseOffersMax)
      return [{ kind: 'tell', stream, rest: 'awake' }];
    const ticket = this.#firstOrder + this.#orders.length;
    this.#orders.push({ key, offer });
    this.#streams.set(ticket, stream);
    this.#tickets.set(stream, ticket);
    return [];
  }

  #withdraw(stream: S): void {
    this.#absent.delete(stream);
    const ticket = this.#tickets.get(stream);
    if (ticket === undefined) return;
    this.#forget(ticket, stream);
    this.#orders.push({ wake: ticket });
  }

  #forget(ticket: number, stream: S): void {
    this.#streams.delete(ticket);
    this.#tickets.delete(stream);
  }

  #onGrant(grant: LeaseGrant, now: MonoMs): HolderEffect<S>[] {
    if (grant.boot !== this.#boot || grant.session !== this.#session || grant.sentAt > now) return [];
    this.#hasAnswered = true;
    this.#isDown = false;
    const isSameEpoch = this.#stamp === null || this.#stamp.epoch === grant.stamp.epoch;
    const hasLapsed = this.#stamp !== null && now - this.#stampedAt > serverLeaseGapMsMax;
    if (hasLapsed || !isSameEpoch || grant.first > this.#answersTaken) {
      const effects = this.#endSession();
      this.#grantedAt = now;
      return effects;
    }
    const effects: HolderEffect<S>[] = [];
    for (const [ticket, isAccepted] of grant.answers.slice(this.#answersTaken - grant.first)) {
      this.#answersTaken += 1;
      const stream = this.#streams.get(ticket);
      if (stream === undefined) continue;
      if (!isAccepted) this.#forget(ticket, stream);
      effects.push({
        kind: 'tell',
        stream,
        rest: isAccepted ? 'parked' : 'awake',
        grantedAt: this.#grantedAt,
        stretchMs: this.#stretchMs,
      });
    }
    const done = this.#orders.splice(0, Math.max(0, grant.acknowledged - this.#firstOrder));
    this.#firstOrder += done.length;
    if (this.#stamp === null || grant.sentAt > this.#grantedAt) {
      this.#grantedAt = grant.sentAt;
      this.#stretchMs = grant.stretchMs;
      // Echoing the stamp tells the followers that their leaders held the lease at that time.
      if (this.#stamp === null || now - grant.sentAt < this.#timing.leaseMs + grant.stretchMs) {
        this.#stamp = grant.stamp;
        this.#stampedAt = now;
      }
      this.#hasHadGrace = false;
    }
    return effects;
  }

  #tick(
    { isConnected, isLate, patienceMs = 0, stretchMs }: HolderInput<S> & { kind: 'tick' },
    now: MonoMs,
  ): HolderEffect<S>[] {
    const { leaseMs } = this.#timing;
    if (!isConnected) this.#hasAnswered = false;
    let effects: HolderEffect<S>[] = [];
    if (now - this.#grantedAt >= leaseMs + (isConnected ? Math.max(patienceMs, this.#stretchMs) : 0)) {
      // Waiting is safe: leases are computed from `grantedAt`, whether or not the streams are told.
      if (isLate && !this.#hasHadGrace) this.#hasHadGrace = true;
      else {
        // A server answers only once it has opened a log stream. Until then, its connection shows it is up.
        this.#isDown = this.#hasAnswered || !isConnected;
        if (this.#stamp !== null)
          effects = this.#withdrawExpired(patienceMs > 0 ? lateWithdrawalsMax : expiredWithdrawalsMax);
      }
    }
    if (!this.#isDown) this.#wakeAbsent(effects);
    const isUnused = this.#tickets.size === 0 && this.#absent.size === 0;
    if (isUnused && now - this.#offeredAt >= serverLeaseIdleLeases * leaseMs) {
      this.#endSession();
      this.#isDown = false;
      this.#wakeAt = undefined;
      return effects;
    }
    this.#wakeAt = renewalAt(now, this.#timing);
    return [{ kind: 'send', message: this.#heartbeat(now, stretchMs) }, ...effects];
  }

  #withdrawExpired(count: number): HolderEffect<S>[] {
    if (this.#tickets.size <= expiredWithdrawalsMax) return this.#endSession();
    return [...this.#tickets.keys()].slice(0, count).map(stream => {
      this.#withdraw(stream);
      return this.#tellWithdrawn(stream, this.#isDown);
    });
  }

  #tellWithdrawn(stream: S, isAbsent: boolean): HolderEffect<S> {
    if (isAbsent) this.#absent.add(stream);
    return {
      kind: 'tell',
      stream,
      rest: isAbsent ? 'absent' : 'awake',
      grantedAt: this.#grantedAt,
      stretchMs: this.#stretchMs,
    };
  }

  /** A few at a time: a server that has just started is busy opening its replicas. */
  #wakeAbsent(effects: HolderEffect<S>[]): void {
    for (const stream of this.#absent) {
      if (effects.length >= absentWakesMax) return;
      this.#absent.delete(stream);
      effects.push({ kind: 'tell', stream, rest: 'awake' });
    }
  }

  #heartbeat(sentAt: MonoMs, stretchMs: number): LeaseHeartbeat {
    return {
      kind: 'heartbeat',
      boot: this.#boot,
      session: this.#session,
      sentAt,
      leaseMs: this.#timing.leaseMs,
      stretchMs,
      stamp: this.#stamp,
      first: this.#firstOrder,
      orders: this.#orders.slice(0, serverLeaseOrdersMax),
      acknowledged: this.#answersTaken,
    };
  }

  #endSession(): HolderEffect<S>[] {
    const effects = Array.from(this.#tickets.keys(), (stream, index) =>
      this.#tellWithdrawn(stream, this.#isDown || index >= absentWakesMax),
    );
    this.#streams.clear();
    this.#tickets.clear();
    this.#session += 1;
    this.#stamp = null;
    this.#stretchMs = 0;
    this.#orders = [];
    this.#firstOrder = 0;
    this.#answersTaken = 0;
    return effects;
  }
}
