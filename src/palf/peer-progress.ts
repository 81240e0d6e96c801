/**
 * A leader's view of one other replica: its log position, what is in flight to it, and its last response. It
 * makes no decisions; `leadership` reads it to compute quorums.
 */
import type { ConfigVersion, LogPosition } from '../base/log-access.ts';
import { type Lsn, lsn, type MonoMs, monoMs, type NodeId } from '../base/scalars.ts';
import { compareVersions, noVersion } from '../codec/config-record.ts';
import type { LogHealth, PalfMessageOf } from '../codec/palf-message.ts';
import type { PeerRest } from './inputs.ts';
import { pushBytesInFlightMax, pushGroupsMax } from './limits.ts';

export class PeerProgress {
  readonly node: NodeId;
  /** The replica has the leader's log durably up to this LSN. */
  flushed: Lsn = lsn(0);
  /**
   * It has received the leader's log up to this LSN. The part that is not durable may be lost, so no quorum
   * uses this.
   */
  received: Lsn = lsn(0);
  /** It has accepted a record of this leader as a member, so its log contains the leader's start. */
  hasAccepted = false;
  /** The newest record of this leader that it has accepted. */
  version: ConfigVersion = noVersion;
  /** The end of the log sent to it. Undefined until the match point is known. */
  next: LogPosition | undefined;
  /** Set while a read verifies the follower's claimed end. If this log lacks it, the search resumes here. */
  fallback: LogPosition | undefined;
  /** Its last reported committed end. */
  committed: LogPosition | undefined;
  /** The read of the leader's log that is in progress for it, or 0. */
  readId = 0;
  /** The send time of the newest lease request that it granted. */
  grantedAt: MonoMs | undefined;
  /** What it granted then beyond the ordinary lease. */
  stretchMs = 0;
  answeredAt: MonoMs = monoMs(0);
  /** When a record was last sent to it. */
  recordSentAt: MonoMs = monoMs(0);
  /** When it last made progress. */
  progressAt: MonoMs;
  priority = Number.MAX_SAFE_INTEGER;
  isHealthy = false;
  /** Its database holds everything below this LSN. The value is unknown before its first response. */
  checkpoint: Lsn = lsn(Number.MAX_SAFE_INTEGER);
  isImpaired = false;
  /** The number of consecutive responses that showed it to be a better leader. */
  fitterCount = 0;
  /** See `QuietLeader`. */
  rest: PeerRest | 'offered' = 'awake';
  /** It gets no renewal before this time, because the answer to an offer is expected first. */
  renewsFrom: MonoMs = monoMs(0);
  #mendings = -1;
  #inFlight: { readonly end: LogPosition; readonly groups: number; readonly bytes: number }[] = [];
  #groupsInFlight = 0;
  #bytesInFlight = 0;

  constructor(node: NodeId, now: MonoMs) {
    this.node = node;
    this.progressAt = now;
  }

  get mendings(): number {
    return this.#mendings;
  }

  get needsRenewals(): boolean {
    return this.rest === 'awake' || this.rest === 'offered';
  }

  /** The end of the log in flight, or undefined if there is none. */
  get inFlightEnd(): LogPosition | undefined {
    return this.#inFlight.at(-1)?.end;
  }

  get mayPush(): boolean {
    return this.#groupsInFlight < pushGroupsMax && this.#bytesInFlight < pushBytesInFlightMax;
  }

  /**
   * Call for every response. Returns false, to ignore it, if it predates a loss of log. A new loss resets the
   * progress.
   */
  hear(health: LogHealth, now: MonoMs): boolean {
    if (health.mendings < this.#mendings) return false;
    if (health.mendings > this.#mendings && this.#mendings >= 0) this.#forgetLog();
    this.#mendings = health.mendings;
    this.isImpaired = health.impaired;
    this.checkpoint = health.checkpoint;
    this.answeredAt = now;
    return true;
  }

  /**
   * Notices a replica without a vote that was recreated, and so counts its losses from zero again. Call
   * before `hear`, with the response to a request sent at `sentAt`. If that is after the last response
   * arrived, a lower count cannot come from a delayed message.
   *
   * This is safe for the same reasons as removing the replica and adding it again: all that is known of its
   * log is discarded, it is in no quorum, and it accepts the record that promotes it only with the log up to
   * the barrier (C5). A voter's count never falls (`Replica.health`), so a voter that reports a lower one has
   * lost its promises too, and must stay ignored.
   */
  noticeRecreation({ mendings }: LogHealth, sentAt: MonoMs): void {
    if (mendings >= this.#mendings || sentAt <= this.answeredAt) return;
    this.#forgetLog();
    this.#mendings = mendings;
  }

  /**
   * Notices a replica without a vote that was recreated with the same count of losses. It acknowledges none
   * of the log that it receives until it has this leader's record again. A delayed ack costs only a resent
   * record, since it is in no quorum.
   */
  noticeMissingRecord({ flushed, received }: PalfMessageOf<'ack'>): void {
    if (flushed === 0 && received > 0) this.#forgetAcks();
  }

  #forgetAcks(): void {
    this.flushed = lsn(0);
    this.received = lsn(0);
    this.hasAccepted = false;
    this.version = noVersion;
  }

  #forgetLog(): void {
    this.#forgetAcks();
    this.forgetSent();
    this.next = undefined;
  }

  sent(end: LogPosition, groups: number, bytes: number): void {
    this.next = end;
    if (groups === 0) return;
    this.#inFlight.push({ end, groups, bytes });
    this.#groupsInFlight += groups;
    this.#bytesInFlight += bytes;
  }

  /** Records that the replica's log is durable up to `flushed`, and received up to `received`. */
  acknowledge(flushed: Lsn, received: Lsn, now: MonoMs): void {
    if (flushed > this.flushed) {
      this.flushed = flushed;
      this.progressAt = now;
    }
    this.received = lsn(Math.max(this.received, received, flushed));
    let done = 0;
    for (const push of this.#inFlight) {
      if (push.end.lsn > this.received) break;
      done += 1;
      this.#groupsInFlight -= push.groups;
      this.#bytesInFlight -= push.bytes;
    }
    if (done > 0) this.#inFlight.splice(0, done);
  }

  /** Treats the log in flight as never sent. */
  forgetSent(): void {
    this.#inFlight = [];
    this.#groupsInFlight = 0;
    this.#bytesInFlight = 0;
    this.readId = 0;
  }

  /** Stops counting its log until it accepts a record as a member again. */
  degrade(): void {
    this.hasAccepted = false;
  }

  took(version: ConfigVersion, asMember: boolean): void {
    if (compareVersions(version, this.version) > 0) this.version = version;
    if (asMember) this.hasAccepted = true;
  }

  hasGrantedSince(time: number): boolean {
    return this.grantedAt !== undefined && this.grantedAt >= time;
  }
}
