/**
 * The consensus core of one replica of a log stream: `step(input, now, …) → effects`. Pure: no await,
 * clock, randomness or IO. It throws only for broken invariants, never because of a disk or another member.
 *
 * A replica is a follower (`elector`: votes, leases and starting elections; `receiver`, `record-acceptor`:
 * adopting the leader's log and record), a candidate (`candidacy`), or the leader (`leadership`, with
 * `leader-requests` and `hand-over` for requests). `quiet-leader` and `quiet-follower` replace its renewals
 * with the lease between servers. This file dispatches the inputs and finishes each step. Three values order
 * everything: the promised proposal (lower ones are rejected), the accepted proposal with the end of the log
 * (which log is the most recent), and the version of the record (membership, access mode and truncation
 * points).
 *
 * A single member runs the same code: its promise, record and vote are one durable image, its own flush is
 * the majority, its lease never expires, and it needs no timer.
 *
 * Must never: report anything as durable except through or after the write that makes it so (L8); use a
 * proposal that is not durable (E5); count anything from a term that has ended.
 */
import { assert, unreachable } from '../base/assert.ts';
import { type Lsn, lsn, type MonoMs, monoMs, type NodeId, type ProposalId } from '../base/scalars.ts';
import type { PalfMessage, PalfMessageOf } from '../codec/palf-message.ts';
import { Arbitration } from './arbitration.ts';
import { Candidacy } from './candidacy.ts';
import type { PalfEffect, PalfRefusal } from './effects.ts';
import { Elector } from './elector.ts';
import { HandOver } from './hand-over.ts';
import type { PalfInput, ServerGrant, Stretching, Token } from './inputs.ts';
import { LeaderRequests } from './leader-requests.ts';
import { type ElectedLeader, Leadership, type Opening } from './leadership.ts';
import { takeoverLeasesMax } from './limits.ts';
import { LogReplacement } from './log-replacement.ts';
import { LogSource } from './log-source.ts';
import { Outbox } from './outbox.ts';
import { QuietFollower } from './quiet-follower.ts';
import { QuietLeader } from './quiet-leader.ts';
import { Receiver } from './receiver.ts';
import { RecordAcceptor } from './record-acceptor.ts';
import { type Boot, Replica } from './replica.ts';
import { checkSettings, type PalfSettings, palfSettingsDefault } from './settings.ts';
import { type PalfOutline, type PalfStage, type PalfView, palfView } from './view.ts';

/** The components of a booted replica. */
interface Parts {
  readonly replica: Replica;
  readonly elector: Elector;
  readonly receiver: Receiver;
  readonly acceptor: RecordAcceptor;
  readonly source: LogSource;
  readonly replacement: LogReplacement;
  readonly arbitration: Arbitration;
  readonly quiet: QuietFollower;
}

/** The components of a leader's term. */
interface Term {
  readonly leadership: Leadership;
  readonly requests: LeaderRequests;
  readonly handOver: HandOver;
  /** Undefined if the stream never quiesces. */
  readonly quiet: QuietLeader | undefined;
}

type Asked<K extends PalfInput['kind']> = Extract<PalfInput, { kind: K }>;

export class PalfCore {
  readonly #settings: PalfSettings;
  readonly #out = new Outbox();
  #parts: Parts | undefined;
  #candidacy: Candidacy | undefined;
  #term: Term | undefined;
  /** The role last reported to the driver. */
  #isLeader = false;
  /** The last term's lease. Voters granted it to the node, so it holds while a new proposal is opened. */
  #heldUntil: MonoMs = monoMs(0);
  #closing: Token | undefined;
  #isClosed = false;
  /** A write ended in this step, so waiting log can be flushed. */
  #hasIoEnded = false;
  /** An event-loop turn has ended. */
  #isFlushDue = false;
  /** In this step, a leader with an arbiter checks for members to degrade or upgrade. */
  #isArbitrationDue = false;
  /** The time of the pending wake-up. */
  #armedAt: MonoMs | undefined;
  /** A wake-up is pending for the end of this turn. A timer cannot replace it: even a due one may be late. */
  #isTurnArmed = false;

