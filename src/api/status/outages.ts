/**
 * Recognises the parts of a deployment that have failed, from the symptoms that a site's status shows. Each
 * rule says which tenants and findings its outage explains. Pure.
 */
import { countText, secondsText } from '../../base/quantities.ts';
import type { PlacedTenant } from '../cluster/cluster-types.ts';
import type { TenantInfo } from '../tenant-types.ts';
import { archiveOutages } from './archive-outages.ts';
import { archiveSources, silentArchiveStandbys } from './archive-sources.ts';
import type { AutoFailoverSummary } from './auto-failover-summary.ts';
import type { Finding } from './findings.ts';
import { leftBehind, onlyAtSilentSites } from './left-behind.ts';
import { lagsOf } from './lags.ts';
import {
  isPrimary,
  latest,
  namesOf,
  namesText,
  type Outage,
  type OutageFacts,
  restartRisk,
} from './outage.ts';
import { ofSubject, unlistedProblem } from './problem.ts';
import { seeTenant } from './readiness.ts';
import { isReaderCopy, observesPeer, sourceAddresses, sourceSiteOf } from './source-site.ts';
import { isSealed, knowsRole, stateOf } from './tenant-state.ts';
import { momentText } from '../../base/moment.ts';
import { shellWord } from '../../base/shell-word.ts';

/** `facts` has only the findings that do not pass by themselves. `steady` has their tenants. */
export function outagesOf(facts: OutageFacts, steady: readonly TenantInfo[]): Outage[] {
  const settled = { ...facts, tenants: steady };
  const rules = [
    lease,
    restartCheck,
    fullDisks,
    servers,
    // A tenant that is being promoted is not left behind, which only its own status shows.
    () => leftBehind(facts),
    sites,
    onlyAtSilentSites,
    stalledSources,
    archiveSources,
    silentArchiveStandbys,
    closedPrimaries,
    archiveOutages,
    proxies,
  ];
  return rules.flatMap(rule => rule(settled));
}

/** These two modes never acknowledge a commit that the standby would lack for too long. */
const holdsCommits = ({ role, protection, followers }: TenantInfo): boolean =>
  role === 'PRIMARY' &&
  (protection?.mode === 'maximum-protection' || protection?.mode === 'bounded-rpo') &&
  protection.problem !== null &&
  !followers.some(({ site, connected }) => connected && site === protection.standby);

/** Whether a client of this copy gets an error or no reply. A request opens a dormant tenant. */
export const isRefused = (info: TenantInfo): boolean =>
  info.waking === undefined &&
  info.dormant === undefined &&
  (!knowsRole(info) ||
    info.writesRefused !== null ||
    info.damage !== undefined ||
    info.stuck !== undefined ||
    info.switchoverStatus !== 'NORMAL' ||
    holdsCommits(info));

function lease({ tenants, findings, site, autoFailover }: OutageFacts): Outage[] {
  const alarm = findings.find(({ cause }) => cause === 'lease');
  if (alarm === undefined) return [];
  const refused = tenants.filter(info => isPrimary(info) && isRefused(info));
  const info = site?.autoFailover;
  const waiting = tenants.filter(isCutOff);
  const isStranded = autoFailover?.state === 'no-lease' && waiting.length > 0 && !tenants.some(isPrimary);
  return [
    {
      cause: 'lease',
      problem: alarm.problem,
      // A site of standbys has no writes to stop.
      ...(isStranded && {
        problem: `This site reaches neither ${info?.site} nor the ${info?.usesArchive ? 'archive' : 'observer'}, so it has no lease to take over`,
        refusal: `If ${info?.site} is down, no site takes writes for ${countText(waiting.length, 'tenant')}.`,
      }),
      nextStep: alarm.nextStep,
      tenants: refused,
      refused,
      covers: ['site', 'archive'],
      explains: ({ cause, area }) => cause === 'lease' || area === 'failover',
    },
  ];
}

