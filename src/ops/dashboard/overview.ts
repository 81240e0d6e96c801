/** Builds the dashboard's views of a site from the status of its tenants and its cluster. Pure. */
import type { ClusterInfo, ReplicaInfo } from '../../api/cluster/cluster-types.ts';
import { type Cause, causeHarm, causeTitle } from '../../api/status/cause.ts';
import { sourceAddresses, sourceSiteOf } from '../../api/status/source-site.ts';
import { diagnose } from '../../api/status/causes.ts';
import {
  assessSite,
  type Finding,
  healthOf,
  progressText,
  replacedCopies,
  tenantTransitions,
} from '../../api/status/findings.ts';
import { atRiskWarningSeconds, lagsOf } from '../../api/status/lags.ts';
import type {
  Health,
  Overview,
  RemoteSite,
  ServerSummary,
  TenantDetail,
  TenantSelection,
  TenantSummary,
} from '../../api/status/overview-types.ts';
import { problemText } from '../../api/status/problem.ts';
import { roleActions, roleActionsAt } from '../../api/status/role-actions.ts';
import type { RouteLink } from '../../api/proxy/route-protocol.ts';
import type { SiteInfo } from '../../api/site/site-types.ts';
import { type JobReport, siteSurvival, survivalIn } from '../../api/status/survival.ts';
import {
  questions,
  questionText,
  type SiteSurvival,
  type Verdict,
  verdicts,
} from '../../api/status/survival-types.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { sysTenantId } from '../../base/scalars.ts';
import { clusterProblems } from '../cluster-steps.ts';
import { twoPrimariesOf } from '../config-server/proxy-list.ts';
import { overviewStepsMax } from '../limits.ts';
import { failoverSummariesOf, type TenantFailover } from './failover-summary.ts';
import { logPathsOf } from './log-paths.ts';
import { summarize } from './protection.ts';
import { archiveStandbysOf, withAbsentStandbys } from '../../api/status/absent-standbys.ts';

export interface SiteStatus {
  /** Milliseconds since 1970. */
  readonly time: number;
  readonly jobs: JobReport;
  readonly site: SiteInfo | null;
  readonly tenants: readonly TenantInfo[];
  readonly cluster: ClusterInfo;
  /** The links that the tenants' copies at other sites have registered. */
  readonly registered: readonly RouteLink[];
  readonly siteNames: Overview['siteNames'];
  readonly proxies: Overview['proxies'];
  readonly pastFailovers?: readonly TenantFailover[];
}

