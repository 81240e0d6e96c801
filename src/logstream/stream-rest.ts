/**
 * Connects one log stream's core to the leases between servers: as a leader with parked followers, or as a
 * parked follower.
 *
 * The end of a ticket is held back from a quiet core until its turn (`election-turn.ts`) or its next input,
 * because thousands of tickets can end at once. That is safe: a leader is credited nothing without its
 * ticket, and a follower only stays bound longer.
 */
import type { MonoMs, NodeId } from '../base/scalars.ts';
import type { LeaseStamp, QuiesceOffer } from '../codec/server-lease-message.ts';
import type { PalfEffect } from '../palf/effects.ts';
import type { PalfInput, RestNews, ServerGrant, Stretching } from '../palf/inputs.ts';
import type { TicketEnd } from '../palf/server-lease-grantor.ts';
import { surelyKept } from '../palf/settings.ts';
import type { PalfView } from '../palf/view.ts';
import type { StreamKey } from '../rpc/member-net.ts';
import type { LeaseUser, ServerLeases, Ticket } from './server-leases.ts';

type RestEffect = Extract<PalfEffect, { kind: 'offerRest' | 'endRest' | 'parked' | 'unparked' }>;

interface RestingDriver {
  step(input: PalfInput): void;
  /** The stream has no timer and nothing to do. */
  readonly isQuiet: boolean;
  readonly holdsServerLease: boolean;
  /** The quiet stream needs a turn: now, or at this time unless it is stepped before. */
  onOverdue(at?: MonoMs): void;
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
  readonly #held: Extract<PalfInput, { kind: 'peerRest' | 'unpark' }>[] = [];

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

  /** Whether the stream would wake now if it had a turn. */
  isOverdue(now: MonoMs): boolean {
    const input = this.#held[0];
    if (input === undefined) return this.#ticket?.grantor.hasExpired === true;
    return input.kind === 'peerRest' || input.until <= now;
  }

  /** Returns the next input that was held back. The core must get all of them before any other. */
  takeHeld(): PalfInput | undefined {
    const input = this.#held.shift();
    if (input?.kind === 'peerRest') this.#forget(input.node);
    return input;
  }

  stretching(): Stretching | undefined {
    return this.#leases.stretching(this.#ticket);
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

  onRest(node: NodeId, news: RestNews, isPaced: boolean): void {
    const { rest } = news;
    const input = { kind: 'peerRest', node, ...news } as const;
    // A leader that is cut off steps down without waiting for a turn, so that its standbys look for the next.
    const wakes = rest === 'awake' || (rest === 'absent' && !isPaced && !this.#driver.holdsServerLease);
    if ((wakes || this.#held.length > 0) && this.#driver.isQuiet) {
      const earlier = this.#held.findIndex(held => held.kind === 'peerRest' && held.node === node);
      if (earlier < 0) this.#held.push(input);
      else this.#held[earlier] = input;
      return this.#driver.onOverdue();
    }
    this.#forget(node);
    if (rest === 'parked') this.#nodes = [...this.#nodes, node];
    this.#driver.step(input);
  }

  #forget(node: NodeId): void {
    this.#nodes = this.#nodes.filter(other => other !== node);
  }

  /** What the next step of the core is credited with. */
  grants(): readonly ServerGrant[] | undefined {
    if (this.#nodes.length === 0) return undefined;
    const grants: ServerGrant[] = [];
    for (const node of this.#nodes) {
      const grantedAt = this.grantedAt(node);
      if (grantedAt !== undefined) grants.push({ node, grantedAt, stretchMs: this.#leases.stretchMs(node) });
    }
    return grants;
  }

  grantedAt(node: NodeId): MonoMs | undefined {
    return this.#nodes.includes(node) ? this.#leases.grantedAt(node, this) : undefined;
  }

  /** Whether this leader and its parked followers are a majority with valid grants. Never steps the core. */
  holdsLease({ peers, governing: { members } }: PalfView, now: MonoMs): boolean {
    let votes = 1;
    for (const { node, rest } of peers) {
      if (rest !== 'parked' || !members.includes(node) || !this.#isGranted(node, now)) continue;
      votes += 1;
      if (votes * 2 > members.length) return true;
    }
    return false;
  }

  /** This leader has parked followers, and the lease with each of their servers has expired. */
  isCutOff(now: MonoMs): boolean {
    return this.#nodes.length > 0 && !this.#nodes.some(node => this.#isGranted(node, now));
  }

  #isGranted(node: NodeId, now: MonoMs): boolean {
    const since = now - surelyKept(this.#leases.leaseMs + this.#leases.stretchMs(node));
    return (this.grantedAt(node) ?? since) > since;
  }

  // --- as a follower ---

  get hasTicket(): boolean {
    return this.#ticket !== undefined;
  }

  wakeIfLeaderOverdue(): void {
    if (this.#ticket !== undefined) this.#leases.release(this, this.#ticket);
  }

  /** `ServerLeaseGrantor.confirmed`, while this follower is parked; afterwards, its last value. */
  get confirmed(): LeaseStamp | null {
    return this.#covering(this.#ticket?.grantor.confirmed ?? null);
  }

  /** A stamp older than the offer does not cover this ticket, and may postdate the last one's end (Q5). */
  #covering(stamp: LeaseStamp | null): LeaseStamp | null {
    return stamp !== null && stamp.at >= (this.#ticket?.givenAt ?? Infinity) ? stamp : this.#lastConfirmed;
  }

  onOffer(from: NodeId, offer: QuiesceOffer, ticket: Ticket): void {
    this.#offered = ticket;
    this.#driver.step({ kind: 'park', from, offer, leaseMs: ticket.grantor.leaseMs });
    if (this.#offered === ticket) this.#leases.answer(ticket, false);
    this.#offered = undefined;
  }

  onExpired(ticket: Ticket): void {
    if (this.#holds(ticket)) this.#driver.onOverdue();
  }

  onWake(ticket: Ticket, { until, confirmed }: TicketEnd): void {
    if (!this.#holds(ticket)) return;
    this.#dropTicket(confirmed);
    this.#held.push({ kind: 'unpark', until });
    this.#driver.onOverdue(until);
  }

  #holds({ grantor, number }: Ticket): boolean {
    return this.#ticket?.grantor === grantor && this.#ticket.number === number;
  }

  #release(): void {
    if (this.#ticket !== undefined) this.#leases.answer(this.#ticket, false);
    this.#dropTicket(this.confirmed);
  }

  #dropTicket(confirmed: LeaseStamp | null): void {
    this.#lastConfirmed = this.#covering(confirmed);
    this.#ticket = undefined;
  }
}
