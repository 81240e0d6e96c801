/**
 * The archive of one tenant: its destination, the archiver that runs while the tenant is primary and in
 * ARCHIVELOG mode, and the manifest chain as the arbiter of role epochs (the role manager's `ArchiveFence`).
 *
 * Must never start archiving or access the chain after it is closed. By then another node of this site leads
 * under the same epoch, and the chain cannot distinguish the two.
 */
import type { ArchivedTenant } from '../../archive/archive-format.ts';
import type { ArchiveHead } from '../../archive/chain/archive-head.ts';
import type { ArchiverStatus } from '../../archive/archiver/contract.ts';
import { Archiver } from '../../archive/archiver/driver.ts';
import type { ArchiveFault } from '../../archive/archiver/language.ts';
import type { Destination } from '../../archive/destination-pool.ts';
import { EpochFence } from '../../archive/chain/epoch-fence.ts';
import { RecentHead } from '../../archive/chain/recent-head.ts';
import { archiverRetryMsMax, archiverStopMs, checkKeptMs } from '../../archive/limits.ts';
import { isCold } from '../../archive/store/cold-storage.ts';
import { probeWrite } from '../../archive/store/probe.ts';
import { ChunkBudget } from '../../archive/archiver/chunk-budget.ts';
import { publicLocation } from '../../archive/store/location.ts';
import { QuietMarkers } from '../../archive/watermark/quiet-markers.ts';
import { must } from '../../base/assert.ts';
import { isObError, isSurvivable, ObError, unlessFailed } from '../../base/errors.ts';
import {
  archiveChunksBytesMax,
  archiveSealMs,
  optionalHoldBytesDefault,
  storePreflightMs,
} from '../../base/limits.ts';
import type { LogHold, LogPosition, ReplicatedLog } from '../../base/log-access.ts';
import { type Lsn, lsn, type RoleEpoch, sysTenantId, type WallMicros } from '../../base/scalars.ts';
import { SerialQueue } from '../../base/serial-queue.ts';
import { samePosition } from '../../codec/clog.ts';
import type { Timer } from '../../platform/clock.ts';
import { briefError } from '../../role/procedure.ts';
import type { ArchiveFence, ChainHead, EpochClaim } from '../../role/ports.ts';
import type { EpochStart, SealRecord } from '../../role/row.ts';
import { putBackEvent } from '../../sys/catalogue-schema.ts';
import type { StoredArchiveDest } from '../../sys/sys-store.ts';
import { FailureLog } from '../../platform/failure-log.ts';
import type { TenantHost } from '../host.ts';
import { responsivenessOf } from '../sites/host-store.ts';
import { chainHeadOf, openingsOf } from './archive-epochs.ts';
import { ArchiveMedia } from './archive-media.ts';
import { OptionalArchive } from './optional-archive.ts';

/** All tenants in this process share this budget. */
const budget = new ChunkBudget(archiveChunksBytesMax);

/** The promotion under which the archiver writes. */
export interface ArchiverOpening {
  readonly epoch: RoleEpoch;
  readonly operationId: string;
  /** After a failover, where this history forked from the archived one. Otherwise null. */
  readonly cut: LogPosition | null;
}

export interface TenantArchiveOptions {
  readonly host: TenantHost;
  readonly tenant: ArchivedTenant;
  readonly log: ReplicatedLog;
  readonly dest: StoredArchiveDest | null;
  /** The archive may have a marker that shows the tenant as cold. */
  readonly hasBeenCold?: boolean;
  /** Returns the restore source's LOCATION, whose chain decides epochs while the tenant follows it. */
  readonly sourceLocation: () => string | null;
  /** Returns the epochs of the log, as the role manager knows them. */
  readonly openings: () => readonly EpochStart[];
  /** Called when the chain belongs to a higher epoch. */
  readonly onFenced: (claim: EpochClaim, openings: readonly EpochStart[]) => void;
  /** Stores `forkedAt` with the destination. */
  readonly storeFork: (end: LogPosition) => Promise<void>;
}

