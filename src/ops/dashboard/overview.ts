/** Builds the dashboard's views of a site from the status of its tenants and its cluster. Pure. */
import type { ClusterInfo, ReplicaInfo } from '../../api/cluster-types.ts';
import { jobSteps } from '../../api/job-attention.ts';
import type { JobList } from '../../api/job-types.ts';
import type {
  Health,
  Overview,
  RemoteSite,
  ServerSummary,
  TenantDetail,
  TenantSummary,
} from '../../api/overview-types.ts';
import type { RouteLink } from '../../api/route-protocol.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { secondsText } from '../../base/quantities.ts';
import { sysTenantId } from '../../base/scalars.ts';
import { nextSteps } from '../cluster-steps.ts';
import { atRiskWarningSeconds, overviewStepsMax } from '../limits.ts';
import { summarize } from './protection.ts';

export interface SiteStatus {
  /** milliseconds since 1970 */
  readonly time: number;
  /** failed and overdue jobs; null until the scheduler has responded */
  readonly jobs: Pick<JobList, 'queue' | 'jobs'> | null;
  readonly tenants: readonly TenantInfo[];
  readonly cluster: ClusterInfo;
  /** what the tenants' copies at other sites have registered */
  readonly registered: readonly RouteLink[];
  readonly siteNames: Overview['siteNames'];
}

export function overviewOf(
  { time, jobs, tenants, cluster, registered, siteNames }: SiteStatus,
  trendOf: (tenant: TenantInfo) => TenantSummary['trend'],
): Omit<Overview, 'time' | 'intervalMs' | 'proxies'> {
  const jobsOf = Map.groupBy(jobs?.jobs ?? [], ({ tenant }) => tenant);
  const summaries = tenants
    .map(info => summarize(info, { time, trend: trendOf(info), jobs: jobsOf.get(info.name) ?? [] }))
    .sort(worstFirst);
  const clusterSteps = [...nextSteps(cluster), ...(jobs === null ? [] : jobSteps({ ...jobs, jobs: [] }))];
  const tenantSteps = summaries.flatMap(({ name, nextStep }) =>
    nextStep === null ? [] : `${name}: ${nextStep}`,
  );
  const worst = summaries[0]?.health ?? 'ok';
  return {
    site: cluster.clusterName,
    siteNames,
    health: worst === 'ok' && clusterSteps.length > 0 ? 'warning' : worst,
    headline: headlineOf(summaries, clusterSteps.length > 0),
    nextSteps: [...clusterSteps, ...tenantSteps].slice(0, overviewStepsMax),
    servers: serversOf(cluster),
    remoteSites: remoteSitesOf(tenants, siteNames).map(site => ({
      ...site,
      servers: remoteServersOf(site.name, registered),
    })),
    tenants: summaries,
  };
}

const severity: Readonly<Record<Health, number>> = { critical: 2, warning: 1, ok: 0 };

/** Small lags count as equal, so that healthy rows keep their places from one update to the next. */
const notableLag = ({ atRisk }: TenantSummary): number =>
  atRisk !== null && atRisk.seconds > atRiskWarningSeconds ? atRisk.seconds : 0;

const worstFirst = (one: TenantSummary, other: TenantSummary): number =>
  severity[other.health] - severity[one.health] ||
  notableLag(other) - notableLag(one) ||
  (one.name < other.name ? -1 : 1);

function headlineOf(tenants: readonly TenantSummary[], hasClusterSteps: boolean): string {
  const [worst] = tenants;
  if (worst === undefined) return 'This site has no tenants yet.';
  const troubled = tenants.filter(({ health }) => health !== 'ok').length;
  if (troubled === 1) return `${worst.name} needs attention: ${worst.problem}.`;
  if (troubled > 1)
    return `${troubled} of ${tenants.length} tenants need attention, first ${worst.name}: ${worst.problem}.`;
  const subject = tenants.length === 1 ? `${worst.name} is` : `All ${tenants.length} tenants are`;
  if (hasClusterSteps) return `${subject} protected, but the cluster needs attention.`;
  const seconds = Math.max(...tenants.map(({ atRisk }) => atRisk?.seconds ?? 0));
  return `${subject} protected, with at most ${secondsText(seconds)} of commits at risk.`;
}

