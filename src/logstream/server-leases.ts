/**
 * Drives the leases between this server and the others (`palf/server-lease-holder.ts`,
 * `palf/server-lease-grantor.ts`) with one timer, and connects them to the log streams here. The cost of a
 * heartbeat does not depend on the number of streams.
 */
import { type MonoMs, monoMs, type NodeId } from '../base/scalars.ts';
import {
  decodeServerLease,
  encodeServerLease,
  type LeaseHeartbeat,
  type QuiesceOffer,
  type ServerLeaseMessage,
  serverLeaseKey,
} from '../codec/server-lease-message.ts';
import type { RestNews, Stretching } from '../palf/inputs.ts';
import { Patience } from '../palf/patience.ts';
import { type GrantorInput, ServerLeaseGrantor, type TicketEnd } from '../palf/server-lease-grantor.ts';
import { type HolderInput, ServerLeaseHolder, type ServerLeaseTiming } from '../palf/server-lease-holder.ts';
import { type Clock, systemWall, type Timer } from '../platform/clock.ts';
import type { Logger } from '../platform/logger.ts';
import type { MemberNet, StreamKey } from '../rpc/member-net.ts';
import type { LeaseCeiling } from './lease-ceiling.ts';

/** A follower's place in the lease that this server grants to its leader's. */
export interface Ticket {
  readonly grantor: ServerLeaseGrantor;
  readonly number: number;
  /** When the stream was given this object. */
  readonly givenAt: MonoMs;
}

/** A log stream, as the leases see it. */
export interface LeaseUser {
  readonly key: StreamKey;
  /**
   * Tells a leader that its follower on `node` has changed state. With `isPaced`, only a few streams are
   * notified at a time.
   */
  onRest(node: NodeId, news: RestNews, isPaced: boolean): void;
  /** As a follower. It calls `answer` for the ticket before it returns. */
  onOffer(from: NodeId, offer: QuiesceOffer, ticket: Ticket): void;
  /** The lease has expired. It stays parked until it calls `release`, or a heartbeat renews the lease. */
  onExpired(ticket: Ticket): void;
  onWake(ticket: Ticket, end: TicketEnd): void;
}

export interface ServerLeasesOptions {
  readonly clock: Clock;
  readonly net: MemberNet;
  readonly isConnected: (node: NodeId) => boolean;
  /** An id that is unique to this process. */
  readonly boot: string;
  /** The timing of all log streams here. */
  readonly timing: ServerLeaseTiming;
  /** Without it, this server neither asks for stretched leases nor grants them. */
  readonly ceiling?: LeaseCeiling | undefined;
  readonly logger: Logger;
}

const nameOf = ({ tenantId, stream }: StreamKey): string => `${tenantId}/${stream}`;

export class ServerLeases {
  readonly #options: ServerLeasesOptions;
  readonly #users = new Map<string, LeaseUser>();
  readonly #holders = new Map<NodeId, ServerLeaseHolder<LeaseUser>>();
  readonly #grantors = new Map<NodeId, ServerLeaseGrantor>();
  readonly #patience: Patience;
  #leaveNet: (() => void) | undefined;
  #epochs = 0;
  #unstretched: Stretching = { offers: new Map(), isInForce: false, isStored: false, parkedUntil: monoMs(0) };
  #armed: { readonly at: MonoMs; readonly timer: Timer } | undefined;

  constructor(options: ServerLeasesOptions) {
    this.#options = options;
    this.#patience = new Patience(options.timing.renewMs);
  }

  /** See `Patience`. A server whose connection has closed is not merely late, so it gets no extra time. */
  patienceMs(now: MonoMs, awaited?: () => NodeId | null): number {
    const ms = this.#patience.ms(now);
    const node = ms === 0 ? null : (awaited?.() ?? null);
    if (node === null) return ms;
    // A stretched lease is part of the wait.
    return this.#options.isConnected(node) ? Math.max(0, ms - (this.#grantors.get(node)?.stretchMs ?? 0)) : 0;
  }

