/**
 * The follower's side of log replication: accepts matching groups, truncates conflicting log, and
 * acknowledges its position.
 *
 * Only log that has been matched against this leader's may be acknowledged. The leader has all committed log,
 * so the local committed prefix matches too, unless a flashback is pending here; that log is never
 * acknowledged without comparison. A suffix that diverges from the leader's log was abandoned by a majority,
 * and is durably truncated before anything written in its place is acknowledged. Truncation never goes below
 * the committed end (L7): logs that diverge there mean a flashback, and the record that describes it is
 * accepted first (`record-acceptor`).
 *
 * An ack is sent by the write that makes it true, and its proposal is durable before that write begins (L8,
 * E5). Duplicates are acknowledged again. Groups that arrive early are answered with the end of the local
 * log.
 */
import type { LogPosition } from '../base/log-access.ts';
import {
  type Lsn,
  lsn,
  type MonoMs,
  monoMs,
  type NodeId,
  type ProposalId,
  proposalId,
} from '../base/scalars.ts';
import { samePosition } from '../codec/clog.ts';
import type { PalfMessage, PalfMessageOf } from '../codec/palf-message.ts';
import type { PalfSend } from './effects.ts';
import { windowBytesMax, windowGroupsMax } from './limits.ts';
import type { Replica } from './replica.ts';

