/**
 * The state of a replica in every role: its log, its meta image, the lease it has granted, and the current
 * time. It is shared by `elector`, `receiver`, `record-acceptor`, `candidacy` and `leadership`, which
 * `core.ts` combines.
 */
import { assert, must } from '../base/assert.ts';
import { leaseMsMax } from '../base/limits.ts';
import type { LogPosition } from '../base/log-access.ts';
import { type MonoMs, monoMs, type NodeId, type ProposalId, proposalId } from '../base/scalars.ts';
import type { ConfigRecord } from '../codec/config-record.ts';
import type { LogHealth, PalfMessage } from '../codec/palf-message.ts';
import { overrunCut } from './flashback-cuts.ts';
import type { PalfInput, Stretching } from './inputs.ts';
import { LeasePromise, LeaseRequests, LongestWord } from './lease.ts';
import { stuckWriteShare } from './limits.ts';
import { LogCutter } from './log-cutter.ts';
import { MetaWriter } from './meta-writer.ts';
import type { Outbox } from './outbox.ts';
import { lastProposal } from './proposal-history.ts';
import { votersOf } from './quorum.ts';
import { ReplicaLog } from './replica-log.ts';
import type { PalfSettings } from './settings.ts';

export type Boot = Extract<PalfInput, { kind: 'boot' }>;

export class Replica {
  readonly self: NodeId;
  settings: PalfSettings;
  readonly out: Outbox;
  readonly meta: MetaWriter;
  readonly log: ReplicaLog;
  readonly cutter: LogCutter;
  readonly lease = new LeasePromise();
  readonly longestWord: LongestWord;
  readonly leaseRequests = new LeaseRequests();
  /** Undefined on a server that never stretches leases. */
  stretching: Stretching | undefined;
  now: MonoMs;
  /** After a restart, the time until which a forgotten lease may still hold. */
  readonly silentUntil: MonoMs;
  /** A durable log write is due at the end of this turn. */
  isFlushAsked = false;
  isClosing = false;
  /** This replica stepped down because it cannot reach the root service (CLUSTER_POLICY). */
  isMuted = false;
  /** See `StayNews`. */
  isAskedToStay = false;
  takeoverUntil: MonoMs = monoMs(0);
  /** The last time at which the disk completed another stream's write, or the event loop was late. */
  diskAliveAt: MonoMs = monoMs(0);
  /** Added to the timeouts of a term and an election, and to the wait for a leader (`patience.ts`). */
  patienceMs = 0;
  /** True once this replica has known a leader (`standing.ts`). */
  hasTieBreak = false;
  /** Durable log after the end was damaged, and its remains must be erased first. */
  #mustErase: boolean;
  #leader: NodeId | null = null;
  /** The highest proposal seen in any message. */
  #seen: ProposalId = proposalId(0);

  constructor(boot: Boot, settings: PalfSettings, out: Outbox, now: MonoMs, stretching?: Stretching) {
    const { meta, self } = boot;
    assert(boot.end.lsn >= meta.base.lsn, 'a log does not end before its base');
    assert(meta.self === self, 'a replica belongs to one node');
    this.self = self;
    this.settings = settings;
    this.out = out;
    this.now = now;
    this.meta = new MetaWriter(meta, out);
    this.log = new ReplicaLog(proven(boot), meta.blockBytes, out);
    this.cutter = new LogCutter(this.log, this.meta, out);
    // A replica that never promised anything has no lease to forget, and a sole voter grants only to itself.
    this.#mustErase = boot.corrupt;
    if (boot.corrupt) {
      this.meta.change({ impaired: meta.impaired ?? 'damaged', mendings: meta.mendings + 1 });
      out.trace({ event: 'impaired', what: 'durable log is missing', lsn: boot.end.lsn });
    }
    const mayHavePromised = meta.promised > 0 && !this.isSoleVoter;
    const longestMs = Math.max(
      settings.leaseMs,
      meta.leaseMs,
      stretching?.isInForce === true ? leaseMsMax : 0,
    );
    const forgotten = monoMs((boot.closedSince ?? now) + longestMs);
    this.silentUntil = mayHavePromised ? forgotten : monoMs(0);
    this.longestWord = new LongestWord(forgotten);
  }

  get config(): ConfigRecord {
    return this.meta.wanted.config;
  }

  /** The end that is committed whatever an undecided flashback did. Later log may be another leader's. */
  get sureCommitted(): LogPosition {
    return overrunCut(this.config, this.log.committed) ?? this.log.committed;
  }

  get isMember(): boolean {
    return this.config.members.includes(this.self);
  }

  get isSoleVoter(): boolean {
    const voters = votersOf(this.config);
    return voters.length === 1 && voters[0] === this.self;
  }

  /** The position in the member list. It staggers attempts that would otherwise collide. */
  get rank(): number {
    return Math.max(0, this.config.members.indexOf(this.self));
  }

