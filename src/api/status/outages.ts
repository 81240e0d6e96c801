/**
 * Recognises the parts of a deployment that have failed, from the symptoms that a site's status shows. Each
 * rule says which tenants and findings its outage explains. Pure.
 */
import { countText, secondsText } from '../../base/quantities.ts';
import type { PlacedTenant } from '../cluster/cluster-types.ts';
import type { TenantInfo } from '../tenant-types.ts';
import { archiveSources, cannotReadArchive, silentArchiveStandbys } from './archive-sources.ts';
import { type AutoFailoverSummary, leaseAlarm } from './auto-failover-summary.ts';
import type { Finding } from './findings.ts';
import { leftBehind, onlyAtSilentSites } from './left-behind.ts';
import { lagsOf } from './lags.ts';
import { latest, namesOf, namesText, type Outage, type OutageFacts } from './outage.ts';
import { ofSubject, unlistedProblem } from './problem.ts';
import { seeTenant, type UnreadyTenant } from './readiness.ts';
import { observesPeer, sourceAddresses, sourceSiteOf } from './source-site.ts';
import { isSealed, knowsRole, stateOf } from './tenant-state.ts';
import { unansweredProblem } from './witnesses.ts';
import { momentText } from '../../base/moment.ts';
import { shellWord } from '../../base/shell-word.ts';

export const outagesOf = (facts: OutageFacts): Outage[] =>
  [
    lease,
    restartCheck,
    fullDisks,
    servers,
    leftBehind,
    sites,
    onlyAtSilentSites,
    stalledSources,
    archiveSources,
    silentArchiveStandbys,
    closedPrimaries,
    archives,
    standbyArchives,
    observer,
    proxies,
  ].flatMap(rule => rule(facts));

const isPrimary = ({ role }: TenantInfo): boolean => role === 'PRIMARY';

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

function lease({ tenants, autoFailover }: OutageFacts): Outage[] {
  const alarm = leaseAlarm(autoFailover, tenants);
  if (alarm === null) return [];
  const refused = tenants.filter(info => isPrimary(info) && isRefused(info));
  return [
    {
      cause: 'lease',
      problem: alarm.headline.replace(/\.$/, ''),
      nextStep: alarm.step,
      tenants: refused,
      refused,
      explains: ({ cause, area }) => cause === 'lease' || area === 'failover',
    },
  ];
}

