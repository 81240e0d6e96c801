/**
 * The protection rules of one primary leader in one epoch: when a reply may leave, when the standby gets a
 * lease, and which transition to store next. Pure. It acts only on the stored record, so the next leader
 * finds whatever this one did.
 *
 * A lease is the promise to acknowledge nothing that its holder lacks. Must never release an unconfirmed
 * reply while a lease may be outstanding (P1), or in maximum protection (P2).
 * docs/internals/automatic-failover.md has the argument.
 *
 * With automatic failover it also makes a promise that does not expire. Must never drop that before its
 * waiver is stored (X2). In maximum availability that promise replaces the lease (X12).
 */
import type { Lsn, MonoMs, RoleEpoch, Scn, WallMicros } from '../../base/scalars.ts';
import {
  armingLagMs,
  degradedIntervalsMax,
  ownStallMs,
  sitePollSlackMs,
  slowdownMsMax,
  standbyGraceMs,
} from '../limits.ts';
import type { PromiseTerms } from '../observer/lease-share.ts';
import type { RoleRow } from '../row.ts';
import {
  endDegrade,
  type FailoverPromise,
  isDegraded,
  isPrimaryAtRest,
  isSameStandby,
  isSynchronous,
  type OfferedPromise,
  pendingOf,
  type ProtectionLevel,
  type ProtectionRecord,
  protectionOf,
  restsOnPromise,
  type StandbyId,
  withoutPromise,
} from './record.ts';

export interface Position {
  readonly lsn: Lsn;
  readonly scn: Scn;
}

export interface ColdStandby {
  readonly site: string;
  readonly end: Position;
  readonly silentMs: number;
}

export interface LeaseGrant {
  readonly ms: number;
  /** Commits up to this LSN may have been acknowledged already. */
  readonly floorLsn: number;
}

/** What the standby of the record has reported to this leader. */
interface Progress {
  readonly acked: Position | null;
  readonly heardAt: number;
}

export class PrimaryCore {
  /** The driver keeps this up to date. */
  terms: PromiseTerms = null;
  #epoch: RoleEpoch;
  /** The version of the promise whose waiver is stored. */
  #waivedVersion: number | null = null;
  #record: ProtectionRecord;
  #isAtRest: boolean;
  #isMember: boolean;
  /** This leader stored the record, so a late write of an earlier leader cannot replace it. */
  #ownVersion: number | null = null;
  #progress: Progress;
  /** Since when this leader has seen no further log confirmed. Null until the standby has connected. */
  #stalledSince: MonoMs | null = null;
  #plannedAt: MonoMs;
  /** The log's end when replies began to wait for this standby. */
  #waitsSince: number;
  /** All replies up to this LSN were released. */
  #releasedLsn = 0;
  #leaseEnd: number;
  /** The serial numbers of the last reply to any standby, and of the last one with a lease. */
  #serial = 0;
  #grantSerial = 0;
  #isDegrading = false;
  #isStandbyLeaving = false;
  /** While protection is degraded, the standby's next target position and the time it began to keep up. */
  #trial: { readonly lsn: Lsn; readonly at: MonoMs; readonly since: MonoMs } | null = null;

  constructor(row: RoleRow, end: Position, now: MonoMs) {
    this.#record = protectionOf(row);
    this.#isAtRest = isPrimaryAtRest(row);
    this.#isMember = row.group !== undefined;
    this.#epoch = row.epoch;
    this.#progress = { acked: null, heardAt: now };
    this.#plannedAt = now;
    this.#waitsSince = end.lsn;
    // The previous leader may have renewed the lease a moment ago.
    this.#leaseEnd = now + (this.#record.lease?.ms ?? 0);
  }

  get record(): ProtectionRecord {
    return this.#record;
  }

  /** True if replies need not wait. */
  get isOpen(): boolean {
    return !this.#waits && this.#record.mode !== 'bounded-rpo' && this.#record.promise === undefined;
  }

  /** How long maximum availability waits for a standby that is idle, still connecting, or slow. */
  get graceMs(): number {
    const { timeoutMs } = this.#record;
    return this.#restsOnPromise ? Math.max(timeoutMs, standbyGraceMs) : timeoutMs;
  }

  /** The stored lease, or the lack of one, is what the setting calls for. */
  get isLeaseSettled(): boolean {
    const { lease, standby } = this.#record;
    return this.#wantsLease ? standby !== null && this.grantsTo(standby) : lease === null;
  }

