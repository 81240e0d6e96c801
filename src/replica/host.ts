/**
 * The dependencies that a server provides to each tenant: the platform, links to the other cluster members, the site
 * identity, the settings and the sys tenant's tables.
 */
import type { NodeId, TenantId } from '../base/scalars.ts';
import type { TaskLimiter } from '../base/task-limiter.ts';
import type { StreamServices } from '../logstream/stream-services.ts';
import type { PalfSettings } from '../palf/settings.ts';
import type { Clock } from '../platform/clock.ts';
import type { Disk } from '../platform/disk.ts';
import type { Logger } from '../platform/logger.ts';
import type { ClientTls, Net } from '../platform/net.ts';
import type { ObjectStore } from '../platform/object-store.ts';
import type { Random } from '../platform/random.ts';
import type { ByteStream } from '../rpc/byte-stream.ts';
import type { MemberNet } from '../rpc/member-net.ts';
import type { FollowerView } from '../standby/network/peer-tenant.ts';
import type { LoginLimiter } from '../standby/network/login-limiter.ts';
import type { SourceServers } from '../standby/network/source-servers.ts';
import type { SysStore } from '../sys/sys-store.ts';
import type { TenantEngine } from '../tenant/engine.ts';
import type { EngineLimits } from '../tenant/engine-limits.ts';
import type { WorkerPool } from '../tenant/main/worker-pool.ts';
import type { RetryQueue } from './leader/retry-queue.ts';
import type { PollScheduler } from './poll-scheduler.ts';
import type { SiteNames } from './site-names.ts';
import type { SourceContacts } from './source-contacts.ts';

/** Of the running configuration: read when they are needed, since a reload may change the reloadable ones. */
export interface TenantSettings {
  readonly blockBytes: number;
  readonly logDiskBytesMax: number;
  readonly pageBytes: number;
  readonly engine: Partial<EngineLimits>;
  readonly archiveLagTargetMs: number;
  readonly drainMs: number;
  readonly catchUpMs: number;
  readonly probeMs: number;
  readonly restartFencing: 'strict' | 'off';
}

/** Where a node serves: null for a door whose address is not known here. */
export interface NodeEndpoints {
  /** clients, over MySQL's protocol */
  readonly sql: string | null;
  /** other sites */
  readonly peer: string | null;
  /** the other servers of the cluster; operators name a server by it */
  readonly cluster: string;
}

/** The cluster as its replicas see it. */
export interface ClusterPorts {
  readonly links: MemberNet & {
    openStream(to: NodeId, op: string, body: unknown): Promise<ByteStream>;
    request(to: NodeId, op: string, body: unknown, options: { readonly timeoutMs: number }): Promise<unknown>;
  };
  /** of the log streams; the same on all nodes */
  readonly timing: Partial<Omit<PalfSettings, 'priority'>>;
  readonly services: StreamServices;
  readonly polls: PollScheduler;
  /** null for a node that is not known here */
  endpointsOf(node: NodeId): NodeEndpoints | null;
  /** nodes with a replica of that tenant, those that may lead first; empty for one that is not known here */
  replicasOf(tenantName: string): readonly NodeId[];
}

/** Measures the work of replicas. It must not change any result. */
export interface ReplicaObserver {
  electionWon(): void;
  store(opening: Promise<ObjectStore>): Promise<ObjectStore>;
}

/** What any replica needs, the sys tenant's too. */
export interface ReplicaHost {
  /** this node */
  readonly self: NodeId;
  readonly dataDirectory: string;
  readonly clock: Clock;
  readonly disk: Disk;
  readonly logger: Logger;
  readonly observer?: ReplicaObserver;
  readonly pool: WorkerPool;
  /** These bound the work when a server fails or returns, and thousands of leaders move. Without them there is no bound. */
  readonly takeovers?: TaskLimiter;
  readonly returns?: TaskLimiter;
  readonly forkCopies?: TaskLimiter;
  readonly checkLogins?: LoginLimiter;
  readonly roleRetries?: RetryQueue;
  readonly settings: TenantSettings;
  /** null in a cluster of one */
  readonly cluster: ClusterPorts | null;
  /** A tenant's engine was closed, for good or to be opened anew: its clients' sessions ended with it. */
  engineClosed(tenantName: string): void;
  /** the process must end */
  readonly onFatal: (error: unknown) => void;
}

export interface TenantHost extends ReplicaHost {
  readonly siteId: string;
  readonly clusterName: string;
  /** where other sites reach this one; known once the peer port is bound */
  advertise(): string | null;
  readonly net: Net;
  readonly peerTls: ClientTls | null;
  readonly random: Random;
  readonly store: SysStore;
  readonly siteNames: SiteNames;
  readonly sourceServers: SourceServers;
  readonly sourceContacts?: SourceContacts;
  /** AWS_* and the like, for object stores */
  readonly variables: Readonly<Record<string, string | undefined>>;
  /** standbys that pull from the tenant now, or lately did */
  followers(incarnation: string): readonly FollowerView[];
  /** the tenant is closed, dropped, or led elsewhere: cuts its followers and lets go of the log kept for them */
  forgetFollowers(incarnation: string): void;
  /** the tenant's leadership here has begun or ended, or its role is changing: its route may be out of date */
  routeChanged?(tenant: TenantId): void;
  /** a step of a role change is durably begun: tests stop the process here */
  reached(point: string): void;
  /** whether a user of the tenant may change its role (SUPER); users are the front-end's affair */
  mayChangeRoles(engine: TenantEngine, user: string): Promise<boolean>;
}