function restartCheck({ tenants, autoFailover }: OutageFacts): Outage[] {
  const problem = leaseAlarm(autoFailover, tenants) === null ? unansweredProblem(tenants) : null;
  if (problem === null) return [];
  const refused = tenants.filter(({ awaited, waking }) => awaited !== undefined && waking !== true);
  const explains = ({ cause }: Finding): boolean => cause === 'restart-check';
  return [{ ...problem, cause: 'restart-check', tenants: refused, refused, explains }];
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
  { tenants, site, siteNames, autoFailover }: OutageFacts,
  id: string,
  unlisted: { readonly subject: string; readonly since?: number } | undefined,
): Outage[] {
  const pairing = site?.pairings?.find(each => each.id === id);
  const name = unlisted?.subject ?? pairing?.site ?? siteNames[id] ?? id;
  const isAway = (follower: TenantInfo['followers'][number]): boolean =>
    follower.site === id && (unlisted !== undefined || !follower.connected);
  // A standby may remember its source as a follower from before a role change.
  const followed = tenants.filter(
    info =>
      info.waking !== true &&
      observesPeer(info, site) &&
      sourceOf(info, site) !== id &&
      info.followers.some(isAway),
  );
  const following = standbysOf(id, { tenants, site });
  const isLost = unlisted !== undefined || areCutOff(following, pairing !== undefined);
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
        nextStep: autoFailover.steps[0] ?? null,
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
        standbys.length === 0 || alive.length > 0
          ? undefined
          : `If it is down, no site takes writes for ${countText(standbys.length, 'tenant')}.`,
      unwritten: alive.length > 0 ? [] : namesOf(standbys),
      risks: [...lossRisk(primaries), ...(isDecided ? [] : restartRisk(closing))],
      nextStep: isLost
        ? lostSiteStep(name, alive.length > 0 ? [] : standbys, refused, pending)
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

function lostSiteStep(
  name: string,
  standbys: readonly TenantInfo[],
  held: readonly TenantInfo[],
  pending: AutoFailoverSummary | null,
): string {
  const start = `Start ${name}, or repair the network to it.`;
  if (standbys.some(({ standby }) => standby?.obstacle?.kind === 'refused'))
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
      nextStep: `Run obstandby status at ${name}. If it cannot be repaired, see what a failover would lose: obstandby failover --all --plan`,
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
      nextStep: `${seeTenant(first)} If that is the primary and cannot be repaired, promote this standby: obstandby failover ${first.tenant} --force`,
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

const restartRisk = (closing: readonly TenantInfo[]): string[] =>
  closing.length === 0 ? [] : [`A restart here could leave ${countText(closing.length, 'tenant')} closed.`];

const hasFailingArchive = ({ role, archive }: TenantInfo): boolean =>
  role === 'PRIMARY' && (archive?.fault !== undefined || archive?.state === 'INTERRUPTED');

/** The standbys at paired sites that cannot use the archive which their failover needs. */
const blockedStandbys = (site: OutageFacts['site']): UnreadyTenant[] =>
  (site?.unready ?? []).filter(({ kind, remote }) => kind === 'refused' && remote !== undefined);

function primariesOf(standbys: readonly UnreadyTenant[], tenants: readonly TenantInfo[]): TenantInfo[] {
  const names = new Set(standbys.map(({ tenant }) => tenant));
  return tenants.filter(info => isPrimary(info) && names.has(info.name));
}

const awaitsBackup = ({ nextStepCode }: TenantInfo): boolean => nextStepCode === 'wait-for-backup';

function archiveProblem(
  group: readonly TenantInfo[],
  { dest, comment }: NonNullable<TenantInfo['archive']>,
): string {
  const whom = namesText(group);
  if (dest === 'none') return `Archiving has not started for ${whom}: ${comment}`;
  if (group.every(awaitsBackup)) return `${dest} has no usable base backup of ${whom} yet`;
  return `Archiving fails for ${whom}: ${comment.includes(dest) ? comment : `${dest}: ${comment}`}`;
}

function archives({ tenants, site }: OutageFacts): Outage[] {
  const failing = tenants.filter(hasFailingArchive);
  const groups = Map.groupBy(
    failing,
    info => `${info.archive?.fault} ${info.archive?.dest} ${awaitsBackup(info)}`,
  );
  const restartsWithout = ({ followers }: TenantInfo): boolean =>
    followers.some(
      ({ site: id, connected }) =>
        connected && site?.pairings?.some(each => each.id === id && each.restartArchive),
    );
  return [...groups.values()].flatMap(group => {
    const [first] = group;
    if (!first?.archive) return [];
    const { dest, fault } = first.archive;
    const names = new Set<string | null>(group.map(({ name }) => name));
    const isStorage = fault === 'unavailable';
    const isDecided = site?.openDecisions?.some(decision => decision.archives.includes(dest)) === true;
    // An SCN is a time, and the archive is complete up to this one.
    const since = isStorage ? latest(group.map(({ archive }) => archive?.checkpointScn)) : undefined;
    // An idle tenant makes no request that could fail.
    const idle = tenants.filter(
      info => isPrimary(info) && info.archive?.dest === dest && !names.has(info.name),
    );
    const isShared = isStorage && idle.length > 0;
    return {
      cause: 'archive',
      problem: `${archiveProblem(group, first.archive)}${since === undefined ? '' : '. It has been behind'}`,
      since,
      nextStep: isStorage
        ? `Repair the archive's storage or its mount; archiving resumes by itself. If it is full or lost, see: obstandby status ${first.name}`
        : (first.nextStep ?? `See obstandby archive status ${first.name}`),
      // The standbys' site may notice the failure before an idle primary does.
      tenants: [...new Set([...group, ...primariesOf(blockedStandbys(site), tenants)])],
      risks: [
        dest === 'none' ? 'New commits cannot be restored.' : 'New commits cannot be restored from it.',
        ...(isShared ? [`The same archive serves ${countText(idle.length, 'other tenant')}.`] : []),
        ...(isStorage && !isDecided ? restartRisk(group.filter(info => !restartsWithout(info))) : []),
      ],
      isAwaited: isStorage && tenants.some(({ awaited }) => awaited?.archive === dest),
      explains: ({ cause, area, tenant }) => cause === 'archive' || (area === 'job' && names.has(tenant)),
    };
  });
}

/** The archive that a failover needs, as this site sees it, or else as the standbys' site has reported. */
function standbyArchives({ tenants, site, findings }: OutageFacts): Outage[] {
  const explains = ({ cause }: Finding): boolean => cause === 'archive';
  const own = tenants.filter(info => info.standby?.obstacle?.kind === 'refused' && !cannotReadArchive(info));
  const remote = blockedStandbys(site);
  const theirs = primariesOf(remote, tenants);
  const there = remote[0]?.remote?.site;
  const ownProblem =
    own[0]?.standby?.obstacle?.problem ??
    findings.find(each => explains(each) && each.area !== 'failover')?.problem;
  const isShared = tenants.some(hasFailingArchive);
  const outages: Outage[] = [];
  if (ownProblem !== undefined && (own.length > 0 || !(isShared || tenants.some(cannotReadArchive))))
    outages.push({
      cause: 'archive',
      problem: `This site cannot use the archive: ${ownProblem}`,
      nextStep: "Repair the archive's storage or its mount at this site.",
      tenants: own,
      risks: ['A failover to this site would be refused.'],
      explains,
    });
  if (theirs.length > 0 && !isShared)
    outages.push({
      cause: 'archive',
      problem: `${there} cannot use the archive: ${remote[0]?.problem}`,
      nextStep: `Run obstandby status at ${there}.`,
      tenants: theirs,
      risks: [`A failover to ${there} would be refused.`],
      explains: ({ cause, area }) => cause === 'archive' && area === 'failover',
    });
  return outages;
}

function observer({ site, tenants, autoFailover }: OutageFacts): Outage[] {
  const info = site?.autoFailover;
  if (info === undefined || info.reachesObserver || leaseAlarm(autoFailover, tenants) !== null) return [];
  const stop = ` If ${info.site} is lost too, this site's primaries stop.`;
  return [
    {
      cause: 'observer',
      problem: `The observer at ${info.observer} does not renew this site's lease`,
      nextStep:
        info.usesArchive === true
          ? 'Repair the archive, or the network to it. If it was emptied, disable automatic failover, accept the archive, and enable it again.'
          : 'Start it, or repair the network to it. If it has lost its journal, run obstandby auto-failover enable again.',
      tenants: [],
      risks: [`No automatic failover to this site could happen.${info.observeOnly ? '' : stop}`],
      explains: ({ area }) => area === 'failover',
    },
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
