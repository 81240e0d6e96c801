/**
 * Leader-only services of a user tenant: role manager, log puller and archiver. Started for one term and
 * stopped when it ends; the next leader resumes from the role row in the sys tenant.
 *
 * Makes no decisions: the role manager determines the role, and this class keeps the components consistent
 * with it. A tenant starts every term as a follower, whatever its previous role; only the role manager
 * promotes it (W6).
 */

import type { ProtectionInfo } from '../../api/site/protection-types.ts';
import { isEncrypted } from '../../archive/store/location.ts';
import { addressText } from '../../base/address.ts';
import { must } from '../../base/assert.ts';
import { ObError } from '../../base/errors.ts';
import { lsn, type Lsn, type Scn, scn } from '../../base/scalars.ts';
import type { RoleView } from '../../role/core.ts';
import { type ApplyBound, applyBoundOf, type Membership } from '../../role/group/membership.ts';
import { isSynchronous } from '../../role/protection/record.ts';
import { decidedOrder, holdsWrites, type RoleRow } from '../../role/row.ts';
import { laterScn } from '../../standby/closed-scn.ts';
import type { PeerTenant } from '../../standby/network/peer-tenant.ts';
import { joinAddresses, parseSiteAddress } from '../../standby/site-address.ts';
import type { PeerRoute } from '../../sys/peer-route.ts';
import type { StoredArchiveDest, TenantStartState } from '../../sys/sys-store.ts';
import type { ReplyHold } from '../../tenant/main/commit-pipeline.ts';
import type { Leadership } from '../leader-term.ts';
import { encryptedArchiveOf } from './encryption-guard.ts';
import { KeepAwake } from './keep-awake.ts';
import { LeaderServices, type TenantLeaderOptions } from './leader-services.ts';
import { LeaseHold } from './lease-hold.ts';
import { NeededLog } from './needed-log.ts';
import { isConfirming, isUnanswered } from './next-step.ts';
import { peerAdapter } from './peer-adapter.ts';
import { startPhaseOf } from '../lifecycle/start-phase.ts';
import { momentOf } from '../moment.ts';
import { PrimaryProtection } from './primary-protection.ts';
import { protectionInfo } from './protection-info.ts';
import { ShippingWatch } from './shipping-watch.ts';

const olderCopyCodes: ReadonlySet<string> = new Set(['OBS_ROLE_DATA_OLDER', 'OBS_ROLE_ARCHIVE_NEWER']);

export class TenantLeader extends LeaderServices implements Leadership {
  readonly keepAwake: KeepAwake;
  readonly neededLog: NeededLog;
  isClosed = false;
  applyBound: ApplyBound | undefined;
  /** What a reply waits for, apart from the order of a group. */
  #hold: ReplyHold | null = null;
  #group: Membership | undefined;
  readonly #options: TenantLeaderOptions;
  #protection: PrimaryProtection | null = null;
  #shipping: ShippingWatch | null = null;
  #isSynchronous = false;
  #peerTenant: PeerTenant | null = null;
  /** `follow` caches this, because the role manager's view is too costly to build for every idle tenant. */
  #stance: 'serving' | 'closed' | 'standby' = 'closed';
  #revision = 0;
  #described: { readonly dest: unknown; readonly source: unknown; readonly archive: unknown } | null = null;
  #leaveGroup: (() => void) | undefined;
  #isStaying = false;
  /** The root service may have closed the log up to this SCN while the tenant was cold. */
  readonly #floor: Scn;
  #loggedRefusal: string | null = null;
  /** The term began as that of a warm primary, which has not accepted writes yet. */
  #isResuming = false;
  /** Ends the archiver's wait for the server's start phase. */
  readonly #archiverDue = Promise.withResolvers<void>();

  private constructor(options: TenantLeaderOptions, stored: TenantStartState) {
    super(options, stored);
    this.#options = options;
    this.#floor = stored.thaw?.floor ?? scn(0);
    this.neededLog = new NeededLog(this, options);
    this.keepAwake = new KeepAwake(options.replica);
  }

