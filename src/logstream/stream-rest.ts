/** Connects one log stream's core to the leases between servers: as a leader with parked followers, or as a parked follower. */
import type { MonoMs, NodeId } from '../base/scalars.ts';
import type { LeaseStamp, QuiesceOffer } from '../codec/server-lease-message.ts';
import type { PalfEffect } from '../palf/effects.ts';
import type { PalfInput, PeerRest, ServerGrant } from '../palf/inputs.ts';
import type { TicketEnd } from '../palf/server-lease-grantor.ts';
import { surelyKept } from '../palf/settings.ts';
import type { PalfView } from '../palf/view.ts';
import type { StreamKey } from '../rpc/member-net.ts';
import type { LeaseUser, ServerLeases, Ticket } from './server-leases.ts';

type RestEffect = Extract<PalfEffect, { kind: 'offerRest' | 'endRest' | 'parked' | 'unparked' }>;

interface RestingDriver {
  step(input: PalfInput): void;
  /** The server of this parked follower's leader has missed its lease. */
  onLeaderOverdue(): void;
}

export class StreamRest implements LeaseUser {
  readonly key: StreamKey;
  readonly #leases: ServerLeases;
  readonly #driver: RestingDriver;
  /** On a leader, the followers that may be parked. */
  #nodes: readonly NodeId[] = [];
  /** On a follower, its ticket while it is parked. */
  #ticket: Ticket | undefined;
  #offered: Ticket | undefined;
  #lastConfirmed: LeaseStamp | null = null;

  constructor(leases: ServerLeases, key: StreamKey, driver: RestingDriver) {
    this.key = key;
    this.#leases = leases;
    this.#driver = driver;
  }

  /** After the core has booted. */
  start(): void {
    this.#leases.join(this);
  }

  /** The core takes no more input. */
  stop(): void {
    this.#release();
    this.#leases.leave(this);
  }

  carryOut(effect: RestEffect): void {
    switch (effect.kind) {
      case 'offerRest':
        return this.#leases.offer(effect.node, this, effect.offer);
      case 'endRest':
        this.#forget(effect.node);
        return this.#leases.withdraw(effect.node, this);
      case 'parked':
        this.#ticket = this.#offered;
        this.#offered = undefined;
        if (this.#ticket !== undefined) this.#leases.answer(this.#ticket, true);
        return;
      case 'unparked':
        return this.#release();
    }
  }

  // --- as a leader ---

  onRest(node: NodeId, rest: PeerRest, grantedAt: MonoMs | undefined): void {
    this.#forget(node);
    if (rest === 'parked') this.#nodes = [...this.#nodes, node];
    this.#driver.step({ kind: 'peerRest', node, rest, grantedAt });
  }

  #forget(node: NodeId): void {
    this.#nodes = this.#nodes.filter(other => other !== node);
  }

  /** What the next step of the core is credited with. */
  grants(): readonly ServerGrant[] | undefined {
    if (this.#nodes.length === 0) return undefined;
    return this.#nodes.flatMap(node => {
      const grantedAt = this.grantedAt(node);
      return grantedAt === undefined ? [] : [{ node, grantedAt }];
    });
  }

  grantedAt(node: NodeId): MonoMs | undefined {
    return this.#nodes.includes(node) ? this.#leases.grantedAt(node, this) : undefined;
  }

  /** Whether this leader and its parked followers are a majority whose grants hold now. Does not step the core. */
  holdsLease({ peers, governing: { members } }: PalfView, now: MonoMs): boolean {
    const since = now - surelyKept(this.#leases.leaseMs);
    let votes = 1;
    for (const { node, rest } of peers)
      if (rest === 'parked' && members.includes(node) && (this.grantedAt(node) ?? since) > since) votes += 1;
    return votes > 1 && votes * 2 > members.length;
  }

  /** This leader has parked followers, and the lease with each of their servers has expired. */
  isCutOff(now: MonoMs): boolean {
    const since = now - surelyKept(this.#leases.leaseMs);
    return this.#nodes.length > 0 && this.#nodes.every(node => (this.grantedAt(node) ?? since) <= since);
  }

  // --- as a follower ---

  get isLeaderOverdue(): boolean {
    return this.#ticket?.grantor.hasExpired === true;
  }

  wakeIfLeaderOverdue(): void {
    if (this.#ticket !== undefined) this.#leases.release(this, this.#ticket);
  }

  /** `ServerLeaseGrantor.confirmed`, while this follower is parked; afterwards, its last value. */
  get confirmed(): LeaseStamp | null {
    return this.#ticket?.grantor.confirmed ?? this.#lastConfirmed;
  }

  onOffer(from: NodeId, offer: QuiesceOffer, ticket: Ticket): void {
    this.#offered = ticket;
    this.#driver.step({ kind: 'park', from, offer, leaseMs: ticket.grantor.leaseMs });
    if (this.#offered === ticket) this.#leases.answer(ticket, false);
    this.#offered = undefined;
  }

  onExpired(ticket: Ticket): void {
    if (this.#holds(ticket)) this.#driver.onLeaderOverdue();
  }

  onWake(ticket: Ticket, { until, confirmed }: TicketEnd): void {
    if (!this.#holds(ticket)) return;
    this.#dropTicket(confirmed);
    this.#driver.step({ kind: 'unpark', until });
  }

  #holds({ grantor, number }: Ticket): boolean {
    return this.#ticket?.grantor === grantor && this.#ticket.number === number;
  }

  #release(): void {
    if (this.#ticket !== undefined) this.#leases.answer(this.#ticket, false);
    this.#dropTicket(this.confirmed);
  }

  #dropTicket(confirmed: LeaseStamp | null): void {
    this.#lastConfirmed = confirmed ?? this.#lastConfirmed;
    this.#ticket = undefined;
  }
}