function restartCheck({ tenants, findings }: OutageFacts): Outage[] {
  const explains = ({ cause }: Finding): boolean => cause === 'restart-check';
  const alarm = findings.find(explains);
  if (alarm === undefined) return [];
  const { problem, nextStep } = alarm;
  const refused = tenants.filter(({ awaited, waking }) => awaited !== undefined && waking !== true);
  return [{ cause: 'restart-check', problem, nextStep, tenants: refused, refused, explains }];
}

function fullDisks({ tenants, cluster, findings }: OutageFacts): Outage[] {
  const full = findings.filter(({ cause }) => cause === 'disk');
  const [first] = full;
  if (first === undefined) return [];
  // With a minority of full disks, the leaders move to the other servers.
  const stopsWrites = 2 * full.length >= cluster.servers.length;
  const affected = stopsWrites ? tenants : [];
  const writes = affected.some(isPrimary);
  return [
    {
      cause: 'disk',
      problem: full.map(({ problem }) => problem).join('; '),
      nextStep: first.nextStep,
      tenants: affected,
      refused: affected.filter(isPrimary),
      refusal: writes ? 'Writes that need more space fail.' : undefined,
      risks: writes ? [] : ['The replicas there fall behind.'],
      explains: ({ cause, area }) => cause === 'disk' || (stopsWrites && area === 'job'),
    },
  ];
}

/** Whether too few of a tenant's voters are reachable to elect a leader. */
function lacksMajority({ replicas, arbitration }: PlacedTenant, cluster: OutageFacts['cluster']): boolean {
  const voters = replicas.filter(({ type }) => type === 'FULL');
  const reachable = voters.filter(({ nodeId }) => !cluster.silent.includes(nodeId));
  // An arbiter takes lost replicas out of the quorum, so a single one may be enough.
  const hasArbiter = arbitration !== 'DISABLED' && cluster.isArbiterActive !== false;
  return hasArbiter ? reachable.length === 0 : 2 * reachable.length <= voters.length;
}

function servers({ tenants, cluster, findings }: OutageFacts): Outage[] {
  const explains = ({ cause }: Finding): boolean => cause === 'server';
  const down = cluster.servers.filter(({ nodeId }) => cluster.silent.includes(nodeId));
  // Until there is a finding, the root service takes the silence for a short pause.
  if (down.length === 0 || !findings.some(explains)) return [];
  const names = down.map(({ address }) => address).join(', ');
  // An idle tenant shows no symptom until a client asks for it.
  const stranded = new Set(
    cluster.tenants.filter(placed => lacksMajority(placed, cluster)).map(({ tenantId }) => tenantId),
  );
  const refused = tenants.filter(
    info =>
      (!knowsRole(info) && isRefused(info)) || (stranded.has(info.tenantId) && stateOf(info) !== 'leading'),
  );
  const isLastMajority = 2 * (down.length + 1) >= cluster.servers.length;
  const remove = `To remove it instead: obstandby cluster remove-server ${names}`;
  return [
    {
      cause: 'server',
      problem: down.length === 1 ? `Server ${names} is unreachable` : `Servers ${names} are unreachable`,
      nextStep:
        down.length === 1
          ? `Start it; if its disk was lost, use an empty data directory and its replicas will be rebuilt. ${remove}`
          : 'Start them, or repair the network to them.',
      tenants: refused,
      refused,
      risks: refused.length === 0 && isLastMajority ? ['Losing one more server would stop this site.'] : [],
      explains,
    },
  ];
}

/**
 * A standby that has fallen back on the archive stays NORMAL while its source is away, and also reads log
 * there that its source has recycled. In a stored status without `transport`, only its next step tells the
 * two apart.
 */
const isCutOff = ({ standby, nextStep }: TenantInfo): boolean =>
  standby?.syncStatus === 'CHECK NETWORK' ||
  standby?.syncStatus === 'FETCH LOG TIMEOUT' ||
  standby?.primaryLife?.isLinkDown === true ||
  (standby?.transport === 'archive' && standby.syncStatus === 'NORMAL' && nextStep !== null);

/** One standby says little about a paired site that still lists its tenants. */
const areCutOff = (standbys: readonly TenantInfo[], isPaired: boolean): boolean =>
  standbys.length > (isPaired ? 1 : 0) && standbys.every(isCutOff);

