/** Operations that run on the root service's leader. Validates their arguments and calls the root service. */
import type { CatalogueOperations, DropOptions } from '../api/site/catalogue-types.ts';
import type {
  ArbiterOutcome,
  ArbitrationRecords,
  TenantJob,
  TenantPlacement,
} from '../api/cluster/cluster-types.ts';
import type { FleetOperations } from '../api/proxy/fleet-operations.ts';
import type { MoveOperations } from '../api/site/move-operations.ts';
import type { GroupOperations } from '../api/site/group-types.ts';
import type {
  JobFilter,
  JobHistoryFilter,
  JobKind,
  JobPage,
  JobRun,
  JobSchedule,
  JobSelection,
} from '../api/cluster/job-types.ts';
import type { RootOperations } from '../api/operations.ts';
import type { ParameterName } from '../api/cluster/parameters.ts';
import type { AutoFailoverOperations } from '../api/site/auto-failover-types.ts';
import type { SiteFinding, SiteOperations } from '../api/site/site-types.ts';
import type { ReinstateOutcome } from '../api/site/rejoin-types.ts';
import type { TemplateCopy, TemplateStager } from '../api/sign-up.ts';
import type { Progress } from '../api/tenant-types.ts';
import { encryptedName } from '../archive/store/location.ts';
import { isObError, isSurvivable, ObError, unlessFailed } from '../base/errors.ts';
import { hasOrigin, withOrigin } from '../base/origin-mark.ts';
import { isTenantName } from '../base/tenant-name.ts';
import { localityWaitMs } from '../cluster/limits.ts';
import { parseLocality } from '../cluster/locality.ts';
import type { StoredServerEvent } from '../cluster/root/arbitration-store.ts';
import type { RootService } from '../cluster/root/root-service.ts';
import type { NewTenant } from '../cluster/root/root-tenants.ts';
import { type Clock, sleep } from '../platform/clock.ts';
import type { LoadShedder } from '../platform/load-shedder.ts';
import type { Random } from '../platform/random.ts';
import type { CopyRequest, TenantPlace } from '../replica/creation/provisioner.ts';
import type { Claim } from './catalogue/names.ts';
import type { GroupControl } from './group/group-control.ts';
import type { Scheduler } from './jobs/scheduler.ts';
import { copyPollMs } from './limits.ts';
import type { SiteOpening } from './opening/site-opening.ts';
import { firstProtection } from './site/reconcile/protection-policy.ts';
import type { SiteNews } from './site/pairing/site-news.ts';
import type { SiteControl } from './site/site-control.ts';
import { showsDamage } from './archive-maintenance.ts';

export interface RootHandlersOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly load?: LoadShedder | undefined;
  readonly pageBytes: number;
  readonly collation?: string | undefined;
  readonly scheduler: () => Scheduler;
  readonly site: () => SiteControl;
  readonly news: () => Pick<SiteNews, 'tell' | 'verifyArchive'>;
  /** The findings of all the services that run on the root service's leader. */
  readonly findings: () => readonly SiteFinding[];
  readonly moving: () => readonly string[];
  readonly opening: () => SiteOpening;
  readonly autoFailover: () => AutoFailoverOperations;
  readonly groups: () => Pick<GroupControl, 'refuseLeftMember'>;
  readonly templates: TemplateStager;
  readonly setSysPassword: (password: string) => Promise<void>;
}

const placeOf = ({ locality, primaryZone, arbitration }: TenantPlacement): TenantPlace => ({
  locality: locality ?? null,
  primaryZone: primaryZone ?? null,
  arbitration: arbitration ?? null,
});