  /**
   * Loads the tenant's row and starts its role manager. Throws the store's errors, or OBS_ROLE_STOPPED if the
   * term ends.
   */
  static async begin(options: TenantLeaderOptions): Promise<TenantLeader> {
    const { host, record, replica, term } = options;
    const { log } = replica;
    const asked = momentOf(host.clock);
    const [stored] = await term.race(
      Promise.all([
        host.store.startState(record.id, true),
        log.state().accessMode === 'APPEND' && replica.learnLastServed(),
      ]),
    );
    const { siteLease } = host;
    if (stored.needsLease === true) siteLease.require();
    const leader = new TenantLeader(options, stored);
    leader.standbyProtection.takeLease(stored.thaw?.lease ?? null, asked);
    await leader.startRole(view => leader.follow(view));
    const { role } = leader;
    // The role manager reads its row again before it promotes the engine, so no commit can miss this hold.
    const coldStandby = leader.restartCheckWaiver === null ? undefined : stored.thaw?.standby;
    const protection = new PrimaryProtection({ host, log, role, coldStandby });
    leader.#protection = protection;
    leader.#hold = new LeaseHold({
      lease: siteLease,
      protection,
      log,
      row: () => protection.row,
      isClosed: () => leader.isClosed,
      isFollower: () => replica.hasEngine && replica.engine.state().mode === 'follower',
    });
    if (host.cluster !== null)
      leader.#shipping = new ShippingWatch({
        clock: host.clock,
        log,
        shipped: () => {
          // An archive that holds log back stays behind, or each batch would make the followers poll.
          const archived = leader.archive.holdsLogBack ? lsn(0) : leader.archive.status()?.archivedLsn;
          const acked = host.followers(record.incarnation).map(({ ackedLsn }) => ackedLsn);
          return archived === undefined ? acked : [archived, ...acked];
        },
        onChange: () => replica.policyMayChange(),
      });
    leader.archive.awaitServe();
    leader.standbyCall.start(leader.restartCheckWaiver !== null);
    leader.#isResuming = leader.restartCheckWaiver === null && holdsWrites(role.view().row);
    leader.follow(role.view());
    return leader;
  }

  get protection(): PrimaryProtection {
    return must(this.#protection, 'the protection of a leader that has started');
  }

  get delayMs(): number {
    return this.local.writable ? 0 : this.#options.replica.apply.delayMs;
  }

  get serves(): boolean {
    return this.local.writable;
  }

  get owes(): boolean {
    return this.#isSynchronous || this.#group !== undefined || this.#shipping?.isBehind === true;
  }

  get closedBy(): ObError | null {
    const { row, writesRefused } = this.role.view();
    if (!holdsWrites(row) || this.local.writable) return null;
    const why =
      writesRefused === null
        ? (this.local.refusal ?? 'its leader is still opening it')
        : causeOf(writesRefused);
    return new ObError('OBS_TENANT_WRITES_REFUSED', { tenant: row.tenant, why }, writesRefused ?? undefined);
  }

  get outdated(): ObError | null {
    const view = this.role.view();
    const { row, writesRefused } = view;
    if (row.unfollowed !== undefined) return new ObError('OBS_TENANT_READ_ONLY', { tenant: row.tenant });
    if (writesRefused === null) return null;
    if (olderCopyCodes.has(writesRefused.code))
      return new ObError('OBS_TENANT_DATA_OUTDATED', { why: writesRefused.message }, writesRefused);
    if (!isUnanswered(view) && !isConfirming(view) && !this.isUnopened) return null;
    const why = `${causeOf(writesRefused)}. Until then it answers only weak reads`;
    return new ObError('OBS_TENANT_WRITES_REFUSED', { tenant: row.tenant, why }, writesRefused);
  }

  get isUnopened(): boolean {
    const { row } = this.role.view();
    return (row.unopened ?? decidedOrder(row)) !== undefined;
  }

  get isTakingRole(): boolean {
    const { row, writesRefused } = this.role.view();
    if (decidedOrder(row) !== undefined) return writesRefused === null;
    if (row.switchoverStatus === 'SWITCHING TO PRIMARY' || row.unopened !== undefined) return this.isOpening;
    return row.unfollowed !== undefined;
  }

  get awaitsArchive(): boolean {
    return this.archive.optional.isAwaited || this.excused.awaitsArchive;
  }

  get roleRevision(): number {
    return this.role.view().row.revision;
  }

  get isOpening(): boolean {
    const view = this.role.view();
    const { row, running, writesRefused } = view;
    if (isUnanswered(view)) return false;
    if (row.fenced !== null || row.sealed !== null) return false;
    if (row.role === 'PRIMARY') return writesRefused === null || isConfirming(view);
    return row.switchoverStatus === 'SWITCHING TO PRIMARY' && running !== null;
  }

  /** A primary that takes no writes may have been replaced, so it cannot tell that nothing was committed. */
  closedScn(): Scn {
    const { log } = this.#options.replica;
    if (this.#stance === 'standby') return this.pull.closed(log.state().end).scn;
    return this.#stance === 'serving' ? log.closedScn() : scn(0);
  }

  /** Returns how long the primary may have been committing beyond the end of the local log. */
  staleMicros(): number {
    if (this.#stance === 'standby') return this.pull.staleMicros();
    const { host, replica } = this.#options;
    return replica.log.holdsLease() ? 0 : Math.max(1, host.clock.wall() - replica.log.closedScn());
  }

  /** The revision grows whenever the description that quiet standbys hold may have changed. */
  quietRevision(): number {
    const { dest } = this.archive;
    const { source, reportedArchive: archive } = this.pull;
    const before = this.#described;
    if (before === null || before.dest !== dest || before.source !== source || before.archive !== archive) {
      this.#described = { dest, source, archive };
      this.#revision += 1;
    }
    return this.#revision;
  }

  /**
   * Appends an entry after an operator has opened the tenant past its restart check. Its SCN passes that of
   * any standby, which is how later checks, and `reinstate`, tell this primary from an older copy that was
   * never opened.
   */
  async markOpened(): Promise<void> {
    const { log } = this.#options.replica;
    await log.committed(log.append({ kind: 'keep-alive', body: [] }).endLsn);
  }

  async neededFrom(): Promise<Lsn> {
    return (await this.neededLog.find()).from;
  }

  protectionInfo(): ProtectionInfo {
    const { host, record } = this.#options;
    return protectionInfo(this, host.followers(record.incarnation));
  }

  /** Keeps the log and the archiver in step with the role. */
  follow(view: RoleView): void {
    if (this.isClosed || this.#protection === null) return;
    const { row, writesRefused, running } = view;
    if (row.role !== 'PRIMARY') this.#stance = 'standby';
    else this.#stance = writesRefused === null ? 'serving' : 'closed';
    this.#revision += 1;
    this.#isSynchronous = row.protection !== undefined && isSynchronous(row.protection.mode);
    this.#followGroup(row);
    this.#options.replica.policyMayChange();
    this.keepAwake.refresh();
    this.protection.observe(row);
    this.#options.forkState.observe(row, this.#options.replica);
    this.#options.host.routeChanged(this.#options.record.id);
    this.#stay(running !== null);
    this.retries.setPaced(running === null);
    this.#logRefusal(isUnanswered(view) ? writesRefused : null);
    // A primary applies its log without delay, even before it serves.
    if (row.role === 'PRIMARY') this.#options.replica.apply.setDelay(0);
    const { opening, switchoverStatus } = row;
    const serves = row.role === 'PRIMARY' && writesRefused === null;
    if (serves && this.#isResuming && this.#isSynchronous) this.standbyCall.noteOpened();
    this.#isResuming &&= !serves;
    // During a switchover the archiver runs until the seal is archived, even across a restart.
    const seals =
      switchoverStatus === 'PREPARE SWITCHING TO STANDBY' || switchoverStatus === 'SWITCHING TO STANDBY';
    const writes = opening !== null && row.fenced === null && (serves || seals);
    // A primary whose restart check is not done neither begins nor ends its archiving.
    if (!writes && row.role === 'PRIMARY' && row.fenced === null) return;
    const archived = writes
      ? {
          epoch: opening.epoch,
          operationId: opening.operationId,
          cut: opening.kind === 'activate' ? opening.cut : null,
        }
      : null;
    if (writes) this.#removePlainDest(row);
    if (!serves || running !== null) this.#archiverDue.resolve();
    this.archive.serve(archived, this.batch ?? this.#afterStartPhase()).catch(this.#options.host.onFatal);
  }

  /** Without a standby, the archive is the only copy of the log elsewhere, and the only sign of life. */
  #afterStartPhase(): Promise<void> | null {
    const { ended } = startPhaseOf(this.#options.host);
    return ended !== null && this.isVouchedFor ? Promise.race([ended, this.#archiverDue.promise]) : null;
  }

  async storeDest(dest: StoredArchiveDest | null): Promise<void> {
    const { host, record } = this.#options;
    await host.store.setArchiveDest(record.id, dest);
    await this.archive.setDest(dest);
  }

  /**
   * This site may have a destination from before the tenant was encrypted. It is removed in memory before the
   * archiver can start. If the stored one remains, the next leader removes it in the same way.
   */
  #removePlainDest(row: RoleRow): void {
    const { host, record } = this.#options;
    const { dest } = this.archive;
    if (dest === null || isEncrypted(dest.location) || encryptedArchiveOf(this, row) === null) return;
    host.logger.warn(
      { tenant: record.name },
      'removing the plain archive destination of an encrypted tenant',
    );
    this.archive.setDest(null).catch(host.onFatal);
    host.roleFailures
      .attempt('remove a plain archive destination', host.store.setArchiveDest(record.id, null))
      .catch(host.onFatal);
  }

  /** A member orders its commits with those of the others, and applies no log beyond theirs. */
  #followGroup(row: RoleRow): void {
    const { host, replica } = this.#options;
    const { log } = replica;
    const { group } = row;
    this.#group = group;
    const bound = applyBoundOf(row, log.state().end.scn) ?? undefined;
    if (JSON.stringify(bound) !== JSON.stringify(this.applyBound)) this.applyBound = bound;
    replica.apply.limit.set(bound ?? null);
    const hold = must(this.#hold, 'the hold of a leader that has started');
    this.#leaveGroup?.();
    if (group === undefined) {
      log.scnFloor = () => this.#floor;
      replica.replyHold = hold;
      return;
    }
    const clock = host.groups().clock.of(group);
    log.scnFloor = () => laterScn(clock.floor, group.floorScn);
    const shown = (): Scn => {
      const { accessMode, end } = log.state();
      return accessMode === 'APPEND' ? end.scn : scn(0);
    };
    replica.replyHold = clock.before(hold, shown);
    if (row.role === 'PRIMARY')
      this.#leaveGroup = clock.join({ scn: shown, keepAwake: () => this.keepAwake.hold() });
  }

  /** Logs each cause once, because the restart check repeats every second. */
  #logRefusal(refusal: ObError | null): void {
    const message = refusal?.message ?? null;
    if (message === this.#loggedRefusal) return;
    this.#loggedRefusal = message;
    const { host, record } = this.#options;
    if (refusal !== null)
      host.logger.warn(
        { tenant: record.name, ...refusal.toJSON() },
        'the restart check keeps the tenant closed',
      );
  }

  /** Pins the log's leader during a role change, since an interruption could leave no writable site. */
  #stay(isAsked: boolean): void {
    if (isAsked === this.#isStaying) return;
    this.#isStaying = isAsked;
    this.#options.replica.log.inform({ kind: 'stay', isAsked });
  }

  peerTenant(): PeerTenant {
    this.#peerTenant ??= peerAdapter(this, this.#options);
    return this.#peerTenant;
  }

  /** Returns the configured addresses of the source, followed by those that its site reported. */
  get sourceAddresses(): readonly string[] {
    const named = this.pull.source?.service?.addresses ?? [];
    return joinAddresses(named, parseSiteAddress(this.pull.sourceNodes ?? '') ?? []).map(addressText);
  }

  get route(): PeerRoute | null {
    return this.pull.source?.service ?? null;
  }

  async close(): Promise<void> {
    if (this.isClosed) return;
    this.isClosed = true;
    const { host, record } = this.#options;
    // Disconnected standbys look for the next leader at once.
    host.forgetFollowers(record.incarnation);
    host.routeChanged(record.id);
    this.#stay(false);
    this.retries.setPaced(false);
    this.#leaveGroup?.();
    this.#shipping?.close();
    this.standbyCall.close();
    this.protection.close();
    this.standbyProtection.close();
    await this.role.close();
    // Any earlier, this would start an archiver after the term.
    this.#archiverDue.resolve();
    await this.archive.close();
    await this.pull.close();
  }
}

/** Drops the prefix that the enclosing error would repeat. */
const causeOf = ({ code, message }: ObError): string =>
  `${code}: ${message.replace(/^tenant \S+ does not accept writes( yet)?: /, '')}`;
