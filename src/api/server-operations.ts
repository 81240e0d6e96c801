/**
 * The operations as methods, which both SQL statements and the HTTP API call. Each is idempotent or a
 * compare-and-set, so the operator can run an interrupted one again.
 */
import type { ChangeOperations } from './changed-tenants.ts';
import type { PurgeOutcome } from '../archive/purge.ts';
import type { ArchiveAudit } from '../archive/verify.ts';
import type { Lsn, Scn } from '../base/scalars.ts';
import type {
  ArbiterOutcome,
  ArbitrationInfo,
  BootstrapReport,
  ClusterInfo,
  ServerEventInfo,
  TenantJob,
  TenantPlacement,
} from './cluster/cluster-types.ts';
import type { BalanceOperations } from './cluster/balance-operations.ts';
import type { SignUpOperations } from './sign-up.ts';
import type { DataOperations } from './data-operations.ts';
import type { EventFilter } from './cluster/event-filter.ts';
import type { ClusterEvent } from './cluster/event-types.ts';
import type { FleetOperations } from './proxy/fleet-operations.ts';
import type { GroupOperations } from './site/group-types.ts';
import type {
  ArchiveListing,
  BackupOutcome,
  BackupReuse,
  JobFilter,
  JobHistoryFilter,
  JobKind,
  JobList,
  JobRun,
  JobSchedule,
  JobSelection,
  RestoreTestOutcome,
} from './cluster/job-types.ts';
import type { CatalogueOperations, DropOptions } from './site/catalogue-types.ts';
import type { ParameterName } from './cluster/parameters.ts';
import type { Inheritance } from '../role/protection/policy.ts';
import type { ProtectionInfo, ProtectionOrder } from './site/protection-types.ts';
import type { AutoFailoverOperations } from './site/auto-failover-types.ts';
import type { MoveOperations } from './site/move-operations.ts';
import type { OpenOperations } from './site/open-types.ts';
import type { SiteOperations } from './site/site-types.ts';
import type { DrillOutcome, ReinstateOutcome } from './site/rejoin-types.ts';
import type {
  FailoverOptions,
  FailoverOutcome,
  LossCertificate,
  Progress,
  RoleChange,
  StepReport,
  SwitchoverOutcome,
  TenantInfo,
} from './tenant-types.ts';
import type {
  CreatedTenantToken,
  CreatedToken,
  TenantTokenInfo,
  TokenChange,
  TokenInfo,
  TokenScope,
} from './cluster/token-types.ts';
import type { Verification } from './verify-types.ts';

