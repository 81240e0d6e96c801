/**
 * A candidate's prepare and log recovery phases: collect promises from a quorum, find the most recent log,
 * and fetch it.
 *
 * Logs are ordered by (accepted, end). Anything committed under a leader was acknowledged by a log quorum
 * that had accepted that leader, every vote quorum intersects that quorum, and a replica that accepted a
 * later leader holds it too. So among the responses of any vote quorum and this replica's own state, the
 * greatest pair has everything that was ever committed (L3). An arbiter's response has no log to compare. A
 * response from a replica that has not applied the flashbacks in this replica's record counts only up to
 * their truncation points, and so does its committed end. The response of a voter that lost log is only a
 * promise, and counts only for a candidate that has accepted a later leader than that voter ever did.
 *
 * Fetched log is compared with the local log group by group. A local suffix that the source does not have is
 * durably truncated before anything is written in its place.
 *
 * The lease counts from when the requests were sent, and is renewed while log is fetched. Log that is already
 * committed elsewhere is committed here as soon as it arrives.
 */
import type { LogPosition } from '../base/log-access.ts';
import { type Lsn, lsn, type MonoMs, monoMs, type NodeId, type ProposalId } from '../base/scalars.ts';
import { samePosition } from '../codec/clog.ts';
import type { PalfMessageOf } from '../codec/palf-message.ts';
import { missedCut } from './flashback-cuts.ts';
import { committedBefore, type ElectedLeader, type Opening } from './leadership.ts';
import { hasVoteQuorum, votersOf } from './quorum.ts';
import type { Replica } from './replica.ts';

export interface CandidacyHost {
  /** Called when the candidate has the complete log. */
  lead(elected: ElectedLeader): void;
  /** Called when the candidacy has failed. `retryMs` is the delay before the next one. */
  giveUp(why: string, retryMs: number): void;
}

type Vote = PalfMessageOf<'promise'>;

/** The response with the most recent log. */
interface Best {
  readonly node: NodeId;
  readonly accepted: ProposalId;
  readonly end: LogPosition;
}

interface Fetch {
  readonly best: Best;
  readonly id: number;
  /** The local log matches the source's up to this position. */
  from: LogPosition;
  /** The received log is being written. */
  isWriting: boolean;
}

export class Candidacy {
  readonly proposal: ProposalId;
  /** Set if a leader is opening a new proposal of its own. */
  readonly opening: Opening | undefined;
  readonly #replica: Replica;
  readonly #host: CandidacyHost;
  readonly #released: ProposalId;
  readonly #answers = new Map<NodeId, Vote>();
  readonly #against = new Set<NodeId>();
  /** The send time of the newest request that each voter granted. */
  readonly #grantedAt = new Map<NodeId, MonoMs>();
  #isSent = false;
  #nextTickAt: MonoMs;
  /** The candidacy is abandoned if it makes no progress by this time. */
  #deadline: MonoMs;
  #fetch: Fetch | undefined;
  #isOver = false;

  constructor(
    replica: Replica,
    host: CandidacyHost,
    { released, opening }: { released: ProposalId; opening?: Opening | undefined },
  ) {
    this.#replica = replica;
    this.#host = host;
    this.#released = released;
    this.opening = opening;
    this.proposal = replica.nextProposal();
    replica.raise(this.proposal);
    this.#nextTickAt = monoMs(replica.now + replica.settings.renewMs);
    this.#deadline = monoMs(replica.now + replica.settings.leaseMs);
    replica.out.trace({ event: 'candidate', proposalId: this.proposal, stage: 'prepare' });
  }

  get stage(): 'preparing' | 'fetching' {
    return this.#fetch === undefined ? 'preparing' : 'fetching';
  }

