/**
 * Leader leases, on both the leader's and the voter's side.
 *
 * The leader chooses the lease duration and sends it in its requests. A voter grants the lease to one node for exactly that
 * long, counted from when it receives the request. Servers with different settings, as during a rolling change, therefore
 * never rely on different durations. The grant is held only in memory, so after a restart a voter stays silent until any
 * forgotten lease has expired. For that, the longest duration that may be in force is durable before a grant is sent. It is
 * stored in the same image as the promised proposal, which needs no separate file and only one write per new duration.
 *
 * The leader counts from when it sent the request that a quorum answered, minus the drift of both clocks. Its lease therefore
 * ends before the grants do, and two leaders never hold a lease at the same time (E2, E4). The safety of the log does not
 * depend on leases (E3).
 */
import { type MonoMs, monoMs, type NodeId, type ProposalId, proposalId } from '../base/scalars.ts';
import type { ConfigRecord } from '../codec/config-record.ts';
import { voteQuorumValue } from './quorum.ts';
import { surelyKept } from './settings.ts';

/** A voter's word. */
export class LeasePromise {
  #to: NodeId | null = null;
  #proposal: ProposalId = proposalId(0);
  #until: MonoMs = monoMs(0);
  /** it holds beyond `until`, for as long as the follower is parked */
  isOpenEnded = false;

  get to(): NodeId | null {
    return this.#to;
  }

  get until(): MonoMs {
    return this.#until;
  }

  /** Whether another than `node` holds the lease now. */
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

  /** The holder wants it no more. Two candidates may have used one proposal: the word went to one of them. */
  release(holder: NodeId, proposal: ProposalId): void {
    if (this.#to === holder) this.releaseLeader(proposal);
  }

  /** The leader of this proposal, whoever that was, handed over. */
  releaseLeader(proposal: ProposalId): void {
    if (this.#proposal !== proposal) return;
    this.#until = monoMs(0);
    this.#to = null;
    this.isOpenEnded = false;
  }
}

/** Of all words that a voter gave, also before its restart, the longest that may hold still. */
export class LongestWord {
  #allOutAt: MonoMs;

  /** @param allOutAt when words from before the restart have run out */
  constructor(allOutAt: MonoMs) {
    this.#allOutAt = allOutAt;
  }

  /**
   * A word of `leaseMs` is given now: what must be durable when it leaves, where `noted` is. Less than that only when no
   * other word holds, so mostly after a restart: while a leader renews its lease there is always one.
   */
  give(noted: number, leaseMs: number, now: MonoMs): number {
    const longest = now < this.#allOutAt ? Math.max(noted, leaseMs) : leaseMs;
    this.#allOutAt = monoMs(Math.max(this.#allOutAt, now + leaseMs));
    return longest;
  }
}

/**
 * Until when a leader may rely on its voters.
 * @param sentAt when the newest request that the voter granted was sent; undefined for none, the leader itself grants for ever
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
