/**
 * The protection status of a site's tenants, as shown by the dashboard and `status --watch`. Times are
 * milliseconds since 1970.
 */
import type { AutoFailoverSummary } from './auto-failover-summary.ts';
import type { Cause } from './cause.ts';
import type { ReplicaInfo } from '../cluster/cluster-types.ts';
import type { Finding } from './findings.ts';
import type { ProxyReport } from '../proxy/route-protocol.ts';
import type { RoleAction } from './role-actions.ts';
import type { Question, SiteSurvival, Survival } from './survival-types.ts';
import type { TenantInfo } from '../tenant-types.ts';

/** `critical`: not serving, or not replicating. `warning`: serving, but less protected than it should be. */
export type Health = 'critical' | 'warning' | 'ok';

/** How far a copy of the log is behind the primary. */
export interface Lag {
  readonly seconds: number;
  readonly bytes: number;
}

export interface TenantSummary {
  readonly tenantId: TenantInfo['tenantId'];
  readonly name: string;
  /** Null while no leader reports the role. */
  readonly role: TenantInfo['role'] | null;
  readonly health: Health;
  /** True for a primary with neither a connected standby nor a running archive. */
  readonly isUnprotected: boolean;
  readonly survival: Survival;
  /** A description of the problem. Null if `health` is ok. */
  readonly problem: string | null;
  /** The same in a few plain words. Absent unless `problem` quotes an error. */
  readonly summary?: string;
  readonly nextStep: string | null;
  /** The index in the overview's `causes` of the one that explains the problem. Absent if none does. */
  readonly cause?: number;
  /** Present if the problem passes by itself. */
  readonly isPassing?: true;
  /** The role changes that can succeed now. */
  readonly actions: readonly RoleAction[];
  /** The log that would be lost with the primary's site. Null if unknown, or if no copy exists elsewhere. */
  readonly atRisk: Lag | null;
  readonly databaseBytes: number | null;
  readonly archiveLag: Lag | null;
  /** The age of the newest base backup. Null if there is none, or this site knows of none. */
  readonly backupAgeSeconds: number | null;
  /** `atRisk.seconds` over the last five minutes, oldest first. Empty if no copy elsewhere is known. */
  readonly trend: readonly (number | null)[];
}

export interface ServerSummary {
  readonly nodeId: string;
  /** The cluster address, which names the server in commands. A standalone server does not listen on it. */
  readonly address: string;
  readonly sqlAddress: string | null;
  readonly zone: string;
  readonly status: 'up' | 'stopped' | 'down';
  /** The number of user tenants that the server leads. */
  readonly leaders: number;
  /** The numbers of primaries and standbys among `leaders`. */
  readonly primaries: number;
  readonly standbys: number;
}

/** Another site, as far as replication shows it. */
export interface RemoteSite {
  readonly name: string;
  /** `primary`: this site follows it. `standby`: it follows this site. */
  readonly role: 'primary' | 'standby';
  readonly addresses: readonly string[];
  /** The servers and their SQL addresses, as that site last registered them. Empty if it never has. */
  readonly servers: readonly Pick<ServerSummary, 'address' | 'zone' | 'leaders'>[];
  readonly tenants: number;
  /** The number of `tenants` that are currently connected. */
  readonly connected: number;
  /** The number of connected tenants whose lag exceeds the warning threshold. */
  readonly lagging: number;
}

/** One step of the log's way to this site. */
export interface LogLink {
  readonly health: Health | 'unknown';
  /** The largest delay among the tenants. Null if it is not known. */
  readonly seconds: number | null;
  readonly text: string;
}

/** How the log of the standbys with one source gets here. */
export interface LogPath {
  /** The source's site. Null if its name is not known. */
  readonly site: string | null;
  readonly tenants: number;
  /** Null if the standbys read only the archive. */
  readonly direct: LogLink | null;
  /** Null if their source has no archive. */
  readonly archive: { readonly name: string; readonly written: LogLink; readonly read: LogLink } | null;
  /** From this site's log into its databases. */
  readonly replay: LogLink;
}

/**
 * The tenants that became primary here by one failover, whatever has become of them. Its times are in
 * microseconds since 1970.
 */
export interface FailoverSummary {
  /** When the last of them was promoted. */
  readonly time: number;
  readonly tenants: number;
  readonly lostTransactions: number;
  /** The number of tenants that are known to have lost transactions, and the first few of them. */
  readonly losing: number;
  readonly worst: readonly { readonly name: string; readonly lostTransactions: number }[];
  /** The number of losing tenants whose old primary does not follow this site yet. */
  readonly unreinstated: number;
  /** The number of tenants whose old primary has not reported its loss. */
  readonly uncounted: number;
  /** Each of those has kept every commit up to this time. Null if none can lack an acknowledged commit. */
  readonly keptUntil: number | null;
}

export interface ProxySummary extends ProxyReport {
  /** The proxy has stopped reporting. The other fields are from its last report. */
  readonly isSilent: boolean;
}