export function overviewOf(
  status: SiteStatus,
  trendOf: (tenant: TenantInfo) => TenantSummary['trend'],
  causesMax: number = overviewStepsMax,
): Omit<Overview, 'time' | 'intervalMs'> {
  const { time, jobs, site, cluster, registered, siteNames: heard, proxies, pastFailovers = [] } = status;
  const tenants = withAbsentStandbys(status.tenants, site);
  // A server learns the names of other sites through the tenants that it leads, and it may lead none. The
  // pairings and the registered links supply the names that it lacks.
  const siteNames = {
    ...Object.fromEntries(
      (site?.pairings ?? []).flatMap(({ id, site: name }) => (id ? [[id, name] as const] : [])),
    ),
    ...Object.fromEntries(registered.map(({ site }) => [site.id, site.clusterName])),
    ...heard,
    [cluster.clusterId]: cluster.clusterName,
  };
  const { findings, autoFailover } = assessSite({
    tenants,
    jobs,
    site,
    siteNames,
    time: time * 1_000,
    limits: cluster.limits,
    clusterProblems: clusterProblems(cluster),
    twoPrimaries: twoPrimariesOf(proxies),
  });
  const diagnosis = diagnose({ tenants, site, siteNames, cluster, proxies, findings, autoFailover });
  const causes = diagnosis.causes.slice(0, causesMax);
  const causeIndex = new Map<Cause | undefined, number>(causes.map((cause, index) => [cause, index]));
  const inProgress = progressText(findings);
  const alarms = findings.filter(({ area }) => area === 'alarm');
  const others = findings.filter(({ area, transition }) => area !== 'alarm' && transition === undefined);
  const findingsOf = Map.groupBy([...replacedCopies(site).values(), ...findings], ({ tenant }) => tenant);
  const transitions = tenantTransitions(findings);
  const survivalOf = survivalIn(cluster, jobs, site, transitions);
  const actionsOf = roleActionsAt(tenants, site);
  const summaries = tenants
    .map(info =>
      summarize(info, {
        time,
        trend: trendOf(info),
        survival: survivalOf(info),
        findings: findingsOf.get(info.name) ?? [],
        actions: transitions.has(info.name) ? [] : actionsOf(info),
        cause: causeIndex.get(diagnosis.causeByTenant.get(info.name)),
      }),
    )
    .sort(worstFirst);
  const survival = siteSurvival(summaries);
  const siteSteps = others.filter(({ tenant }) => tenant === null).map(problemText);
  // The alarm of a missing lease takes its step from a finding of automatic failover.
  const alarmSteps = alarms
    .flatMap(({ nextStep }) => nextStep ?? [])
    .filter(step => !siteSteps.some(each => each.endsWith(step)));
  const withRole = (role: TenantInfo['role']): number => summaries.filter(each => each.role === role).length;
  return {
    site: cluster.clusterName,
    siteNames,
    health: healthOf(findings),
    headline: causes[0]
      ? [causeTitle(causes[0], time * 1_000), ...causeHarm(causes[0])].join(' ')
      : inProgress === undefined
        ? calmHeadline(summaries, survival)
        : `${inProgress}.`,
    survival,
    ...(autoFailover && { autoFailover }),
    causes,
    ...(inProgress !== undefined && { inProgress }),
    findings: findings.slice(0, overviewStepsMax),
    nextSteps: [...new Set([...alarmSteps, ...siteSteps, ...tenantSteps(others)])].slice(0, overviewStepsMax),
    servers: serversOf(cluster, summaries),
    proxies,
    actions: roleActions.filter(
      action =>
        (Boolean(site?.interrupted) && (action === 'resume' || action === 'rollback')) ||
        summaries.some(({ actions }) => actions.includes(action)),
    ),
    counts: {
      all: summaries.length,
      primaries: withRole('PRIMARY'),
      standbys: withRole('STANDBY'),
      matching: summaries.length,
    },
    remoteSites: remoteSitesOf(tenants, site, siteNames).map(remote => ({
      ...remote,
      servers: remoteServersOf(remote.name, registered),
    })),
    logPaths: logPathsOf(tenants, site, siteNames, time * 1_000),
    ...failoverSummariesOf(tenants, site, pastFailovers, time * 1_000),
    tenants: summaries,
  };
}

/** A step that differs only by the tenant's name is listed once. */
function tenantSteps(findings: readonly Finding[]): string[] {
  const ofTenants = findings.filter(({ tenant }) => tenant !== null);
  const alike = Map.groupBy(ofTenants, ({ tenant: name, nextStep }) =>
    nextStep
      ?.split(/([^\w-])/)
      .filter(word => word !== name)
      .join(''),
  );
  return [...alike.values()].flatMap(([first, ...others]) =>
    first?.nextStep
      ? `${first.tenant}${others.length > 0 ? ` and ${others.length} more` : ''}: ${first.nextStep}`
      : [],
  );
}

/** The overview with only the selected tenants in its list. */
export function selectTenants(
  overview: Overview,
  { limit, search = '', lacking }: TenantSelection,
): Overview {
  const part = search.trim().toLowerCase();
  const matching = overview.tenants.filter(
    ({ name, survival }) =>
      name.toLowerCase().includes(part) && (lacking === undefined || survival[lacking].verdict !== 'yes'),
  );
  return {
    ...overview,
    counts: { ...overview.counts, matching: matching.length },
    tenants: matching.slice(0, limit),
  };
}

const severity: Readonly<Record<Health, number>> = { critical: 2, warning: 1, ok: 0 };

/** Small lags count as equal, so that healthy rows keep their places from one update to the next. */
const notableLag = ({ atRisk }: TenantSummary): number =>
  atRisk !== null && atRisk.seconds > atRiskWarningSeconds ? atRisk.seconds : 0;

const safety = ({ survival }: TenantSummary): number =>
  questions.reduce((sum, question) => sum + verdicts.indexOf(survival[question].verdict), 0);

const worstFirst = (one: TenantSummary, other: TenantSummary): number =>
  severity[other.health] - severity[one.health] ||
  notableLag(other) - notableLag(one) ||
  safety(one) - safety(other) ||
  (one.name < other.name ? -1 : 1);