export class RootHandlers
  implements
    Omit<
      RootOperations,
      keyof CatalogueOperations | keyof FleetOperations | keyof GroupOperations | keyof MoveOperations
    >
{
  readonly #root: RootService;
  readonly #options: RootHandlersOptions;

  constructor(root: RootService, options: RootHandlersOptions) {
    this.#root = root;
    this.#options = options;
  }

  readonly setSysPassword: RootOperations['setSysPassword'] = ({ password }) =>
    this.#options.setSysPassword(password);

  async createTenant(options: Parameters<RootOperations['createTenant']>[0]): Promise<void> {
    const { name, ifNotExists, rootPassword = '', pageBytes = this.#options.pageBytes } = options;
    checkTenantName(name);
    checkPageBytes(pageBytes);
    if (!this.#exists(name)) await this.#options.load?.admit('new tenants');
    await this.#root.tenants.clearName(name);
    if (ifNotExists && this.#exists(name)) return;
    const incarnation = options.creationId ?? this.#options.random.uuid();
    // The previous leader completed this same call, but lost its leadership before it could respond.
    if (this.#root.rootState.named(name)?.incarnation === incarnation) return;
    const supersedes = await this.#claim(name, { accepts: () => ifNotExists });
    // `#claim` waits for a running failover or site restore, so the tenant may exist here by now. It returns
    // null if a paired site serves a tenant of this name, which satisfies IF NOT EXISTS too.
    if (supersedes === null || (ifNotExists && this.#exists(name))) return;
    await this.#root.tenants.createTenant({
      supersedes,
      name,
      incarnation,
      pageBytes,
      autoVacuum: options.autoVacuum === true,
      collation: options.collation ?? this.#options.collation,
      dialect: options.dialect,
      rootPassword,
      protection: this.#protectionOf(name),
      ...placeOf(options),
    });
  }

  async adoptTenant(
    options: Parameters<RootOperations['adoptTenant']>[0],
    progress: Progress,
  ): Promise<void> {
    const { name, rootPassword, upload, origin, foreignKeys } = options;
    checkTenantName(name);
    await this.#root.tenants.clearName(name);
    const supersedes = (await this.#claim(name)) ?? [];
    const place = { ...placeOf(options), supersedes, protection: this.#protectionOf(name) };
    await this.#copy(name, place, { kind: 'adopt', ...upload, rootPassword, foreignKeys }, progress, origin);
  }

  readonly createBranch: RootOperations['createBranch'] = (...all) => this.createFromTemplate(...all);

  async createFromTemplate(
    { name, template, origin, credentials, untilScn }: TemplateCopy,
    progress: Progress = () => {},
  ): Promise<void> {
    const { tenants, rootState } = this.#root;
    const { load, random, pageBytes, templates } = this.#options;
    checkTenantName(name);
    checkTenantName(template);
    await tenants.clearName(name);
    const { names, destinations } = this.#options.site().catalogue;
    const accepts = ({ incarnation }: { incarnation: string }): boolean => hasOrigin(incarnation, origin);
    const known = rootState.named(name);
    // This site may still hold a copy of a tenant that the catalogue records as dropped, erased or
    // superseded. Such a copy must not be reported as the result of a repeated sign-up.
    if (known?.status === 'NORMAL' && !names.hasEnded(known.incarnation)) {
      if (accepts(known)) return;
      throw new ObError('OBS_SERVER_TENANT_EXISTS', { tenant: name });
    }
    // Only the site at which the template is primary accepts a sign-up. Otherwise a caller that tries both
    // sites could create a primary of this name at each.
    const confirm = async (): Promise<void> => {
      if (rootState.tenant(template).status !== 'NORMAL')
        throw new ObError('OBS_SERVER_TENANT_BUSY', { tenant: template });
      if ((await tenants.roleOf(template)) !== 'PRIMARY')
        throw new ObError('OBS_SIGN_UP_NOT_PRIMARY', { template });
    };
    await confirm();
    const supersedes = await names.claim(name, { accepts });
    const now = rootState.named(name);
    if (supersedes === null) return;
    if (now?.status === 'NORMAL') {
      if (accepts(now) && !names.hasEnded(now.incarnation)) return;
      throw new ObError('OBS_SERVER_TENANT_EXISTS', { tenant: name });
    }
    await load?.admit('new tenants');
    const stage = async (): Promise<CopyRequest> => ({
      kind: 'adopt',
      ...(await (untilScn === undefined
        ? templates.stageTemplate(template, credentials)
        : templates.stageBranch(template, credentials, untilScn, progress))),
      rootPassword: credentials.rootPassword,
    });
    const incarnation = withOrigin(random.uuid(), origin);
    const copiedArchive = await destinations.encryptedArchiveOf(template);
    const place = {
      ...placeOf({}),
      supersedes,
      copiedArchive,
      confirm,
      protection: this.#protectionOf(name),
    };
    await tenants.copyTenant(name, incarnation, pageBytes, place, stage, progress).catch((error: unknown) => {
      // A concurrent call has taken the name. A retry shows whether it had the same secret.
      if (!isObError(error, 'OBS_SERVER_TENANT_EXISTS')) throw error;
      throw new ObError('OBS_SERVER_TENANT_BUSY', { tenant: name }, error);
    });
    // `catchUp` exchanges catalogue changes with the paired sites. They learn of the new tenant that way, so
    // that a failover there can name it.
    await names.catchUp();
  }

  async createStandbyTenant(
    options: Parameters<RootOperations['createStandbyTenant']>[0],
    progress: Progress,
  ): Promise<void> {
    const { name, ifNotExists, source } = options;
    checkTenantName(name);
    await this.#root.tenants.clearName(name);
    if (ifNotExists && this.#exists(name)) {
      // Reporting success for a primary of the same name would make the caller rely on a nonexistent standby.
      if ((await this.#root.tenants.roleOf(name)) === 'STANDBY') return;
      throw new ObError('OBS_SERVER_TENANT_EXISTS', { tenant: name });
    }
    await this.#options.groups().refuseLeftMember(name);
    await this.#root.rootState.whileCopyingStandby(name, () =>
      this.#copy(name, placeOf(options), { kind: 'standby', source }, progress),
    );
  }

  async restore(options: Parameters<RootOperations['restore']>[0], progress: Progress): Promise<void> {
    const { name, from, untilScn = null } = options;
    checkTenantName(name);
    if (options.origin !== undefined) await this.#root.tenants.clearName(name);
    const source = /[?&]tenant=([^&]*)/.exec(from)?.[1] ?? name;
    const continues: Claim['continues'] = ({ incarnation }) => source === name || source === incarnation;
    // A restore of the whole site, which passes an origin, takes its names from the archive's catalogue.
    const supersedes = options.origin === undefined ? await this.#claim(name, { continues }) : null;
    const place = {
      ...placeOf(options),
      supersedes: supersedes ?? [],
      copiedArchive: encryptedName(from) ?? undefined,
    };
    try {
      await this.#root.rootState.whileReceiving(() =>
        this.#copy(name, place, { kind: 'restore', from, untilScn }, progress, options.origin),
      );
    } catch (error) {
      // The caller needs the restore's error, and not this one.
      if (showsDamage(error)) await unlessFailed(this.#reportDamage(source));
      throw error;
    }
  }

  /** `tenant` is a name or an incarnation. Its primary may be at this site, or at a paired one. */
  async #reportDamage(tenant: string): Promise<void> {
    const news = this.#options.news();
    news.tell({ kind: 'damage', tenant });
    await news.verifyArchive(tenant);
  }

  async reinstate(
    name: string,
    options: { source: string; planOnly: boolean },
    progress: Progress,
  ): Promise<ReinstateOutcome> {
    checkTenantName(name);
    const tenant = this.#root.rootState.tenant(name);
    if (options.source === '' && this.#options.site().catalogue.names.successorOf(tenant.incarnation))
      throw new ObError('OBS_SITE_TENANT_SUPERSEDED', { tenant: name });
    const outcome = await this.#root.tenants
      .reinstate(name, options, progress)
      .catch(async (error: unknown) => {
        if (
          options.source === '' &&
          isObError(error) &&
          (await this.#options.site().catalogue.wasDropped(tenant))
        ) {
          // The code is kept, because scripts match on it.
          const nextStep = `The tenant was dropped at its primary. To delete this copy: obstandby tenant drop ${name} --yes`;
          throw new ObError(error.code, { ...error.details, wasDropped: true, nextStep }, error);
        }
        throw error;
      });
    if (outcome.saved !== null) await this.#untilReplicated(name, progress);
    return outcome;
  }

  #protectionOf(name: string): NonNullable<NewTenant['protection']> {
    return () => {
      const { pairings, catalogue } = this.#options.site();
      return firstProtection(name, pairings, catalogue.sites.handovers);
    };
  }

  async #copy(
    name: string,
    place: NewTenant,
    request: CopyRequest,
    progress: Progress,
    origin?: string,
  ): Promise<void> {
    const { random, pageBytes, load } = this.#options;
    await load?.admit('new tenants');
    const incarnation = origin === undefined ? random.uuid() : withOrigin(random.uuid(), origin);
    await this.#root.tenants.copyTenant(name, incarnation, pageBytes, place, request, progress);
    await this.#untilReplicated(name, progress);
  }

  /**
   * A copy starts with one replica, and the other servers cannot read it until they have theirs. The tenant
   * exists by now, so a server that is down in one of its zones, or a change of the root service's leader,
   * only ends the wait.
   */
  async #untilReplicated(name: string, progress: Progress): Promise<void> {
    const { clock } = this.#options;
    const { rootState } = this.#root;
    const started = clock.now();
    let reported = '';
    try {
      while (clock.now() - started < localityWaitMs) {
        const { id } = rootState.tenant(name);
        const job = rootState.runningJob(id);
        if (job === undefined) return;
        const zones = new Set(parseLocality(job.target).map(({ zone }) => zone));
        if (rootState.seenServers(id).some(({ zone, takes }) => zones.has(zone) && !takes)) return;
        const { detail } = job;
        if (detail !== reported)
          progress({ step: 'replicas', site: '', state: 'running', detail, ms: clock.now() - started });
        reported = detail;
        await sleep(clock, copyPollMs);
        await rootState.refreshTenant(id);
      }
    } catch (error) {
      if (!isSurvivable(error)) throw error;
    }
  }

  async dropTenant(name: string, options: DropOptions): Promise<void> {
    const { force, ifExists, withStandbys = false } = options;
    const { rootState } = this.#root;
    if (ifExists && !this.#exists(name)) return;
    const tenant = rootState.tenant(name);
    await this.#root.tenants.refuseMember(tenant, force);
    if (!force) {
      const info = await this.#root.tenants.leaderInfo(tenant).catch((error: unknown) => {
        if (!isObError(error, 'OBS_CLUSTER_NO_LEADER')) throw error;
        throw new ObError('OBS_SERVER_TENANT_STANDBYS_UNKNOWN', { tenant: name, why: error.message });
      });
      if (info.protection?.isAwaited === true)
        throw new ObError('OBS_PROTECTION_STANDBY_IN_USE', { tenant: name, what: 'be dropped' });
      // The check below recognises paired sites by their ids. This site may not yet have called one that was
      // paired a moment ago, and so may not know its id.
      if (withStandbys) await this.#options.site().catalogue.sites.meet();
      const connected = info.followers.filter(
        each => each.connected && !(withStandbys && this.#options.site().catalogue.sites.isPaired(each.site)),
      );
      if (info.role === 'PRIMARY' && connected.length > 0)
        throw new ObError('OBS_SERVER_TENANT_HAS_STANDBYS', { tenant: name, count: connected.length });
    }
    await this.#options.site().catalogue.drop(tenant, options);
  }

  alterTenant(name: string, placement: TenantPlacement, progress: Progress): Promise<void> {
    return this.#root.tenants.alterTenant(name, placeOf(placement), progress);
  }

  addServer(address: string, zone: string | null, progress: Progress): Promise<void> {
    return this.#root.joins.addServer(address, zone, progress);
  }

  removeServer(address: string, progress: Progress): Promise<void> {
    return this.#root.servers.removeServer(address, progress);
  }

  stopServer(address: string): Promise<void> {
    return this.#root.servers.stopServer(address);
  }

  startServer(address: string): Promise<void> {
    return this.#root.servers.startServer(address);
  }

  transferLeader(name: string, server: string): Promise<void> {
    return this.#root.servers.transferLeader(name, server);
  }

  readonly balance: RootOperations['balance'] = (...all) => this.#root.balancer.balance(...all);
  readonly scheduleBalance: RootOperations['scheduleBalance'] = schedule =>
    this.#root.balancer.scheduleBalance(schedule);

  addArbiter(address: string, progress: Progress): Promise<void> {
    return this.#root.arbitration.add(address, progress);
  }

  async replaceArbiter(old: string, address: string, progress: Progress): Promise<ArbiterOutcome> {
    return { left: await this.#root.arbitration.replace(old, address, progress) };
  }

  async removeArbiter(address: string, progress: Progress): Promise<ArbiterOutcome> {
    return { left: await this.#root.arbitration.remove(address, progress) };
  }

  setParameter(name: ParameterName, value: string, tenant: string | null): Promise<void> {
    return this.#root.arbitration.setParameter(name, value, tenant);
  }

  arbitrationFacts(): Promise<ArbitrationRecords> {
    return this.#root.arbitration.tell(this.#root.arbiterProblem);
  }

  serverEvents(after: number): Promise<readonly StoredServerEvent[]> {
    return this.#root.arbitration.serverEvents(after);
  }

  async tenantJobs(): Promise<readonly TenantJob[]> {
    const { rootState } = this.#root;
    await rootState.refresh();
    return rootState.jobs.map(job => ({
      id: job.id,
      tenantId: job.tenantId,
      tenant: rootState.withId(job.tenantId)?.name ?? '',
      type: job.kind,
      status: job.status,
      previousLocality: job.previous,
      locality: job.target,
      detail: job.detail,
      startTime: job.startTime,
      modifyTime: job.modifyTime,
    }));
  }

  async jobPage(filter: JobFilter, after: number): Promise<JobPage> {
    const page = await this.#options.scheduler().page(filter, after);
    if (filter.problemsOnly) return page;
    const { windows } = this.#options.site().catalogue;
    return { ...page, jobs: page.jobs.map(job => windows.shown(job)) };
  }

  jobHistory(filter: JobHistoryFilter): Promise<readonly JobRun[]> {
    return this.#options.scheduler().history(filter);
  }

  runJob(kind: JobKind, tenant: string): Promise<JobRun> {
    return this.#options.scheduler().run(kind, tenant);
  }

  scheduleJob(kind: JobKind, tenant: string | null, schedule: JobSchedule | null): Promise<void> {
    if (kind === 'retention') return this.#options.site().catalogue.windows.schedule(tenant, schedule);
    return this.#options.scheduler().setSchedule(kind, tenant, schedule);
  }

  pauseJobs(selection: JobSelection): Promise<void> {
    return this.#options.scheduler().setPaused(selection, true);
  }

  resumeJobs(selection: JobSelection): Promise<void> {
    return this.#options.scheduler().setPaused(selection, false);
  }

  readonly site: SiteOperations['site'] = async () => {
    const copies = [...this.#root.tenants.copies].map(([tenant, report]) => ({ ...report, tenant }));
    const control = this.#options.site();
    const openDecisions = this.#options.opening().standing;
    const described = await control.describe();
    const moving = this.#options.moving();
    return {
      ...described,
      ...(moving.length > 0 && { moving }),
      findings: this.#options.findings(),
      ...(openDecisions.length > 0 && { openDecisions }),
      advice: control.catalogue.advice,
      ...(copies.length > 0 && { copies }),
    };
  };
  readonly openSite: SiteOpening['openSite'] = request => this.#options.opening().openSite(request);
  readonly issueCredential: SiteOperations['issueCredential'] = (...all) =>
    this.#options.site().issueCredential(...all);
  readonly follow: SiteOperations['follow'] = (...all) => this.#options.site().follow(...all);
  readonly unpair: SiteOperations['unpair'] = (...all) => this.#options.site().unpair(...all);
  readonly setProtectionPolicy: SiteOperations['setProtectionPolicy'] = (...all) =>
    this.#options.site().setProtectionPolicy(...all);
  readonly setDefaultArchive: SiteOperations['setDefaultArchive'] = (...all) =>
    this.#options.site().setDefaultArchive(...all);
  readonly acceptArchive: SiteOperations['acceptArchive'] = (...all) =>
    this.#options.site().acceptArchive(...all);
  readonly invite: SiteOperations['invite'] = request => this.#options.site().invite(request);
  readonly rotateKey: SiteOperations['rotateKey'] = () => this.#options.site().rotateKey();
  readonly invitations: SiteOperations['invitations'] = () => this.#options.site().invitations();
  readonly revokeInvitation: SiteOperations['revokeInvitation'] = id =>
    this.#options.site().revokeInvitation(id);
  readonly restoreSite: SiteOperations['restoreSite'] = (...all) => this.#options.site().restoreSite(...all);
  readonly changeRoles: SiteOperations['changeRoles'] = (...all) => this.#options.site().changeRoles(...all);
  readonly enableAutoFailover: AutoFailoverOperations['enableAutoFailover'] = async request => {
    const site = this.#options.site();
    const invited = request.observer === undefined ? site.invitedObserver : null;
    const route = invited && { observer: invited.address, secret: invited.secret };
    const info = await this.#options.autoFailover().enableAutoFailover({ ...request, ...route });
    if (!request.planOnly) await site.cancelInvitedEnrolment();
    return info;
  };
  readonly disableAutoFailover: AutoFailoverOperations['disableAutoFailover'] = async request => {
    if (!request.planOnly) await this.#options.site().cancelInvitedEnrolment();
    return this.#options.autoFailover().disableAutoFailover(request);
  };

  /**
   * Asks the catalogue whether the name is free; see `Names.claim` for the result. If a tenant of this site
   * has the name, the catalogue is not asked, because the creation fails anyway when it reserves the name.
   */
  async #claim(name: string, claim?: Claim): Promise<string[] | null> {
    return this.#exists(name) ? [] : this.#options.site().catalogue.names.claim(name, claim);
  }

  #exists(name: string): boolean {
    return this.#root.rootState.named(name) !== undefined;
  }
}

/** Throws OBS_SERVER_TENANT_NAME. */
function checkTenantName(name: string): void {
  if (!isTenantName(name)) throw new ObError('OBS_SERVER_TENANT_NAME', { tenant: name });
}

/** Throws OBS_SERVER_PAGE_BYTES. */
function checkPageBytes(pageBytes: number): void {
  if (pageBytes < 512 || pageBytes > 65_536 || (pageBytes & (pageBytes - 1)) !== 0) {
    throw new ObError('OBS_SERVER_PAGE_BYTES', { pageBytes });
  }
}
