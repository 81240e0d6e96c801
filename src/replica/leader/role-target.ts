/**
 * The role manager's port to the leader replica of a tenant: its engine, log and log puller. Every call is
 * idempotent, and none makes a decision.
 *
 * Maintains W1 locally: writes are refused in memory before anything is awaited, and only `promote` makes the
 * engine writable, in the term in which it was called.
 */

import { publicLocation } from '../../archive/store/location.ts';
import { isObError, ObError } from '../../base/errors.ts';
import type { AccessMode, LogPosition } from '../../base/log-access.ts';
import type { Lsn, Scn } from '../../base/scalars.ts';
import { encodeRoleEntry, type RoleEntry } from '../../codec/role-entry.ts';
import type { LocalObservation, LocalTenant } from '../../role/ports.ts';
import type { HeldLease } from '../../role/protection/verdict.ts';
import type { LogSuffix, SourceContact } from '../../role/row.ts';
import { type ClosedEnd, laterScn } from '../../standby/closed-scn.ts';
import type { StoredRestoreSource } from '../../sys/sys-store.ts';
import type { LeaderTerm } from '../leader-term.ts';
import type { TenantReplica } from '../tenant-replica.ts';
import { countLogSuffix, finalSeal, passesThrough, wholeEndOf } from './log-suffix.ts';

/** The pull of a standby, as the role manager starts and stops it. */
export interface TenantPull {
  /** The configured apply delay. */
  readonly delayMs: number;
  readonly source: StoredRestoreSource | null;
  setSource(source: StoredRestoreSource): Promise<void>;
  start(): Promise<void>;
  stop(): Promise<void>;
  /** Ends pulling permanently, before the engine is promoted. */
  close(): Promise<void>;
  follow(address: string, options?: { readonly starts: boolean }): Promise<void>;
  caughtUpTo(end: Lsn, waitMs: number): Promise<void>;
  contact(): SourceContact;
  /** Returns `position` of the local log with its closed SCN. */
  closed(position: ClosedEnd): ClosedEnd;
  /** Returns why no usable log arrives. Null while log arrives, and before the first pull. */
  problem(): string | null;
  /** The source has refused to continue the local log. False while the pull is stopped. */
  readonly isDiverged: boolean;
}

export class RoleTarget implements LocalTenant {
  readonly #replica: TenantReplica;
  readonly #term: LeaderTerm;
  readonly #pull: TenantPull;
  readonly #lease: (() => HeldLease | null) | undefined;
  readonly #lackOfRoom: () => Promise<ObError | null>;
  readonly #destination: () => string | null;
  readonly #onChange: () => void;
  #refusal: string | null = null;
  /** The delay stopped applying before the tenant's first commit, perhaps inside an adoption. */
  #isBeforeCreation = false;
  /** The end of the log that `dropUnfinishedEntry` failed to truncate. */
  #keptEnd: Lsn | null = null;

  constructor(parts: {
    replica: TenantReplica;
    term: LeaderTerm;
    pull: TenantPull;
    lease?: () => HeldLease | null;
    lackOfRoom: () => Promise<ObError | null>;
    /** The location of the tenant's archive destination, with its keys. */
    destination: () => string | null;
    /** Called when the tenant begins or ceases to accept writes. */
    onChange: () => void;
  }) {
    this.#onChange = parts.onChange;
    this.#destination = parts.destination;
    this.#lease = parts.lease;
    this.#lackOfRoom = parts.lackOfRoom;
    this.#replica = parts.replica;
    this.#term = parts.term;
    this.#pull = parts.pull;
  }

  /** True when this copy takes writes. */
  get writable(): boolean {
    return (
      this.#refusal === null &&
      this.#replica.hasEngine &&
      this.#replica.engine.state().mode === 'leader' &&
      this.#replica.log.state().accessMode === 'APPEND'
    );
  }

  /** Why writes are refused although the engine leads, or null. */
  get refusal(): string | null {
    return this.#refusal;
  }