const serversOf = ({ servers, replicas, silent }: ClusterInfo): ServerSummary[] =>
  servers.map(({ nodeId, address, zone, stopTime }) => ({
    address,
    zone,
    status: silent.includes(nodeId) ? 'down' : stopTime === null ? 'up' : 'stopped',
    leaders: replicas.filter(
      replica => replica.nodeId === nodeId && replica.role === 'LEADER' && replica.tenantId !== sysTenantId,
    ).length,
  }));

function remoteSitesOf(
  tenants: readonly TenantInfo[],
  siteNames: Overview['siteNames'],
): Omit<RemoteSite, 'servers'>[] {
  const links = tenants.flatMap(({ followers, standby }) => [
    ...followers.map(({ site, address, connected }) => ({
      role: 'standby' as const,
      name: siteNames[site] ?? site,
      address,
      connected,
    })),
    ...(standby === null || standby.source === null ? [] : [sourceLink(standby, siteNames)]),
  ]);
  return [...Map.groupBy(links, ({ role, name }) => `${role} ${name}`).values()].flatMap(
    ([first, ...others]) =>
      first === undefined
        ? []
        : {
            name: first.name,
            role: first.role,
            addresses: first.address.split(';').filter(address => address !== ''),
            tenants: 1 + others.length,
            connected: [first, ...others].filter(({ connected }) => connected).length,
          },
  );
}

function remoteServersOf(name: string, registered: readonly RouteLink[]): RemoteSite['servers'] {
  const links = registered.filter(({ site }) => site.clusterName === name);
  const newest = links.toSorted((one, other) => other.expires - one.expires)[0];
  return (newest?.site.servers ?? []).map(({ id, sqlAddress, zone }) => ({
    address: sqlAddress ?? id,
    zone,
    leaders: links.filter(({ route }) => route.leader === id).length,
  }));
}

function sourceLink(
  { source, sourceSite, syncStatus }: NonNullable<TenantInfo['standby']>,
  siteNames: Overview['siteNames'],
): { role: 'primary'; name: string; address: string; connected: boolean } {
  const address = /^SERVICE="?([^\s"]+)/.exec(source ?? '')?.[1] ?? '';
  const name = siteNames[sourceSite ?? ''] ?? (address === '' ? 'archive' : 'source');
  return { role: 'primary', name, address, connected: syncStatus === 'NORMAL' };
}

export function replicasOf(cluster: ClusterInfo, { tenantId }: TenantInfo): TenantDetail['replicas'] {
  const reported = cluster.replicas.filter(replica => replica.tenantId === tenantId);
  const leader = reported.find(({ role }) => role === 'LEADER');
  const places = cluster.tenants.find(tenant => tenant.tenantId === tenantId)?.replicas ?? [];
  return places.map(({ nodeId, type }) => {
    const server = cluster.servers.find(each => each.nodeId === nodeId);
    const replica = reported.find(each => each.nodeId === nodeId);
    return {
      address: server?.address ?? nodeId,
      zone: server?.zone ?? '',
      type,
      state: replicaState(replica, leader),
      bytesBehind:
        replica === undefined || leader === undefined ? null : Math.max(0, leader.endLsn - replica.endLsn),
    };
  });
}

function replicaState(
  replica: ReplicaInfo | undefined,
  leader: ReplicaInfo | undefined,
): TenantDetail['replicas'][number]['state'] {
  if (replica === undefined) return 'unreachable';
  if (replica.failure !== null) return 'failed';
  if (replica.dormant === true) return 'dormant';
  if (replica === leader) return 'leader';
  if (leader?.degraded.includes(replica.nodeId) === true) return 'degraded';
  return replica.isImpaired ? 'rebuilding' : 'follower';
}
