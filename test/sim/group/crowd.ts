/**
 * The other log streams of a crowded server, as stand-ins without a log. They hold tickets in the leases
 * between servers and take turns in the election queue, so the real stream is withdrawn late from an expired
 * lease, and waits for its elections. It has random numbers of its own.
 */
import { logStreamId, lsn, type NodeId, proposalId, tenantId } from '../../../src/base/scalars.ts';
import { noVersion } from '../../../src/codec/config-record.ts';
import type { QuiesceOffer } from '../../../src/codec/server-lease-message.ts';
import type { Candidate } from '../../../src/logstream/election-queue.ts';
import { electionsOverloaded } from '../../../src/logstream/limits.ts';
import type { LeaseUser, Ticket } from '../../../src/logstream/server-leases.ts';
import type { StreamServices } from '../../../src/logstream/stream-services.ts';
import type { RestNews } from '../../../src/palf/inputs.ts';
import type { Clock } from '../../../src/platform/clock.ts';
import type { MemberNet, StreamKey } from '../../../src/rpc/member-net.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { hasParked } from './invariants/e10-nothing-outside-the-lease.ts';
import type { GroupNode } from './node.ts';
import type { Crowded } from './swarm.ts';
import type { GroupWorld } from './world.ts';

const anyOffer: QuiesceOffer = {
  proposal: proposalId(1),
  version: noVersion,
  end: lsn(0),
  checkpoint: lsn(0),
  mendings: 0,
  priority: 0,
};

/** It accepts every offer, and its election is a pause. */
class StandIn implements LeaseUser, Candidate {
  readonly key: StreamKey;
  readonly #services: StreamServices;
  readonly #afterTurn: (end: () => void) => void;
  /** On a leader, the followers that are not awake. */
  readonly #resting = new Set<NodeId>();
  /** On a follower, the tickets to release at its turn. */
  #expired: Ticket[] = [];
  #isElecting = false;

  constructor(index: number, services: StreamServices, afterTurn: (end: () => void) => void) {
    this.key = { tenantId: tenantId(2_000 + index), stream: logStreamId(1) };
    this.#services = services;
    this.#afterTurn = afterTurn;
    services.leases.join(this);
  }

  offerTo(node: NodeId): void {
    if (this.#resting.has(node)) return;
    this.#resting.add(node);
    this.#services.leases.offer(node, this, anyOffer);
  }

  elect(): void {
    if (this.#isElecting) return;
    this.#isElecting = true;
    this.#services.elections.enter(this, 'first');
  }

  admit(): void {
    this.#releaseExpired();
    this.#afterTurn(() => {
      this.#releaseExpired();
      this.#isElecting = false;
      this.#services.elections.leave(this);
    });
  }

  onRest(node: NodeId, { rest }: RestNews): void {
    if (rest === 'awake') this.#resting.delete(node);
  }

  onOffer(_from: NodeId, _offer: QuiesceOffer, ticket: Ticket): void {
    this.#services.leases.answer(ticket, true);
  }

  onExpired(ticket: Ticket): void {
    this.#expired.push(ticket);
    this.elect();
  }

  onWake(): void {}

  #releaseExpired(): void {
    for (const ticket of this.#expired.splice(0)) this.#services.leases.release(this, ticket);
  }
}

export class Crowd {
  readonly counts = {
    /** Counts quiescent leaders whose expired lease was restored by a grant. */
    resumptions: 0,
    /** Counts followers with an expired lease that were still parked when a heartbeat arrived. */
    lateRenewals: 0,
    /** Counts outages of a quiescent group, by kind (`quiescence.ts`). */
    leaderPauses: 0,
    leaderIsolations: 0,
    siteFreezes: 0,
  };
  readonly #world: GroupWorld;
  readonly #options: Crowded;
  readonly #random: SimRandom;

  constructor(world: GroupWorld, options: Crowded) {
    this.#world = world;
    this.#options = options;
    this.#random = new SimRandom(world.seed ^ 0xc403d);
  }

  /** The longest that the stand-ins of a server hold up an election. */
  get delayMsMax(): number {
    const { streams, turnMsMax } = this.#options;
    return Math.ceil(streams / electionsOverloaded) * Math.max(turnMsMax, this.#world.options.leaseMs);
  }

  /** Gives a process that starts now its stand-ins. They lead where the real stream does. */
  fill(node: GroupNode, clock: Clock, services: StreamServices): void {
    const world = this.#world;
    const { streams, turnMsMax } = this.#options;
    const afterTurn = (end: () => void): void => void clock.after(this.#random.between(1, turnMsMax), end);
    const standIns = Array.from({ length: streams }, (_, index) => new StandIn(index, services, afterTurn));
    const act = (): void => {
      clock.after(world.options.leaseMs / 2, act);
      if (node.view?.role === 'leader')
        for (const peer of node.view.peers) for (const standIn of standIns) standIn.offerTo(peer.node);
      // As when a server outside the group dies.
      if (world.healedAt === undefined && this.#random.chance(1, 16))
        for (const standIn of standIns) standIn.elect();
    };
    clock.after(0, act);
  }

  /**
   * The network for the leases of a process. Their messages step no core, so it reports them to the
   * invariants.
   */
  watch(node: GroupNode, net: MemberNet): MemberNet {
    return {
      send: (...message) => net.send(...message),
      onMessages: (key, handler) =>
        net.onMessages(key, (from, payload) => this.#deliver(node, from, () => handler(from, payload))),
    };
  }

  #deliver(node: GroupNode, from: NodeId, deliver: () => void): void {
    const { life, parkedGrantAt } = node;
    if (life === undefined) return deliver();
    const hadLease = life.log.holdsLease();
    deliver();
    if (node.life !== life) return;
    const hasResumed = !hadLease && hasParked(node) && life.log.holdsLease();
    if (hasResumed) {
      this.#world.note(`${node.id} resumes on a grant of ${from}`);
      this.counts.resumptions += 1;
    }
    const silentMs = (node.parkedGrantAt ?? 0) - (parkedGrantAt ?? Infinity);
    if (life.log.isParked && silentMs > this.#world.options.leaseMs) this.counts.lateRenewals += 1;
    if (hasParked(node)) this.#world.facts.serverGrants.push({ node, hasResumed });
  }
}