  /** The input for the next step of a stream, which has a ticket if it is a parked follower. */
  stretching(ticket: Ticket | undefined): Stretching | undefined {
    const { ceiling } = this.#options;
    if (ceiling === undefined) return undefined;
    if (!ceiling.isInForce) return this.#unstretched;
    const parkedUntil = ticket?.grantor.until ?? monoMs(0);
    return { offers: this.#unstretched.offers, isInForce: true, isStored: ceiling.isStored, parkedUntil };
  }

  /** Call when a stream requests its own lease from `node`. Only heartbeats detect overload and extend it. */
  watch(node: NodeId): void {
    if (this.#options.ceiling !== undefined) this.#startHolder(node, { kind: 'watch' });
  }

  get leaseMs(): number {
    return this.#options.timing.leaseMs;
  }

  /** Heartbeats are sent and answered while at least one stream has joined. */
  join(user: LeaseUser): void {
    this.#users.set(nameOf(user.key), user);
    this.#leaveNet ??= this.#options.net.onMessages(serverLeaseKey, (from, bytes) =>
      this.#receive(from, bytes),
    );
  }

  /** A follower releases its ticket first. */
  leave(user: LeaseUser): void {
    if (this.#users.get(nameOf(user.key)) !== user) return;
    this.#users.delete(nameOf(user.key));
    for (const node of this.#holders.keys()) this.withdraw(node, user);
    if (this.#users.size > 0) return;
    this.#leaveNet?.();
    this.#leaveNet = undefined;
    this.#armed?.timer.cancel();
    this.#armed = undefined;
  }

  offer(node: NodeId, stream: LeaseUser, offer: QuiesceOffer | null): void {
    this.#startHolder(node, { kind: 'offer', stream, key: stream.key, offer });
  }

  #startHolder(node: NodeId, input: HolderInput<LeaseUser>): void {
    const { boot, timing } = this.#options;
    if (!this.#holders.has(node)) this.#holders.set(node, new ServerLeaseHolder(boot, timing));
    this.#stepHolder(node, input);
    this.#arm();
  }

  withdraw(node: NodeId, stream: LeaseUser): void {
    this.#stepHolder(node, { kind: 'withdraw', stream });
  }

  /** `ServerLeaseHolder.grantedAt`. */
  grantedAt(node: NodeId, stream: LeaseUser): MonoMs | undefined {
    return this.#holders.get(node)?.grantedAt(stream);
  }

  /** `ServerLeaseHolder.stretchMs`. */
  stretchMs(node: NodeId): number {
    return this.#holders.get(node)?.stretchMs ?? 0;
  }

  /** A follower accepts a ticket, or refuses or releases it. The next grant says so. */
  answer({ grantor, number }: Ticket, isAccepted: boolean): void {
    grantor.step({ kind: 'answer', ticket: number, isAccepted }, this.#options.clock.now());
  }

  /** Wakes a follower whose lease has expired. */
  release(user: LeaseUser, ticket: Ticket): void {
    const input = { kind: 'release', ticket: ticket.number } as const;
    for (const effect of ticket.grantor.step(input, this.#options.clock.now()))
      if (effect.kind === 'wake') user.onWake(ticket, effect);
  }

  #receive(from: NodeId, bytes: Uint8Array): void {
    const message = decodeServerLease(bytes);
    if (message.kind === 'problem')
      this.#options.logger.warn({ from, what: message.what }, 'invalid message from another member');
    else if (message.kind === 'grant') {
      const now = this.#options.clock.now();
      if (message.boot === this.#options.boot) this.#patience.note(now - message.sentAt, now);
      this.#stepHolder(from, { kind: 'grant', grant: message });
    } else this.#onHeartbeat(from, message);
    this.#arm();
  }

  #onHeartbeat(from: NodeId, heartbeat: LeaseHeartbeat): void {
    const { boot, clock, ceiling } = this.#options;
    if (heartbeat.stretchMs > 0) ceiling?.raise();
    if (this.#grantors.get(from)?.isReplacedBy(heartbeat) !== false) {
      this.#stepGrantor(from, { kind: 'end' });
      this.#epochs += 1;
      this.#grantors.set(from, new ServerLeaseGrantor(`${boot}/${this.#epochs}`, heartbeat));
    }
    this.#stepGrantor(from, {
      kind: 'heartbeat',
      heartbeat,
      wall: systemWall(clock),
      mayStretch: ceiling?.isStored === true,
    });
    this.#stepGrantor(from, { kind: 'grant' });
  }

  #stepHolder(node: NodeId, input: HolderInput<LeaseUser>): void {
    for (const effect of this.#holders.get(node)?.step(input, this.#options.clock.now()) ?? []) {
      if (effect.kind === 'send') this.#send(node, effect.message);
      else {
        const { kind: _, stream, ...news } = effect;
        stream.onRest(node, news, input.kind === 'tick');
      }
    }
    this.#noteOffer(node, this.stretchMs(node));
  }

  #noteOffer(node: NodeId, stretchMs: number): void {
    if (stretchMs === (this.#unstretched.offers.get(node) ?? 0)) return;
    const offers = new Map(this.#unstretched.offers).set(node, stretchMs);
    if (stretchMs === 0) offers.delete(node);
    this.#unstretched = { ...this.#unstretched, offers };
  }

  #stepGrantor(node: NodeId, input: GrantorInput): void {
    const grantor = this.#grantors.get(node);
    if (grantor === undefined) return;
    const now = this.#options.clock.now();
    for (const effect of grantor.step(input, now)) {
      if (effect.kind === 'send') {
        this.#send(node, effect.message);
        continue;
      }
      const user = this.#users.get(nameOf(effect.key));
      const ticket = { grantor, number: effect.ticket, givenAt: now };
      if (effect.kind === 'wake') user?.onWake(ticket, effect);
      else if (effect.kind === 'expired') user?.onExpired(ticket);
      else if (user === undefined) this.answer(ticket, false);
      else user.onOffer(node, effect.offer, ticket);
    }
  }

  #send(to: NodeId, message: ServerLeaseMessage): void {
    this.#options.net.send(to, serverLeaseKey, [encodeServerLease(message)]);
  }

  #arm(): void {
    let soonest = Infinity;
    for (const { wakeAt = Infinity } of this.#holders.values()) soonest = Math.min(soonest, wakeAt);
    for (const { wakeAt = Infinity } of this.#grantors.values()) soonest = Math.min(soonest, wakeAt);
    if (this.#users.size === 0 || soonest >= (this.#armed?.at ?? Infinity)) return;
    this.#armed?.timer.cancel();
    const { clock } = this.#options;
    const at = monoMs(soonest);
    this.#armed = { at, timer: clock.after(Math.max(0, at - clock.now()), () => this.#tick(at)) };
  }

  #tick(dueAt: MonoMs): void {
    const { clock, isConnected, timing, ceiling } = this.#options;
    const now = clock.now();
    const isLate = now - dueAt > timing.renewMs / 2;
    this.#patience.note(now - dueAt, now);
    const patienceMs = this.patienceMs(now);
    const stretchMs = ceiling === undefined ? 0 : patienceMs;
    ceiling?.lower();
    for (const [node, { wakeAt = Infinity }] of this.#holders)
      if (wakeAt <= now)
        this.#stepHolder(node, {
          kind: 'tick',
          isConnected: isConnected(node),
          isLate,
          patienceMs,
          stretchMs,
        });
    const graceMs = isLate ? timing.renewMs : 0;
    for (const node of this.#grantors.keys())
      this.#stepGrantor(node, { kind: 'tick', graceMs, patienceMs: this.patienceMs(now, () => node) });
    this.#armed = undefined;
    this.#arm();
  }
}
