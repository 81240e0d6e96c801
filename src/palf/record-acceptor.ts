/**
 * Accepts a leader's config record in one durable step, which means "this record, and this leader's log from
 * its start on".
 *
 * A record is accepted only when the flushed log matches the leader's up to the leader's start and the
 * record's barrier. Later log that did not come from this leader is abandoned, and is truncated in the same
 * step. So `accepted` means that the replica holds everything committed before this leader, and nothing that
 * is not in the leader's log. Nothing is acknowledged to a leader before that, because a replica that
 * restarts in between could not tell the leader's log from abandoned log. A removed replica is in no quorum,
 * and accepts the record as it is.
 *
 * A record may list flashbacks that this replica has not applied; the log is truncated at the lowest of them.
 * If the leader started at or before that point, the truncation happens in the step that accepts the record:
 * until then another leader may still undo the flashback, and this replica may hold the last copy of the
 * truncated log. If the leader's log continues past that point, it was extended after the flashback, which
 * happens only once a quorum has accepted it. Then the truncation happens first, on its own, and the later
 * log is pushed as usual (M3).
 *
 * Maintains C1, C3, C5, M2, and L7 except for flashbacks.
 */
import type { ConfigVersion, LogPosition } from '../base/log-access.ts';
import { type Lsn, type MonoMs, monoMs, type NodeId, type ProposalId } from '../base/scalars.ts';
import { type ConfigRecord, compareVersions, haveSameVoters, replicasOf } from '../codec/config-record.ts';
import type { PalfMessageOf } from '../codec/palf-message.ts';
import { lastCutVersion, missedCut, overrunCut } from './flashback-cuts.ts';
import type { Receiver } from './receiver.ts';
import type { Replica } from './replica.ts';

export class RecordAcceptor {
  readonly #replica: Replica;
  readonly #receiver: Receiver;
  #doubtful: { readonly proposal: ProposalId; readonly until: MonoMs } | undefined;

  constructor(replica: Replica, receiver: Receiver) {
    this.#replica = replica;
    this.#receiver = receiver;
  }

  onConfig(from: NodeId, message: PalfMessageOf<'config'>): void {
    const { meta, cutter, isClosing, self } = this.#replica;
    if (cutter.isBusy || isClosing || meta.wanted.impaired === 'rebuilding') return;
    const { record, proposal } = message;
    const order = compareVersions(record.version, meta.wanted.config.version);
    if (order < 0) return;
    const takesPart = replicasOf(record).includes(self);
    if (order === 0 && (meta.wanted.accepted >= proposal || !takesPart)) return this.#confirm(from, message);
    const cut = this.#dueCut(record) ?? this.#cutAgain(message);
    if (cut === 'unknown' || (cut !== null && meta.wanted.checkpointLsn > cut.lsn))
      return this.#rebuild(from, message);
    if (cut === null) this.#receiver.madeCuts();
    if (!takesPart) return this.#takeOutside(from, message, cut);
    const needed = Math.max(message.start.lsn, message.barrier);
    if (cut !== null && needed > cut.lsn) return this.#cutAlone(message, cut);
    return this.#take(from, message, cut);
  }

  /**
   * True if this replica may accept a record that an arbiter passes on. It is accepted either as if its
   * leader had sent it, since a late message by another path makes no difference, or for its contents alone.
   */
  mayTakeRecord(from: NodeId, message: PalfMessageOf<'record'>): boolean {
    const { record } = message;
    const { meta, cutter, isClosing, self } = this.#replica;
    if (cutter.isBusy || isClosing || meta.wanted.impaired !== null || record.arbiter !== from) return false;
    if (compareVersions(record.version, meta.wanted.config.version) <= 0) return false;
    // Only the leader itself can make a replica apply a flashback.
    if (!record.members.includes(self) || missedCut(record, meta.wanted.cutApplied) !== null) return false;
    // Only a leader can determine the origin of log after a truncation point that both records list.
    const { config, log } = this.#replica;
    const hasSameCut = compareVersions(lastCutVersion(record), lastCutVersion(config)) === 0;
    if (hasSameCut && overrunCut(config, log.committed) !== null) return false;
    return this.#holdsBasis(message) || this.#missesNothing(message);
  }

