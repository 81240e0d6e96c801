/**
 * Operations that run on a tenant's leader. Each validates its arguments, finds the tenant, and delegates to
 * the role manager, log puller, archiver or engine. The handlers are stateless, and every operation can be
 * issued again. On any other server they throw OBS_TENANT_NOT_LEADER, which names the leader.
 */

import type { RewindOutcome, RewindRequest, SqlOperations } from '../api/data-operations.ts';
import type {
  ArchiveListing,
  BackupOutcome,
  BackupReuse,
  RestoreTestOutcome,
} from '../api/cluster/job-types.ts';
import type { ProtectionInfo, ProtectionOrder } from '../api/site/protection-types.ts';
import type { DrillOutcome } from '../api/site/rejoin-types.ts';
import type {
  FailoverOptions,
  FailoverOutcome,
  LossCertificate,
  Progress,
  SilentSite,
  StepReport,
  SwitchoverOutcome,
  TenantInfo,
} from '../api/tenant-types.ts';
import type { TenantTokenInfo } from '../api/cluster/token-types.ts';
import type { ColumnstoreComparison, ColumnstoreInfo } from '../api/columnstore-types.ts';
import type { Verification } from '../api/verify-types.ts';
import { mustHaveKey } from '../archive/archive-format.ts';
import type { PurgeOutcome } from '../archive/purge.ts';
import { isEncrypted, type StoreAccess } from '../archive/store/location.ts';
import type { ArchiveAudit } from '../archive/verify.ts';
import { ObError } from '../base/errors.ts';
import { storePreflightMs, storePreflightRequestMs } from '../base/limits.ts';
import { type Lsn, type Scn, scnUnlimited, type TenantId } from '../base/scalars.ts';
import { changeSearchBytes } from '../replica/cold/limits.ts';
import type { TenantHost } from '../replica/host.ts';
import { withHostStore } from '../replica/sites/host-store.ts';
import { mustKeepConfirming, mustNotBeAwaited } from '../replica/leader/awaited-standby.ts';
import { encryptedArchiveOf, mustKeepEncryption } from '../replica/leader/encryption-guard.ts';
import { isOfOwnHistory } from '../replica/leader/leader-services.ts';
import { lastChangeScn } from '../replica/leader/log-suffix.ts';
import { storedSource } from '../replica/leader/restore-source-text.ts';
import { refuseDeferred } from '../replica/leader/tenant-archive.ts';
import { expireTenantCells } from '../replica/cell-expiry.ts';
import { completeFromArchive } from '../replica/rejoin/archived-primary.ts';
import { Drills } from '../replica/rejoin/drill.ts';
import { RestoreTests } from '../replica/creation/restore-test.ts';
import { replicaState, unfencedArchiveInfo } from '../replica/status/replica-state.ts';
import type { TenantRegistry } from '../replica/lifecycle/tenant-registry.ts';
import { tenantJson } from '../replica/status/tenant-json.ts';
import { type WhileAwake, wakeGate } from './while-awake.ts';
import { ScratchWork } from '../replica/creation/scratch-work.ts';
import { rewindTenant } from '../replica/transfer/rewind.ts';
import { type UserTenant, untilWritable } from '../replica/user-tenant.ts';
import { Verifier } from '../replica/verify/verifier.ts';
import type { CommandResult, RoleCommand } from '../role/commands.ts';
import { type RoleChange, roleChangesOf } from '../role/history.ts';
import { isUncounted, isUnfinished, type RoleRow } from '../role/row.ts';
import { refuseUnfinished } from '../role/transition.ts';
import { parseArchiveDest } from '../sys/archive-dest.ts';
import type { StoredArchiveDest } from '../sys/sys-store.ts';
import {
  asEvidence,
  listTenantArchive,
  purgeTenantArchive,
  verifyTenantArchive,
} from './archive-maintenance.ts';
import type { SignUpCalls } from '../api/sign-up.ts';
import type { LocalOperations } from './router.ts';
import type { UnscheduledBackup } from './jobs/assignment.ts';
import { backUpIfRecycled, backUpTenant } from './tenant-backup.ts';
import type { Inheritance } from '../role/protection/policy.ts';
import { inheritProtection, setProtection } from './tenant-protection.ts';