export interface ServerOperations
  extends SiteOperations,
    BalanceOperations,
    DataOperations,
    SignUpOperations,
    CatalogueOperations,
    MoveOperations,
    FleetOperations,
    OpenOperations,
    ChangeOperations,
    AutoFailoverOperations,
    GroupOperations {
  tenants(): Promise<readonly TenantInfo[]>;
  tenant(name: string): Promise<TenantInfo>;
  createTenant(
    options: TenantPlacement & {
      name: string;
      ifNotExists: boolean;
      pageBytes?: number;
      autoVacuum?: boolean;
      collation?: string;
      dialect?: 'mysql' | 'sqlite';
      rootPassword?: string;
      /** The tenant's incarnation, set by the router so that a retry recognises the tenant it created. */
      creationId?: string;
    },
  ): Promise<void>;
  /** Creates a primary from a database uploaded to server `upload.node`. `origin` marks its incarnation. */
  adoptTenant(
    options: TenantPlacement & {
      name: string;
      rootPassword: string;
      upload: { id: string; node: string };
      origin?: string;
      foreignKeys?: 'on' | 'off';
    },
    progress?: Progress,
  ): Promise<void>;
  /** Resolves when the replicas are in place. Passing the previous locality cancels a change in progress. */
  alterTenant(name: string, placement: TenantPlacement, progress?: Progress): Promise<void>;
  dropTenant(name: string, options: DropOptions): Promise<void>;
  /** If the tenant is open, ends its restart check: the operator asserts that no other site was promoted. */
  openTenant(name: string): Promise<void>;
  transferLeader(name: string, server: string): Promise<void>;
  tenantJobs(): Promise<readonly TenantJob[]>;
  checkpoint(name: string): Promise<Lsn>;
  /** Differences, and copies that could not be compared, are reported in the result, not thrown. */
  verify(name: string, options: { bytesPerSecond: number }, progress?: Progress): Promise<Verification>;

  cluster(): Promise<ClusterInfo>;
  /** `servers` includes this server. A second call continues an interrupted bootstrap. */
  bootstrap(servers: readonly string[], progress?: Progress): Promise<BootstrapReport>;
  addServer(address: string, zone: string | null, progress?: Progress): Promise<void>;
  removeServer(address: string, progress?: Progress): Promise<void>;
  stopServer(address: string): Promise<void>;
  startServer(address: string): Promise<void>;
  /** Null names the server that receives the call. */
  acceptClock(address: string | null): Promise<void>;
  addArbiter(address: string, progress?: Progress): Promise<void>;
  replaceArbiter(old: string, address: string, progress?: Progress): Promise<ArbiterOutcome>;
  removeArbiter(address: string, progress?: Progress): Promise<ArbiterOutcome>;
  arbitration(): Promise<ArbitrationInfo>;
  /** A null `tenant` means all tenants, or the cluster for a cluster parameter. */
  setParameter(name: ParameterName, value: string, tenant: string | null): Promise<void>;
  serverEvents(): Promise<readonly ServerEventInfo[]>;
  latestEvents(filter: EventFilter): Promise<readonly ClusterEvent[]>;

  tokens(): Promise<readonly TokenInfo[]>;
  /** The scope `sign-up` requires a template. */
  createToken(name: string, scope: TokenScope, validMs?: number, template?: string): Promise<CreatedToken>;
  revokeToken(name: string): Promise<TokenChange>;
  tenantTokens(tenant: string): Promise<readonly TenantTokenInfo[]>;
  createTenantToken(tenant: string, token: TenantTokenInfo, validMs?: number): Promise<CreatedTenantToken>;
  revokeTenantToken(tenant: string, name: string): Promise<void>;
  /** `unconfirmed` has the servers that did not respond, and so still report the proxy. */
  forgetProxy(name: string): Promise<{ readonly unconfirmed: readonly string[] }>;
  /** A secret: servers trust the client addresses and the relayed logins of its holder. */
  proxyKey(): Promise<{ readonly siteId: string; readonly key: string }>;

  /** `source` has OceanBase syntax: `SERVICE=host:port;… USER=u@t PASSWORD=…`, `LOCATION=<uri>`, or empty. */
  createStandbyTenant(
    options: TenantPlacement & { name: string; source: string; ifNotExists: boolean },
    progress?: Progress,
  ): Promise<void>;
  setLogRestoreSource(name: string, source: string): Promise<void>;
  recoverStandby(
    name: string,
    until: { kind: 'unlimited' } | { kind: 'cancel' } | { kind: 'scn'; scn: Scn },
  ): Promise<void>;
  /** The restart check of this primary no longer waits for `site`. */
  forgetFollower(name: string, site: string): Promise<void>;
  /** Resolves when the mode is in force, or after a bounded wait with the level that it has reached. */
  setProtection(name: string, order: ProtectionOrder): Promise<ProtectionInfo>;
  inheritProtection(name: string, plan: Inheritance | null): Promise<ProtectionInfo>;

  /**
   * `dest` is `LOCATION=<uri> [BINDING=Optional|Mandatory] [PIECE_SWITCH_INTERVAL=1d] [LAG_TARGET=1s]`, or
   * empty.
   */
  setLogArchiveDest(name: string, dest: string): Promise<void>;
  setLogArchiveDestState(name: string, state: 'ENABLE' | 'DEFER'): Promise<void>;
  archivelog(name: string): Promise<void>;
  noarchivelog(name: string): Promise<void>;
  /** `dest` defaults to the tenant's archive destination. */
  backup(
    name: string,
    options: { dest?: string; reuse?: BackupReuse },
    progress?: Progress,
  ): Promise<BackupOutcome>;
  listArchive(name: string): Promise<ArchiveListing>;
  restoreTest(name: string): Promise<RestoreTestOutcome>;
  expireCells(name: string): Promise<{ readonly families: number; readonly cells: number }>;
  /** Damage is reported in the result, not thrown. */
  verifyArchive(name: string, progress?: Progress): Promise<ArchiveAudit>;
  /** Keeps what a restore to any time in the last `keepMs` needs. */
  purgeArchive(name: string, options: { keepMs: number; planOnly: boolean }): Promise<PurgeOutcome>;
  restore(
    options: TenantPlacement & { name: string; from: string; untilScn?: Scn; origin?: string },
    progress?: Progress,
  ): Promise<void>;

  jobs(filter: JobFilter): Promise<JobList>;
  jobHistory(filter: JobHistoryFilter): Promise<readonly JobRun[]>;
  /** Resolves when the run is queued. If the job has an unfinished run, returns that one. */
  runJob(kind: JobKind, tenant: string): Promise<JobRun>;
  /** A null `tenant` sets the site default. A null `schedule` is inherited again. */
  scheduleJob(kind: JobKind, tenant: string | null, schedule: JobSchedule | null): Promise<void>;
  pauseJobs(selection: JobSelection): Promise<void>;
  resumeJobs(selection: JobSelection): Promise<void>;

  /** Runs on the primary: fence, drain, seal the log. `verify` only runs the checks. */
  switchoverToStandby(name: string, options: { verify: boolean }, progress?: Progress): Promise<StepReport[]>;
  /** Runs on the standby: catch up to the sealed log end, then open for writes. */
  switchoverToPrimary(name: string, options: { verify: boolean }, progress?: Progress): Promise<StepReport[]>;
  /** Both halves, driven from the standby's site. `planOnly` runs the checks and lists the steps. */
  switchover(name: string, options: { planOnly: boolean }, progress?: Progress): Promise<SwitchoverOutcome>;
  /**
   * Failover. Unless forced, it is refused while the primary is reachable or the lag exceeds `maxLagMs`.
   * `verify` lists the steps and the possible loss.
   */
  activateStandby(name: string, options: FailoverOptions, progress?: Progress): Promise<FailoverOutcome>;
  resume(name: string, progress?: Progress): Promise<StepReport[]>;
  rollback(name: string, progress?: Progress): Promise<StepReport[]>;
  /** The certificate is completed once the old primary's log has been compared. */
  lossCertificate(name: string): Promise<LossCertificate | null>;
  /** The latest role changes that this site took part in, newest first. */
  roleHistory(name: string): Promise<readonly RoleChange[]>;
  /** An empty `source` means the primary that this site knows of. A rewind gives the tenant a new id. */
  reinstate(
    name: string,
    options: { source: string; planOnly: boolean },
    progress?: Progress,
  ): Promise<ReinstateOutcome>;
  /** Checks that fail are reported in the result, not thrown. */
  drill(name: string, options: { checks: readonly string[] }): Promise<DrillOutcome>;
}