  observe(measuresRoom = false): Promise<LocalObservation> {
    if (measuresRoom) return this.#observeReadiness();
    const { end, accessMode, modeVersion } = this.#replica.log.state();
    const { appliedLsn, wholeScn } = this.#replica.engine.state();
    return Promise.resolve({
      end,
      accessMode,
      modeVersion,
      appliedLsn,
      replayableScn: wholeScn,
      currentScn: this.#pull.closed(this.#replica.apply.applied).scn,
      closedScn: this.#pull.closed(end).scn,
      applyProblem: this.applyProblem(),
      pullProblem: this.#replica.damage?.message ?? this.#pull.problem(),
      hasSource: (this.#pull.source?.service ?? this.#pull.source?.location ?? null) !== null,
      writable: this.writable,
      contact: this.#pull.contact(),
      isDelayed: this.#pull.delayMs > 0,
      lease: this.#lease?.() ?? null,
    });
  }

  async #observeReadiness(): Promise<LocalObservation> {
    const [noRoom] = await Promise.all([this.#lackOfRoom(), this.#verified()]);
    return { ...(await this.observe()), noRoom };
  }

  /**
   * A role change can refuse a damaged database only once its pages are verified. A plain `observe` does not
   * wait for that, so the restart checks of both sites run beside the verification.
   */
  async #verified(): Promise<void> {
    const verification = this.#replica.hasEngine ? this.#replica.engine.whenVerified?.() : undefined;
    if (verification !== undefined) await this.#term.race(verification);
  }

  applyProblem(): string | null {
    const problem = this.#replica.damage ?? this.#replica.apply.problem;
    if (problem === null && this.#isBeforeCreation)
      return "its delay holds back the tenant's creation, so it has no complete database; shorten the delay with standby source";
    if (problem === null) return null;
    return problem instanceof Error ? problem.message : 'unknown failure';
  }

  #refuse(why: string | null): void {
    this.#refusal = why;
    this.#replica.policyMayChange();
    this.#onChange();
  }

  async refuseWrites(why: string): Promise<void> {
    this.#refuse(why);
    if (this.#replica.engine.state().mode === 'leader') await this.#replica.engine.drainWrites(why, 0);
  }

  async drainWrites(why: string, drainMs: number): Promise<void> {
    this.#refuse(why);
    if (this.#replica.engine.state().mode === 'leader') await this.#replica.engine.drainWrites(why, drainMs);
  }

  async appendRoleEntry(entry: RoleEntry): Promise<LogPosition> {
    const { endLsn } = this.#replica.log.append({ kind: 'role', body: [encodeRoleEntry(entry)] });
    await this.#replica.log.committed(endLsn);
    return this.#replica.log.state().end;
  }

  async changeMode(to: AccessMode, referenceScn: Scn): Promise<void> {
    const { accessMode, modeVersion, end } = this.#replica.log.state();
    if (accessMode === to) return;
    // Readers and downstream standbys were told the closed SCN, so a new primary writes above it.
    const floor = to === 'APPEND' ? laterScn(referenceScn, this.#pull.closed(end).scn) : referenceScn;
    await this.#replica.log.changeMode({ to, expectedModeVersion: modeVersion, referenceScn: floor });
  }

  async flashback(to: Scn): Promise<LogPosition> {
    try {
      return await this.#truncate(to);
    } catch (error) {
      // A checkpoint or a backup of a standby that ran a release up to 0.8 may keep parts of an entry.
      if (!isObError(error, 'OBS_LOG_FLASHBACK_REFUSED')) throw error;
      return this.#truncate(this.#replica.engine.state().readableScn);
    }
  }

  /** Also waits for the engine, which reopens if it has read any of the removed log. */
  async #truncate(to: Scn): Promise<LogPosition> {
    const end = await this.#replica.log.flashback(to);
    await this.#term.race(this.#replica.settled());
    return end;
  }

  /**
   * Lets a standby follow a new primary that has removed an entry of which this log has the first parts. No
   * reader has seen them, and no commit was acknowledged for them. Must run in turn with the role changes.
   */
  async dropUnfinishedEntry(): Promise<void> {
    const { log } = this.#replica;
    const { end } = log.state();
    if (!this.#pull.isDiverged || end.lsn === this.#keptEnd) return;
    if ((await wholeEndOf(log)).lsn === end.lsn) return;
    await this.#pull.stop();
    this.#keptEnd = end.lsn;
    try {
      await this.changeMode('FLASHBACK', end.scn);
      // More log may have arrived before the pull stopped.
      const before = log.state().end;
      const after = await this.#truncate((await wholeEndOf(log)).scn);
      this.#keptEnd = after.lsn < before.lsn ? null : after.lsn;
    } finally {
      this.#term.mustLast();
      await this.startPulling();
    }
  }

  async promote(): Promise<void> {
    if (this.#replica.engine.state().mode !== 'leader') {
      await this.#pull.close();
      await this.#replica.promote(this.#term);
    } else {
      this.#replica.engine.resumeWrites();
    }
    this.#refuse(null);
  }

  async demote(): Promise<void> {
    await this.#replica.demote();
    this.#refuse(null);
  }

  async stopPulling(): Promise<void> {
    await this.#pull.stop();
    await this.#verified();
    // Apply all received log that no delay holds back, because a failover truncates after the applied log.
    const { apply } = this.#replica;
    await this.#term.race(apply.idle());
    // Log that is held back stays unapplied, however old it becomes meanwhile and however far its group gets.
    if (apply.delayMs > 0 || apply.limit.isSet) await apply.freeze();
    this.#isBeforeCreation = apply.delayMs > 0 && (await this.#lacksUsers());
  }

  async applyUntil(until: Scn): Promise<void> {
    const { apply } = this.#replica;
    apply.limit.set({ scn: until, members: [] });
    apply.setDelay(0);
    apply.start();
    await this.#term.race(apply.idle());
  }

  /** The first commit of every tenant creates its users. */
  async #lacksUsers(): Promise<boolean> {
    const session = this.#replica.engine.openSession({ internal: true });
    try {
      await session.execute({
        sql: 'SELECT 1 FROM __obs_user LIMIT 1',
        parameters: [],
        rowsMax: 1,
        weak: true,
      });
      return false;
    } catch (error) {
      if (!isObError(error)) throw error;
      return error.kind !== 'unavailable';
    } finally {
      await session.close();
    }
  }

  async startPulling(): Promise<void> {
    // A leader's engine already contains its log. Reapplying it would look like damage and reopen the engine.
    if (this.#replica.engine.state().mode === 'leader') {
      throw new ObError('OBS_ROLE_NOT_STANDBY', { tenant: this.#replica.tenant.name, role: 'PRIMARY' });
    }
    const { apply, log } = this.#replica;
    // `dropUnfinishedEntry` leaves this mode to the next start of the pull, which may be another leader's.
    const { accessMode, end } = log.state();
    if (accessMode === 'FLASHBACK') await this.changeMode('RAW_WRITE', end.scn);
    this.#isBeforeCreation = false;
    // An abandoned switchover may have lifted the delay. Set it first, because applying starts at once.
    apply.setDelay(this.#pull.delayMs);
    apply.start();
    await this.#pull.start();
  }

  setSource(address: string): Promise<void> {
    return this.#pull.follow(address, { starts: false });
  }

  async setArchiveSource(name: string): Promise<void> {
    const location = this.#destination();
    // Any other configured archive is the source already.
    if (location === null || publicLocation(location) !== name) return;
    const { source, delayMs } = this.#pull;
    await this.#pull.setSource({ service: source?.service ?? null, location, delayMs });
  }

  follow(address: string): Promise<void> {
    return this.#pull.follow(address);
  }

  async caughtUpTo(end: Lsn, waitMs: number): Promise<void> {
    // A switchover must not make a damaged database the primary.
    await this.#verified();
    if (this.#replica.damage !== null) throw this.#replica.damage;
    if (this.#replica.log.state().end.lsn >= end && this.#replica.engine.state().appliedLsn >= end) return;
    try {
      await this.#pull.caughtUpTo(end, waitMs);
    } catch (error) {
      const { lsn } = this.#replica.log.state().end;
      throw new ObError('OBS_ROLE_NOT_SYNCED', { at: lsn, end }, error);
    }
  }

  holds(position: LogPosition): Promise<boolean> {
    return passesThrough(this.#replica.log, position);
  }

  finalSeal(): Promise<RoleEntry | null> {
    return finalSeal(this.#replica.log);
  }

  countSuffix(cut: LogPosition): Promise<LogSuffix> {
    return countLogSuffix(this.#replica.log, cut);
  }
}