function sites(facts: OutageFacts): Outage[] {
  const { tenants, site } = facts;
  const unlisted = (site?.findings ?? []).filter(({ cause }) => cause === 'site');
  const idOf = (name: string): string => site?.pairings.find(each => each.site === name)?.id ?? name;
  const ids = [
    ...unlisted.map(({ subject }) => idOf(subject)),
    ...tenants.flatMap(({ followers }) => followers.map(follower => follower.site)),
    ...tenants.flatMap(info => sourceOf(info, site) ?? []),
  ];
  return [...new Set(ids)].flatMap(id =>
    remoteSite(
      facts,
      id,
      unlisted.find(({ subject }) => idOf(subject) === id),
    ),
  );
}

/** The id of a standby's source site, or its addresses if it was never reached. */
function sourceOf({ standby }: TenantInfo, site: OutageFacts['site']): string | undefined {
  if (!standby) return undefined;
  const addresses = sourceAddresses(standby);
  return addresses && (sourceSiteOf(standby, site?.pairings) ?? addresses);
}

const standbysOf = (id: string, { tenants, site }: Pick<OutageFacts, 'tenants' | 'site'>): TenantInfo[] =>
  tenants.filter(info => sourceOf(info, site) === id && observesPeer(info, site));

/** Automatic failover knows the other site by its own name, which a pairing may lack. */
function isReplaced(name: string, site: OutageFacts['site']): boolean {
  const replaced = site?.autoFailover?.site;
  return name === replaced || site?.pairings.some(each => each.site === replaced) !== true;
}

function remoteSite(
  { tenants, site, siteNames, autoFailover, findings }: OutageFacts,
  id: string,
  unlisted: { readonly subject: string; readonly since?: number } | undefined,
): Outage[] {
  const pairing = site?.pairings?.find(each => each.id === id);
  const name = unlisted?.subject ?? pairing?.site ?? siteNames[id] ?? id;
  const isAway = (follower: TenantInfo['followers'][number]): boolean =>
    follower.site === id && (unlisted !== undefined || !(follower.connected || follower.isCopying));
  // A standby may remember its source as a follower from before a role change.
  const followed = tenants.filter(
    info =>
      info.waking !== true &&
      observesPeer(info, site) &&
      sourceOf(info, site) !== id &&
      info.followers.some(isAway),
  );
  const following = standbysOf(id, { tenants, site });
  // The leases of automatic failover notice the silence seconds before the next listing does.
  const missesRenewals =
    site?.autoFailover?.site === name &&
    !site.autoFailover.reachesSite &&
    findings.some(({ area }) => area === 'failover') &&
    (followed.length > 0 || following.some(isCutOff));
  const isLost = unlisted !== undefined || missesRenewals || areCutOff(following, pairing !== undefined);
  if (!isLost && followed.length === 0) return [];
  const standbys = isLost ? following : [];
  const primaries = followed.filter(isPrimary);
  const refused = primaries.filter(holdsCommits);
  const outage = {
    cause: 'site',
    tenants: [...standbys, ...followed],
    refused,
    isAwaited: tenants.some(({ awaited }) => awaited?.sites.includes(id)),
    explains: ({ cause, area }: Finding) => isLost && (cause === 'site' || area === 'failover'),
  } as const;
  // The tenants that the failover has left behind are an outage of their own.
  if (isLost && autoFailover?.state === 'failed-over' && isReplaced(pairing?.site ?? name, site))
    return [
      {
        ...outage,
        problem: autoFailover.headline.replace(/\.$/, ''),
        nextStep: autoFailover.nextStep,
      },
    ];
  const alive = standbys.filter(({ standby }) => standby?.primaryLife?.state === 'alive');
  // If this site has primaries too, their harm is that of a lost standby site.
  if (alive.length > 0 && primaries.length === 0)
    return [{ ...outage, ...cutLink(name, standbys, alive, unlisted?.since) }];
  const lastAck = latest(
    followed.flatMap(({ followers }) => followers.filter(isAway).map(each => each.ackedTime)),
  );
  // With two of three, the archive can answer a restart check in place of the site.
  const closing = primaries.filter(
    ({ archive, followers }) =>
      (!pairing?.restartArchive || archive?.fault !== undefined) &&
      followers.some(each => each.ackedScn !== 0),
  );
  const unled = alive.length > 0 ? [] : standbys.filter(info => !isReaderCopy(info));
  const isDecided = site?.openDecisions?.some(decision => decision.sites.includes(id)) === true;
  const pending = autoFailover?.isPending === true && site?.autoFailover?.site === name ? autoFailover : null;
  return [
    {
      ...outage,
      problem: isLost
        ? `${name} has been unreachable`
        : `${name} has not been connected for ${countText(followed.length, 'tenant')}`,
      since: latest(standbys.map(({ standby }) => standby?.lag.datumTime)) ?? unlisted?.since ?? lastAck,
      refusal:
        unled.length === 0
          ? undefined
          : `If it is down, no site takes writes for ${countText(unled.length, 'tenant')}.`,
      unwritten: namesOf(unled),
      covers: unled.some(lacksArchive) ? ['archive', 'observer'] : [],
      risks: [
        ...lossRisk(primaries),
        ...(isDecided ? [] : restartRisk(closing)),
        ...(standbys.some(isReaderCopy) ? ['Reads here get older data.'] : []),
      ],
      nextStep: isLost
        ? lostSiteStep(name, unled, refused, pending)
        : `Run obstandby status at ${name} to see why.`,
    },
  ];
}