  /**
   * Accepts the record without acknowledging it, so the record's leader gains nothing, even if a higher
   * proposal was promised meanwhile. Log after that leader's start that did not come from it is truncated as
   * usual: candidates rely on the holder of a leader's record having a prefix of its log. Without that prefix
   * only the record is accepted, and `accepted` does not change.
   */
  takeRecord(message: PalfMessageOf<'record'>): void {
    const { log, meta } = this.#replica;
    const { record, start } = message;
    const { proposalId: proposal } = record.version;
    const isNewLeader = meta.wanted.accepted < proposal && this.#holdsBasis(message);
    const decide = () => {
      meta.change({
        config: record,
        ...(isNewLeader ? { accepted: proposal } : {}),
        ...this.#cutsOf(record),
      });
      this.#trace(record);
    };
    const keep = start.lsn > log.committed.lsn ? start : log.committed;
    if (isNewLeader && log.tail.lsn > keep.lsn) this.#begin(keep, false, decide);
    else decide();
  }

  /**
   * True if any committed log that is missing here is in every quorum, although this replica lacks the log
   * that the record's leader started with. Any part of that which no other replica holds is abandoned like
   * any other tail.
   *
   * All records agreed from `since` to this one have the same members, the arbiter accepted them, and the
   * local record is not older, so it was accepted with everything that earlier members committed. A majority
   * of these members has everything committed since, and every vote without that leader includes one of them;
   * it counts by its `accepted`, which does not change. (With two members the arbiter may have missed records
   * in between: nothing commits without both, and the arbiter accepts whatever is agreed without this
   * replica.) The barrier is still required (C3): a record that has one was made after a majority accepted
   * its leader's first record, and one of them can accept it.
   *
   * This does not hold across a change of access mode, which fixes where the log ends or cancels a flashback,
   * and which half of the members may have agreed with the arbiter.
   */
  #missesNothing({ record, barrier, since }: PalfMessageOf<'record'>): boolean {
    const { config } = this.#replica;
    const isSame =
      haveSameVoters(record, config) &&
      record.modeVersion === config.modeVersion &&
      compareVersions(since, config.version) <= 0;
    return isSame && barrier <= this.#sharedWith(record.version.proposalId);
  }

  /** True if the durable log matches that of the proposal's leader up to its start and the barrier. */
  #holdsBasis({ record, start, barrier }: PalfMessageOf<'record'>): boolean {
    const { log } = this.#replica;
    const needed = Math.max(start.lsn, barrier);
    if (needed <= this.#sharedWith(record.version.proposalId)) return true;
    return start.lsn === needed && needed <= log.flushed.lsn && log.holds(start) === true;
  }

  /** How far the durable log matches that of the proposal's leader, judging by local state alone. */
  #sharedWith(proposal: ProposalId): Lsn {
    const { log, meta } = this.#replica;
    return meta.durable.accepted === proposal ? log.flushed.lsn : log.committed.lsn;
  }

  /** Returns where the record's flashbacks truncate this log, if it may contain log that they removed. */
  #dueCut(record: ConfigRecord): LogPosition | 'unknown' | null {
    const { meta, log } = this.#replica;
    // A log that matches the leader's to its end, such as a copy of it, already reflects the flashbacks.
    return this.#receiver.compared >= log.tail.lsn ? null : missedCut(record, meta.wanted.cutApplied);
  }

  /** Returns the leader's start if this log was truncated there too, but then got another leader's log. */
  #cutAgain({ record, start }: PalfMessageOf<'config'>): LogPosition | null {
    const cut = overrunCut(record, this.#replica.log.tail);
    // Log from this leader may have overtaken its record, and then belongs to a later mode.
    return cut?.lsn === start.lsn && this.#receiver.compared <= cut.lsn ? cut : null;
  }

  #cutsOf(record: ConfigRecord): { readonly cutApplied: ConfigVersion } {
    const { cutApplied } = this.#replica.meta.wanted;
    const last = lastCutVersion(record);
    return { cutApplied: compareVersions(last, cutApplied) > 0 ? last : cutApplied };
  }

  #confirm(from: NodeId, { proposal, record }: PalfMessageOf<'config'>): void {
    this.#replica.meta.thenSend(from, {
      kind: 'config-ack',
      proposal,
      version: record.version,
      ...this.#replica.health,
    });
  }

  #take(from: NodeId, message: PalfMessageOf<'config'>, cut: LogPosition | null): void {
    const { log, meta } = this.#replica;
    const { start, barrier, record, proposal } = message;
    // Every leader has all committed log, so it cannot diverge here. If it does, the record is refused.
    const holdsStart = log.holds(start);
    const isShared = holdsStart === true || (start.lsn <= this.#receiver.matched && holdsStart !== false);
    if (isShared) this.#receiver.matchUpTo(start.lsn);
    if (!isShared || Math.min(log.flushed.lsn, this.#receiver.matched) < Math.max(start.lsn, barrier))
      return this.#receiver.mismatch(from);
    const isNewLeader = meta.wanted.accepted < proposal;
    if (isNewLeader && cut === null && this.#receiver.isOverrun) return this.#receiver.mismatch(from);
    const decide = () => {
      meta.change({
        config: record,
        accepted: proposal,
        ...this.#cutsOf(record),
        // The lost log was acknowledged to earlier leaders, so its committed part precedes this one's start.
        ...(isNewLeader && meta.wanted.impaired === 'damaged' ? { impaired: null } : {}),
      });
      this.#confirm(from, message);
      this.#receiver.acknowledge();
      this.#trace(record);
    };
    const keep = this.#keep(cut, isNewLeader);
    if (keep === undefined) decide();
    else this.#begin(keep, cut !== null, decide);
  }

  /** Returns where to truncate the log when this leader's record is accepted, or undefined. */
  #keep(cut: LogPosition | null, isNewLeader: boolean): LogPosition | undefined {
    const { log } = this.#replica;
    // When a new leader is accepted, log that does not match its own is abandoned.
    const limit = isNewLeader ? this.#receiver.matched : log.tail.lsn;
    if (cut !== null && cut.lsn <= limit) return log.tail.lsn > cut.lsn ? this.#cutPosition(cut) : undefined;
    return log.tail.lsn > limit ? log.floor(limit) : undefined;
  }

  /** Returns a local group boundary that leaves no log after `cut`. */
  #cutPosition(cut: LogPosition): LogPosition {
    const { log } = this.#replica;
    // All replicas share the committed log up to the lowest missed truncation point, so that is a local
    // boundary too.
    if (log.committed.lsn >= cut.lsn) return cut;
    return log.floor(cut.lsn) ?? log.committed;
  }

  #cutAlone({ record }: PalfMessageOf<'config'>, cut: LogPosition): void {
    const { log, meta } = this.#replica;
    const decide = () => meta.change(this.#cutsOf(record));
    if (log.tail.lsn > cut.lsn) return this.#begin(this.#cutPosition(cut), true, decide);
    decide();
    this.#receiver.tellEnd();
  }

  #takeOutside(from: NodeId, message: PalfMessageOf<'config'>, cut: LogPosition | null): void {
    const { log, meta } = this.#replica;
    const { record } = message;
    const decide = () => {
      meta.change({ config: record, ...this.#cutsOf(record) });
      this.#confirm(from, message);
      this.#trace(record);
    };
    if (cut === null || log.tail.lsn <= cut.lsn) decide();
    else this.#begin(this.#cutPosition(cut), true, decide);
  }

  #begin(to: LogPosition, flashback: boolean, decide: () => void): void {
    this.#receiver.cutTo(to.lsn);
    this.#replica.cutter.begin({ to, flashback, decide, done: () => this.#receiver.tellEnd() });
  }

  #trace(record: ConfigRecord): void {
    this.#replica.out.trace({
      event: 'config',
      proposalId: record.version.proposalId,
      sequence: record.version.sequence,
      members: record.members.join(' '),
    });
  }

  /**
   * Handles a flashback that cannot be applied: the database contains truncated log, the point is unknown, or
   * this is a later copy. The leader is sent the local end, and has one lease to match it before a rebuild
   * starts.
   */
  #rebuild(from: NodeId, { proposal, record, start }: PalfMessageOf<'config'>): void {
    const { now, settings, out } = this.#replica;
    const base = record.cuts.at(-1)?.at ?? start;
    if (this.#doubtful?.proposal !== proposal)
      this.#doubtful = { proposal, until: monoMs(now + settings.leaseMs) };
    if (now < this.#doubtful.until) return this.#receiver.mismatch(from);
    this.#doubtful = { proposal, until: monoMs(now + settings.leaseMs) };
    out.push({ kind: 'rebuildFrom', peer: from, base });
  }
}