type TokenTenant = Pick<UserTenant, 'engine'> & { readonly name: string };

/** Tokens are rows of a tenant's user table, which belongs to the `sql` layer. */
interface TenantTokenStore {
  list(tenant: TokenTenant): Promise<readonly TenantTokenInfo[]>;
  store(
    tenant: TokenTenant,
    token: TenantTokenInfo,
    secret: string,
    host: Pick<TenantHost, 'random' | 'clock'>,
  ): Promise<void>;
  revoke(tenant: TokenTenant, name: string): Promise<void>;
}

interface ColumnstorePort {
  info(tenant: TenantId): ColumnstoreInfo | undefined;
  verify(tenant: string): Promise<readonly ColumnstoreComparison[]>;
}

export interface TenantHandlersOptions {
  readonly columnstores?: ColumnstorePort | null;
  readonly tokens?: TenantTokenStore;
  readonly stageTemplate: SignUpCalls['stageTemplate'];
  readonly stageBranch: SignUpCalls['stageBranch'];
  readonly host: TenantHost;
  readonly registry: TenantRegistry;
  readonly onBackup?: (backup: UnscheduledBackup) => void;
}

const silent: Progress = () => {};

export class TenantHandlers implements LocalOperations {
  readonly whileAwake: WhileAwake;
  readonly stageTemplate: SignUpCalls['stageTemplate'];
  readonly stageBranch: SignUpCalls['stageBranch'];
  readonly verifier: Verifier;
  readonly restoreTests: RestoreTests;
  readonly drills: Drills;
  readonly rewinds: ScratchWork;
  /** Set when the SQL listener starts. */
  sql: SqlOperations | undefined;
  readonly #host: TenantHost;
  readonly #registry: TenantRegistry;
  readonly #onBackup: NonNullable<TenantHandlersOptions['onBackup']>;
  readonly #tokens: TenantTokenStore | undefined;
  readonly #columnstores: ColumnstorePort | null;

  constructor(options: TenantHandlersOptions) {
    this.whileAwake = wakeGate(options.host, options.registry);
    this.stageTemplate = options.stageTemplate;
    this.stageBranch = options.stageBranch;
    this.verifier = new Verifier(options.host);
    this.#host = options.host;
    this.#registry = options.registry;
    this.#onBackup = options.onBackup ?? (() => {});
    this.#tokens = options.tokens;
    this.#columnstores = options.columnstores ?? null;
    this.restoreTests = new RestoreTests(options.host);
    this.rewinds = new ScratchWork(options.host, 'rewind');
    this.drills = new Drills(options.host);
  }

