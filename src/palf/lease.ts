/**
 * Leader leases, on both the leader's and the voter's side.
 *
 * The leader chooses the lease duration and sends it in its requests. A voter grants the lease to one node
 * for exactly that long, counted from when it receives the request. Servers with different settings, as
 * during a rolling change, therefore never rely on different durations. The grant is held only in memory, so
 * after a restart a voter stays silent until any forgotten lease has expired. For that, the longest duration
 * that may be in force is durable before a grant is sent. It is stored in the same image as the promised
 * proposal, which needs no separate file and only one write per new duration.
 *
 * The leader counts from when it sent the request that a quorum answered, minus the drift of both clocks. Its
 * lease therefore ends before the grants do, and two leaders never hold a lease at the same time (E2, E4).
 * The safety of the log does not depend on leases (E3).
 *
 * Under overload leases are stretched, up to `leaseMsMax`. A server's heartbeats ask for its patience in
 * addition to the lease, and the other server grants that once it has stored a ceiling for all its voters.
 * Leaders and candidates then ask those voters for as much. A later, shorter grant never shortens a promise.
 */
import { leaseMsMax } from '../base/limits.ts';
import { type MonoMs, monoMs, type NodeId, type ProposalId, proposalId } from '../base/scalars.ts';
import type { ConfigRecord } from '../codec/config-record.ts';
import type { Stretching } from './inputs.ts';
import { voteQuorumValue } from './quorum.ts';
import { surelyKept } from './settings.ts';

/** The lease that a voter has granted. */
export class LeasePromise {
  #to: NodeId | null = null;
  #proposal: ProposalId = proposalId(0);
  #until: MonoMs = monoMs(0);
  /** The lease holds beyond `until` for as long as the follower is parked. */
  isOpenEnded = false;

  get to(): NodeId | null {
    return this.#to;
  }

  get until(): MonoMs {
    return this.#until;
  }

  /** True if a node other than `node` holds the lease now. */
  isBound(now: MonoMs, node: NodeId): boolean {
    return this.isHeld(now) && this.#to !== node;
  }

  isHeld(now: MonoMs): boolean {
    return this.isOpenEnded || now < this.#until;
  }

  grant(to: NodeId, proposal: ProposalId, until: MonoMs): void {
    this.#until = this.#to === to ? monoMs(Math.max(this.#until, until)) : until;
    this.#to = to;
    this.#proposal = proposal;
  }

  /** An open-ended lease gets an end. */
  close(until: MonoMs): void {
    this.isOpenEnded = false;
    this.#until = monoMs(Math.max(this.#until, until));
  }

  /** Releases the lease if `holder` has it. Two candidates may share a proposal, but not the lease. */
  release(holder: NodeId, proposal: ProposalId): void {
    if (this.#to === holder) this.releaseLeader(proposal);
  }

  /** Releases the lease of this proposal's leader, which has transferred leadership. */
  releaseLeader(proposal: ProposalId): void {
    if (this.#proposal !== proposal) return;
    this.#until = monoMs(0);
    this.#to = null;
    this.isOpenEnded = false;
  }
}

/** Tracks the longest lease that a voter has granted, even before a restart, and that may still be valid. */
export class LongestWord {
  #allOutAt: MonoMs;

  /** @param allOutAt when the leases from before the restart expire */
  constructor(allOutAt: MonoMs) {
    this.#allOutAt = allOutAt;
  }

  /**
   * Records a grant of `leaseMs`, and returns the duration that must be durable before it is sent; `noted` is
   * the stored one. It falls below `noted` only if no other lease holds, which is mostly after a restart.
   */
  give(noted: number, leaseMs: number, now: MonoMs): number {
    const longest = now < this.#allOutAt ? Math.max(noted, leaseMs) : leaseMs;
    this.#allOutAt = monoMs(Math.max(this.#allOutAt, now + leaseMs));
    return longest;
  }
}

/** Remembers by how much recent requests were stretched, because a response names only their send time. */
export class LeaseRequests {
  #sent: readonly { readonly at: MonoMs; readonly offers: Stretching['offers'] }[] = [];

  /** Call before a request is sent. All requests of one instant use the same offers. */
  note(now: MonoMs, offers: Stretching['offers']): void {
    if (this.#sent.at(-1)?.at === now) return;
    const stretched = this.#sent.filter(sent => sent.offers.size > 0 && now - sent.at < leaseMsMax);
    this.#sent = [...stretched, { at: now, offers }];
  }

  stretchMs(voter: NodeId, sentAt: MonoMs): number {
    return this.#sent.find(({ at }) => at === sentAt)?.offers.get(voter) ?? 0;
  }
}

/**
 * Returns the end of the leader's lease. The leader's own grant never expires.
 * @param sentAt the send time of the newest request that the voter granted, or undefined if there is none
 */
export function leaseEnd(
  records: readonly ConfigRecord[],
  self: NodeId,
  leaseMs: number,
  sentAt: (voter: NodeId) => MonoMs | undefined,
): MonoMs {
  const since = voteQuorumValue(records, voter =>
    voter === self ? Number.POSITIVE_INFINITY : (sentAt(voter) ?? Number.NEGATIVE_INFINITY),
  );
  if (since === Number.POSITIVE_INFINITY) return monoMs(Number.MAX_SAFE_INTEGER);
  if (since === Number.NEGATIVE_INFINITY) return monoMs(0);
  return monoMs(since + surelyKept(leaseMs));
}
