/**
 * The voter role, and how a voter becomes a candidate.
 *
 * A voter grants its lease to one node at a time, for the duration that node requests, and grants nothing to
 * any other node until it expires. A partitioned or removed node therefore cannot disturb replicas that are
 * in contact with a leader (E11). When the lease has expired, the voter first runs a pre-vote (`canvass`),
 * which promises nothing and changes no state. A voter objects hard if it has granted a lease, is in its
 * silent period after a restart, or holds a newer record than the candidate (E6). It objects softly if it is
 * a better candidate itself, and then starts its own pre-vote at once. After some rounds, a candidate
 * overrides soft objections. With the support of a quorum, it starts the prepare phase (`candidacy`).
 *
 * A prepare requests a vote, a promise and a lease at once. The voter responds when the promised proposal is
 * durable and no write of an older proposal is in flight, so the response covers everything it has ever
 * acknowledged (E5, L8).
 *
 * There is no randomness: candidates are staggered by their position in the member list.
 */
import { type MonoMs, monoMs, type NodeId, type ProposalId } from '../base/scalars.ts';
import { compareVersions } from '../codec/config-record.ts';
import type { PalfMessageOf } from '../codec/palf-message.ts';
import { hasVoteQuorum, votersOf } from './quorum.ts';
import type { Replica } from './replica.ts';
import { awaitedRounds, modestRounds, roundMs } from './settings.ts';
import { compareFitness, standingOf } from './standing.ts';

/** The number of leases that a replica waits after it learns that it was removed from the configuration. */
const retiredLeases = 10;

export interface ElectorHost {
  /** True unless this replica is a leader, or a candidate past its pre-vote. */
  isFollowing(): boolean;
  /** True if this replica leads and its lease is valid. */
  holdsLease(): boolean;
  /** Ends a candidacy or leadership of a lower proposal. */
  stepDown(why: string): void;
  prepare(released: ProposalId): void;
}

export class Elector {
  readonly #replica: Replica;
  readonly #host: ElectorHost;
  /** The earliest time of the next pre-vote. */
  #canvassAt: MonoMs;
  /** The pre-vote round, or 0 if there is no pre-vote. */
  #round = 0;
  readonly #answers = new Map<NodeId, { readonly isSoft: boolean; readonly at: MonoMs }>();
  /** The candidate that got the vote for the promised proposal. */
  #votedFor: NodeId | null = null;
  #pending:
    | {
        readonly to: NodeId;
        readonly proposal: ProposalId;
        readonly sentAt: MonoMs;
        readonly storedMs: number;
      }
    | undefined;

  constructor(replica: Replica, host: ElectorHost) {
    this.#replica = replica;
    this.#host = host;
    const { now, silentUntil, rank, settings } = replica;
    this.#canvassAt = monoMs(Math.max(now, silentUntil) + rank * settings.canvassMs);
  }

  get isCanvassing(): boolean {
    return this.#round > 0;
  }

