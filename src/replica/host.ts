/**
 * The dependencies that a server provides to each tenant: the platform, links to the other cluster members,
 * the site identity, the settings and the sys tenant's tables.
 */
import type { FollowingState, LedState } from '../api/status/tenant-state.ts';
import type { NodeId, Scn, TenantId } from '../base/scalars.ts';
import type { TaskLimiter } from '../base/task-limiter.ts';
import type { DurableEnds } from '../logstream/durable-ends.ts';
import type { LastClose } from '../logstream/log-stream-options.ts';
import type { StreamServices } from '../logstream/stream-services.ts';
import type { PalfSettings } from '../palf/settings.ts';
import type { Clock } from '../platform/clock.ts';
import type { Disk } from '../platform/disk.ts';
import type { FailureLog } from '../platform/failure-log.ts';
import type { LoadShedder } from '../platform/load-shedder.ts';
import type { Logger } from '../platform/logger.ts';
import type { ClientTls, Net } from '../platform/net.ts';
import type { ObjectStore } from '../platform/object-store.ts';
import type { Random } from '../platform/random.ts';
import type { GroupMember } from '../role/group/membership.ts';
import type { RoleRow } from '../role/row.ts';
import type { ByteStream } from '../rpc/byte-stream.ts';
import type { MemberNet } from '../rpc/member-net.ts';
import type { ClosedEnd } from '../standby/closed-scn.ts';
import type { FollowerView } from '../standby/network/peer-tenant.ts';
import type { LoginLimiter } from '../standby/network/login-limiter.ts';
import type { SourceServers } from '../standby/network/source-servers.ts';
import type { SiteMoves } from '../standby/site-moves.ts';
import type { SysStore } from '../sys/sys-store.ts';
import type { TenantEngine } from '../tenant/engine.ts';
import type { EngineLimits } from '../tenant/engine-limits.ts';
import type { WorkerPool } from '../tenant/main/worker-pool.ts';
import type { SpaceLedger } from '../tenant/space/ledger.ts';
import type { ArchiveIds } from './sites/archive-ids.ts';
import type { FailedStores } from './sites/failed-stores.ts';
import type { ArchiveProbes } from './sites/archive-probes.ts';
import type { ColdStanding } from './cold/report.ts';
import type { GroupClock } from './group/group-clock.ts';
import type { RetryQueue } from './leader/retry-queue.ts';
import type { PollScheduler } from './follower/poll-scheduler.ts';
import type { Pressure } from './pressure.ts';
import type { SiteLease } from './sites/site-lease.ts';
import type { SiteNames } from './sites/site-names.ts';
import type { SiteSightings } from './sites/site-sightings.ts';
import type { SourceContacts } from './sites/source-contacts.ts';

/** The running configuration. Read a value when it is needed, since a reload may change it. */
export interface TenantSettings {
  readonly blockBytes: number;
  readonly logDiskBytesMax: number;
  readonly pageBytes: number;
  readonly engine: Partial<EngineLimits>;
  readonly archiveLagTargetMs: number;
  readonly archiveStandbyLagTargetMs: number;
  readonly drainMs: number;
  readonly catchUpMs: number;
  readonly recoverMs: number;
  readonly probeMs: number;
}

/** A node's addresses. One that is not known here is null. */
export interface NodeEndpoints {
  /** The MySQL address, for clients. */
  readonly sql: string | null;
  /** The address for other sites. */
  readonly peer: string | null;
  /** The address for the other servers of the cluster. Operators name a server by it. */
  readonly cluster: string;
}

/** The cluster as its replicas see it. */
export interface ClusterPorts {
  readonly links: MemberNet & {
    openStream(to: NodeId, op: string, body: unknown): Promise<ByteStream>;
    request(to: NodeId, op: string, body: unknown, options: { readonly timeoutMs: number }): Promise<unknown>;
  };
  /** The timing of the log streams, which is the same on all nodes. */
  readonly timing: Partial<Omit<PalfSettings, 'priority'>>;
  readonly services: StreamServices;
  readonly lastClose: LastClose;
  readonly polls: PollScheduler;
  readonly closedEnds: { ask(leader: NodeId, tenant: TenantId): Promise<ClosedEnd | undefined> };
  isConnected(node: NodeId): boolean;
  /** Returns null for an unknown node. */
  endpointsOf(node: NodeId): NodeEndpoints | null;
  /** Returns the nodes with a replica of that tenant, full replicas first. Empty for an unknown tenant. */
  replicasOf(tenantName: string): readonly NodeId[];
}

/** Measures the work of replicas. It must not change any result. */
export interface ReplicaObserver {
  electionWon(): void;
  store(opening: Promise<ObjectStore>): Promise<ObjectStore>;
}

/** Requests to the other members of a group (`group/member-progress.ts`). */
export interface GroupProgress {
  completeScn(member: GroupMember): Promise<Scn>;
  isChecking(member: GroupMember): Promise<boolean | null>;
  review(member: GroupMember): Promise<void>;
  rows(members: readonly GroupMember[]): Promise<RoleRow[]>;
}