export interface Overview {
  readonly time: number;
  /** The time until the next overview is due. */
  readonly intervalMs: number;
  readonly site: string;
  /** Site names by id, for texts that mention a site. */
  readonly siteNames: Readonly<Record<string, string>>;
  readonly health: Health;
  /** The first cause and its harm, or else which failures the tenants survive. */
  readonly headline: string;
  /** Null if there are no tenants. */
  readonly survival: SiteSurvival | null;
  /** Absent unless automatic failover is enabled and the root service has responded. */
  readonly autoFailover?: AutoFailoverSummary;
  /** What broke, the most harmful first. */
  readonly causes?: readonly Cause[];
  /** What is under way and passes by itself, such as a switchover. It has no full stop at its end. */
  readonly inProgress?: string;
  /** The most urgent ones. */
  readonly findings?: readonly Finding[];
  /** The required actions, most urgent first. */
  readonly nextSteps: readonly string[];
  readonly servers: readonly ServerSummary[];
  readonly remoteSites: readonly RemoteSite[];
  readonly logPaths?: readonly LogPath[];
  /** The last failover to this site. Absent unless it was in the last week. */
  readonly failover?: FailoverSummary;
  /** That week's other failovers that have lost transactions, or may have. Newest first. */
  readonly earlierFailovers?: readonly FailoverSummary[];
  readonly proxies: readonly ProxySummary[];
  /** The role changes that can succeed for at least one tenant. */
  readonly actions?: readonly RoleAction[];
  /** Counts of all tenants, and of those that match the request's `TenantSelection`. */
  readonly counts: Readonly<Record<'all' | 'primaries' | 'standbys' | 'matching', number>>;
  /** The tenants, worst first. */
  readonly tenants: readonly TenantSummary[];
}

/** Selects the tenants that an overview lists. Its other fields always cover all tenants. */
export interface TenantSelection {
  readonly limit?: number | undefined;
  /** A case-insensitive substring of the name. */
  readonly search?: string | undefined;
  /** Selects only tenants whose answer to this question is not `yes`. */
  readonly lacking?: Question | undefined;
}

export interface ServerLoad {
  /** The samples of the last five minutes, oldest first. */
  readonly samples: readonly {
    readonly statementsPerSecond: number;
    /** The mean commit time. Null if there were no commits. */
    readonly commitMs: number | null;
    /** One busy core counts as 100. */
    readonly cpuPercent: number;
  }[];
  readonly cores: number;
  /** The free space on the data directory's file system. Null if the file system does not respond. */
  readonly freeBytes: number | null;
}

export interface SiteLoad {
  /** The load of each server that has responded, by node id. */
  readonly servers: Readonly<Record<string, ServerLoad>>;
  /** The tenants that took the most time in the latest sample, in descending order. */
  readonly busiest: readonly TenantLoad[];
}

export interface TenantLoad {
  readonly name: string;
  readonly statementsPerSecond: number;
  /** Its busy time as a share of the sample. 100 is one thread that is always busy. */
  readonly busyPercent: number;
}

/** A client's statement, with `?` for each value. */
export interface StatementInfo {
  /** When it ended, in microseconds since 1970. Absent while it runs. */
  readonly time?: number;
  readonly ms: number;
  readonly user: string;
  readonly connection: number;
  /** Null for a session that runs none, but keeps its transaction open. */
  readonly statement: string | null;
  /** The error, if it failed. */
  readonly code?: string | undefined;
}

/** A tenant's clients, at one server or at the whole site. */
export interface TenantSessions {
  readonly sessions: number;
  readonly inTransaction: number;
  /** The longest first. */
  readonly running: readonly StatementInfo[];
  /** The newest first. */
  readonly slow: readonly StatementInfo[];
}

export interface TenantActivity extends TenantSessions, Omit<TenantLoad, 'name'> {
  /** The number of servers that are left out, because they have not responded. */
  readonly silentServers: number;
}

export const lagSeries = ['atRisk', 'transport', 'flush', 'apply', 'archive'] as const;
export type LagSeries = (typeof lagSeries)[number];

/** Null where the lag is unknown or does not apply. */
export type Lags = Readonly<Record<LagSeries, Lag | null>>;

export const historyRanges = ['5m', '1h', '24h'] as const;
export type HistoryRange = (typeof historyRanges)[number];

/** The largest lag in seconds of each step of time, oldest first; null where it was not known. */
export interface LagChart {
  readonly startTime: number;
  readonly stepMs: number;
  readonly series: Readonly<Record<LagSeries, readonly (number | null)[]>>;
}

export interface TenantDetail {
  readonly info: TenantInfo;
  readonly summary: TenantSummary;
  /** The cause that explains its problem, if one does. */
  readonly cause?: Cause | undefined;
  readonly replicas: readonly {
    readonly address: string;
    readonly sqlAddress: string | null;
    readonly zone: string;
    readonly type: ReplicaInfo['type'];
    readonly state: 'leader' | 'follower' | 'degraded' | 'rebuilding' | 'dormant' | 'failed' | 'unreachable';
    /** Null if this replica or the leader is unreachable. */
    readonly bytesBehind: number | null;
    readonly columnstore?: ReplicaInfo['columnstore'];
  }[];
  readonly lags: Lags;
  readonly lag: LagChart;
}