  constructor(settings: PalfSettings = palfSettingsDefault) {
    checkSettings(settings);
    this.#settings = settings;
  }

  /**
   * The only entry point. The effects must be executed in order.
   * @param grants the grants of the parked followers' servers as of `now`
   * @param diskAliveAt see `Replica.diskAliveAt`
   * @param patienceMs see `Replica.patienceMs`
   */
  step(
    input: PalfInput,
    now: MonoMs,
    grants?: readonly ServerGrant[],
    diskAliveAt?: MonoMs,
    patienceMs?: number,
    stretching?: Stretching,
  ): readonly PalfEffect[] {
    assert(this.#out.isEmpty, 'step does not recurse');
    if (input.kind === 'boot') this.#boot(input, now, stretching);
    else {
      const parts = this.#booted;
      parts.replica.now = now;
      parts.replica.stretching = stretching;
      if (diskAliveAt !== undefined) parts.replica.diskAliveAt = diskAliveAt;
      if (patienceMs !== undefined) parts.replica.patienceMs = patienceMs;
      if (grants !== undefined) this.#term?.quiet?.credit(grants);
      this.#dispatch(parts, input);
    }
    this.#endStep(this.#booted);
    return this.#out.take();
  }

  /** The leader, if that is another node. */
  get followed(): NodeId | null {
    return this.#isLeader ? null : (this.#parts?.replica.leader ?? null);
  }

  get flushedLsn(): Lsn {
    return this.#booted.replica.log.flushed.lsn;
  }

  get #booted(): Parts {
    assert(this.#parts !== undefined, 'a core boots first');
    return this.#parts;
  }

  #boot(boot: Boot, now: MonoMs, stretching: Stretching | undefined): void {
    assert(this.#parts === undefined, 'a core boots once');
    const replica = new Replica(boot, this.#settings, this.#out, now, stretching);
    const elector = new Elector(replica, {
      isFollowing: () => this.#isFollowing,
      holdsLease: () => this.#term?.leadership.holdsLease === true,
      stepDown: why => this.#stepDown(why),
      prepare: released => this.#prepare(released, undefined),
    });
    const receiver = new Receiver(replica);
    const acceptor = new RecordAcceptor(replica, receiver);
    const replacement = new LogReplacement(replica, receiver);
    this.#parts = {
      replica,
      elector,
      receiver,
      acceptor,
      source: new LogSource(replica),
      replacement,
      arbitration: new Arbitration(replica),
      quiet: new QuietFollower(replica, elector, receiver),
    };
    if (replica.isSoleVoter && replica.meta.wanted.impaired === null)
      this.#prepare(0 as ProposalId, undefined);
  }

  // --- dispatch ---

  #dispatch(parts: Parts, input: Exclude<PalfInput, { kind: 'boot' }>): void {
    const { replica, source } = parts;
    switch (input.kind) {
      case 'wake':
        return this.#onWake(parts);
      case 'ioDone':
        return this.#onIoDone(parts, input);
      case 'message':
        if (this.#isClosed || input.from === replica.self) return;
        parts.arbitration.heard(input.from, input.message);
        this.#term?.quiet?.heard(input.from);
        return this.#onMessage(parts, input.from, input.message);
      case 'verdict':
      case 'root-service':
      case 'set-arbitration':
        parts.arbitration.onNews(input);
        checkSettings(replica.settings);
        this.#isArbitrationDue = true;
        return;
      case 'logRead':
        if (this.#term?.leadership.onLogRead(input.readId, input.result) !== true)
          source.onLogRead(input.readId, input.result);
        return;
      case 'propose':
        return this.#ask(input.token, { why: 'mode-changing' }, ({ requests }) => requests.propose(input));
      case 'rawWrite':
        return this.#ask(input.token, { why: 'mode-changing' }, ({ requests }) => requests.rawWrite(input));
      case 'changeMode':
        return this.#ask(input.token, { why: 'busy' }, ({ requests }) => requests.changeMode(input));
      case 'flashback':
        return this.#ask(input.token, { why: 'busy' }, ({ requests }) => requests.flashback(input));
      case 'changeConfig':
        return this.#ask(input.token, { why: 'busy' }, ({ requests }) => requests.changeConfig(input));
      case 'transfer':
        return this.#ask(input.token, { why: 'busy' }, ({ requests, handOver }) =>
          requests.isBusy
            ? this.#out.refuse(input.token, { why: 'busy' })
            : handOver.request(input.target, input.token, input.isOptional ?? false),
        );
      case 'setPriority':
        replica.settings = { ...replica.settings, priority: input.priority };
        checkSettings(replica.settings);
        return;
      case 'stay':
        replica.isAskedToStay = input.isAsked;
        return;
      case 'takeover':
        replica.takeoverUntil = monoMs(
          input.isRunning ? replica.now + takeoverLeasesMax * replica.settings.leaseMs : 0,
        );
        return;
      case 'seekSuccessor':
        return this.#term?.handOver.seek();
      case 'peerRest':
        return this.#term?.quiet?.onRest(input);
      case 'stir':
        return this.#term?.quiet?.stir();
      case 'park':
        if (this.#isFollowing) parts.quiet.onOffer(input);
        return;
      case 'unpark':
        return parts.quiet.onUnpark(input.until);
      case 'advanceBase':
        return this.#onAdvanceBase(parts, input);
      case 'beginRebuild':
        return this.#onBeginRebuild(parts, input.token);
      case 'finishRebuild':
        return this.#onFinishRebuild(parts, input);
      case 'close':
        return this.#onClose(parts, input.token);
      default:
        unreachable(input);
    }
  }

  /** Runs a request that needs the leader. `opening` is the refusal while the leader opens a new proposal. */
  #ask(token: Token, opening: PalfRefusal, take: (term: Term) => void): void {
    const { replica } = this.#booted;
    if (this.#isClosed || this.#closing !== undefined) return this.#out.refuse(token, { why: 'closed' });
    if (this.#term?.leadership.isLeading === true) return take(this.#term);
    this.#out.refuse(token, this.#isLeader ? opening : { why: 'not-leader', leader: replica.leader });
  }

  #onMessage(parts: Parts, from: NodeId, message: PalfMessage): void {
    const { elector, receiver, acceptor, source } = parts;
    const leadership = this.#term?.leadership;
    switch (message.kind) {
      case 'canvass':
        parts.replacement.onCanvass(from, message);
        return elector.onCanvass(from, message);
      case 'support':
        return elector.onSupport(from, message);
      case 'oppose':
        return elector.onOppose(from, message);
      case 'prepare':
        return elector.onPrepare(from, message);
      case 'promise':
        this.#candidacy?.onPromise(from, message);
        return leadership?.onPromise(from, message);
      case 'reject':
        return this.#onReject(parts, from, message);
      case 'renewed': {
        this.#candidacy?.onRenewed(from, message);
        const peer = leadership?.onRenewed(from, message);
        if (peer !== undefined && leadership?.isLeading === true) this.#term?.handOver.onAnswer(peer);
        return;
      }
      case 'hand-over':
        return elector.onHandOver(from, message);
      case 'resign':
        return elector.onResign(from, message);
      case 'ack':
        return leadership?.onAck(from, message);
      case 'mismatch':
        return leadership?.onMismatch(from, message);
      case 'config-ack':
        return leadership?.onConfigAck(from, message);
      case 'fetch':
        return source.onFetch(from, message);
      case 'fetched':
        return this.#candidacy?.onFetched(from, message);
      case 'unfetched':
        return this.#candidacy?.onUnfetched(from, message);
      case 'renew':
        if (!this.#follow(parts, from, message.proposal)) return;
        elector.onRenew(from, message);
        receiver.commit(message.committed);
        return receiver.onQuiet(from, message.committed);
      case 'push':
        if (this.#follow(parts, from, message.proposal)) receiver.onPush(from, message);
        return;
      case 'commit':
        if (this.#follow(parts, from, message.proposal)) receiver.commit(message.committed);
        return;
      case 'config':
        if (this.#follow(parts, from, message.proposal)) acceptor.onConfig(from, message);
        return;
      case 'record':
        if (!this.#isFollowing || !acceptor.mayTakeRecord(from, message)) return;
        elector.follows(message.record.version.proposalId);
        return acceptor.takeRecord(message);
      case 'rebuild':
        if (this.#follow(parts, from, message.proposal)) receiver.onRebuild(from, message);
        return;
      case 'parted':
        if (this.#follow(parts, from, message.proposal)) receiver.onParted(from, message);
        return;
      case 'mend':
        if (this.#follow(parts, from, message.proposal)) receiver.onMend(message);
        return;
      default:
        return unreachable(message);
    }
  }

  /** Returns whether to follow this proposal's leader. A proposal above the promised one is promised now. */
  #follow({ replica, elector, receiver }: Parts, from: NodeId, proposal: ProposalId): boolean {
    const { promised } = replica.meta.wanted;
    if (proposal < promised) {
      replica.out.send(from, { kind: 'reject', proposal, promised });
      return false;
    }
    if (proposal > promised) {
      this.#stepDown('another member is the leader');
      elector.follows(proposal);
    }
    // No other node can lead under a proposal that this replica used for itself.
    if (!this.#isFollowing) return false;
    replica.leader = from;
    receiver.follow(from, proposal);
    return true;
  }

  #onReject({ replica, elector }: Parts, from: NodeId, message: PalfMessageOf<'reject'>): void {
    replica.hearOf(message.promised);
    this.#candidacy?.onReject(from, message);
    const leadership = this.#term?.leadership;
    if (leadership === undefined || message.proposal !== leadership.proposal) return;
    if (message.promised <= leadership.proposal) return;
    this.#stepDown('a higher proposal was promised');
    elector.standStill(replica.settings.canvassMs);
  }

  // --- roles ---

  get #isFollowing(): boolean {
    return this.#candidacy === undefined && this.#term === undefined;
  }

  #prepare(released: ProposalId, opening: Opening | undefined): void {
    const { replica, elector, receiver } = this.#booted;
    receiver.restart();
    if (replica.isSoleVoter) return this.#leadAlone(opening);
    this.#candidacy = new Candidacy(
      replica,
      {
        lead: elected => this.#lead(elected),
        giveUp: (why, retryMs) => this.#giveUp(why, retryMs),
      },
      { released, opening },
    );
    elector.votedForSelf(this.#candidacy.proposal);
  }

  /** A sole voter needs no other promise. Its own becomes durable together with its first record. */
  #leadAlone(opening: Opening | undefined): void {
    const { replica, elector } = this.#booted;
    if (!replica.log.isFlushed) return elector.standStill(replica.settings.canvassMs);
    const proposal = replica.nextProposal();
    replica.raise(proposal);
    elector.votedForSelf(proposal);
    this.#lead({ proposal, opening, promises: new Map(), grantedAt: new Map() });
  }

  #lead(elected: ElectedLeader): void {
    const { replica } = this.#booted;
    this.#candidacy = undefined;
    const leadership = new Leadership(
      replica,
      {
        giveUp: (why, retryMs) => this.#giveUp(why, retryMs),
        leads: () => {
          this.#isLeader = true;
        },
      },
      elected,
    );
    const handOver: HandOver = new HandOver(replica, leadership, {
      handOver: target => this.#handOver(target),
      get isBusy() {
        return requests.isBusy;
      },
    });
    const requests = new LeaderRequests(replica, leadership, {
      open: opening => this.#open(opening),
      get isHandingOver() {
        return handOver.isUnderWay;
      },
    });
    const { quiesceAfterMs } = replica.settings;
    const quiet =
      quiesceAfterMs === null
        ? undefined
        : new QuietLeader(
            replica,
            leadership,
            {
              isBusy: () => requests.isBusy || handOver.isUnderWay || replica.now < replica.takeoverUntil,
              isPreferred: peer => handOver.isSeeking && handOver.isWanted(peer),
            },
            quiesceAfterMs,
          );
    this.#term = { leadership, handOver, requests, quiet };
    leadership.begin();
  }

  /** Opens a new proposal without giving up leadership. */
  #open(opening: Opening): void {
    this.#heldUntil = this.#leaseUntil;
    this.#term?.quiet?.wakeAll();
    this.#term?.leadership.end();
    this.#term = undefined;
    this.#prepare(0 as ProposalId, opening);
  }

  #handOver(target: NodeId): void {
    const { replica, elector } = this.#booted;
    const leadership = this.#term?.leadership;
    assert(leadership !== undefined, 'a leader hands over');
    this.#stepDown('leadership was transferred');
    replica.out.send(target, { kind: 'hand-over', proposal: leadership.proposal });
    elector.standStill(replica.settings.leaseMs);
  }

  #giveUp(why: string, retryMs: number): void {
    this.#candidacy?.resign();
    this.#term?.leadership.resign();
    this.#stepDown(why);
    this.#booted.elector.standStill(retryMs);
  }

  /** Becomes a follower. Drops log that was ordered but not submitted, and abandons accepted requests. */
  #stepDown(why: string): void {
    if (this.#isFollowing) return;
    const { replica, elector } = this.#booted;
    const { out, log } = replica;
    const opening = this.#candidacy?.opening ?? this.#term?.leadership.opening;
    const proposal = this.#candidacy?.proposal ?? this.#term?.leadership.proposal;
    assert(proposal !== undefined, 'who steps down has a proposal');
    const term = this.#term;
    this.#candidacy?.end();
    term?.leadership.end();
    term?.quiet?.wakeAll();
    this.#candidacy = undefined;
    this.#term = undefined;
    replica.lease.release(replica.self, proposal);
    elector.freed();
    log.dropUnsubmitted();
    replica.leader = null;
    out.trace({ event: 'step-down', proposalId: proposal, why });
    if (this.#isLeader) {
      this.#isLeader = false;
      out.push({
        kind: 'roleChanged',
        role: 'follower',
        proposalId: proposal,
        startLsn: log.committed.lsn,
        leader: null,
      });
    }
    term?.requests.abandon();
    term?.handOver.abandon();
    if (opening !== undefined) out.reply(opening.token, { kind: 'abandoned' });
  }

  // --- writes ---

  #onWake({ elector, quiet }: Parts): void {
    this.#armedAt = undefined;
    // A leader must not step down at the end of a turn, in which it may have accepted entries.
    this.#isArbitrationDue = !this.#isTurnArmed;
    this.#isTurnArmed = false;
    this.#isFlushDue = true;
    elector.tick();
    quiet.tick();
    this.#candidacy?.tick();
    // Followers that must wake get their renewal in this tick.
    this.#term?.quiet?.advance();
    this.#term?.leadership.tick();
  }

  #onIoDone({ replica, receiver, replacement }: Parts, { ioId, outcome }: Asked<'ioDone'>): void {
    const { meta, cutter, log } = replica;
    if (outcome === 'given-up') replacement.giveUpWrite(ioId);
    else if (meta.finish(ioId)) {
      cutter.metaDurable(replica.now);
      this.#term?.leadership.recordDurable();
    } else if (log.finishFlush(ioId)) cutter.advance();
    else assert(cutter.truncated(ioId), 'completions name IO that is under way');
    if (this.#isFollowing) receiver.flushed();
    this.#hasIoEnded = true;
  }

  /** Only one write runs at a time. None starts before its promise is durable, or during a truncation. */
  #startFlush({ replica, receiver }: Parts): void {
    const { log, cutter, meta } = replica;
    if (log.isFlushing || log.isFlushed || cutter.isBusy || !replica.isPromiseDurable) return;
    const leadership = this.#term?.leadership;
    const owner = {
      proposalId: leadership?.proposal ?? meta.wanted.promised,
      committedEnd: log.committed.lsn,
    };
    log.startFlush(owner, replica.now, end => (this.#isFollowing ? receiver.promise(end) : []));
    leadership?.pump();
  }

  // --- base, rebuild, close ---

  #onAdvanceBase({ replica }: Parts, { token, base, checkpointLsn }: Asked<'advanceBase'>): void {
    const { meta, log, cutter, out } = replica;
    if (this.#isClosed) return out.refuse(token, { why: 'closed' });
    // An accepted flashback may truncate down to the checkpoints as they were at that time.
    const opening = this.#candidacy?.opening ?? this.#term?.leadership.opening;
    const isCutting = cutter.isBusy || (opening !== undefined && opening.cut !== null);
    if (isCutting || meta.isFull || meta.wanted.impaired === 'rebuilding')
      return out.refuse(token, { why: 'busy' });
    // The log may have been truncated after the driver found this position.
    if (checkpointLsn > log.committed.lsn)
      return out.refuse(token, { why: 'not-at-end', end: log.committed });
    assert(base.lsn <= checkpointLsn, 'the base is not behind the checkpoint');
    // A checkpoint may be announced in advance with the base unchanged. The base follows once it is durable.
    const wanted = meta.wanted;
    if (checkpointLsn <= wanted.checkpointLsn && base.lsn <= wanted.base.lsn)
      return meta.thenReply(token, { kind: 'base-advanced', base: wanted.base });
    const furthest = base.lsn > wanted.base.lsn ? base : wanted.base;
    meta.change({ base: furthest, checkpointLsn: lsn(Math.max(checkpointLsn, wanted.checkpointLsn)) });
    meta.thenReply(token, { kind: 'base-advanced', base: furthest });
  }

  #onBeginRebuild({ replica, replacement }: Parts, token: Token): void {
    if (this.#isClosed || this.#closing !== undefined) return this.#out.refuse(token, { why: 'closed' });
    if (replacement.isBeginning) return this.#out.refuse(token, { why: 'busy' });
    if (this.#isLeader || replica.isSoleVoter)
      return this.#out.refuse(token, { why: 'is-leader', node: replica.self });
    this.#giveUp('the log is being replaced', 0);
    replacement.begin(token);
  }

  #onFinishRebuild({ replacement }: Parts, input: Asked<'finishRebuild'>): void {
    if (this.#isClosed || this.#closing !== undefined)
      return this.#out.refuse(input.token, { why: 'closed' });
    replacement.finish(input);
  }

  #onClose({ replica }: Parts, token: Token): void {
    if (this.#isClosed || this.#closing !== undefined) return this.#out.refuse(token, { why: 'closed' });
    this.#closing = token;
    replica.isClosing = true;
  }

  /** Stores the exact end in the meta image, so that the next start can detect lost bytes. */
  #advanceClose({ replica }: Parts): void {
    if (this.#closing === undefined) return;
    const { leadership, requests } = this.#term ?? {};
    if (replica.isSoleVoter) {
      if (this.#isLeader && (leadership?.isLeading !== true || requests?.isBusy === true)) return;
    } else {
      const mayFinish = leadership?.isLeading === true && leadership.holdsLease;
      if (mayFinish && !leadership.isDrained) return;
      if (!this.#isFollowing) this.#giveUp('the log stream is closing', 0);
    }
    if (!replica.isLogQuiet) return;
    const token = this.#closing;
    this.#closing = undefined;
    this.#isClosed = true;
    replica.meta.renew();
    replica.meta.thenReply(token, { kind: 'closed', end: replica.log.committed });
  }

  // --- arbitration ---

  #arbitrate({ replica, arbitration }: Parts): void {
    arbitration.observe();
    const term = this.#term;
    const isDue = this.#isArbitrationDue && term !== undefined && !term.handOver.isUnderWay;
    this.#isArbitrationDue = false;
    if (!isDue || this.#closing !== undefined) return;
    const step = arbitration.decide(term.leadership);
    if (step === undefined) return;
    if (step.kind === 'let-go') {
      replica.isMuted = true;
      return this.#giveUp('the root service cannot be reached', replica.settings.leaseMs);
    }
    const { what, node } = step;
    this.#out.trace({ event: what, proposalId: term.leadership.proposal, node });
    term.leadership.propose(Arbitration.apply(step, term.leadership.agreed), () => {});
  }

  // --- the end of a step ---

  #endStep(parts: Parts): void {
    const { replica, elector } = parts;
    replica.eraseDamaged();
    this.#candidacy?.advance();
    this.#term?.leadership.advance();
    this.#term?.requests.advance();
    this.#term?.handOver.advance();
    this.#arbitrate(parts);
    if (this.#isFlushDue) replica.isFlushAsked = false;
    if (this.#isFlushDue || this.#hasIoEnded) this.#startFlush(parts);
    this.#isFlushDue = false;
    this.#hasIoEnded = false;
    parts.replacement.advance();
    this.#advanceClose(parts);
    elector.settle();
    replica.meta.issue(replica.log, replica.now);
    this.#term?.quiet?.advance();
    parts.quiet.advance();
    this.#askWake(parts);
  }

  /** Requests the next wake-up, unless a pending one is due no later. An early wake-up is harmless. */
  #askWake({ replica, elector, quiet }: Parts): void {
    if (this.#isClosed || this.#isTurnArmed) return;
    if (replica.isFlushAsked) {
      this.#isTurnArmed = true;
      this.#out.push({ kind: 'wakeAt', at: replica.now });
      return;
    }
    const soonest = Math.min(
      elector.wakeAt ?? Infinity,
      quiet.wakeAt ?? Infinity,
      this.#candidacy?.wakeAt ?? Infinity,
      this.#term?.leadership.wakeAt ?? Infinity,
      this.#term?.handOver.wakeAt ?? Infinity,
    );
    if (soonest === Infinity) return;
    const at = monoMs(soonest);
    if (this.#armedAt !== undefined && this.#armedAt <= at) return;
    this.#armedAt = at;
    this.#out.push({ kind: 'wakeAt', at });
  }

  // --- views ---

  get #leaseUntil(): MonoMs {
    if (!this.#isLeader) return monoMs(0);
    const leadership = this.#term?.leadership;
    if (leadership?.isLeading === true) return leadership.leaseUntil;
    return monoMs(Math.max(this.#heldUntil, leadership?.leaseUntil ?? 0));
  }

  /**
   * `due` means that a `wake` would start an election now. `running` means that there is no leader yet, and
   * this replica has an election timer.
   */
  election(now: MonoMs): 'due' | 'running' | 'none' {
    if (!this.#isFollowing) return this.#isLeader ? 'none' : 'running';
    const { elector, replica } = this.#booted;
    const { wakeAt } = elector;
    if (wakeAt === undefined) return 'none';
    if (wakeAt <= now) return 'due';
    return replica.leader !== null && replica.lease.isHeld(now) ? 'none' : 'running';
  }

  /** `restless`: the stream never goes quiet. */
  activity(): 'awake' | 'quiet' | 'restless' {
    const { lease, mayQuiesce } = this.#booted.replica;
    if (lease.isOpenEnded) return 'quiet';
    if (!mayQuiesce) return 'restless';
    const leadership = this.#term?.leadership;
    return leadership?.isDrained === true && leadership.wakeAt === undefined ? 'quiet' : 'awake';
  }

  /** True for an idle leader that has a better member, and waits for `seekSuccessor`. */
  isMisplaced(): boolean {
    const term = this.#term;
    if (term === undefined || term.handOver.isSeeking || !this.#booted.replica.mayQuiesce) return false;
    return term.leadership.peers.some(peer => peer.rest !== 'absent' && term.handOver.isWanted(peer));
  }

  outline(): PalfOutline {
    const { now, leader, meta, lease } = this.#booted.replica;
    const { config, promised, impaired } = meta.durable;
    const record = this.#term?.leadership.agreed ?? config;
    const leaseUntil = this.#leaseUntil;
    return {
      isLeader: this.#isLeader,
      isActive: now < leaseUntil,
      leaseUntil,
      isParked: lease.isOpenEnded,
      leader,
      proposalId: promised,
      record,
      impaired,
    };
  }

  view(): PalfView {
    const { replica, elector } = this.#booted;
    return palfView(replica, {
      leadership: this.#term?.leadership,
      isLeader: this.#isLeader,
      isModeChanging: this.#term?.requests.isModeChanging === true,
      leaseUntil: this.#leaseUntil,
      stage: this.#stage(elector),
    });
  }

  #stage(elector: Elector): PalfStage {
    if (this.#candidacy !== undefined) return this.#candidacy.stage;
    if (this.#term !== undefined) return this.#term.leadership.stage;
    return elector.isCanvassing ? 'canvassing' : 'follower';
  }
}