/** What the members of tenant groups need from their server. */
export interface GroupServices {
  readonly clock: GroupClock;
  readonly progress: GroupProgress;
}

/** What a server reports of its cold replicas. */
export interface ColdReports {
  /** Null unless the replica is cold, the root service says so, and a majority could wake it. */
  standing(id: TenantId): ColdStanding | null;
  state(id: TenantId, withFollowers: boolean): LedState | FollowingState | undefined;
  noteProbe(id: TenantId): void;
}

/** The dependencies of any replica, including the sys tenant's. */
export interface ReplicaHost {
  readonly self: NodeId;
  readonly dataDirectory: string;
  readonly clock: Clock;
  readonly disk: Disk;
  readonly logger: Logger;
  /** Undefined where logs need not survive a crash. */
  readonly durableEnds: DurableEnds | undefined;
  readonly observer: ReplicaObserver;
  readonly pool: WorkerPool;
  /** The disk space that large commits have reserved. */
  readonly space: SpaceLedger;
  /** Limits on the work done when a server fails or returns and thousands of leaders move. */
  readonly takeovers: TaskLimiter;
  readonly returns: TaskLimiter;
  readonly forkCopies: TaskLimiter;
  readonly load: LoadShedder;
  readonly pressure: Pressure;
  readonly checkLogins: LoginLimiter;
  readonly roleRetries: RetryQueue;
  /** Shared by all role managers, because an outage of `sys` gives thousands of them the same failure. */
  readonly roleFailures: FailureLog;
  readonly groups: () => GroupServices;
  readonly cold: () => ColdReports;
  readonly settings: TenantSettings;
  /** Null on a standalone server. */
  readonly cluster: ClusterPorts | null;
  /** Called when a tenant's engine closes, which ends its clients' sessions. It may be reopened. */
  engineClosed(tenantName: string): void;
  /** `TenantEngineOptions.beforeSuspend` */
  readonly beforeSuspend: (engine: TenantEngine) => Promise<void>;
  /** Called on an error after which the process must exit. */
  readonly onFatal: (error: unknown) => void;
}

/** Requests to the site's catalogue (`ops/catalogue`). */
export interface CatalogueCalls {
  /** Marks the standbys whose drop has reached only the archive. */
  refresh(): Promise<unknown>;
  noteBackup(incarnation: string, location: string): Promise<unknown>;
  /** Throws OBS_ARCHIVE_NOT_INHERITED unless this site could archive the standby as its primary does. */
  mustContinueArchive(incarnation: string, encrypted: string | null): Promise<void>;
  /** Throws OBS_ARCHIVE_KEY_REQUIRED if the tenant needs a key because its original has one. */
  mustAllowPlainArchive(incarnation: string): Promise<void>;
  /** Adds the credentials that this site has for an archive of a paired site. */
  withKeys(name: string): Promise<string>;
}

export interface TenantHost extends ReplicaHost {
  readonly siteId: string;
  readonly clusterName: string;
  /** Returns this site's address for other sites, which is known once the peer port is bound. */
  advertise(): string | null;
  readonly net: Net;
  readonly peerTls: ClientTls | null;
  readonly random: Random;
  readonly store: SysStore;
  readonly siteNames: SiteNames;
  readonly catalogue: CatalogueCalls;
  readonly siteMoves: SiteMoves;
  readonly archiveIds: ArchiveIds;
  readonly failedStores: FailedStores;
  readonly archiveProbes: Pick<ArchiveProbes, 'failureOf'>;
  readonly sourceServers: SourceServers;
  readonly sightings: SiteSightings;
  readonly sourceContacts: SourceContacts;
  /** It counts as held until automatic failover requires it. */
  readonly siteLease: SiteLease;
  /** The environment variables for object stores, such as AWS_*. */
  readonly variables: Readonly<Record<string, string | undefined>>;
  /** Returns the standbys that pull from the tenant, or recently did. */
  followers(incarnation: string): readonly FollowerView[];
  /** Returns the read-only sites that do so. They are not among its `followers`. */
  readers(incarnation: string): readonly FollowerView[];
  /** Ends the access of a read-only site whose credential was revoked. */
  dismissReader(user: string): void;
  /** Disconnects a tenant's standbys and releases their log, when it is closed, dropped or led elsewhere. */
  forgetFollowers(incarnation: string): void;
  /** Takes a site's disconnected standbys out of `followers`, and releases their log. */
  forgetFollowersAt(incarnation: string, site: string): void;
  /** Called when the tenant's route may be out of date, after a change of its leader or role. */
  routeChanged(tenant: TenantId): void;
  /** Called after a step of a role change has durably begun. Tests stop the process here. */
  reached(point: string): void;
  /** Returns what a replica that becomes cold keeps for early logins. The SQL front-end owns its format. */
  coldLogins(engine: TenantEngine): string | undefined;
  /** Checks whether a user may change the tenant's role (SUPER). The SQL front-end owns the users. */
  mayChangeRoles(engine: TenantEngine, user: string): Promise<boolean>;
}