/** `alive`: the standbys that have found a sign of life in the archive since the link went down. */
function cutLink(
  name: string,
  standbys: readonly TenantInfo[],
  alive: readonly TenantInfo[],
  since: number | undefined,
): Pick<Outage, 'cause' | 'problem' | 'since' | 'risks' | 'nextStep'> {
  const waiting = standbys.length - alive.length;
  const seconds = alive.reduce((most, info) => Math.max(most, lagsOf(info).flush?.seconds ?? 0), 0);
  const heardAt = latest(alive.map(({ standby }) => standby?.primaryLife?.time)) ?? 0;
  return {
    cause: 'link',
    problem: `${name} wrote to its archive at ${momentText(heardAt - (heardAt % 1e6))}, but the link to it ${since === undefined ? 'is' : 'has been'} down`,
    since,
    risks: [
      `This site follows the archive, at most ${secondsText(seconds)} behind.`,
      ...(waiting === 0 ? [] : [`It gets no news of ${countText(waiting, 'tenant')} there.`]),
    ],
    nextStep: `Repair the network to ${name}. Do not fail over while it writes to its archive: its clients may still commit there.`,
  };
}

const lacksArchive = ({ standby }: TenantInfo): boolean => standby?.obstacle?.kind === 'refused';

function lostSiteStep(
  name: string,
  standbys: readonly TenantInfo[],
  held: readonly TenantInfo[],
  pending: AutoFailoverSummary | null,
): string {
  const start = `Start ${name}, or repair the network to it.`;
  if (standbys.some(lacksArchive))
    return `${start} If it is lost, repair the archive here first, which a failover needs. Then run: obstandby failover --all --plan`;
  const except = pending?.staying ? `, except for ${countText(pending.staying, 'tenant')}` : '';
  if (pending !== null && standbys.length > 0)
    return `If ${name} is lost, this site takes over by itself${except}; follow that with obstandby auto-failover. Otherwise repair the network to it.`;
  if (standbys.length === 1 && standbys[0]?.nextStep) return standbys[0].nextStep;
  if (standbys.length > 0)
    return `${start} If it is lost, see what a failover would lose: obstandby failover --all --plan`;
  return held[0] === undefined
    ? start
    : `${start} To release a tenant's commits without it: obstandby protection ${held[0].name} maximum-performance`;
}

const getsNoLog = (info: TenantInfo): boolean =>
  isCutOff(info) ||
  info.standby?.syncStatus === 'WAIT LOG STREAM CREATED' ||
  info.standby?.syncStatus === 'NOT AVAILABLE';

