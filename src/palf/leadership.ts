/**
 * A leader's term, from the end of log recovery until its proposal ends.
 *
 * The term starts with a record of its own proposal (the same content, or the change the term was opened
 * for), made durable locally together with the mark that this log is the leader's. Every replica that accepts
 * that record has the log up to `start`. The term is open once a vote quorum has accepted the record and a
 * log quorum has `start` durable: all earlier log is then committed, and every later leader has it.
 *
 * Commit counts only the flushed positions of members that accepted the leader's record (L4): a position that
 * a quorum flushed before that could still be overruled by a log with a later `accepted`. The leader's own
 * disk is always part of the quorum.
 *
 * One record change is in flight at a time (C3). Until it is agreed, every decision needs a quorum of both
 * records, and only voters of the new record receive it: if no other replica accepts it, a member being
 * removed must not hold the newest record. A change may start as soon as the term's first record is agreed,
 * because from then on every candidate meets that record and has the log up to `start` (a term may be unable
 * to open until a dead member is degraded).
 *
 * The leader orders entries and serves only while it holds its lease. When the lease expires, the term waits
 * one more lease period for a renewal, longer under overload, and then ends. It ends at once on seeing a
 * higher proposal, or if the local disk is unresponsive (E9, E10).
 */
import { assert } from '../base/assert.ts';
import type { ConfigVersion, LogPosition } from '../base/log-access.ts';
import { type Lsn, lsn, type MonoMs, monoMs, type NodeId, type ProposalId } from '../base/scalars.ts';
import { type ConfigRecord, compareVersions, replicasOf } from '../codec/config-record.ts';
import type { PalfMessageOf } from '../codec/palf-message.ts';
import { takesFlashback } from './access-mode.ts';
import type { PalfOutcome } from './effects.ts';
import { lastCutVersion, overrunCut } from './flashback-cuts.ts';
import type { LogReadResult, Token } from './inputs.ts';
import { leaseEnd } from './lease.ts';
import { serverLeaseGapMsMax, sharedStallLeases } from './limits.ts';
import { PeerProgress } from './peer-progress.ts';
import { hasVoteQuorum, logQuorumValue, votersOf } from './quorum.ts';
import type { Replica } from './replica.ts';
import { Replicator } from './replicator.ts';
import { renewalAt, surelyKept } from './settings.ts';

/** The reason for a leader's new proposal, and the change that its first record makes. */
export interface Opening {
  readonly token: Token;
  readonly change: (record: ConfigRecord) => ConfigRecord;
  /** If set, the log is first truncated here. */
  readonly cut: LogPosition | null;
  readonly outcome: (record: ConfigRecord, end: LogPosition) => PalfOutcome;
}

/**
 * Returns where the log is truncated as a term begins: for a new flashback, or again for the one in its
 * record. Followers treat log after a truncation point as proof that a quorum applied it. The checkpoint is
 * never cut (L7).
 */
function cutOfTerm({ config, log, meta }: Replica, opening: Opening | undefined): LogPosition | null {
  if (opening !== undefined) return opening.cut;
  const cut = overrunCut(config, log.tail);
  return cut !== null && meta.wanted.checkpointLsn <= cut.lsn ? cut : null;
}

/** The committed end that may be announced while a term starts. It excludes log the term will truncate. */
export const committedBefore = (replica: Replica, opening: Opening | undefined): Lsn =>
  lsn(Math.min(replica.log.committed.lsn, cutOfTerm(replica, opening)?.lsn ?? Infinity));

/** What a candidate hands to the leader it becomes. */
export interface ElectedLeader {
  readonly proposal: ProposalId;
  readonly opening: Opening | undefined;
  readonly promises: ReadonlyMap<NodeId, PalfMessageOf<'promise'>>;
  readonly grantedAt: ReadonlyMap<NodeId, MonoMs>;
}

/** A proposed record that is not agreed yet. */
interface RecordChange {
  readonly record: ConfigRecord;
  /** Null for the first record of the term. */
  readonly previous: ConfigRecord | null;
  /** The version of the preceding record. */
  readonly after: ConfigVersion;
  /** A replica must have the log durably up to this LSN before it accepts the record. */
  readonly barrier: Lsn;
  readonly agreed: () => void;
}