  get level(): ProtectionLevel {
    const { mode, lease, promise } = this.#record;
    if (this.#isDegrading) return 'pre-maximum-performance';
    const isStricter = lease !== null || (promise?.maxLagMs ?? Number.POSITIVE_INFINITY) < this.#modeLagMs;
    if (!isSynchronous(mode)) return isStricter ? 'pre-maximum-performance' : mode;
    const hasAll = (this.#progress.acked?.lsn ?? -1) >= this.#waitsSince;
    return hasAll && !isDegraded(this.#record) ? mode : 'resynchronization';
  }

  /** Call when the role row has changed. */
  observe(row: RoleRow, end: Position, now: MonoMs): void {
    const before = this.#record;
    const waited = this.#waits;
    this.#record = protectionOf(row);
    this.#isAtRest = isPrimaryAtRest(row);
    this.#isMember = row.group !== undefined;
    this.#epoch = row.epoch;
    const isOtherStandby = !isSameStandby(before.standby, this.#record.standby);
    if (isOtherStandby) this.#progress = { acked: null, heardAt: now };
    else if (before.mode === 'maximum-performance') this.#progress = { ...this.#progress, heardAt: now };
    if (isOtherStandby) {
      this.#isStandbyLeaving = false;
      this.#stalledSince = null;
    }
    if (isOtherStandby || !waited) this.#waitsSince = end.lsn;
    if (this.#record.mode !== 'maximum-availability' || isDegraded(this.#record)) this.#isDegrading = false;
    if (!isDegraded(this.#record)) this.#trial = null;
  }

  /** The transition that `plan` returned is stored. */
  stored(record: ProtectionRecord): void {
    this.#ownVersion = record.version;
  }

  /** `standby` has the log up to `position` durably. */
  acked(standby: StandbyId, position: Position, now: MonoMs): void {
    if (!isSameStandby(standby, this.#record.standby)) return;
    const { acked } = this.#progress;
    if (this.#stalledSince === null || position.lsn > (acked?.lsn ?? -1)) this.#stalledSince = now;
    // While the log is idle, the SCN of one LSN grows: it is the closed SCN.
    const isOlder = acked !== null && (acked.lsn - position.lsn || acked.scn - position.scn) > 0;
    this.#progress = { acked: isOlder ? acked : position, heardAt: now };
  }

  /** Call for each poll. Maximum availability does not wait for a standby whose server is stopping. */
  polled(standby: StandbyId, isLeaving: boolean): void {
    if (isSameStandby(standby, this.#record.standby)) this.#isStandbyLeaving = isLeaving;
  }

  /**
   * Call first if the tenant was cold, with its log up to `end` at `site` too. That site has not asked for a
   * site poll for `silentMs`, which count towards its lease and the timeout; otherwise each wake during an
   * outage would wait for them.
   */
  woke({ site, end, silentMs }: ColdStandby, now: MonoMs): void {
    if (this.#record.standby?.site !== site) return;
    this.#progress = { acked: end, heardAt: now - Math.max(0, silentMs - sitePollSlackMs) };
    this.#leaseEnd -= silentMs;
  }

  /**
   * Records that the log had no entry after `position.lsn` up to `position.scn`. This confirms nothing, but a
   * standby at that LSN is not lagging.
   */
  closedAt(standby: StandbyId, position: Position): void {
    const { acked, heardAt } = this.#progress;
    if (
      isSameStandby(standby, this.#record.standby) &&
      acked?.lsn === position.lsn &&
      position.scn > acked.scn
    )
      this.#progress = { acked: position, heardAt };
  }

  /** Releases a reply that shows log up to `position` if it has waited long enough. Returns true if so. */
  release(position: Position, waitedMs: number): boolean {
    if (waitedMs < this.delayMs(position)) return false;
    this.#releasedLsn = Math.max(this.#releasedLsn, position.lsn);
    return true;
  }

  /** Returns the total delay of such a reply, which is infinite until the standby confirms more log. */
  delayMs(position: Position): number {
    if (this.isOpen || position.lsn <= this.#releasedLsn) return 0;
    const { lease, standby, promise } = this.#record;
    const { acked } = this.#progress;
    if (acked === null || (lease !== null && !isSameStandby(lease.standby, standby)))
      return Number.POSITIVE_INFINITY;
    if (promise !== undefined && !isSameStandby(promise.standby, standby)) return Number.POSITIVE_INFINITY;
    if (position.lsn <= acked.lsn) return 0;
    if (this.#waits) return Number.POSITIVE_INFINITY;
    const maxLagMs = Math.min(this.#modeLagMs, promise?.maxLagMs ?? Number.POSITIVE_INFINITY);
    // An SCN is the time of its commit. The delay grows over the second half of the bound.
    const share = (position.scn - acked.scn) / 1_000 / maxLagMs;
    return share > 1 ? Number.POSITIVE_INFINITY : Math.max(0, 2 * share - 1) * slowdownMsMax;
  }

  /**
   * `standby` received this leader's reply `serial`. If that followed the last grant, the standby has given
   * up its lease.
   */
  confirmed(standby: StandbyId, serial: number): void {
    if (isSameStandby(standby, this.#record.lease?.standby ?? null) && serial > this.#grantSerial)
      this.#leaseEnd = 0;
  }

  /** The next reply to a standby. `mayGrant` means that this leader holds its lease and knows no obstacle. */
  reply(
    standby: StandbyId,
    mayGrant: boolean,
    now: MonoMs,
  ): { readonly serial: number; readonly lease: LeaseGrant | null; readonly promise?: OfferedPromise } {
    this.#serial += 1;
    const serial = this.#serial;
    const offer = this.#offer(standby, mayGrant);
    if (!mayGrant || !this.grantsTo(standby)) return { serial, lease: null, ...offer };
    const ms = this.#record.timeoutMs;
    this.#grantSerial = serial;
    this.#leaseEnd = Math.max(this.#leaseEnd, now + ms);
    const floorLsn = Math.max(this.#waitsSince, this.#releasedLsn, this.#progress.acked?.lsn ?? 0);
    return { serial, lease: { ms, floorLsn }, ...offer };
  }

  /** The promise that must be waived before the next transition. */
  dueWaiver(): FailoverPromise | null {
    const { promise } = this.#record;
    return promise?.isEnding === true && this.#waivedVersion !== promise.version ? promise : null;
  }

  /** The observer or the standby's site has stored the waiver of that promise. */
  waived({ version }: FailoverPromise): void {
    this.#waivedVersion = version;
  }

  grantsTo(standby: StandbyId): boolean {
    const { version, standby: chosen } = this.#record;
    return this.#keepsLease && this.#ownVersion === version && isSameStandby(standby, chosen);
  }

  /** Returns the transition that raises the pending mode if `standby` just reported catching up (X6). */
  arming(standby: StandbyId, end: Position): ProtectionRecord | null {
    const record = this.#record;
    const goal = pendingOf(record);
    const { acked } = this.#progress;
    if (goal === undefined || acked === null || !this.#isAtRest || !isSameStandby(standby, record.standby))
      return null;
    if (acked.lsn < end.lsn && end.scn - acked.scn > armingLagMs * 1_000) return null;
    return isDegraded(record) || this.#isDegrading || this.#isStandbyLeaving
      ? null
      : { ...record, ...goal, pending: undefined, epoch: this.#epoch, version: record.version + 1 };
  }

  /** The transition to store, if one is due. `waitedMs`: how long the oldest waiting reply has waited. */
  plan(end: Position, waitedMs: number, now: MonoMs, wall: WallMicros): ProtectionRecord | null {
    const record = this.#record;
    const { mode, standby, timeoutMs, lease, promise } = record;
    const next = { ...record, version: record.version + 1 };
    // After a stall of this server, the standby's confirmations may still be waiting to be read.
    const wasStalled = Math.min(waitedMs, now - this.#plannedAt) > ownStallMs;
    if (wasStalled && this.#stalledSince !== null) this.#stalledSince = now;
    this.#plannedAt = now;
    if (mode === 'maximum-availability' && this.#isAtRest) {
      if (this.#isStandbyLeaving && isDegraded(record)) return null;
      if (isDegraded(record))
        return this.#keepsUp(end, now) ? { ...next, degraded: endDegrade(record, wall) } : null;
      // This decision is final, because the record may be stored even if its write seems to fail.
      const isLate = Math.max(waitedMs, now - this.#progress.heardAt) >= this.graceMs;
      if (isLate || this.#isStandbyLeaving || this.stallLeftMs(waitedMs, now) <= 0) this.#isDegrading = true;
    }
    const isLeaseOver = lease === null || now >= this.#leaseEnd;
    // During a role change, a record with a lease cannot be stored, so the lease ends first.
    if (promise !== undefined && this.#endsPromise && (this.#isAtRest || lease === null)) {
      if (promise.isEnding !== true) return { ...next, promise: { ...promise, isEnding: true } };
      if (this.#waivedVersion !== promise.version) return null;
      if (!this.#isDegrading || !isLeaseOver || !this.#isAtRest) return withoutPromise(next);
    }
    if (this.#isDegrading) {
      const degraded = [...record.degraded, { from: wall, to: null }].slice(-degradedIntervalsMax);
      return isLeaseOver ? { ...withoutPromise(next), lease: null, degraded } : null;
    }
    if (lease !== null && !this.#keepsLease) {
      if (!isLeaseOver) return null;
      this.#ownVersion = null;
      return { ...next, lease: null };
    }
    const wanted = promise === undefined && this.#isAtRest ? this.#wantedPromise : null;
    const promised = wanted && { promise: { ...wanted, epoch: this.#epoch, version: next.version } };
    if (!this.#wantsLease || standby === null || this.grantsTo(standby))
      return promised && { ...next, ...promised };
    return { ...next, ...promised, lease: { standby, ms: timeoutMs } };
  }

  /** The time until a standby that confirms nothing further is given up, if that can precede `graceMs`. */
  stallLeftMs(waitedMs: number, now: MonoMs): number {
    if (!this.#restsOnPromise || this.#stalledSince === null) return Number.POSITIVE_INFINITY;
    return this.#record.timeoutMs - Math.min(waitedMs, now - this.#stalledSince);
  }

  /** The stored promise is the one that the setting and the enrolment call for. */
  get isPromiseSettled(): boolean {
    return this.#record.promise === undefined ? this.#wantedPromise === null : !this.#endsPromise;
  }

  #offer(standby: StandbyId, mayGrant: boolean): { readonly promise?: OfferedPromise } {
    const { promise } = this.#record;
    if (promise === undefined || !isSameStandby(standby, promise.standby)) return {};
    const knowsFloor = mayGrant && isSameStandby(standby, this.#record.standby);
    const floorLsn = knowsFloor ? Math.max(this.#waitsSince, this.#progress.acked?.lsn ?? 0) : null;
    const confirmedLsn = knowsFloor ? this.#progress.acked?.lsn : undefined;
    return { promise: { ...promise, floorLsn, confirmedLsn } };
  }

  get #modeLagMs(): number {
    const { mode, maxLagMs } = this.#record;
    return isSynchronous(mode) ? 0 : (maxLagMs ?? Number.POSITIVE_INFINITY);
  }

  get #wantedPromise(): Omit<FailoverPromise, 'epoch' | 'version'> | null {
    const { standby, promise } = this.#record;
    const maxLagMs = this.#modeLagMs;
    // Until the root service responds, a stored promise is assumed to belong to the current enrolment.
    const terms =
      this.terms === 'unknown' ? promise && { ...promise, peer: promise.standby.site } : this.terms;
    if (!terms || standby?.site !== terms.peer || !Number.isFinite(maxLagMs)) return null;
    return isDegraded(this.#record) || this.#isDegrading
      ? null
      : { enrolment: terms.enrolment, standby, maxLagMs };
  }

  get #endsPromise(): boolean {
    const { promise } = this.#record;
    if (promise === undefined) return false;
    const wanted = this.#wantedPromise;
    const isWanted = wanted?.enrolment === promise.enrolment && wanted.maxLagMs === promise.maxLagMs;
    return !isWanted || !isSameStandby(wanted.standby, promise.standby) || promise.isEnding === true;
  }

  /** Replies wait for the standby's confirmation. */
  get #waits(): boolean {
    const record = this.#record;
    return (
      record.lease !== null ||
      record.promise?.maxLagMs === 0 ||
      (isSynchronous(record.mode) && !isDegraded(record))
    );
  }

  get #wantsLease(): boolean {
    const record = this.#record;
    if (!this.#isAtRest || this.#restsOnPromise) return false;
    return isSynchronous(record.mode) && !isDegraded(record) && !this.#isDegrading;
  }

  get #restsOnPromise(): boolean {
    return restsOnPromise(this.#record, this.#isMember, this.terms);
  }

  /** The stored lease is the one that the setting calls for. */
  get #keepsLease(): boolean {
    const { lease, standby, timeoutMs } = this.#record;
    return this.#wantsLease && lease?.ms === timeoutMs && isSameStandby(lease.standby, standby);
  }

  /** For half a timeout, the standby has reached each end of the log within a quarter of one. */
  #keepsUp(end: Position, now: MonoMs): boolean {
    const { timeoutMs } = this.#record;
    const { acked, heardAt } = this.#progress;
    const trial = this.#trial;
    const isReached = trial !== null && heardAt >= trial.at && (acked?.lsn ?? -1) >= trial.lsn;
    if (isReached) {
      this.#trial = { lsn: end.lsn, at: now, since: trial.since };
      return now - trial.since >= timeoutMs / 2;
    }
    if (trial === null || now - trial.at > Math.max(timeoutMs / 4, 1_000))
      this.#trial = { lsn: end.lsn, at: now, since: now };
    return false;
  }
}
