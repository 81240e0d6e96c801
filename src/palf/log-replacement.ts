/**
 * Replaces a follower's log with a copy from another replica (rebuild). First the replacement is durably
 * recorded, then the driver removes the old files and copies, and then the log starts where the copy does.
 *
 * Must never let the replica vote based on log that it no longer has: unless the copy reaches as far as its
 * old log ever did, it stays impaired until a leader has brought it up to date. The old end is stored with
 * the mark. It remains a bound on everything acknowledged here across restarts, because nothing is
 * acknowledged until the mark is durably cleared (`receiver`).
 */
import { assert } from '../base/assert.ts';
import type { NodeId } from '../base/scalars.ts';
import { compareVersions } from '../codec/config-record.ts';
import type { PalfMessageOf } from '../codec/palf-message.ts';
import type { PalfInput, Token } from './inputs.ts';
import type { Receiver } from './receiver.ts';
import type { Replica } from './replica.ts';

export class LogReplacement {
  readonly #replica: Replica;
  readonly #receiver: Receiver;
  #beginning: Token | undefined;

  constructor(replica: Replica, receiver: Receiver) {
    this.#replica = replica;
    this.#receiver = receiver;
  }

  get isBeginning(): boolean {
    return this.#beginning !== undefined;
  }

  /** The replica must be a follower. The reply is sent when none of the old log can come back. */
  begin(token: Token): void {
    assert(this.#beginning === undefined, 'one replacement begins at a time');
    const { meta, log, cutter } = this.#replica;
    this.#beginning = token;
    cutter.cancelWaiting();
    log.dropUnsubmitted();
    // A restart would finish a cut that is durably decided, so the vote depends on no log beyond it.
    const end = meta.durable.truncateTo ?? log.tail;
    if (meta.wanted.impaired === null) meta.change({ replacedEnd: end.lsn });
    if (meta.wanted.impaired !== 'rebuilding')
      meta.change({ impaired: 'rebuilding', mendings: meta.wanted.mendings + 1 });
  }

  /**
   * Resumes a rebuild that a restart interrupted when there is no leader to request it: the election may need
   * this vote. The source does not affect safety, since a copy holds only committed log and `finish` decides
   * whether it restores the vote. A member is skipped if it may have missed a flashback known here, or if its
   * copy could not make this vote count for it.
   */
  onCanvass(from: NodeId, { standing }: PalfMessageOf<'canvass'>): void {
    const { meta, log, lease, now } = this.#replica;
    const { impaired, accepted, replacedEnd = Infinity, config, cutApplied } = meta.wanted;
    if (impaired !== 'rebuilding' || lease.isHeld(now)) return;
    const isCurrent = [config.version, cutApplied].every(own => compareVersions(standing.version, own) >= 0);
    const isAhead = standing.accepted > accepted || standing.end >= replacedEnd;
    if (isCurrent && isAhead) this.#receiver.askForCopy(from, log.committed);
  }

  /** Drops a write of replaced log that found no space. None of it is on disk or was acknowledged. */
  giveUpWrite(ioId: number): void {
    const { meta, log } = this.#replica;
    assert(meta.durable.impaired === 'rebuilding', 'only log that is being replaced is given up');
    log.giveUpFlush(ioId);
    this.#receiver.cutTo(log.tail.lsn);
  }

  finish(input: Extract<PalfInput, { kind: 'finishRebuild' }>): void {
    const { meta, out, log, isLogQuiet } = this.#replica;
    const { token, base, checkpointLsn, history } = input;
    if (meta.durable.impaired !== 'rebuilding' || !isLogQuiet || this.isBeginning)
      return out.refuse(token, { why: 'busy' });
    assert(base.lsn <= checkpointLsn, 'the base is not behind the checkpoint');
    log.restart(base, history);
    this.#receiver.restart();
    // A copy is committed log. If it reaches this replica's old end, it contains everything that was
    // acknowledged here and committed. Otherwise the replica votes again once a leader has repaired it.
    const { replacedEnd } = meta.wanted;
    const isWhole = replacedEnd !== undefined && base.lsn >= replacedEnd;
    meta.change({ base, checkpointLsn, impaired: isWhole ? null : 'damaged', replacedEnd: undefined });
    meta.thenReply(token, { kind: 'rebuild-finished', base });
  }

  /** Call at the end of each step. */
  advance(): void {
    const { meta, out, isLogQuiet } = this.#replica;
    if (this.#beginning === undefined || !isLogQuiet || meta.durable.impaired !== 'rebuilding') return;
    out.reply(this.#beginning, { kind: 'rebuild-begun' });
    this.#beginning = undefined;
  }
}