export interface LeadershipHost {
  /** The term ends. */
  giveUp(why: string, retryMs: number): void;
  /** The term is open. */
  leads(): void;
}

/** The number of ticks for which a removed replica is sent the record that removes it. */
const farewellTicks = 5;

export class Leadership {
  readonly proposal: ProposalId;
  readonly #replica: Replica;
  readonly #host: LeadershipHost;
  #elected: ElectedLeader;
  readonly #peers = new Map<NodeId, PeerProgress>();
  readonly #leaving = new Map<NodeId, number>();
  readonly #replicator: Replicator;
  #stage: 'opening' | 'starting' | 'leading' = 'opening';
  #start: LogPosition;
  /** The last agreed record, which governs. */
  #agreed: ConfigRecord;
  #isStartAgreed = false;
  #change: RecordChange | undefined;
  /** The fields that were sent with the last agreed record. */
  #agreedWith: Pick<RecordChange, 'after' | 'barrier'>;
  #leaseUntil: MonoMs;
  #nextTickAt: MonoMs;
  /** The committed end at the last tick, and at the one before. */
  #committedAtTicks: readonly [Lsn, Lsn];
  #startedAt = monoMs(0);
  #isOver = false;

  constructor(replica: Replica, host: LeadershipHost, elected: ElectedLeader) {
    const { now, log, meta } = replica;
    this.#replica = replica;
    this.#host = host;
    this.#elected = elected;
    this.proposal = elected.proposal;
    this.#replicator = new Replicator(replica, elected.proposal);
    this.#agreed = meta.durable.config;
    this.#start = log.tail;
    this.#agreedWith = { after: this.#agreed.version, barrier: lsn(0) };
    this.#leaseUntil = monoMs(0);
    this.#committedAtTicks = [log.tail.lsn, log.tail.lsn];
    this.#nextTickAt = renewalAt(now, replica.settings);
    assert(log.isFlushed, 'a term starts on a flushed log');
  }

  // --- start ---

  /** Makes the first record durable, together with the term's truncation if it has one. */
  begin(): void {
    const { opening } = this.#elected;
    const { meta, cutter } = this.#replica;
    const version = { proposalId: this.proposal, sequence: meta.wanted.config.version.sequence + 1 };
    const before = { ...meta.wanted.config, version };
    const record = opening === undefined ? before : opening.change(before);
    // The barrier of the first record is where the term starts.
    this.#change = {
      record,
      previous: null,
      after: meta.wanted.config.version,
      barrier: lsn(0),
      agreed: () => this.#startAgreed(),
    };
    this.#syncPeers();
    for (const [node, sentAt] of this.#elected.grantedAt) {
      const peer = this.#peers.get(node);
      if (peer !== undefined) this.#noteGrant(peer, sentAt);
    }
    this.#renewLease();
    // A truncation that only this replica had applied stays recorded.
    const { cutApplied } = meta.wanted;
    const lastCut = lastCutVersion(record);
    const decide = () =>
      meta.change({
        accepted: this.proposal,
        config: record,
        cutApplied: compareVersions(lastCut, cutApplied) > 0 ? lastCut : cutApplied,
      });
    const cut = cutOfTerm(this.#replica, opening);
    if (cut === null) decide();
    else cutter.begin({ to: cut, flashback: true, decide, done: () => {} });
  }