  get wakeAt(): MonoMs {
    return monoMs(Math.min(this.#nextTickAt, this.#deadline + this.#replica.patienceMs));
  }

  /** Ends the candidacy. Later responses are ignored. */
  end(): void {
    this.#isOver = true;
  }

  /** Releases the voters, so that they may vote for other candidates. */
  resign(): void {
    const message = { kind: 'resign', proposal: this.proposal } as const;
    for (const voter of this.#others) this.#replica.out.send(voter, message);
  }

  get #others(): readonly NodeId[] {
    return votersOf(this.#replica.config).filter(voter => voter !== this.#replica.self);
  }

  tick(): void {
    const { now, settings, patienceMs } = this.#replica;
    if (this.#isOver) return;
    if (now >= this.#deadline + patienceMs || this.#replica.ioAgeMs >= settings.leaseMs)
      return this.#giveUp('the election made no progress');
    if (now < this.#nextTickAt) return;
    this.#nextTickAt = monoMs(now + settings.renewMs);
    if (this.#fetch === undefined) return this.#sendPrepares(voter => !this.#answers.has(voter));
    this.#sendRenewals();
    if (!this.#fetch.isWriting) this.#ask(this.#fetch);
  }

  /** Call at the end of each step, since the promise may have become durable or a write may have ended. */
  advance(): void {
    if (this.#isOver) return;
    if (!this.#isSent && this.#replica.meta.durable.promised === this.proposal) {
      this.#isSent = true;
      this.#sendPrepares(() => true);
    }
    if (this.#fetch === undefined) this.#choose();
    else if (this.#fetch.isWriting && this.#replica.isLogQuiet) {
      this.#fetch.isWriting = false;
      this.#continue(this.#fetch);
    }
  }

  #sendPrepares(isWanted: (voter: NodeId) => boolean): void {
    if (!this.#isSent) return;
    const message = {
      kind: 'prepare',
      proposal: this.proposal,
      sentAt: this.#replica.now,
      version: this.#replica.config.version,
      released: this.#released,
    } as const;
    for (const voter of this.#others)
      if (isWanted(voter))
        this.#replica.out.send(voter, { ...message, leaseMs: this.#replica.askLease(voter) });
  }

  #sendRenewals(): void {
    const { now, out } = this.#replica;
    const message = {
      kind: 'renew',
      proposal: this.proposal,
      sentAt: now,
      committed: committedBefore(this.#replica, this.opening),
    } as const;
    for (const voter of this.#others) out.send(voter, { ...message, leaseMs: this.#replica.askLease(voter) });
  }

  // --- votes ---

  onPromise(from: NodeId, message: Vote): void {
    if (this.#isOver || message.proposal !== this.proposal || !this.#mayCount(message)) return;
    this.#grant(from, message.sentAt);
    this.#against.delete(from);
    this.#answers.set(from, message);
    this.advance();
  }

  /**
   * A voter that lost log acknowledged at most what leaders up to its last accepted one committed. A
   * candidate that has durably accepted a later leader holds all of that, and needs only the voter's promise.
   */
  #mayCount({ impaired, accepted }: Vote): boolean {
    return !impaired || accepted < this.#replica.meta.durable.accepted;
  }

  onRenewed(from: NodeId, message: PalfMessageOf<'renewed'>): void {
    if (message.proposal === this.proposal) this.#grant(from, message.sentAt);
  }

  #grant(voter: NodeId, sentAt: MonoMs): void {
    if (!votersOf(this.#replica.config).includes(voter)) return;
    const before = this.#grantedAt.get(voter);
    if (before === undefined || before < sentAt) this.#grantedAt.set(voter, sentAt);
  }

  onReject(from: NodeId, message: PalfMessageOf<'reject'>): void {
    if (this.#isOver || message.proposal !== this.proposal) return;
    if (message.promised >= this.proposal) return this.#giveUp('another proposal is higher');
    this.#against.add(from);
    const mayWin = hasVoteQuorum([this.#replica.config], voter => !this.#against.has(voter));
    if (!mayWin) this.#giveUp('a quorum still honours the lease of another leader');
  }

  #choose(): void {
    const { self, config, meta, log, isLogQuiet } = this.#replica;
    if (meta.durable.promised !== this.proposal || !isLogQuiet) return;
    if (!hasVoteQuorum([config], voter => voter === self || this.#answers.has(voter))) return;
    let best: Best = { node: self, accepted: meta.durable.accepted, end: log.flushed };
    for (const [node, answer] of this.#answers) {
      if (node === config.arbiter || answer.impaired) continue;
      const end = this.#counted(answer, answer.end);
      if (end === undefined) continue;
      const isMore = answer.accepted - best.accepted || end.lsn - best.end.lsn;
      if (isMore > 0) best = { node, accepted: answer.accepted, end };
    }
    if (best.node === self) return this.#win();
    if (best.end.lsn < log.committed.lsn) return this.#giveUp('the most recent log ends before a commit');
    this.#replica.out.trace({
      event: 'candidate',
      proposalId: this.proposal,
      stage: `fetch from ${best.node}`,
    });
    // Logs from the same leader match as far as both reach. Otherwise only committed log is sure to match.
    const isShared = best.accepted === meta.durable.accepted && log.flushed.lsn < best.end.lsn;
    const from = log.holds(best.end) === true ? best.end : isShared ? log.flushed : log.committed;
    this.#fetch = { best, id: this.#replica.out.nextId(), from, isWriting: false };
    this.#progress();
    this.#sendRenewals();
    this.#continue(this.#fetch);
  }

  /** Caps a voter's position at the truncation point of missed flashbacks. Undefined if that is unknown. */
  #counted({ cutApplied }: Vote, at: LogPosition): LogPosition | undefined {
    const cut = missedCut(this.#replica.config, cutApplied);
    if (cut === 'unknown') return undefined;
    return cut !== null && at.lsn > cut.lsn ? cut : at;
  }

  // --- fetching ---

  #progress(): void {
    this.#deadline = monoMs(this.#replica.now + this.#replica.settings.leaseMs);
  }

  #ask(fetch: Fetch): void {
    this.#replica.out.send(fetch.best.node, {
      kind: 'fetch',
      proposal: this.proposal,
      id: fetch.id,
      from: fetch.from,
    });
  }

  /** Continues the fetch once the local log matches up to `fetch.from` and no write is in flight. */
  #continue(fetch: Fetch): void {
    const { log, cutter } = this.#replica;
    this.#commit(fetch.from.lsn);
    if (fetch.from.lsn < fetch.best.end.lsn) return this.#ask(fetch);
    if (!samePosition(fetch.from, fetch.best.end))
      return this.#giveUp('the most recent log differs from its promise');
    if (log.tail.lsn === fetch.from.lsn) return this.#win();
    fetch.isWriting = true;
    cutter.begin({ to: fetch.from, flashback: false, decide: () => {}, done: () => {} });
  }

  #commit(upTo: Lsn): void {
    let committed = 0;
    for (const answer of this.#answers.values())
      committed = Math.max(committed, this.#counted(answer, answer.committed)?.lsn ?? 0);
    this.#replica.log.commit(lsn(Math.min(committed, upTo)));
  }

  onFetched(from: NodeId, message: PalfMessageOf<'fetched'>): void {
    const fetch = this.#fetch;
    const { log, cutter } = this.#replica;
    const isAnswer = fetch !== undefined && fetch.best.node === from && fetch.id === message.id;
    if (this.#isOver || !isAnswer || fetch.isWriting || !samePosition(message.prev, fetch.from)) return;
    const groups = message.groups.filter(group => group.end.lsn <= fetch.best.end.lsn);
    const last = groups.at(-1);
    if (
      last === undefined ||
      log.firstMisplaced(groups) !== undefined ||
      log.firstOutOfEra(groups) !== undefined
    )
      return;
    const fit = log.fit(fetch.from, groups);
    if (fit.kind === 'unknown') return this.#giveUp('the local log changed');
    this.#progress();
    if (fit.kind === 'parts') {
      if (fit.at.lsn < log.committed.lsn) return this.#giveUp('two different logs were committed');
      fetch.from = fit.at;
      fetch.isWriting = true;
      cutter.begin({ to: fit.at, flashback: false, decide: () => {}, done: () => {} });
      return;
    }
    fetch.from = last.end;
    if (fit.groups.length === 0) return this.#continue(fetch);
    fetch.isWriting = true;
    log.receive(fit.groups);
    this.#replica.askFlush();
  }

  onUnfetched(from: NodeId, message: PalfMessageOf<'unfetched'>): void {
    const fetch = this.#fetch;
    const isAnswer = fetch !== undefined && fetch.best.node === from && fetch.id === message.id;
    if (this.#isOver || !isAnswer || fetch.isWriting) return;
    const { log, out } = this.#replica;
    if (message.why !== 'gone' && fetch.from.lsn > log.committed.lsn) {
      fetch.from = log.committed;
      return this.#ask(fetch);
    }
    if (message.why === 'gone' && message.base.lsn > log.committed.lsn)
      out.push({ kind: 'rebuildFrom', peer: from, base: message.base });
    // A failed read is retried each tick until the deadline. Otherwise the replica that has the log may lead.
    if (message.why !== 'failed')
      this.#giveUp('the most recent log could not be fetched', this.#replica.settings.leaseMs);
  }

  #win(): void {
    this.#isOver = true;
    this.#host.lead({
      proposal: this.proposal,
      opening: this.opening,
      promises: this.#answers,
      grantedAt: this.#grantedAt,
    });
  }

  #giveUp(why: string, retryMs = this.#replica.settings.canvassMs * (1 + this.#replica.rank)): void {
    this.#host.giveUp(why, retryMs);
  }
}