/** The paired sites that respond, but neither list their tenants nor send log, as without a majority. */
function stalledSources(facts: OutageFacts): Outage[] {
  return (facts.site?.pairings ?? []).flatMap(({ id, site: name }) => {
    const unlisted = facts.site?.findings.find(
      ({ subject, problem, cause }) =>
        subject === name && cause !== 'site' && problem.startsWith(unlistedProblem),
    );
    if (id === undefined || unlisted === undefined) return [];
    const standbys = standbysOf(id, facts);
    const stalled = standbys.filter(info => getsNoLog(info) && !isSealed(info));
    if (stalled.length === 0 || areCutOff(standbys, true)) return [];
    return {
      cause: 'site',
      problem: `${name} responds, but has sent no log`,
      since: latest(stalled.map(({ standby }) => standby?.lag.datumTime)),
      tenants: stalled,
      unwritten: namesOf(stalled),
      refusal: `If it has lost most of its servers, no site takes writes for ${countText(stalled.length, 'tenant')}.`,
      nextStep: stalled.every(isReaderCopy)
        ? `Run obstandby status at ${name}.`
        : `Run obstandby status at ${name}. If it cannot be repaired, see what a failover would lose: obstandby failover --all --plan`,
      explains: ({ problem }) => problem === ofSubject(unlisted).problem,
    };
  });
}

/** The primaries that are closed at a site which still responds. Their standbys are here. */
function closedPrimaries({ tenants, site }: OutageFacts): Outage[] {
  const closed = new Map(
    site?.unready
      ?.filter(({ kind, remote }) => kind === 'closed' && remote !== undefined)
      .map(each => [each.tenant, each]),
  );
  const waiting = tenants.filter(
    ({ name, standby }) => standby?.syncStatus === 'WAIT LOG STREAM CREATED' && closed.has(name),
  );
  const first = closed.get(waiting[0]?.name ?? '');
  if (first === undefined) return [];
  return [
    {
      cause: 'no-primary',
      problem: `The source of ${namesText(waiting)} at ${first.remote?.site} has been closed (${first.problem})`,
      since: latest(waiting.map(({ standby }) => standby?.lag.datumTime)),
      nextStep: waiting.every(isReaderCopy)
        ? seeTenant(first)
        : `${seeTenant(first)} If that is the primary and cannot be repaired, promote this standby: obstandby failover ${first.tenant} --force`,
      tenants: waiting,
      unwritten: namesOf(waiting),
      refusal: `Neither site takes writes for ${countText(waiting.length, 'tenant')}.`,
      explains: () => false,
    },
  ];
}

function lossRisk(primaries: readonly TenantInfo[]): string[] {
  if (primaries.length === 0) return [];
  const lags = primaries.map(info => lagsOf(info).atRisk);
  const unknown = lags.filter(lag => lag === null).length;
  if (unknown > 0) return [`No other copy of ${countText(unknown, 'tenant')} is known to be current.`];
  const behind = lags.filter(lag => lag !== null && lag.bytes > 0).length;
  const seconds = lags.reduce((most, lag) => Math.max(most, lag?.seconds ?? 0), 0);
  return [
    behind === 0
      ? 'Every commit so far has a copy outside this site.'
      : `Losing this site now would lose up to ${secondsText(seconds)} of commits of ${countText(behind, 'tenant')}.`,
  ];
}

function proxies(facts: OutageFacts): Outage[] {
  const silent = facts.proxies.filter(({ isSilent }) => isSilent).map(({ name }) => name);
  if (silent.length === 0) return [];
  const isLast = silent.length === facts.proxies.length;
  return [
    {
      cause: 'proxy',
      problem: `The proxy at ${silent.join(', ')} has stopped reporting`,
      nextStep: `Start it, or repair the network to it. If it was removed for good: obstandby proxy forget ${silent.map(shellWord).join(' ')}`,
      tenants: [],
      refusal: isLast ? 'No other proxy reports, so clients that use one may be refused.' : undefined,
      risks: isLast ? [] : ['Its clients depend on the other proxies.'],
      explains: () => false,
    },
  ];
}