export class TenantArchive implements ArchiveFence {
  readonly recent: RecentHead;
  readonly optional: OptionalArchive;
  readonly #options: TenantArchiveOptions;
  #dest: StoredArchiveDest | null;
  #opening: ArchiverOpening | null = null;
  #archiver: Archiver | null = null;
  #destination: Destination | null = null;
  /** Retains the log for an archive that has no archiver. */
  #hold: LogHold | null = null;
  /** `serve` has not been called yet to say whether the tenant serves. */
  #isAwaited = false;
  #fence: {
    readonly location: string;
    readonly access: 'existing' | 'write';
    readonly destination: Destination;
    readonly fence: EpochFence;
  } | null = null;
  /** A switchover began under this leader and has not tried to write its seal, so the chain lacks it. */
  #isSealNew = false;
  /** Why the destination could not be opened. */
  #failure: ObError | null = null;
  #backupTime: WallMicros | undefined;
  #runningBackups = 0;
  #retry: Timer | null = null;
  #fencedRetry: Timer | null = null;
  #claimLookAt = 0;
  readonly #media: ArchiveMedia;
  /** Serializes starts and stops. */
  readonly #turns = new SerialQueue();

  constructor(options: TenantArchiveOptions) {
    this.#options = options;
    this.recent = new RecentHead(options.host.clock);
    this.optional = new OptionalArchive(responsivenessOf(options.host));
    this.#dest = options.dest;
    this.#media = new ArchiveMedia(options.host, options.tenant.name);
  }

  get dest(): StoredArchiveDest | null {
    return this.#dest;
  }

  status(): ArchiverStatus | null {
    return this.#archiver?.status() ?? null;
  }

  /** Why the archiver is not running although it should be, or an empty string. */
  get problem(): string {
    return this.#failure === null ? '' : briefError(this.#failure);
  }

  /** Why the archive needs an operator, if it does. */
  get fault(): ArchiveFault | null {
    if (this.#archiver !== null) return this.#archiver.status().fault;
    return this.#dest?.enabled === true && this.#failure !== null ? 'unavailable' : null;
  }

  /** When the newest base backup finished: null if there is none, undefined if unknown. Sends no request. */
  get backupTime(): WallMicros | null | undefined {
    return this.#archiver === null ? this.#backupTime : this.#archiver.status().backupTime;
  }

  get isBackingUp(): boolean {
    return this.#runningBackups > 0;
  }

  /** Runs a base backup to the destination, so that `status` does not ask for one meanwhile. */
  async whileBackingUp<Result>(backup: () => Promise<Result>): Promise<Result> {
    this.#runningBackups += 1;
    try {
      return await backup();
    } finally {
      this.#runningBackups -= 1;
    }
  }

  /** A backup at the destination was taken or found. An archiver that has not seen it looks again. */
  noteBackup(time: WallMicros): void {
    if (this.#archiver === null) this.#backupTime = time;
    else if ((this.backupTime ?? 0) < time) this.#archiver.inspect();
  }

  /** A purge has extended the chain, which an idle archiver would not notice. */
  notePurge(): void {
    this.#archiver?.inspect();
  }

  /** A reader has found the archive damaged or empty. That is news only while it counts as restorable. */
  doubt(): void {
    const status = this.status();
    if (status?.fault === null && status.restorableFromScn !== null) this.#archiver?.doubt();
  }

  /** Another tenant's archive has lost objects. */
  recheck(): void {
    this.#archiver?.recheck();
  }

  get holdsLogBack(): boolean {
    return this.status()?.holdsLogBack === true;
  }

  /** Tries briefly to archive the whole log. A failure shows in the archiver's status. */
  async flushHeldLog(): Promise<void> {
    const archiver = this.#archiver;
    if (archiver === null) return;
    await unlessFailed(archiver.flushTo(this.#options.log.state().end.lsn, archiverStopMs));
    archiver.endLongLag();
  }

  /** Replaces the destination; the archiver of the old one is closed, its round stays as it is. */
  setDest(dest: StoredArchiveDest | null): Promise<void> {
    return this.#turns.run(async () => {
      // Otherwise log that was held back might never reach the old destination.
      if (this.holdsLogBack) await this.flushHeldLog();
      const wasRunning = this.#archiver !== null;
      if (wasRunning && (dest === null || dest.location !== this.#dest?.location || !dest.enabled))
        await this.#closeArchiver('stop');
      // An archiver cannot change its settings, so a new one continues its round.
      else if (wasRunning && !sameTerms(dest, this.#dest)) await this.#closeArchiver('leave');
      if (dest?.location !== this.#dest?.location) [this.#failure, this.#backupTime] = [null, undefined];
      this.#dest = dest;
      if (dest?.deferred === true) this.#archiver?.suspend();
      else this.#archiver?.resume();
      await this.#reconcile(!wasRunning);
    });
  }

  /** Retains unarchived log until `serve` is called, because the restart check can take long. */
  awaitServe(): void {
    this.#isAwaited = true;
    this.#holdLog();
  }

  /** Sets the promotion under which the tenant serves as primary, if any. Archiving waits for `ready`. */
  serve(opening: ArchiverOpening | null, ready: Promise<void> | null = null): Promise<void> {
    return this.#turns.run(async () => {
      if (ready !== null && opening !== null && this.#opening === null) {
        this.awaitServe();
        await ready;
      }
      await this.#serve(opening);
      this.#isAwaited = false;
      this.#holdLog();
    });
  }

  async #serve(opening: ArchiverOpening | null): Promise<void> {
    if (this.#opening?.epoch === opening?.epoch && this.#opening?.operationId === opening?.operationId)
      return;
    await this.#closeArchiver('leave');
    if (this.#media.closed) return;
    this.#opening = opening;
    await this.#reconcile(false);
  }

  /**
   * Resolves when this leader is archiving log. Throws OBS_ARCHIVE_NOT_RUNNING, OBS_ARCHIVE_STOPPED or
   * OBS_ARCHIVE_UNAVAILABLE.
   */
  async running(): Promise<void> {
    await this.#turns.settled;
    const why =
      this.#dest?.enabled === true
        ? this.#opening === null && 'only the primary archives'
        : 'archiving is off';
    if (why !== false)
      throw new ObError('OBS_ARCHIVE_NOT_RUNNING', { tenant: this.#options.tenant.name, why });
    this.#running();
  }

  /** Resolves when the log is archived up to `to`. Throws OBS_ARCHIVE_STOPPED or OBS_ARCHIVE_UNAVAILABLE. */
  async flushTo(to: Lsn, withinMs: number): Promise<void> {
    await this.#turns.settled;
    await this.#running().flushTo(to, withinMs);
  }

  /** As `flushTo`, after the whole archive was inspected and, where possible, repaired. */
  async inspectAndFlushTo(to: Lsn, withinMs: number): Promise<void> {
    await this.#turns.settled;
    const archiver = this.#running();
    archiver.inspect();
    await archiver.flushTo(to, withinMs);
  }

  async close(): Promise<void> {
    this.#media.close();
    this.#opening = null;
    this.#isAwaited = false;
    this.#retry?.cancel();
    this.#fencedRetry?.cancel();
    await this.#turns.run(() => this.#closeArchiver('leave'));
    this.#fence?.destination.release();
    this.#fence = null;
  }

  // --- the chain as the arbiter of epochs ---

  configured(): Promise<string | null> {
    const location = this.#location();
    return Promise.resolve(location === null ? null : publicLocation(location));
  }

  /**
   * Shortens the pause of the coming switchover to this site. Failures are left to the step that needs the
   * archive.
   */
  async prepareSwitchover(): Promise<void> {
    if (this.#location() === null) return;
    try {
      await (await this.#openFence('write')).head();
    } catch (error) {
      if (!isSurvivable(error)) throw error;
    }
  }

  async head(precedesClaim = false, isOptional = false): Promise<ChainHead> {
    if (isOptional) return this.optional.ask(await this.configured(), () => this.head(precedesClaim));
    const fence = await this.#openFence(precedesClaim ? 'write' : 'existing');
    try {
      return chainHeadOf(await fence.head(precedesClaim ? checkKeptMs : 0));
    } catch (error) {
      if (precedesClaim || !isCold(error)) throw error;
      const head = await fence.readableEnd();
      // Without the end of its own log, a site could not tell that its data is an older copy.
      if (head.end === null && head.owner?.siteId === this.#options.host.siteId) throw error;
      return chainHeadOf(head);
    }
  }

  async claim(
    claim: EpochClaim,
    mayStartChain = false,
    isOptional = false,
  ): Promise<{ kind: 'claimed' } | { kind: 'lost'; to: EpochClaim }> {
    if (isOptional) return this.optional.ask(await this.configured(), () => this.claim(claim, mayStartChain));
    const { log, openings, sourceLocation } = this.#options;
    const { epoch: next } = claim;
    // The tenant may open before an optional claim has ended, so these are read first.
    const cut = log.state().end;
    const history = { log, openings: openings() };
    const fence = await this.#openFence('write');
    await fence.claimMissed(history, { epoch: next, cut });
    const outcome = await fence.claimEpoch({
      epoch: next,
      operationId: claim.operationId ?? '',
      siteId: claim.site,
      cut: await fence.sharedCut(history, cut),
      mustExist: !mayStartChain,
      precedesWrites: true,
      mustNotify: sourceLocation() !== null,
    });
    if (outcome.kind === 'claimed') return outcome;
    const { epoch, siteId, operationId } = outcome.to;
    return { kind: 'lost', to: { epoch, site: siteId, operationId } };
  }

  async mustTakeSeal(): Promise<void> {
    await this.#turns.settled;
    const archiver = this.#running();
    const { host } = this.#options;
    const { store } = must(this.#destination, 'the destination of an archiver');
    const late = Promise.withResolvers<never>();
    const timer = host.clock.after(storePreflightMs, () => {
      const why = `no write succeeded within ${storePreflightMs} ms`;
      late.reject(new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest: store.name, why }));
    });
    try {
      // An archive that already has all log needs a test write to prove that it accepts more.
      await Promise.race([probeWrite(store, host.random), late.promise]);
    } finally {
      timer.cancel();
    }
    await archiver.flushBeforeSeal(storePreflightMs);
    this.#isSealNew = true;
  }

  async seal(record: SealRecord): Promise<void> {
    await this.#turns.settled;
    const { position, epoch, operationId } = record;
    if (!this.#isSealNew) {
      const { epochs } = await (await this.#openFence('existing')).head();
      if (epochs.some(({ sealed }) => sealed?.switchoverId === operationId)) return;
    }
    this.#isSealNew = false;
    await this.#running().seal({ ...position, epoch, switchoverId: operationId }, archiveSealMs);
  }

  async sealed(): Promise<SealRecord | null> {
    const head = await (await this.#openFence('write')).sealedHead();
    const { sealed } = head;
    if (sealed === null) return null;
    const sealer = head.epochs.find(record => record.sealed?.switchoverId === sealed.switchoverId);
    const { lsn, scn, checksum, epoch, switchoverId } = sealed;
    return {
      operationId: switchoverId,
      epoch,
      site: sealer?.siteId ?? '',
      position: { lsn, scn, checksum },
      arbiter: 'archive',
      archiveName: await this.configured(),
      target: null,
    };
  }

  #running(): Archiver {
    if (this.#dest?.enabled === true) refuseDeferred(this.#dest);
    if (this.#archiver !== null) return this.#archiver;
    throw new ObError('OBS_ARCHIVE_UNAVAILABLE', {
      dest: this.#dest === null ? 'none' : publicLocation(this.#dest.location),
      why: this.#failure === null ? 'this site does not archive' : this.problem,
      ...(this.#failure !== null && { nextStep: this.#failure.hint }),
    });
  }

  #location(): string | null {
    const dest = this.#dest !== null && this.#dest.enabled ? this.#dest.location : null;
    return this.#options.sourceLocation() ?? dest;
  }

  async #openFence(access: 'existing' | 'write'): Promise<EpochFence> {
    this.#media.mustBeOpen();
    const location = this.#location();
    if (location === null)
      throw new ObError('OBS_ARCHIVE_NOT_CONFIGURED', { tenant: this.#options.tenant.name });
    if (this.#fence?.location === location && [access, 'write'].includes(this.#fence.access))
      return this.#fence.fence;
    const { host, tenant } = this.#options;
    const { clock, random } = host;
    const destination = await this.#media.open(location, access);
    if (this.#media.closed) destination.release();
    this.#media.mustBeOpen();
    this.#fence?.destination.release();
    const fence = new EpochFence({
      store: destination.store,
      mustBeMounted: destination.mustBeMounted,
      recent: this.recent,
      inBackground: work => void work.catch(host.onFatal),
      tenant,
      siteId: host.siteId,
      clock,
      random,
    });
    this.#fence = { location, access, destination, fence };
    return fence;
  }

  // --- the archiver ---

  async #reconcile(newRound: boolean): Promise<void> {
    const dest = this.#dest;
    const opening = this.#opening;
    this.#holdLog();
    if (dest === null || !dest.enabled || opening === null || this.#archiver !== null) {
      this.#failure = null;
      return;
    }
    const { host, tenant, log, openings } = this.#options;
    const { clock, random } = host;
    let destination: Destination;
    try {
      destination = await this.#media.open(dest.location, 'write', async ({ store }) => {
        if (this.#options.hasBeenCold === true) await new QuietMarkers(store, tenant.incarnation).markAwake();
      });
    } catch (error) {
      if (!isObError(error)) throw error;
      if (this.#media.closed) return;
      this.#failure = error;
      host.logger.error({ tenant: tenant.name, code: error.code }, 'the archive destination cannot be used');
      this.#retryLater();
      this.#lookForClaim().catch(host.onFatal);
      return;
    }
    if (this.#media.closed) {
      destination.release();
      return;
    }
    this.#failure = null;
    this.#backupTime = undefined;
    this.#destination = destination;
    this.#archiver = new Archiver({
      log,
      store: destination.store,
      watermark: destination.writer,
      recent: this.recent,
      tenant,
      epoch: opening.epoch,
      siteId: host.siteId,
      operationId: opening.operationId,
      openedAt: opening.cut,
      openings: openings(),
      binding: dest.binding,
      pieceSwitchIntervalMs: dest.pieceSwitchIntervalMs,
      lagTargetMs: dest.lagTargetMs ?? host.settings.archiveLagTargetMs,
      longLag: {
        ms: dest.lagTargetMs === null ? host.settings.archiveStandbyLagTargetMs : 0,
        standbys: () => host.followers(tenant.incarnation).filter(({ site }) => site !== host.siteId),
      },
      newRound,
      isOverloaded: () => host.load.wasSaturated,
      // At most half of the quota, so that an unreachable Optional archive never stops the primary.
      get optionalHoldBytes() {
        return Math.min(optionalHoldBytesDefault, Math.floor(host.settings.logDiskBytesMax / 2));
      },
      budget,
      clock,
      random,
      logger: host.logger.child({ tenant: tenant.name }),
      forkedAt: dest.forkedAt,
      onForked: end => void this.#noteFork(end).catch(host.onFatal),
      onFenced: () => void this.#tellFenced(),
      expectsChain: this.#options.hasBeenCold === true && !newRound,
      onLoss: () => void this.#tellLoss().catch(host.onFatal),
      onFatal: host.onFatal,
    });
    this.#archiver.start();
    this.#holdLog();
    if (dest.deferred) this.#archiver.suspend();
  }

  /**
   * Retains the log that a Mandatory archive lacks, even while it is unwritable (H5). For an Optional
   * archive, log is retained only until the first attempt to open its storage.
   */
  #holdLog(): void {
    const { log } = this.#options;
    const isOwed =
      this.#dest?.enabled === true &&
      (this.#isAwaited || (this.#opening !== null && this.#dest.binding === 'Mandatory'));
    if (isOwed && this.#archiver === null) {
      this.#hold ??= log.hold('archive (archiver not running)', lsn(0));
      return;
    }
    this.#hold?.release();
    this.#hold = null;
  }

  /** Retries unusable storage for as long as the tenant serves. */
  #retryLater(): void {
    const { host } = this.#options;
    if (this.#media.closed) return;
    this.#retry?.cancel();
    this.#retry = host.clock.after(5_000, () => {
      if (this.#opening !== null && this.#archiver === null) {
        this.#turns.run(() => this.#reconcile(false)).catch(host.onFatal);
      }
    });
  }

  /** No archiver can run into another site's claim while the archive refuses this site's writes. */
  async #lookForClaim(): Promise<void> {
    const { clock, siteId } = this.#options.host;
    if (clock.now() < this.#claimLookAt) return;
    this.#claimLookAt = Number.POSITIVE_INFINITY;
    // `problem` already reports that the archive cannot be used.
    const head = await unlessFailed(this.#openFence('existing').then(fence => fence.head()));
    this.#claimLookAt = clock.now() + archiverRetryMsMax;
    const epoch = this.#opening?.epoch ?? Number.POSITIVE_INFINITY;
    if (head !== undefined && head.epoch >= epoch && head.owner?.siteId !== siteId) this.#reportOwner(head);
  }

  #reportOwner(head: ArchiveHead): void {
    if (head.owner === null || this.#media.closed) return;
    const { epoch, siteId: site, operationId } = head.owner;
    this.#options.onFenced({ epoch, site, operationId }, openingsOf(head));
  }

  /** The root service then writes the catalogue's records again, and checks the cold tenants' archives. */
  async #tellLoss(): Promise<void> {
    const { host, tenant } = this.#options;
    const event = { time: host.clock.wall(), module: 'ARCHIVE', event: putBackEvent };
    const adding = host.store.addEvent(sysTenantId, { ...event, detail: { tenant: tenant.name } });
    await new FailureLog(host, tenant.name).attempt('report a loss in its archive', adding);
  }

  /** The archiver reports a fork at each inspection, so a failed write is repeated. */
  async #noteFork(forkedAt: LogPosition): Promise<void> {
    const { host, tenant, storeFork } = this.#options;
    const known = this.#dest?.forkedAt;
    if (known !== undefined && samePosition(known, forkedAt)) return;
    const storing = storeFork(forkedAt).then(() => {
      this.#dest &&= { ...this.#dest, forkedAt };
    });
    await new FailureLog(host, tenant.name).attempt('record that its archive has diverged', storing);
  }

  async #tellFenced(): Promise<void> {
    const { host, tenant } = this.#options;
    try {
      this.#reportOwner(await (await this.#openFence('existing')).head());
    } catch (error) {
      if (this.#media.closed) return;
      if (!isObError(error)) host.onFatal(error);
      else this.#fencedRetry = host.clock.after(1_000, () => void this.#tellFenced());
      host.logger.error(
        { tenant: tenant.name, error: String(error) },
        'the archive belongs to a newer epoch whose owner is not known yet',
      );
    }
  }

  async #closeArchiver(how: 'stop' | 'leave'): Promise<void> {
    const archiver = this.#archiver;
    this.#archiver = null;
    this.#holdLog();
    if (how === 'stop') await archiver?.stop();
    else archiver?.close();
    this.#destination?.release();
    this.#destination = null;
  }
}

/** Throws OBS_ARCHIVE_STOPPED for a deferred destination, which receives nothing even if archiving is on. */
export function refuseDeferred({ location, deferred }: StoredArchiveDest): void {
  if (deferred)
    throw new ObError('OBS_ARCHIVE_STOPPED', { dest: publicLocation(location), state: 'deferred' });
}

const sameTerms = (one: StoredArchiveDest | null, other: StoredArchiveDest | null): boolean =>
  one?.binding === other?.binding &&
  one?.lagTargetMs === other?.lagTargetMs &&
  one?.pieceSwitchIntervalMs === other?.pieceSwitchIntervalMs;