export class Receiver {
  readonly #replica: Replica;
  /** The proposal of the leader that `matched` refers to. */
  #proposal: ProposalId = proposalId(0);
  #from: NodeId | null = null;
  #matched: Lsn = lsn(0);
  /** The LSN last acknowledged to the leader. */
  #promised: Lsn = lsn(0);
  /** The committed end that the leader has reported. */
  #told: Lsn = lsn(0);
  /** The LSN that a damaged replica must reach to count as repaired. */
  #mendAt: Lsn | undefined;
  /** The time of the leader's last push. */
  #pushedAt: MonoMs = monoMs(0);
  #mismatchAt: { readonly end: Lsn; readonly at: MonoMs } | undefined;
  #copyAskedUntil: MonoMs = monoMs(0);
  /** A record of this leader was seen, and none of its flashbacks is pending here. */
  #hasMadeCuts = false;

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  /** Call for every message from this proposal's leader. */
  follow(from: NodeId, proposal: ProposalId): void {
    this.#from = from;
    if (proposal === this.#proposal) return;
    const { meta, log, cutter } = this.#replica;
    this.#proposal = proposal;
    // The local log is a prefix of the accepted leader's log, except for a suffix that is being truncated
    // with its record.
    const end = Math.min(log.tail.lsn, cutter.endsAt?.lsn ?? log.tail.lsn);
    this.#matched = lsn(meta.wanted.accepted === proposal ? end : 0);
    this.#told = lsn(0);
    this.#promised = lsn(0);
    this.#mendAt = undefined;
    this.#mismatchAt = undefined;
    this.#copyAskedUntil = monoMs(0);
    this.#hasMadeCuts = false;
  }

  /** How far the log matches the leader's, provided that no flashback is pending here. */
  get matched(): Lsn {
    return lsn(Math.max(this.#matched, this.#replica.log.committed.lsn));
  }

  /** How far the log was compared with the leader's, or received from it. */
  get compared(): Lsn {
    return this.#matched;
  }

  /**
   * True if log after the record's truncation point counts as committed here, but was not matched with this
   * leader's.
   */
  get isOverrun(): boolean {
    const { log, sureCommitted } = this.#replica;
    return Math.max(sureCommitted.lsn, this.#matched) < log.committed.lsn;
  }

  /** Records that the leader's messages prove a match up to `at`. */
  matchUpTo(at: Lsn): void {
    this.#matched = lsn(Math.max(this.#matched, at));
  }

  /** Records that the leader's record has no flashback that is pending here. */
  madeCuts(): void {
    this.#hasMadeCuts = true;
  }

  /** Call before the log is truncated to `at`. */
  cutTo(at: Lsn): void {
    this.#matched = lsn(Math.min(this.#matched, at));
    this.#told = lsn(Math.min(this.#told, at));
  }

  get #takesLog(): boolean {
    const { cutter, isClosing } = this.#replica;
    return !cutter.isBusy && !isClosing;
  }

  onPush(from: NodeId, message: PalfMessageOf<'push'>): void {
    const { log, cutter, meta, now } = this.#replica;
    // A rebuild is always completed, even across restarts. A leader whose log ends before the local committed
    // end flashed back.
    if (meta.wanted.impaired === 'rebuilding')
      return this.askForCopy(from, message.prev.lsn < log.committed.lsn ? message.prev : log.committed);
    if (!this.#takesLog) return;
    this.#pushedAt = now;
    const { prev, groups } = message;
    const misplaced = log.firstMisplaced(groups)?.start.lsn ?? log.firstOutOfEra(groups);
    if (misplaced !== undefined) return this.#foreign(from, 'groups at an unexpected position', misplaced);
    const fit = log.fit(prev, groups);
    switch (fit.kind) {
      case 'unknown':
        return this.mismatch(from);
      case 'parts': {
        if (fit.at.lsn < this.matched) {
          if (fit.at.lsn < log.committed.lsn) return this.mismatch(from);
          return this.#foreign(from, 'two different logs from one leader', fit.at.lsn);
        }
        this.matchUpTo(fit.at.lsn);
        cutter.begin({ to: fit.at, flashback: false, decide: () => {}, done: () => this.tellEnd() });
        return;
      }
      case 'continues': {
        const bytes = fit.groups.reduce((sum, group) => sum + group.bytes.length, 0);
        // Only unflushed log is limited. Uncommitted log is whatever the leader accepted, in one raw write or
        // many.
        const isFull = log.pendingBytes + bytes > windowBytesMax || log.pendingGroups > 2 * windowGroupsMax;
        // The leader sends it again.
        if (isFull && bytes > 0) return;
        log.receive(fit.groups);
        this.matchUpTo(fit.matched);
        this.commit(message.committed);
        if (fit.groups.length === 0) this.#ack();
        else this.#replica.askFlush();
      }
    }
  }

  /** Handles the leader's committed end. */
  commit(committed: Lsn): void {
    this.#told = lsn(Math.max(this.#told, committed));
    this.#replica.log.commit(lsn(Math.min(this.#told, this.matched)));
  }

  /**
   * Reports the local end if the leader sends no log but announces a committed end that this replica has not
   * matched.
   */
  onQuiet(from: NodeId, committed: Lsn): void {
    const { log, now, settings } = this.#replica;
    const isQuiet = now - this.#pushedAt >= settings.renewMs && this.#takesLog && !log.isFlushing;
    if (isQuiet && committed > log.committed.lsn) this.mismatch(from);
  }

  /** Call when a write of the log, or of the image that records its leader, has become durable. */
  flushed(): void {
    if (this.#from === null) return;
    this.commit(this.#told);
    this.#mend();
    if (this.#durableEnd(this.#replica.log.flushed.lsn) > this.#promised) this.#ack();
  }

  /** Returns the ack to send when the log is durable up to `end`. */
  promise(end: Lsn): readonly PalfSend[] {
    if (this.#from === null || this.#replica.isClosing || this.#isBasePending) return [];
    return [{ to: this.#from, message: this.#ackOf(this.#durableEnd(end)) }];
  }

  /** The base of a rebuilt log is durable only once the meta image is. `flushed` acknowledges it then. */
  get #isBasePending(): boolean {
    const { durable, wanted } = this.#replica.meta;
    return durable.impaired === 'rebuilding' && wanted.impaired !== 'rebuilding';
  }

  /** What may be acknowledged when the log is durable up to `end`. */
  #durableEnd(end: Lsn): Lsn {
    const isAccepted = this.#replica.meta.durable.accepted === this.#proposal;
    return lsn(isAccepted ? Math.min(end, this.#matched) : 0);
  }

  #ackOf(flushed: Lsn): PalfMessage {
    const { log, health } = this.#replica;
    this.#promised = flushed;
    return {
      kind: 'ack',
      proposal: this.#proposal,
      flushed,
      received: lsn(Math.min(log.tail.lsn, this.#matched)),
      ...health,
    };
  }

  #ack(): void {
    if (this.#isBasePending) return;
    const end = this.#durableEnd(this.#replica.log.flushed.lsn);
    if (this.#from !== null) this.#replica.answer(this.#from, this.#ackOf(end));
  }

  /** Acknowledges the durable log once the image that accepts this leader is durable. */
  acknowledge(): void {
    const { log, meta } = this.#replica;
    const end = lsn(Math.min(log.flushed.lsn, this.#matched));
    if (this.#from !== null) meta.thenSend(this.#from, this.#ackOf(end));
  }

  /** Reports the end of this log, once for each end, and again if the leader seems to have missed it. */
  mismatch(from: NodeId): void {
    const { log, now, settings, health } = this.#replica;
    const last = this.#mismatchAt;
    if (last?.end === log.tail.lsn && now - last.at < settings.renewMs / 4) return;
    this.#mismatchAt = { end: log.tail.lsn, at: now };
    this.#replica.answer(from, {
      kind: 'mismatch',
      proposal: this.#proposal,
      end: log.tail,
      committed: log.committed,
      ...health,
    });
  }

  /** Reports the end of this log at once, as after a truncation. */
  tellEnd(): void {
    this.#mismatchAt = undefined;
    if (this.#from !== null) this.mismatch(this.#from);
  }

  #foreign(from: NodeId, what: string, at: Lsn): void {
    this.#replica.out.trace({ event: 'foreign', from, what, lsn: at });
  }

  // --- lost log ---

  /** Handles the leader's statement that the log lost here reached at most `end`. */
  onMend(message: PalfMessageOf<'mend'>): void {
    if (message.mendings !== this.#replica.meta.wanted.mendings) return;
    this.#mendAt = lsn(Math.min(this.#mendAt ?? message.end, message.end));
    this.#mend();
  }

  /** Clears the damage mark once the log contains this leader's start and everything ever acknowledged. */
  #mend(): void {
    const { meta, log, out } = this.#replica;
    if (this.#mendAt === undefined || meta.wanted.impaired !== 'damaged') return;
    const isWhole =
      meta.durable.accepted === this.#proposal &&
      Math.min(log.flushed.lsn, this.#matched) >= this.#mendAt &&
      this.#from !== null;
    if (!isWhole) return;
    this.#mendAt = undefined;
    meta.change({ impaired: null });
    this.acknowledge();
    out.trace({ event: 'mended', lsn: log.flushed.lsn });
  }

  onRebuild(from: NodeId, message: PalfMessageOf<'rebuild'>): void {
    if (this.#replica.log.committed.lsn < message.base.lsn) this.askForCopy(from, message.base);
  }

  /**
   * Handles committed log that the leader lacks. If it lies after the local record's truncation point, it
   * came from a leader that never saw the flashback, and is truncated again. If no flashback explains it, or
   * the database contains it, only a rebuild can reconcile the two.
   */
  onParted(from: NodeId, { at, base }: PalfMessageOf<'parted'>): void {
    const { log, meta, cutter, sureCommitted: sure } = this.#replica;
    if (!this.#hasMadeCuts || !this.#takesLog || !samePosition(at, log.committed)) return;
    if (this.isOverrun && meta.wanted.checkpointLsn <= sure.lsn) {
      this.cutTo(sure.lsn);
      return cutter.begin({ to: sure, flashback: true, decide: () => {}, done: () => this.tellEnd() });
    }
    this.#foreign(from, 'the leader lacks log that is committed here', at.lsn);
    this.askForCopy(from, base);
  }

  /** Requests a rebuild, at most once a lease. */
  askForCopy(peer: NodeId, base: LogPosition): void {
    const { now, settings, out } = this.#replica;
    if (now < this.#copyAskedUntil) return;
    this.#copyAskedUntil = monoMs(now + settings.leaseMs);
    out.push({ kind: 'rebuildFrom', peer, base });
  }

  /** Forgets the leader, because this replica is now a candidate or its log restarts from a copy. */
  restart(): void {
    this.#proposal = proposalId(0);
    this.#from = null;
  }
}