  /** Call at the end of each step, since a write may have ended or the record may have become durable. */
  advance(): void {
    if (this.#isOver) return;
    const { meta, cutter } = this.#replica;
    const isDurable = meta.durable.accepted === this.proposal;
    if (this.#stage === 'opening' && isDurable && !cutter.isBusy) this.#startTerm();
    if (this.#stage !== 'opening') {
      this.#checkAgreed();
      this.#advanceCommit();
    }
    this.#replicator.endStep();
  }

  #startTerm(): void {
    const { log } = this.#replica;
    this.#stage = 'starting';
    this.#startedAt = this.#replica.now;
    this.#start = log.tail;
    this.#committedAtTicks = [log.tail.lsn, log.tail.lsn];
    for (const peer of this.#peers.values()) {
      const promise = this.#elected.promises.get(peer.node);
      if (promise !== undefined) {
        peer.hear(promise, this.#replica.now);
        if (this.#hasLog(peer.node)) this.#replicator.onMismatch(peer, promise);
      } else if (this.#hasLog(peer.node)) this.#replicator.probe(peer);
      this.#sendRecord(peer);
    }
    this.#tell();
  }

  #startAgreed(): void {
    this.#isStartAgreed = true;
  }

  #lead(): void {
    const { out, self, log } = this.#replica;
    this.#stage = 'leading';
    this.#host.leads();
    this.#replica.leader = self;
    out.push({
      kind: 'roleChanged',
      role: 'leader',
      proposalId: this.proposal,
      startLsn: this.#start.lsn,
      leader: self,
    });
    out.trace({ event: 'leader', proposalId: this.proposal, lsn: this.#start.lsn });
    const { opening } = this.#elected;
    // The request's closures refer to the previous term, so keeping it would keep every term in memory.
    this.#elected = { ...this.#elected, opening: undefined };
    if (opening !== undefined)
      this.#replica.meta.thenReply(opening.token, opening.outcome(this.#agreed, log.committed));
  }

  // --- state ---

  get stage(): 'starting' | 'leading' {
    return this.#stage === 'leading' ? 'leading' : 'starting';
  }

  get isLeading(): boolean {
    return this.#stage === 'leading';
  }

  /** The request for which the term is being opened, until it is open. */
  get opening(): Opening | undefined {
    return this.isLeading ? undefined : this.#elected.opening;
  }

  get agreed(): ConfigRecord {
    return this.#agreed;
  }

  get leaseUntil(): MonoMs {
    return this.#leaseUntil;
  }

  get holdsLease(): boolean {
    return this.#replica.now < this.#leaseUntil;
  }

  get isChanging(): boolean {
    return this.#change !== undefined;
  }

  /** The first record of the term is agreed on, and none is in flight: another may be proposed. */
  get mayPropose(): boolean {
    return this.#isStartAgreed && this.#change === undefined && this.holdsLease;
  }

  /** Everything ordered is committed. */
  get isDrained(): boolean {
    const { log } = this.#replica;
    return log.isFlushed && log.committed.lsn === log.tail.lsn;
  }

  get peers(): readonly PeerProgress[] {
    return [...this.#peers.values()];
  }

  peer(node: NodeId): PeerProgress | undefined {
    return this.#peers.get(node);
  }

  /** True for a member that responds, has accepted this leader's record, and is not damaged. */
  isSound(node: NodeId): boolean {
    if (node === this.#replica.self) return true;
    const peer = this.#peers.get(node);
    if (peer === undefined || peer.isImpaired || !peer.hasAccepted || peer.answeredAt === 0) return false;
    return this.#replica.now - peer.answeredAt < this.#replica.settings.leaseMs;
  }

  /** True if the node responded within the last lease. */
  answers(node: NodeId): boolean {
    const peer = this.#peers.get(node);
    if (peer === undefined || peer.answeredAt === 0) return false;
    return this.#replica.now - peer.answeredAt < this.#replica.settings.leaseMs + peer.stretchMs;
  }

  /** True for a replica that has accepted the agreed record and may become a member. */
  isReadyToCount(node: NodeId): boolean {
    const peer = this.#peers.get(node);
    if (peer === undefined || !this.answers(node) || !this.isCaughtUp(node)) return false;
    return compareVersions(peer.version, this.#agreed.version) >= 0;
  }

  /**
   * True for a replica that grants the lease and has what was committed one renewal ago; both are needed as
   * soon as it counts. Its log counts once it accepts the record that makes it a member. Only durable log is
   * considered, because received log is silently lost in a crash.
   */
  isCaughtUp(node: NodeId): boolean {
    const { self, now, settings, meta } = this.#replica;
    if (node === self) return true;
    const peer = this.#peers.get(node);
    if (peer === undefined || peer.isImpaired || peer.grantedAt === undefined) return false;
    // A replica that is behind the base needs a copy of the database first, however short the log is.
    const needed = Math.max(meta.wanted.base.lsn, this.#committedAtTicks[1]);
    return peer.flushed >= needed && now - peer.grantedAt < settings.leaseMs;
  }

  /** Everything ordered is committed, and no write is in flight. */
  get #isIdle(): boolean {
    return this.isDrained && this.#replica.meta.writingSince === undefined;
  }

  /** The replica has the whole log. */
  hasWholeLog({ flushed, next }: PeerProgress): boolean {
    const end = this.#replica.log.tail.lsn;
    return flushed === end && next?.lsn === end;
  }

  /**
   * With parked followers, ticks only monitor unfinished work. They resend lost log, and detect a stuck disk
   * or a lease that ends or resumes.
   */
  get wakeAt(): MonoMs | undefined {
    for (const peer of this.#peers.values()) {
      const isWatched =
        peer.rest === 'parked' && !(this.holdsLease && this.#isIdle && this.hasWholeLog(peer));
      if (peer.needsRenewals || isWatched) return this.#nextTickAt;
    }
    return this.#leaving.size === 0 ? undefined : this.#nextTickAt;
  }

  // --- peers ---

  get #records(): readonly ConfigRecord[] {
    if (this.#change === undefined) return [this.#agreed];
    const { record, previous } = this.#change;
    return previous === null ? [record] : [previous, record];
  }

  #hasLog(node: NodeId): boolean {
    for (const record of this.#records) if (record.arbiter === node) return false;
    return true;
  }

  #hasVote(node: NodeId): boolean {
    return this.#records.some(record => votersOf(record).includes(node));
  }

  #syncPeers(): void {
    const { self, now } = this.#replica;
    const nodes = new Set(this.#records.flatMap(record => [...votersOf(record), ...replicasOf(record)]));
    nodes.delete(self);
    for (const node of this.#peers.keys()) if (!nodes.has(node)) this.#peers.delete(node);
    for (const node of nodes) if (!this.#peers.has(node)) this.#peers.set(node, new PeerProgress(node, now));
  }

  /** Sends newly ordered groups as the local write begins. */
  pump(): void {
    if (this.#stage === 'opening') return;
    for (const peer of this.#peers.values()) if (this.#hasLog(peer.node)) this.#replicator.pump(peer);
  }

  /**
   * Nothing commits before the term's first record is agreed: no other replica may ever have accepted the
   * local member list, and they could elect another leader by theirs. A quorum must also have the log up to
   * the term's start.
   */
  #advanceCommit(): void {
    const { log, meta } = this.#replica;
    if (meta.durable.accepted !== this.proposal) return;
    const before = log.committed.lsn;
    if (this.isLeading && before === log.flushed.lsn) return;
    const reached = logQuorumValue(this.#records, member => this.#countedEnd(member));
    if (this.#isStartAgreed && reached >= this.#start.lsn) log.commit(lsn(reached));
    if (log.committed.lsn > before) this.#tell();
    const isWhole = this.#isStartAgreed && log.committed.lsn >= this.#start.lsn;
    // Acks may arrive after a long stall, in which others could move on. The lease proves they have not (L3).
    if (this.#stage === 'starting' && isWhole && this.holdsLease) this.#lead();
  }

  #countedEnd(member: NodeId): number {
    if (member === this.#replica.self) return this.#replica.log.flushed.lsn;
    const peer = this.#peers.get(member);
    return peer?.hasAccepted === true && !peer.isImpaired ? peer.flushed : 0;
  }

  #tell(): void {
    this.#replicator.tellCommitted([...this.#peers.values()].filter(peer => this.#hasLog(peer.node)));
  }

  // --- lease ---

  #noteGrant(
    peer: PeerProgress,
    sentAt: MonoMs,
    stretchMs = this.#replica.leaseRequests.stretchMs(peer.node, sentAt),
  ): void {
    if (peer.grantedAt !== undefined && sentAt <= peer.grantedAt) return;
    peer.grantedAt = sentAt;
    // A replica without a vote may be recreated, and so forget its grant, before it is promoted.
    peer.stretchMs = this.#hasVote(peer.node) ? stretchMs : 0;
  }

  #renewLease(): void {
    const { self, settings } = this.#replica;
    this.#leaseUntil = leaseEnd(this.#records, self, settings.leaseMs, voter => {
      const peer = this.#peers.get(voter);
      return peer?.grantedAt === undefined ? undefined : monoMs(peer.grantedAt + surelyKept(peer.stretchMs));
    });
    this.#replica.lease.grant(self, this.proposal, this.#leaseUntil);
  }

  /** When the term ends unless its lease is renewed. */
  get #expiresAt(): number {
    const {
      self,
      settings: { leaseMs },
      patienceMs,
    } = this.#replica;
    const unstretched = leaseEnd(this.#records, self, leaseMs, voter => this.#peers.get(voter)?.grantedAt);
    // After a longer gap another site may have been promoted; only a new term runs the restart check (Q6).
    return Math.min(this.#leaseUntil + leaseMs + patienceMs, unstretched + serverLeaseGapMsMax - leaseMs);
  }

  /** While every other member that answers reports a slow disk too, none of them would lead better. */
  get #isDiskUnresponsive(): boolean {
    const { ioAgeMs, settings, stretching } = this.#replica;
    if (ioAgeMs < settings.leaseMs) return false;
    if (stretching === undefined || ioAgeMs >= sharedStallLeases * settings.leaseMs) return true;
    const others = this.peers.filter(({ node }) => this.#agreed.members.includes(node) && this.answers(node));
    return others.length === 0 || others.some(peer => peer.isHealthy);
  }

  tick(): void {
    const { now, settings } = this.#replica;
    if (this.#isOver || now < this.#nextTickAt) return;
    this.#nextTickAt = renewalAt(now, settings);
    this.#committedAtTicks = [this.#replica.log.committed.lsn, this.#committedAtTicks[0]];
    if (this.wakeAt === undefined) return;
    if (this.#records.some(record => votersOf(record).length > 1)) {
      if (this.#isDiskUnresponsive) return this.#host.giveUp('the disk is unresponsive', settings.leaseMs);
      if (now >= this.#expiresAt) return this.#host.giveUp('the lease expired', 0);
    }
    // A sole voter's promise becomes durable with its first record.
    if (!this.#replica.isPromiseDurable) return;
    const committed = committedBefore(this.#replica, this.opening);
    for (const peer of this.#peers.values()) {
      if (peer.rest === 'absent') continue;
      // A renewal overtakes log. A follower given a committed end past its log would request in-flight log.
      const isBehind = peer.inFlightEnd !== undefined && peer.received < committed;
      if (peer.needsRenewals && now >= peer.renewsFrom)
        this.#replica.out.send(peer.node, {
          kind: 'renew',
          proposal: this.proposal,
          sentAt: now,
          leaseMs: this.#replica.askLease(peer.node),
          committed: isBehind ? peer.received : committed,
        });
      if (this.#stage === 'opening') continue;
      this.#sendRecord(peer);
      if (!this.#hasLog(peer.node)) continue;
      this.#replicator.retry(peer);
      if (peer.isImpaired) this.#mend(peer);
    }
    this.#sayFarewell();
  }

  onRenewed(from: NodeId, message: PalfMessageOf<'renewed'>): PeerProgress | undefined {
    const peer = this.#peers.get(from);
    if (peer === undefined || message.proposal !== this.proposal) return undefined;
    if (!this.#hasVote(from)) peer.noticeRecreation(message, message.sentAt);
    if (!peer.hear(message, this.#replica.now)) return undefined;
    peer.priority = message.priority;
    peer.isHealthy = message.healthy;
    this.#noteGrant(peer, message.sentAt);
    this.#renewLease();
    return peer;
  }

  /** Counts a heartbeat that a parked follower's server granted, sent at `sentAt`, as a renewal. */
  credit(peer: PeerProgress, sentAt: MonoMs, stretchMs: number): void {
    if (sentAt <= (peer.grantedAt ?? 0)) return;
    this.#noteGrant(peer, sentAt, stretchMs);
    peer.answeredAt = monoMs(Math.max(peer.answeredAt, sentAt));
    this.#renewLease();
  }

  /** Handles a late vote, which carries the voter's lease and the end of its log. */
  onPromise(from: NodeId, message: PalfMessageOf<'promise'>): void {
    const peer = this.#peers.get(from);
    if (peer === undefined || message.proposal !== this.proposal) return;
    if (!peer.hear(message, this.#replica.now)) return;
    this.#noteGrant(peer, message.sentAt);
    this.#renewLease();
    const isUnknown = this.#stage !== 'opening' && peer.next === undefined;
    if (isUnknown && this.#hasLog(peer.node)) this.#replicator.onMismatch(peer, message);
  }

  // --- log ---

  onAck(from: NodeId, message: PalfMessageOf<'ack'>): void {
    const peer = this.#heard(from, message);
    if (peer === undefined) return;
    if (!this.#hasVote(from)) peer.noticeMissingRecord(message);
    this.#replicator.onAck(peer, message);
    // The follower may just have received the log that the record requires.
    if (message.flushed < message.received) this.#sendRecordAgain(peer);
  }

  onMismatch(from: NodeId, message: PalfMessageOf<'mismatch'>): void {
    const peer = this.#heard(from, message);
    if (peer === undefined) return;
    this.#replicator.onMismatch(peer, message);
    // The follower may need to learn of a flashback before the logs can match.
    if (peer.next === undefined) this.#sendRecordAgain(peer);
  }

  #heard(from: NodeId, message: PalfMessageOf<'ack' | 'mismatch' | 'config-ack'>): PeerProgress | undefined {
    const peer = this.#peers.get(from);
    if (peer === undefined || message.proposal !== this.proposal || this.#stage === 'opening')
      return undefined;
    return peer.hear(message, this.#replica.now) ? peer : undefined;
  }

  /** Returns false if this leader did not request the read. */
  onLogRead(readId: number, result: LogReadResult): boolean {
    for (const peer of this.#peers.values()) {
      if (peer.readId !== readId) continue;
      this.#replicator.onRead(peer, result);
      return true;
    }
    return false;
  }

  #mend(peer: PeerProgress): void {
    this.#replica.out.send(peer.node, {
      kind: 'mend',
      proposal: this.proposal,
      mendings: peer.mendings,
      end: this.#replica.log.tail.lsn,
    });
  }

  // --- records ---

  /** Proposes the next record, which becomes durable here first. No other change may be in flight. */
  propose(change: Partial<ConfigRecord>, agreed: (version: ConfigVersion) => void): void {
    assert(this.#isStartAgreed && this.#change === undefined, 'one change at a time');
    const { meta, log } = this.#replica;
    const { version: after } = this.#agreed;
    const version = { proposalId: this.proposal, sequence: after.sequence + 1 };
    const record: ConfigRecord = { ...this.#agreed, ...change, version };
    const barrier = log.committed.lsn;
    this.#change = { record, previous: this.#agreed, after, barrier, agreed: () => agreed(version) };
    meta.change({ config: record });
    this.#syncPeers();
    this.#renewLease();
  }

  /** Returns the newest record that this node may receive. A record in flight goes only to its voters. */
  #recordFor(node: NodeId): ConfigRecord | undefined {
    const { record } = this.#change ?? {};
    if (record !== undefined && votersOf(record).includes(node)) return record;
    return this.#isStartAgreed ? this.#agreed : undefined;
  }

  #sendRecord(peer: PeerProgress): void {
    const record = this.#recordFor(peer.node);
    if (record === undefined || !this.#isDurable(record)) return;
    if (compareVersions(peer.version, record.version) >= 0) return;
    if (peer.node === record.arbiter && this.#awaitsMember(record)) return;
    peer.recordSentAt = this.#replica.now;
    this.#replica.out.send(peer.node, this.#configMessage(record));
  }

  /**
   * An arbiter cannot pass on a flashback, and votes for no member that lacks it. So another member gets one
   * lease to accept it first, and can be elected if this leader dies. A dead member must not block its
   * degrade.
   */
  #awaitsMember({ accessMode, members }: ConfigRecord): boolean {
    const { now, settings } = this.#replica;
    if (!takesFlashback(accessMode) || members.length === 1) return false;
    return now < this.#startedAt + settings.leaseMs && !this.peers.some(peer => peer.hasAccepted);
  }

  /** Resends the record, with a rate limit. */
  #sendRecordAgain(peer: PeerProgress): void {
    const { now, settings } = this.#replica;
    if (now - peer.recordSentAt >= settings.renewMs / 4) this.#sendRecord(peer);
  }

  #configMessage(record: ConfigRecord): PalfMessageOf<'config'> {
    const { after, barrier } = record === this.#change?.record ? this.#change : this.#agreedWith;
    return { kind: 'config', proposal: this.proposal, record, start: this.#start, barrier, after };
  }

  #isDurable(record: ConfigRecord): boolean {
    return compareVersions(this.#replica.meta.durable.config.version, record.version) >= 0;
  }

  /** Sends a new record to the other replicas once the local image with it is durable. */
  recordDurable(): void {
    if (this.#isOver || this.#stage === 'opening') return;
    for (const peer of this.#peers.values()) this.#sendRecord(peer);
  }

  onConfigAck(from: NodeId, message: PalfMessageOf<'config-ack'>): void {
    const peer = this.#heard(from, message);
    if (peer === undefined) {
      this.#leaving.delete(from);
      return;
    }
    const record = [this.#change?.record, this.#agreed].find(
      known => known !== undefined && compareVersions(known.version, message.version) === 0,
    );
    if (record === undefined || record.version.proposalId !== this.proposal) return;
    const isMember = record.members.includes(from);
    peer.took(message.version, isMember);
    if (!isMember) return;
    peer.acknowledge(this.#start.lsn, this.#start.lsn, this.#replica.now);
    peer.next ??= this.#start;
    this.#replicator.pump(peer);
  }

  #checkAgreed(): void {
    const change = this.#change;
    if (change === undefined || !this.#isDurable(change.record)) return;
    const { record } = change;
    const hasTaken = (voter: NodeId): boolean => {
      if (voter === this.#replica.self) return true;
      const peer = this.#peers.get(voter);
      return peer !== undefined && !peer.isImpaired && compareVersions(peer.version, record.version) >= 0;
    };
    // The new record's quorum suffices: a removed member is not sent it, and cannot be elected without a
    // voter that holds it. If the arbiter stays, no member is removed, and while members are degraded every
    // live voter is needed.
    const { previous } = change;
    const isArbitrated = previous !== null && record.arbiter !== null && previous.arbiter === record.arbiter;
    if (!hasVoteQuorum(isArbitrated ? [previous, record] : [record], hasTaken)) return;
    const before = this.#agreed;
    this.#change = undefined;
    this.#agreed = record;
    this.#agreedWith = change;
    const those = new Set([...replicasOf(record), record.arbiter]);
    for (const node of [...replicasOf(before), before.arbiter])
      if (node !== null && !those.has(node)) this.#leaving.set(node, farewellTicks);
    this.#syncPeers();
    // A degraded member's log counts again once it accepts the record that upgrades it.
    for (const node of record.degraded) this.#peers.get(node)?.degrade();
    this.#renewLease();
    this.#trace(record, before);
    change.agreed();
    if (!this.#isOver) for (const peer of this.#peers.values()) this.#sendRecord(peer);
    this.#sayFarewell();
  }

  #trace(record: ConfigRecord, before: ConfigRecord): void {
    const { out, log } = this.#replica;
    const { proposalId, sequence } = record.version;
    out.trace({ event: 'config', proposalId, sequence, members: record.members.join(' ') });
    if (record.modeVersion === before.modeVersion) return;
    const { accessMode, modeVersion } = record;
    out.trace({ event: 'access-mode', accessMode, modeVersion, proposalId, lsn: log.committed.lsn });
  }

  /** Sends the agreed record to removed replicas for a few ticks. */
  #sayFarewell(): void {
    for (const [node, ticks] of this.#leaving) {
      this.#replica.out.send(node, this.#configMessage(this.#agreed));
      if (ticks === 1) this.#leaving.delete(node);
      else this.#leaving.set(node, ticks - 1);
    }
  }

  /** Ends the term. Later messages are ignored. */
  end(): void {
    this.#isOver = true;
  }

  /** Releases the voters from the lease. */
  resign(): void {
    const message = { kind: 'resign', proposal: this.proposal } as const;
    for (const node of this.#peers.keys()) this.#replica.out.send(node, message);
  }
}
