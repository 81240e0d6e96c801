/** What the dashboard and `status --watch` show: how well each tenant of a site is protected. Times are milliseconds since 1970. */
import type { AutoFailoverSummary } from './auto-failover-summary.ts';
import type { ReplicaInfo } from '../cluster/cluster-types.ts';
import type { Finding } from './findings.ts';
import type { ProxyReport } from '../proxy/route-protocol.ts';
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
  /** null while no leader reports it */
  readonly role: TenantInfo['role'] | null;
  readonly health: Health;
  /** a primary with neither a connected standby nor a running archive */
  readonly isUnprotected: boolean;
  readonly survival: Survival;
  /** what is wrong; null if `health` is ok */
  readonly problem: string | null;
  readonly nextStep: string | null;
  /** the log that would be lost with the primary's site; null if unknown, or if there is no copy elsewhere */
  readonly atRisk: Lag | null;
  readonly databaseBytes: number | null;
  readonly archiveLag: Lag | null;
  /** of the newest base backup; null if there is none, or none is known at this site */
  readonly backupAgeSeconds: number | null;
  /** `atRisk.seconds` over the last five minutes, oldest first */
  readonly trend: readonly (number | null)[];
}

export interface ServerSummary {
  readonly nodeId: string;
  /** its cluster address, by which commands name it; a standalone server does not listen there */
  readonly address: string;
  readonly sqlAddress: string | null;
  readonly zone: string;
  readonly status: 'up' | 'stopped' | 'down';
  /** the number of user tenants that it leads */
  readonly leaders: number;
  /** how many of those are primaries, and how many are standbys */
  readonly primaries: number;
  readonly standbys: number;
}

/** Another site, as far as replication shows it. */
export interface RemoteSite {
  readonly name: string;
  /** `primary`: this site follows it. `standby`: it follows this site. */
  readonly role: 'primary' | 'standby';
  readonly addresses: readonly string[];
  /** with their SQL addresses, as that site last registered them; empty if it has not */
  readonly servers: readonly Pick<ServerSummary, 'address' | 'zone' | 'leaders'>[];
  readonly tenants: number;
  /** how many of those tenants are connected now */
  readonly connected: number;
  /** how many of the connected ones lag by more than the warning threshold */
  readonly lagging: number;
}

export interface ProxySummary extends ProxyReport {
  /** it has stopped reporting; the rest is its last report */
  readonly isSilent: boolean;
}

export interface Overview {
  readonly time: number;
  /** when the next overview is due */
  readonly intervalMs: number;
  readonly site: string;
  /** names by site id, for texts that mention a site */
  readonly siteNames: Readonly<Record<string, string>>;
  readonly health: Health;
  /** one sentence: the worst problem, or else what the tenants survive */
  readonly headline: string;
  /** null without tenants */
  readonly survival: SiteSurvival | null;
  /** absent unless it is enabled and the root service has responded */
  readonly autoFailover?: AutoFailoverSummary;
  /** The most urgent ones. Absent before release 0.4.0. */
  readonly findings?: readonly Finding[];
  /** what to do, most urgent first */
  readonly nextSteps: readonly string[];
  readonly servers: readonly ServerSummary[];
  readonly remoteSites: readonly RemoteSite[];
  readonly proxies: readonly ProxySummary[];
  /** of all tenants, and of those that match the request's `TenantSelection` */
  readonly counts: Readonly<Record<'all' | 'primaries' | 'standbys' | 'matching', number>>;
  /** worst first */
  readonly tenants: readonly TenantSummary[];
}

/** Selects the tenants that an overview lists. Its other fields always cover all tenants. */
export interface TenantSelection {
  readonly limit?: number | undefined;
  /** a part of the name, in any case */
  readonly search?: string | undefined;
  /** only tenants whose answer to this question is not `yes` */
  readonly lacking?: Question | undefined;
}

export interface ServerLoad {
  /** of the last five minutes, oldest first */
  readonly samples: readonly {
    readonly statementsPerSecond: number;
    /** the mean; null without commits */
    readonly commitMs: number | null;
    /** 100 is one core */
    readonly cpuPercent: number;
  }[];
  readonly cores: number;
  /** on the file system of the data directory; null if that does not respond */
  readonly freeBytes: number | null;
}

export interface SiteLoad {
  /** by node id; only the servers that have responded */
  readonly servers: Readonly<Record<string, ServerLoad>>;
  /** in the latest sample, busiest first */
  readonly busiest: readonly { readonly name: string; readonly statementsPerSecond: number }[];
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
  readonly replicas: readonly {
    readonly address: string;
    readonly sqlAddress: string | null;
    readonly zone: string;
    readonly type: ReplicaInfo['type'];
    readonly state: 'leader' | 'follower' | 'degraded' | 'rebuilding' | 'dormant' | 'failed' | 'unreachable';
    /** null if this replica or the leader is unreachable */
    readonly bytesBehind: number | null;
    readonly columnstore?: ReplicaInfo['columnstore'];
  }[];
  readonly lags: Lags;
  readonly lag: LagChart;
}