  tenants(): Promise<readonly TenantInfo[]> {
    return Promise.resolve([...this.#registry.ids()].flatMap(id => this.tenantInfo(id) ?? []));
  }

  tenantInfo(id: TenantId, withFollowers = true): TenantInfo | undefined {
    const replica = this.#registry.replica(id);
    const state = replica && replicaState(this.#host, replica, withFollowers);
    return state && tenantJson(state);
  }

  async changeScn(id: TenantId): Promise<Scn | undefined> {
    const log = this.#registry.replica(id)?.userTenant?.log;
    return log && lastChangeScn(log, changeSearchBytes);
  }

  columnstoreInfo(id: TenantId): ColumnstoreInfo | undefined {
    return this.#columnstores?.info(id);
  }

  hasFailed(name: string): boolean {
    return this.#registry.findFailed(name) !== undefined;
  }

  // --- SQL ---

  readonly runScript: SqlOperations['runScript'] = (...all) => this.#sql().runScript(...all);
  readonly runScriptWithOptions: SqlOperations['runScriptWithOptions'] = (...all) =>
    this.#sql().runScriptWithOptions(...all);
  readonly migrations: SqlOperations['migrations'] = name => this.#sql().migrations(name);
  readonly amendMigration: SqlOperations['amendMigration'] = (...all) => this.#sql().amendMigration(...all);
  readonly operatorLogin: SqlOperations['operatorLogin'] = name => this.#sql().operatorLogin(name);
  readonly sizeLimit: SqlOperations['sizeLimit'] = name => this.#sql().sizeLimit(name);
  readonly setSizeLimit: SqlOperations['setSizeLimit'] = (...all) => this.#sql().setSizeLimit(...all);

  #sql(): SqlOperations {
    if (this.sql === undefined) throw new ObError('OBS_SERVER_STARTING');
    return this.sql;
  }

  // --- tokens ---

  tenantTokens(name: string): Promise<readonly TenantTokenInfo[]> {
    return this.#withTokens(name, (tokens, tenant) => tokens.list(tenant));
  }

  storeTenantToken(name: string, token: TenantTokenInfo, secret: string): Promise<void> {
    return this.#withTokens(name, (tokens, tenant) => tokens.store(tenant, token, secret, this.#host));
  }

  revokeTenantToken(name: string, token: string): Promise<void> {
    return this.#withTokens(name, (tokens, tenant) => tokens.revoke(tenant, token));
  }

  async #withTokens<Result>(
    name: string,
    work: (tokens: TenantTokenStore, tenant: TokenTenant) => Promise<Result>,
  ): Promise<Result> {
    if (this.#tokens === undefined) throw new ObError('OBS_SQL_NOT_SUPPORTED', { what: 'tenant tokens' });
    const { replica } = this.#registry.get(name);
    await replica.admit();
    return work(this.#tokens, { name, engine: replica.engine });
  }

  // --- standbys ---

  async setLogRestoreSource(name: string, source: string): Promise<void> {
    const userTenant = this.#registry.get(name);
    const stored = await storedSource(source, this.#host, userTenant.pull.source);
    await mustKeepConfirming(this.#host, userTenant, stored);
    await userTenant.pull.setSource(stored);
    const { row } = userTenant.role.view();
    // During a role change only the role manager may start the puller, because a failover sets a bound on the
    // log, which its rollback removes.
    if (row.role === 'STANDBY' && !isUnfinished(row) && !isUncounted(row)) await userTenant.pull.start();
  }

  async recoverStandby(name: string, until: Parameters<LocalOperations['recoverStandby']>[1]): Promise<void> {
    const userTenant = this.#registry.get(name);
    if (until.kind !== 'unlimited') mustNotBeAwaited(userTenant, 'stop at a recovery target');
    if (until.kind === 'cancel') {
      await userTenant.pull.cancelRecovery();
      await userTenant.role.command({ kind: 'set-recovery-until', until: 'cancel' });
      return;
    }
    const bound = until.kind === 'scn' ? until.scn : scnUnlimited;
    const { recoveryUntilScn: previous } = userTenant.role.view().row;
    await userTenant.role.command({ kind: 'set-recovery-until', until: bound });
    try {
      userTenant.pull.recoverUntil(bound);
    } catch (error) {
      // Log beyond the bound was received but not yet durable. If the bound stayed in the row, it would stop
      // the standby at its next start.
      await userTenant.role.command({ kind: 'set-recovery-until', until: previous });
      throw error;
    }
    if (!isUncounted(userTenant.role.view().row)) await userTenant.pull.start();
  }

  async forgetFollower(name: string, site: string): Promise<void> {
    const userTenant = this.#registry.get(name);
    const isConnected = this.#host
      .followers(userTenant.record.incarnation)
      .some(each => each.site === site && each.connected);
    // A reachable standby can be promoted, so opening without contacting it could create a second primary.
    if (isConnected) throw new ObError('OBS_SERVER_FOLLOWER_CONNECTED', { tenant: name, site });
    // The site may have asked for the seal before its connection ended. No site could then undo that seal.
    if (userTenant.leadership?.role.isSealing === true) throw new ObError('OBS_ROLE_BUSY', { tenant: name });
    if (!(await this.#host.store.forgetFollower(userTenant.record.id, site))) {
      throw new ObError('OBS_SERVER_NO_SUCH_FOLLOWER', { tenant: name, site });
    }
    this.#host.forgetFollowersAt(userTenant.record.incarnation, site);
  }

  async inheritProtection(name: string, plan: Inheritance | null): Promise<ProtectionInfo> {
    return inheritProtection(this.#registry.get(name).lead(), plan);
  }

  async setProtection(name: string, order: ProtectionOrder): Promise<ProtectionInfo> {
    return setProtection(this.#host, this.#registry.get(name), order);
  }

  async openTenant(name: string): Promise<void> {
    if (this.#registry.findFailed(name) !== undefined) {
      await this.#registry.openAgain(name);
      this.#registry.get(name);
      return;
    }
    const userTenant = this.#registry.get(name);
    const { row } = userTenant.role.view();
    // This only completes a switch to primary that is already decided. The operator must choose how any other
    // role change ends.
    if (row.switchoverStatus !== 'SWITCHING TO PRIMARY') refuseUnfinished(row);
    userTenant.role.openAnyway();
    await untilWritable(this.#host, userTenant);
    // `markOpened` appends an entry by which later restart checks tell this primary from an older copy. It is
    // needed even if the tenant was already open, because an older copy can pass its restart check after
    // `standby forget`.
    if (row.switchoverStatus === 'NORMAL') await userTenant.lead().markOpened();
  }

  // --- archive and backup ---

  async setLogArchiveDest(name: string, text: string): Promise<void> {
    const userTenant = this.#registry.get(name);
    const parsed = parseArchiveDest(text);
    const old = userTenant.archive.dest;
    if (old?.enabled === true && parsed?.location !== old.location) {
      throw new ObError('OBS_ARCHIVE_ALREADY_ON', { tenant: name });
    }
    const { row } = userTenant.role.view();
    const isPrimary = isOfOwnHistory(row);
    if (parsed === null) {
      // A primary without a destination gets the site's default, which may have no key.
      if (isPrimary && old !== null) mustKeepEncryption(userTenant, row, '');
      return userTenant.lead().storeDest(null);
    }
    const { endsEncryption = false, ...terms } = parsed;
    const { location } = terms;
    if (!isEncrypted(location) && (!endsEncryption || !isPrimary)) {
      mustKeepEncryption(userTenant, row, location);
      if (location !== old?.location) await this.#host.catalogue.mustAllowPlainArchive(row.incarnation);
    }
    await this.#preflight(userTenant, location, location === old?.location ? 'write' : 'begin');
    const kept = isEncrypted(location) ? undefined : old?.unencryptedIn;
    const unencryptedIn = endsEncryption && isPrimary ? row.epoch : kept;
    await userTenant.lead().storeDest({ enabled: false, deferred: false, ...old, ...terms, unencryptedIn });
  }

  async setLogArchiveDestState(name: string, state: 'ENABLE' | 'DEFER'): Promise<void> {
    const userTenant = this.#registry.get(name);
    await userTenant.lead().storeDest({ ...destOf(userTenant), deferred: state === 'DEFER' });
  }

  async archivelog(name: string): Promise<void> {
    const userTenant = this.#registry.get(name);
    const dest = destOf(userTenant);
    refuseDeferred(dest);
    if (dest.enabled) throw new ObError('OBS_ARCHIVE_ALREADY_ON', { tenant: name });
    await this.#preflight(userTenant, dest.location, 'write');
    await userTenant.lead().storeDest({ ...dest, enabled: true });
    await backUpIfRecycled(this.#host, userTenant, { location: dest.location, onBackup: this.#onBackup });
  }

  async noarchivelog(name: string): Promise<void> {
    const userTenant = this.#registry.get(name);
    const dest = destOf(userTenant);
    if (!dest.enabled) throw new ObError('OBS_ARCHIVE_ALREADY_OFF', { tenant: name });
    await userTenant.lead().storeDest({ ...dest, enabled: false });
  }

  /** Opens the destination, so that a bad one fails now with a specific error. */
  async #preflight(userTenant: UserTenant, location: string, access: StoreAccess): Promise<void> {
    const timing = { requestMs: storePreflightRequestMs, operationMs: storePreflightMs };
    await withHostStore(this.#host, { location, access, timing }, store =>
      mustHaveKey(store, userTenant.record.incarnation),
    );
  }

  async backup(
    name: string,
    { dest, reuse }: { dest?: string; reuse?: BackupReuse },
    progress: Progress = silent,
  ): Promise<BackupOutcome> {
    const userTenant = this.#registry.get(name);
    const outcome = await backUpTenant(this.#host, userTenant, {
      location: dest ?? destOf(userTenant).location,
      reuse,
      progress,
      onBackup: this.#onBackup,
    });
    if (dest !== undefined) await this.#host.catalogue.noteBackup(userTenant.record.incarnation, dest);
    return outcome;
  }

  async listArchive(name: string): Promise<ArchiveListing> {
    const userTenant = this.#registry.get(name);
    const listing = listTenantArchive(this.#host, userTenant, readableLocation(userTenant));
    return asEvidence(userTenant, listing, ({ ranges }) => ranges.length === 0);
  }

  async expireCells(name: string): Promise<{ readonly families: number; readonly cells: number }> {
    return expireTenantCells(this.#registry.get(name).replica, this.#host.clock);
  }

  async rewindTenant(name: string, request: RewindRequest, progress?: Progress): Promise<RewindOutcome> {
    const userTenant = this.#registry.get(name);
    return asEvidence(userTenant, rewindTenant(this.#host, this.rewinds, userTenant, request, progress));
  }

  async restoreTest(name: string): Promise<RestoreTestOutcome> {
    const userTenant = this.#registry.get(name);
    return asEvidence(userTenant, this.restoreTests.run(userTenant.record, readableLocation(userTenant)));
  }

  async verifyArchive(name: string, progress: Progress = silent): Promise<ArchiveAudit> {
    const userTenant = this.#registry.get(name);
    const audit = verifyTenantArchive(this.#host, userTenant, destOf(userTenant).location, progress);
    return asEvidence(userTenant, audit, ({ problems }) => problems.length > 0);
  }

  async purgeArchive(name: string, options: { keepMs: number; planOnly: boolean }): Promise<PurgeOutcome> {
    const userTenant = this.#registry.get(name);
    return purgeTenantArchive(this.#host, userTenant, destOf(userTenant).location, options);
  }

  // --- roles ---

  async switchoverToStandby(
    name: string,
    { verify }: { verify: boolean },
    progress?: Progress,
  ): Promise<StepReport[]> {
    const userTenant = this.#registry.get(name);
    const operationId = this.#host.random.uuid();
    await this.#mustHaveSuccessor(userTenant);
    return steps(
      await userTenant.role.command({ kind: 'switchover-to-standby', operationId, verify }, progress),
    );
  }

  /**
   * Refuses to close a primary that has no standby to take over. A standby that reads the archive is not
   * known here.
   */
  async #mustHaveSuccessor({ role, archive, record }: UserTenant): Promise<void> {
    const { row } = role.view();
    if (row.role !== 'PRIMARY' || isUnfinished(row) || archive.dest?.enabled === true) return;
    if (this.#host.followers(record.incarnation).length > 0) return;
    if ((await this.#host.store.followers(record.id)).length > 0) return;
    throw new ObError('OBS_ROLE_NO_STANDBY', { tenant: record.name });
  }

  async switchoverToPrimary(
    name: string,
    { verify }: { verify: boolean },
    progress?: Progress,
  ): Promise<StepReport[]> {
    const tenant = this.#registry.get(name);
    const { role } = tenant;
    await this.#mustBeAbleToSwitch(tenant);
    return steps(await role.command({ kind: 'switchover-to-primary', verify }, progress));
  }

  async switchover(
    name: string,
    { planOnly }: { planOnly: boolean },
    progress?: Progress,
  ): Promise<SwitchoverOutcome> {
    const tenant = this.#registry.get(name);
    const { role, archive } = tenant;
    await this.#mustBeAbleToSwitch(tenant);
    const operationId = this.#host.random.uuid();
    if (!planOnly) await archive.prepareSwitchover();
    const result = await role.command({ kind: 'switchover', operationId, planOnly }, progress);
    const position = result.row.opening?.cut ?? result.row.sealed?.position ?? null;
    return {
      switchoverId: result.operationId ?? operationId,
      newEpoch: result.row.epoch,
      sealedLsn: position?.lsn ?? (0 as Lsn),
      sealedScn: position?.scn ?? (0 as Scn),
      steps: steps(result),
    };
  }

  async activateStandby(
    name: string,
    { silent: silentSite, ...options }: FailoverOptions,
    progress?: Progress,
  ): Promise<FailoverOutcome> {
    const tenant = this.#registry.get(name);
    const { role, sharedProbe } = tenant.lead();
    if (options.automatic === undefined) await this.#mustHaveLease(role.view().row);
    if (!options.force) await this.#host.catalogue.refresh();
    const operationId = this.#host.random.uuid();
    const result = await sharedProbe.during(silentSite, () =>
      role.command({ kind: 'activate', operationId, ...options }, progress),
    );
    // A run that only verifies creates no certificate. One in the row would belong to an earlier failover.
    if (options.verify) return { certificate: null, steps: steps(result) };
    const damage = tenant.replica.damageInfo;
    return {
      certificate: result.row.certificate,
      steps: steps(result),
      ...unfencedArchiveInfo(result.row),
      ...(damage === null ? {} : { damage }),
    };
  }

  /**
   * With automatic failover, a primary acknowledges commits only while its site holds the site lease. This
   * refuses to promote a standby without that lease, because the new primary could acknowledge nothing.
   */
  async #mustHaveLease(row: RoleRow): Promise<void> {
    if (row.role === 'STANDBY' && !isUnfinished(row) && !(await this.#host.siteLease.isHeldAfterRenewal()))
      throw new ObError('OBS_FAILOVER_NO_LEASE', { tenant: row.tenant });
  }

  /** Refuses a switchover to a site that could not keep the tenant as protected as it is. */
  async #mustBeAbleToSwitch(tenant: UserTenant): Promise<void> {
    const { row } = tenant.role.view();
    await this.#mustHaveLease(row);
    if (row.role === 'STANDBY' && !isUnfinished(row))
      await this.#host.catalogue.mustContinueArchive(row.incarnation, encryptedArchiveOf(tenant, row));
  }

  async resume(name: string, progress?: Progress): Promise<StepReport[]> {
    return steps(await this.#registry.get(name).role.command({ kind: 'resume' }, progress));
  }

  async rollback(name: string, progress?: Progress): Promise<StepReport[]> {
    return steps(await this.#registry.get(name).role.command({ kind: 'rollback' }, progress));
  }

  async memberCommand(
    name: string,
    command: RoleCommand,
    silentSite: SilentSite | null,
    progress?: Progress,
  ): Promise<CommandResult> {
    const tenant = this.#registry.get(name);
    const { role, archive, sharedProbe } = tenant.lead();
    const { kind } = command;
    if (kind === 'switchover-to-standby') await this.#mustHaveSuccessor(tenant);
    if (kind === 'switchover' || kind === 'switchover-to-primary') await this.#mustBeAbleToSwitch(tenant);
    if (kind === 'activate' && command.automatic === undefined) await this.#mustHaveLease(role.view().row);
    if (kind === 'switchover' && command.catchesUp === true) await archive.prepareSwitchover();
    return sharedProbe.during(silentSite ?? undefined, () => role.command(command, progress));
  }

  async memberStandbys(name: string, joined: string | null): Promise<string | null> {
    const tenant = this.#registry.get(name);
    const known = await this.#host.store.followers(tenant.record.id);
    const { protection } = tenant.lead();
    const names = this.#host.siteNames.all();
    const about = (site: string): string => `the standby of ${name} at site ${names[site] ?? site}`;
    for (const poll of protection.polls) {
      const { standby } = poll;
      if (standby.tenant !== name) return `${about(standby.site)} has another name, ${standby.tenant}`;
      if (joined !== null && !protection.isUpToDate(poll))
        return `${about(standby.site)} has not stored ${joined}`;
    }
    const absent = known.find(({ site }) => !protection.polls.some(({ standby }) => standby.site === site));
    return absent === undefined ? null : `${about(absent.site)} is not connected, or is still being created`;
  }

  async drill(name: string, { checks }: { checks: readonly string[] }): Promise<DrillOutcome> {
    return this.drills.run(this.#registry.get(name), checks);
  }

  async roleHistory(name: string): Promise<readonly RoleChange[]> {
    return roleChangesOf(await this.#host.store.latestRoleJournals(this.#registry.get(name).record.id));
  }

  async lossCertificate(name: string): Promise<LossCertificate | null> {
    const userTenant = this.#registry.get(name);
    await completeFromArchive(this.#host, userTenant);
    const { row } = userTenant.role.view();
    if (row.certificate !== null || row.fenced === null) return row.certificate;
    const { ownEpoch, by, cut, suffix } = row.fenced;
    if (cut === null) return null;
    // The old primary reports the same figures from its own log, which contains what was lost.
    return {
      tenant: name,
      incarnation: userTenant.record.incarnation,
      oldEpoch: ownEpoch,
      newEpoch: by.epoch,
      cutLsn: cut.lsn,
      cutScn: cut.scn,
      knownEndLsn: suffix?.end.lsn ?? null,
      knownEndScn: suffix?.end.scn ?? null,
      lastContact: row.fenced.time,
      lostTransactions: suffix?.transactions ?? null,
      lostLsnEnd: suffix?.end.lsn ?? null,
      lostScnEnd: suffix?.end.scn ?? null,
      forced: false,
    };
  }

  async checkpoint(name: string): Promise<Lsn> {
    return this.#registry.get(name).engine.checkpoint();
  }

  async verify(
    name: string,
    options: { bytesPerSecond: number },
    progress: Progress = silent,
  ): Promise<Verification> {
    const pages = await this.verifier.verify(this.#registry.get(name), options, progress);
    const columnstores = (await this.#columnstores?.verify(name)) ?? [];
    return columnstores.length === 0 ? pages : { ...pages, columnstores };
  }
}

const steps = (result: CommandResult): StepReport[] => [...result.steps];

/** A standby without a destination may still read its primary's archive. */
const readableLocation = (userTenant: UserTenant): string =>
  userTenant.archive.dest?.location ?? userTenant.pull.source?.location ?? destOf(userTenant).location;

function destOf(userTenant: UserTenant): StoredArchiveDest {
  const { dest } = userTenant.archive;
  if (dest === null) throw new ObError('OBS_ARCHIVE_NOT_CONFIGURED', { tenant: userTenant.record.name });
  return dest;
}