  get mayQuiesce(): boolean {
    return this.settings.quiesceAfterMs !== null && this.config.arbiter === null;
  }

  get isSilent(): boolean {
    return this.now < this.silentUntil;
  }

  get leader(): NodeId | null {
    return this.#leader;
  }

  set leader(leader: NodeId | null) {
    if (leader === this.#leader) return;
    this.#leader = leader;
    this.hasTieBreak = true;
    this.out.push({ kind: 'leaderHint', leader });
  }

  /** Remains of damaged log are erased before anything is written in their place. */
  eraseDamaged(): void {
    if (!this.#mustErase || this.cutter.isBusy) return;
    this.#mustErase = false;
    this.cutter.begin({
      to: this.log.flushed,
      flashback: false,
      erase: true,
      decide: () => {},
      done: () => {},
    });
  }

  /** True if no log write or truncation is pending. */
  get isLogQuiet(): boolean {
    return this.log.isFlushed && !this.cutter.isBusy;
  }

  /** When the oldest durable write in flight began, or infinity. */
  get writingSince(): number {
    const { log, meta, cutter } = this;
    return Math.min(
      log.writingSince ?? Infinity,
      meta.writingSince ?? Infinity,
      cutter.writingSince ?? Infinity,
    );
  }

  /** How long the oldest durable write has waited for the disk. Server load is not a disk fault. */
  get ioAgeMs(): number {
    const ageMs = Math.max(0, this.now - this.writingSince);
    return Math.max(Math.min(ageMs, this.now - this.diskAliveAt), ageMs * stuckWriteShare);
  }

  /**
   * True if this replica declines to be a candidate for lack of the root service. That applies only with an
   * arbiter.
   */
  get standsAside(): boolean {
    return this.isMuted && this.config.arbiter !== null;
  }

  /**
   * True if the disk responds fast enough for a leader. Even under overload, this becomes false one renewal
   * before the limit of E9.
   */
  get isHealthy(): boolean {
    return this.ioAgeMs <= (this.patienceMs > 0 ? 0.7 : 0.25) * this.settings.leaseMs;
  }

  /**
   * Reports only a durable count of losses: a leader ignores lower counts for the rest of its term, and a
   * crash would bring the lower one back. Until the new count is durable no log is removed, and `impaired`
   * keeps this replica out of log quorums.
   */
  get health(): LogHealth {
    const { impaired, checkpointLsn } = this.meta.wanted;
    const { mendings } = this.meta.durable;
    return { mendings, impaired: impaired !== null, checkpoint: checkpointLsn };
  }

  /** True if the last promised proposal is durable, so that messages and writes may use it. */
  get isPromiseDurable(): boolean {
    return this.meta.durable.promised === this.meta.wanted.promised;
  }

  /** Sends a message that depends on the promised proposal, and on nothing else that is not durable. */
  answer(to: NodeId, message: PalfMessage): void {
    if (this.isPromiseDurable) this.out.send(to, message);
    else this.meta.thenSend(to, message);
  }

  /** Returns the duration for a lease request that is sent to this voter now. */
  askLease(voter: NodeId): number {
    if (this.stretching !== undefined) this.leaseRequests.note(this.now, this.stretching.offers);
    return this.settings.leaseMs + this.leaseRequests.stretchMs(voter, this.now);
  }

  hearOf(proposal: ProposalId): void {
    if (proposal > this.#seen) this.#seen = proposal;
  }

  /**
   * Returns a proposal above all that were seen or promised here, and above every era of the log, even
   * inherited ones.
   */
  nextProposal(): ProposalId {
    const { promised } = this.meta.wanted;
    return proposalId(Math.max(this.#seen, promised, lastProposal(this.log.history)) + 1);
  }

  /** Promises a proposal. From now on nothing of a lower one is accepted, and unsubmitted log is dropped. */
  raise(proposal: ProposalId): void {
    assert(proposal > this.meta.wanted.promised, 'promises rise');
    this.hearOf(proposal);
    this.meta.dropSendsBelow(proposal);
    this.meta.change({ promised: proposal });
    this.cutter.cancelWaiting();
    this.log.dropUnsubmitted();
  }

  /** The durable write begins at the end of this turn, so that everything of one turn shares it. */
  askFlush(): void {
    if (!this.log.isFlushing) this.isFlushAsked = true;
  }
}

/**
 * Raises the committed end to the checkpoint: what the database holds was committed, even if the log cannot
 * prove it.
 */
function proven(boot: Boot): Pick<Boot, 'end' | 'committed' | 'tail' | 'history'> {
  const { end, committed, tail, history } = boot;
  const { checkpointLsn } = boot.meta;
  if (committed.lsn >= checkpointLsn) return boot;
  const count = tail.findIndex(at => at.lsn >= checkpointLsn);
  return count < 0
    ? { end, committed: end, tail: [], history }
    : { end, committed: must(tail[count], 'committed end'), tail: tail.slice(count + 1), history };
}