  /** True if this replica may be a candidate, timing aside. */
  get #isEligible(): boolean {
    return this.#replica.isMember && this.#isFit;
  }

  /**
   * A voter that lost log may vote: it reports the loss, and a candidate counts it if that log cannot matter
   * (`candidacy`). A voter whose log is being replaced does not respond.
   */
  get #mayVote(): boolean {
    return this.#replica.meta.wanted.impaired !== 'rebuilding';
  }

  get #isFit(): boolean {
    const { meta, ioAgeMs, settings, isClosing, standsAside } = this.#replica;
    return !isClosing && !standsAside && meta.wanted.impaired === null && ioAgeMs < settings.leaseMs;
  }

  /** When `tick` is next due, or undefined for never. */
  get wakeAt(): MonoMs | undefined {
    const { isMember, meta, isClosing, lease, silentUntil } = this.#replica;
    if (lease.isOpenEnded) return undefined;
    const isAsking = isMember || this.#isDegraded;
    if (!this.#host.isFollowing() || !isAsking || isClosing || meta.wanted.impaired !== null)
      return undefined;
    return monoMs(Math.max(this.#canvassAt, lease.until, silentUntil));
  }

  tick(): void {
    const { now, leader, lease, patienceMs, settings } = this.#replica;
    const due = this.wakeAt;
    if (due === undefined || now < due) return;
    const isLeaderLate = leader !== null && lease.to === leader && now < lease.until + patienceMs;
    if (isLeaderLate) return this.#standStill(settings.renewMs / 2);
    if (this.#isEligible) return this.#canvass();
    if (this.#isDegraded && this.#isFit) this.#askArbiter();
    this.#standStill(settings.renewMs);
  }

  get #isDegraded(): boolean {
    const { config, self } = this.#replica;
    return config.degraded.includes(self);
  }

  /**
   * A degraded replica is never a candidate. If it hears no leader, one may have upgraded it and died before
   * saying so. The arbiter has that record, and sends it on request. Round 0 makes any other response void.
   */
  #askArbiter(): void {
    const { config, out, meta } = this.#replica;
    const { arbiter } = config;
    if (arbiter === null) return;
    out.send(arbiter, {
      kind: 'canvass',
      proposal: meta.wanted.promised,
      round: 0,
      standing: standingOf(this.#replica),
      insist: false,
    });
  }

  /** Ends the pre-vote. The next attempt starts no sooner than `ms` from now. */
  standStill(ms: number): void {
    this.#standStill(ms);
  }

  #standStill(ms: number): void {
    this.#round = 0;
    this.#answers.clear();
    this.#canvassAt = monoMs(Math.max(this.#canvassAt, this.#replica.now + ms));
  }

  /** Call when the lease that this replica granted itself ends. A sole voter's grant has no time limit. */
  freed(): void {
    const { now, settings } = this.#replica;
    this.#canvassAt = monoMs(Math.min(this.#canvassAt, now + settings.leaseMs));
  }

  /** Call when no lease is granted. The pre-vote starts as soon as this replica's rank allows. */
  standSoon(): void {
    const { now, rank, settings } = this.#replica;
    this.#canvassAt = monoMs(now + rank * settings.canvassMs);
  }

  // --- pre-vote ---

  #canvass(): void {
    const { self, config, settings, rank, now, out, meta, patienceMs } = this.#replica;
    this.#round += 1;
    this.#replica.leader = null;
    this.#canvassAt = monoMs(now + roundMs(settings, rank) + Math.floor(patienceMs / 8));
    const message = {
      kind: 'canvass',
      proposal: meta.wanted.promised,
      round: this.#round,
      standing: standingOf(this.#replica),
      insist: this.#insists,
    } as const;
    for (const voter of votersOf(config)) if (voter !== self) out.send(voter, message);
    this.#count();
  }

  get #insists(): boolean {
    return this.#round > modestRounds;
  }

  #count(): void {
    const { self, config, settings, now } = this.#replica;
    const isFor = (voter: NodeId): boolean => {
      if (voter === self) return true;
      const answer = this.#answers.get(voter);
      if (answer === undefined || now - answer.at > settings.leaseMs / 2) return false;
      return !answer.isSoft || this.#insists;
    };
    if (this.#round === 0 || !hasVoteQuorum([config], isFor)) return;
    this.#standStill(0);
    this.#host.prepare(0 as ProposalId);
  }

  onCanvass(from: NodeId, message: PalfMessageOf<'canvass'>): void {
    const { self, now, lease, config, meta, out, settings, rank } = this.#replica;
    this.#replica.hearOf(message.proposal);
    const { round, standing } = message;
    if (this.#replica.isSilent || !this.#mayVote) return;
    if (meta.wanted.impaired !== null && standing.accepted <= meta.wanted.accepted) return;
    const order = compareVersions(standing.version, config.version);
    const isMember = config.members.includes(from);
    const oppose = (hard: boolean) =>
      out.send(from, {
        kind: 'oppose',
        proposal: meta.wanted.promised,
        round,
        hard,
        version: config.version,
        isMember,
      });
    const isTaken = this.#host.holdsLease() || lease.isBound(now, from);
    if (isTaken || order < 0 || (order === 0 && !isMember)) return oppose(true);
    const own = { node: self, standing: standingOf(this.#replica) };
    const isFitter = this.#isEligible && compareFitness(own, { node: from, standing }) > 0;
    if (isFitter && !message.insist) {
      oppose(false);
      if (this.#host.isFollowing() && this.#round === 0 && !lease.isHeld(now)) this.#canvass();
      return;
    }
    // A candidate that keeps asking is missing the responses. Waiting for it would block connected replicas.
    if (round <= awaitedRounds) this.#standStill(roundMs(settings, rank));
    out.send(from, { kind: 'support', proposal: meta.wanted.promised, round });
  }

  onSupport(from: NodeId, message: PalfMessageOf<'support'>): void {
    this.#replica.hearOf(message.proposal);
    this.#answers.set(from, { isSoft: false, at: this.#replica.now });
    this.#count();
  }

  onOppose(from: NodeId, message: PalfMessageOf<'oppose'>): void {
    const { config, settings } = this.#replica;
    this.#replica.hearOf(message.proposal);
    if (message.hard) this.#answers.delete(from);
    else this.#answers.set(from, { isSoft: true, at: this.#replica.now });
    const isLeftOut = !message.isMember && compareVersions(message.version, config.version) > 0;
    if (isLeftOut) this.#standStill(retiredLeases * settings.leaseMs);
    else this.#count();
  }

  // --- votes ---

  onPrepare(from: NodeId, message: PalfMessageOf<'prepare'>): void {
    const { now, lease, config, meta, out, isClosing } = this.#replica;
    const { proposal, sentAt, leaseMs } = message;
    this.#replica.hearOf(proposal);
    // A new member may not know that it is one, so the candidate's record decides who votes.
    if (this.#replica.isSilent || isClosing || !this.#mayVote) return;
    if (message.released > 0) lease.releaseLeader(message.released);
    const { promised } = meta.wanted;
    const order = compareVersions(message.version, config.version);
    const isRefused =
      this.#host.holdsLease() ||
      lease.isBound(now, from) ||
      order < 0 ||
      (order === 0 && !config.members.includes(from)) ||
      proposal < promised ||
      (proposal === promised && this.#votedFor !== from);
    if (isRefused) {
      out.send(from, { kind: 'reject', proposal, promised });
      return;
    }
    if (proposal > promised) {
      this.#host.stepDown('another member started an election');
      this.#replica.raise(proposal);
      this.#votedFor = from;
    }
    const storedMs = this.#giveWord(from, proposal, leaseMs);
    this.#pending = { to: from, proposal, sentAt, storedMs };
  }

  /** Records that this replica used `proposal` for its own candidacy. */
  votedForSelf(proposal: ProposalId): void {
    const { self, now, settings } = this.#replica;
    this.#votedFor = self;
    this.#give(self, proposal, monoMs(now + settings.leaseMs));
    this.#pending = undefined;
  }

  /** Promises another node's proposal without voting for it, unless it is already promised. */
  follows(proposal: ProposalId): void {
    if (proposal <= this.#replica.meta.wanted.promised) return;
    this.#replica.raise(proposal);
    this.#votedFor = null;
    this.#pending = undefined;
  }

  /** Sends a pending vote once its conditions hold. Call at the end of each step. */
  settle(): void {
    const { meta, log, out, isLogQuiet, health } = this.#replica;
    if (!this.#mayVote) this.#pending = undefined;
    if (this.#pending === undefined || !isLogQuiet) return;
    const { to, proposal, sentAt, storedMs } = this.#pending;
    if (meta.durable.promised !== proposal || meta.sureLeaseMs < storedMs) return;
    this.#pending = undefined;
    out.send(to, {
      kind: 'promise',
      proposal,
      sentAt,
      accepted: meta.durable.accepted,
      end: log.flushed,
      committed: this.#replica.sureCommitted,
      cutApplied: meta.durable.cutApplied,
      ...health,
    });
  }

  // --- the lease ---

  /** Handles a lease request from the leader that this replica follows. */
  onRenew(from: NodeId, message: PalfMessageOf<'renew'>): void {
    const { now, lease, settings, meta } = this.#replica;
    const { proposal, sentAt, leaseMs } = message;
    if (this.#replica.isSilent || lease.isBound(now, from)) return;
    const storedMs = this.#giveWord(from, proposal, leaseMs);
    const renewed = {
      kind: 'renewed',
      proposal,
      sentAt,
      priority: settings.priority,
      healthy: this.#replica.isHealthy && !this.#replica.standsAside,
      ...this.#replica.health,
    } as const;
    if (meta.sureLeaseMs < storedMs) meta.thenSend(from, renewed);
    else this.#replica.answer(from, renewed);
  }

  /** Grants the lease to another node. The response must wait until the returned duration is durable. */
  #giveWord(to: NodeId, proposal: ProposalId, leaseMs: number): number {
    const { meta, longestWord, now, settings, stretching } = this.#replica;
    const storedMs = stretching?.isStored === true ? Math.min(leaseMs, settings.leaseMs) : leaseMs;
    const longest = longestWord.give(meta.wanted.leaseMs, storedMs, now);
    if (longest !== meta.wanted.leaseMs) meta.change({ leaseMs: longest });
    this.#give(to, proposal, monoMs(now + leaseMs));
    return storedMs;
  }

  #give(to: NodeId, proposal: ProposalId, until: MonoMs): void {
    const { lease, rank, settings } = this.#replica;
    lease.grant(to, proposal, until);
    this.#standStill(0);
    this.#canvassAt = monoMs(lease.until + rank * settings.canvassMs);
  }

  /** Grants the lease until `closeLease`, or until the leader gives it up. */
  openLease(to: NodeId, proposal: ProposalId, leaseMs: number): void {
    this.#giveWord(to, proposal, leaseMs);
    this.#replica.lease.isOpenEnded = true;
  }

  closeLease(until: MonoMs): void {
    const { lease, longestWord, meta, now, rank, settings } = this.#replica;
    if (!lease.isOpenEnded) return;
    lease.close(until);
    longestWord.give(meta.wanted.leaseMs, until - now, now);
    this.#canvassAt = monoMs(lease.until + rank * settings.canvassMs);
  }

  onResign(from: NodeId, message: PalfMessageOf<'resign'>): void {
    const { lease, now } = this.#replica;
    if (this.#pending?.to === from && this.#pending.proposal === message.proposal) this.#pending = undefined;
    if (!lease.isHeld(now)) return;
    lease.release(from, message.proposal);
    if (!lease.isHeld(now) && this.#host.isFollowing()) this.standSoon();
  }

  /** Handles the leader's transfer of leadership to this replica. */
  onHandOver(from: NodeId, message: PalfMessageOf<'hand-over'>): void {
    const { lease, meta, now } = this.#replica;
    const isMine = message.proposal === meta.wanted.promised && this.#host.isFollowing();
    if (!isMine || this.#replica.isSilent || !this.#isEligible || lease.isBound(now, from)) return;
    lease.release(from, message.proposal);
    this.#host.prepare(message.proposal);
  }
}