function calmHeadline(tenants: readonly TenantSummary[], survival: SiteSurvival | null): string {
  const [worst] = tenants;
  if (worst === undefined || survival === null) return 'This site has no tenants yet.';
  const subject = tenants.length === 1 ? `${worst.name} is` : `All ${tenants.length} tenants are`;
  const list = (type: Intl.ListFormatType, wanted: readonly Verdict[]): string =>
    new Intl.ListFormat('en-GB', { type }).format(
      questions.filter(each => wanted.includes(survival[each].verdict)).map(each => questionText[each]),
    );
  const [lacking, unknown] = [list('disjunction', ['no', 'partly']), list('disjunction', ['unknown'])];
  if (lacking !== '') return `${subject} running, but not fully protected against ${lacking}.`;
  if (unknown !== '') return `${subject} running; protection against ${unknown} is not known here.`;
  return `${subject} protected against ${list('conjunction', ['yes'])}.`;
}

function serversOf(
  { servers, replicas, silent }: ClusterInfo,
  tenants: readonly TenantSummary[],
): ServerSummary[] {
  const roles = new Map(tenants.map(({ tenantId, role }) => [tenantId, role]));
  const leaders = replicas.filter(({ role, tenantId }) => role === 'LEADER' && tenantId !== sysTenantId);
  return servers.map(({ nodeId, address, sqlAddress, zone, stopTime }) => {
    const led = leaders
      .filter(replica => replica.nodeId === nodeId)
      .map(({ tenantId }) => roles.get(tenantId));
    return {
      nodeId,
      address,
      sqlAddress,
      zone,
      status: silent.includes(nodeId) ? 'down' : stopTime === null ? 'up' : 'stopped',
      leaders: led.length,
      primaries: led.filter(role => role === 'PRIMARY').length,
      standbys: led.filter(role => role === 'STANDBY').length,
    };
  });
}

function remoteSitesOf(
  tenants: readonly TenantInfo[],
  site: SiteInfo | null,
  siteNames: Overview['siteNames'],
): Omit<RemoteSite, 'servers'>[] {
  const isLagging = (info: TenantInfo): boolean => (lagsOf(info).flush?.seconds ?? 0) > atRiskWarningSeconds;
  const links = tenants.flatMap(info => [
    ...info.followers.map(follower => ({
      role: 'standby' as const,
      name: siteNames[follower.site] ?? follower.site,
      address: follower.address,
      connected: follower.connected,
      lags: info.standby === null && isLagging({ ...info, followers: [follower] }),
    })),
    ...(info.standby === null || info.standby.source === null || info.standby.closed
      ? []
      : [{ ...sourceLink(info.standby, site, siteNames), lags: isLagging(info) }]),
  ]);
  for (const { standby, primaries } of archiveStandbysOf(tenants, site)) {
    const ready = new Set(standby.ready);
    for (const { incarnation } of primaries) {
      const link = { name: standby.site, address: '', connected: standby.isCurrent };
      links.push({ ...link, role: 'standby', lags: !ready.has(incarnation) });
    }
  }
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
            lagging: [first, ...others].filter(({ connected, lags }) => connected && lags).length,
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
  { source, sourceSite, syncStatus, transport, primaryLife }: NonNullable<TenantInfo['standby']>,
  site: SiteInfo | null,
  siteNames: Overview['siteNames'],
): { role: 'primary'; name: string; address: string; connected: boolean } {
  const address = sourceAddresses({ source }) ?? '';
  const id = sourceSiteOf({ source, sourceSite }, site?.pairings);
  const name = siteNames[id ?? ''] ?? (address || 'archive');
  // A standby that has fallen back on the archive stays NORMAL while its source site is down.
  const isDirect = address === '' ? primaryLife?.state !== 'silent' : transport !== 'archive';
  return { role: 'primary', name, address, connected: syncStatus === 'NORMAL' && isDirect };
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
      sqlAddress: server?.sqlAddress ?? null,
      zone: server?.zone ?? '',
      type,
      state: replicaState(replica, leader),
      bytesBehind:
        replica === undefined || leader === undefined ? null : Math.max(0, leader.endLsn - replica.endLsn),
      ...(replica?.columnstore && { columnstore: replica.columnstore }),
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
