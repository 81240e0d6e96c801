/**
 * Decides whether each tenant survives the loss of a server, the loss of a site, and a mistaken DELETE. Pure.
 * `status` and the dashboard both call it. Must never answer `yes` on information that is missing or stale.
 */
import { sysTenantId, type TenantId } from '../../base/scalars.ts';
import { type AutoFailoverInfo, lacksObserver } from '../site/auto-failover-types.ts';
import type { ArchiveStandbyInfo } from '../site/site-types.ts';
import { failureOf, serverOf } from '../cluster/cluster-lookup.ts';
import type { ClusterInfo, ReplicaInfo } from '../cluster/cluster-types.ts';
import type { JobInfo, JobList } from '../cluster/job-types.ts';
import { archiveTrouble } from '../../base/archive-trouble.ts';
import { failoverVerdict } from './failover-verdict.ts';
import { atRiskWarningSeconds, isOnServer, lagsOf } from './lags.ts';
import type { Lag } from './overview-types.ts';
import { type Obstacle, obstacleOf, seeTenant, type UnreadyTenant } from './readiness.ts';
import {
  type Answer,
  type Question,
  type SiteAnswer,
  type SiteSurvival,
  type Survival,
  type Verdict,
  verdicts,
} from './survival-types.ts';
import type { TenantInfo } from '../tenant-types.ts';
import { isReaderCopy } from './source-site.ts';
import { isLed } from './tenant-state.ts';
import type { Transition } from './transitions.ts';

/** Failed and overdue jobs, and the restore tests; null if the scheduler has not responded. */
export type JobReport = Pick<JobList, 'queue' | 'jobs' | 'restoreTestTimes' | 'checks'> | null;

interface SiteReport {
  readonly unready?: readonly UnreadyTenant[] | undefined;
  readonly autoFailover?: AutoFailoverInfo | undefined;
  readonly defaultArchive?: string | null;
  readonly archiveStandbys?: readonly ArchiveStandbyInfo[] | undefined;
}

const reasonsMax = 3;

const yes = (reason: string): Answer => ({ verdict: 'yes', reason, fix: null });
const partly = (reason: string, fix: string): Answer => ({ verdict: 'partly', reason, fix });
const no = (reason: string, fix: string): Answer => ({ verdict: 'no', reason, fix });
const unknown = (reason: string, fix: string): Answer => ({ verdict: 'unknown', reason, fix });

const seeCluster = 'See why with obstandby cluster status.';

/** Returns the function that answers for one tenant of the cluster. */
export function survivalIn(
  cluster: ClusterInfo,
  jobs: JobReport,
  report: SiteReport | null = null,
  transitions: ReadonlyMap<string | null, Transition> = new Map(),
): (info: TenantInfo) => Survival {
  const obstacles = Map.groupBy(report?.unready ?? [], ({ tenant }) => tenant);
  const reported = reportedStandbys(report?.archiveStandbys ?? []);
  const lease = leaseAnswer(report?.autoFailover);
  const failsOver = losslessFailover(report?.autoFailover);
  const replicas = Map.groupBy(cluster.replicas, ({ tenantId }) => tenantId);
  const problems = Map.groupBy(jobs?.jobs ?? [], ({ tenant }) => tenant);
  const quorumOf = (id: TenantId, name: string): Answer =>
    quorumAnswer(cluster, name, replicas.get(id) ?? []);
  const sys = quorumOf(sysTenantId, 'sys');
  const steady = (info: TenantInfo): Survival => {
    const { tenantId, name, dormant } = info;
    // Without a leader, the role, the standbys and the archive in this status are placeholders.
    if (!isLed(info) || dormant !== undefined) {
      const answer =
        dormant === undefined
          ? unknown('No leader reports on the tenant.', seeCluster)
          : unknown('The tenant is dormant.', 'Wait for it with obstandby status --wait 5m.');
      return { server: answer, site: answer, mistake: answer };
    }
    const site =
      info.role === 'PRIMARY'
        ? siteAnswerAtPrimary(info, obstacles.get(name) ?? [], reported.get(info.incarnation))
        : siteAnswerAtStandby(info);
    const times = jobs?.restoreTestTimes;
    const server = serverAnswer(info, quorumOf(tenantId, name), sys, site);
    const isReplaced = server.reason.startsWith(oneReplica) && site.verdict === 'yes' && failsOver(info);
    return {
      server: isReplaced ? yes('The other site goes on by itself, and no commit is lost.') : server,
      site: site.verdict === 'yes' ? { ...site, ...lease } : site,
      mistake: {
        ...mistakeAnswer(info, jobs === null ? null : (problems.get(name) ?? []), report),
        ...(times === undefined ? {} : { testedTime: times[tenantId] ?? null }),
      },
    };
  };
  return info => {
    const { server, site, mistake } = steady(info);
    const transition = transitions.get(info.name);
    if (transition === undefined) return { server, site, mistake };
    const settled = (answer: Answer): Answer => (answer.verdict === 'yes' ? answer : undecided(transition));
    if (transition === 'copy') return { server, site: settled(site), mistake };
    return { server: settled(server), site: settled(site), mistake: settled(mistake) };
  };
}

function undecided(transition: Transition): Answer {
  const when =
    transition === 'copy' || transition === 'move' ? `after the ${transition}` : 'in a few seconds';
  return { verdict: 'unknown', reason: `The answer follows ${when}.`, fix: null };
}

const atPrimary = 'Run obstandby status at the primary site.';

/** Null unless the site that remains would have no lease, because the lost one is its only grantor. */
function leaseAnswer(info: AutoFailoverInfo | undefined): Answer | null {
  if (info === undefined || info.observeOnly || info.replaced === 'other') return null;
  if (!lacksObserver(info)) return null;
  return partly(
    'A site does not reach the observer, so it would serve nothing without the other site.',
    'See why with obstandby auto-failover.',
  );
}

/** Returns whether a tenant would now fail over by itself, and lose no commit. */
function losslessFailover(info: AutoFailoverInfo | undefined): (tenant: TenantInfo) => boolean {
  if (info === undefined || failoverVerdict(info).state !== 'ready') return () => false;
  const staying = info.takeovers.flatMap(each => each.staying);
  if (staying.some(({ count, tenants }) => count > tenants.length)) return () => false;
  const names = new Set(staying.flatMap(({ tenants }) => tenants));
  // In maximum protection, the primary would stop without its standby's server.
  return ({ name, protection }) => protection?.level === 'maximum-availability' && !names.has(name);
}

const oneReplica = 'There is only one replica';

/** Whether a majority remains after the loss of any one server. */
function quorumAnswer(cluster: ClusterInfo, name: string, reported: readonly ReplicaInfo[]): Answer {
  const leader = reported.find(({ role }) => role === 'LEADER');
  if (cluster.problem !== null) return unknown('The root service is unreachable.', seeCluster);
  if (leader === undefined) return unknown('No replica leads.', seeCluster);
  const full = [...new Set([...leader.members, ...leader.degraded])];
  const voters = full.filter(nodeId => !leader.degraded.includes(nodeId));
  const sound = reported.filter(
    replica =>
      voters.includes(replica.nodeId) &&
      !replica.isImpaired &&
      replica.dormant !== true &&
      replica.damage === undefined &&
      failureOf(replica) === null,
  );
  const hasArbiter = leader.arbiter !== null;
  const holds = (replicas: number, arbiters: number): boolean =>
    replicas > 1 && 2 * (replicas - 1 + arbiters) > voters.length + Number(hasArbiter);
  if (holds(sound.length, Number(hasArbiter && cluster.isArbiterActive === true)))
    return yes('The other replicas take over automatically, and no commit is lost.');

  if (hasArbiter && holds(sound.length, 1)) {
    const check = 'obstandby cluster arbiter status';
    return cluster.isArbiterActive === undefined
      ? unknown('This server does not report on the arbiter.', `Check it with ${check}.`)
      : no('The arbiter does not respond.', `Start it, then check with ${check}.`);
  }
  if (full.length <= 2 && sound.length === full.length) {
    const zones = [...new Set(cluster.servers.map(({ zone }) => `F@${zone}`))].slice(0, 3);
    const fix =
      zones.length === 3
        ? `Add replicas: obstandby tenant alter ${name} --locality '${zones.join(',')}'`
        : 'Add servers until there are three zones: obstandby invite server ZONE';
    return full.length === 1
      ? no(`${oneReplica}.`, fix)
      : partly('Two replicas keep the data, but one alone cannot serve.', fix);
  }
  const lacking = full.filter(nodeId => !sound.some(replica => replica.nodeId === nodeId));
  if (
    lacking.every(nodeId => reported.some(replica => replica.nodeId === nodeId && replica.dormant === true))
  )
    return unknown('A replica is dormant.', 'Wait until obstandby cluster status lists none as dormant.');
  const zones = lacking.map(nodeId => serverOf(cluster, nodeId)?.zone ?? nodeId).sort();
  return no(
    `The replica in ${zones.join(' and ')} is down or out of date, so one more failure stops the tenant.`,
    'Bring it back; obstandby cluster status shows how.',
  );
}

function serverAnswer(info: TenantInfo, own: Answer, sys: Answer, site: Answer): Answer {
  const { name, role, writesRefused } = info;
  if (own.reason === `${oneReplica}.` && isReaderCopy(info))
    return unknown('This site only reads, so the loss of its server stops only its own readers.', atPrimary);
  if (own.verdict === 'yes' && role === 'PRIMARY' && writesRefused !== null)
    return partly(
      'The other replicas keep the data, but the tenant takes no writes.',
      `See why with obstandby status ${name}.`,
    );
  // A new leader reads its role from the sys tenant.
  if (own.verdict === 'yes')
    return sys.verdict === 'yes'
      ? own
      : { ...sys, reason: `A new leader needs the sys tenant. ${sys.reason}` };
  const hasCopy = site.lossSeconds !== undefined || site.verdict === 'partly';
  if (own.reason !== `${oneReplica}.` || !hasCopy) return own;
  const after =
    role === 'PRIMARY'
      ? 'The tenant stops until you fail over or restore it.'
      : 'The primary keeps the data, but would have no standby here.';
  return { ...own, verdict: 'partly', reason: `${oneReplica}. ${after}` };
}

const isArchiving = (archive: TenantInfo['archive']): archive is NonNullable<TenantInfo['archive']> =>
  archive?.state === 'DOING' && archive.fault === undefined;

const lagging = `lags by more than ${atRiskWarningSeconds} s`;

function obstacleAnswer({ kind, problem }: Obstacle, fix: string): Answer {
  if (kind === 'held') return partly(`A failover would discard log at the standby: ${problem}.`, fix);
  if (kind === 'refused') return partly('A failover at the standby would need an override.', fix);
  return kind === 'stopped'
    ? no('The standby has stopped applying log.', fix)
    : unknown('The standby is not open.', fix);
}

function followerAnswer(
  info: TenantInfo,
  follower: TenantInfo['followers'][number],
  unready: readonly UnreadyTenant[],
): Answer {
  const obstacle = unready.find(({ remote }) => remote?.id === follower.site);
  const { flush, apply } = lagsOf({ ...info, followers: [follower] });
  const see = `See why with obstandby status ${info.name} at the standby site.`;
  const lag = appliedLag(flush, apply);
  if (lag === null) return unknown("The standby's position is not known.", see);
  const { seconds: lossSeconds } = lag;
  if (obstacle !== undefined) return { ...obstacleAnswer(obstacle, seeTenant(obstacle)), lossSeconds };
  return lossSeconds > atRiskWarningSeconds
    ? { ...partly(`The standby ${lagging}.`, see), lossSeconds }
    : { ...yes('A standby at another site is in sync, and ready for a failover.'), lossSeconds };
}

/** A failover applies a short backlog first. A long one may be log that the standby does not apply at all. */
const appliedLag = (flush: Lag | null, apply: Lag | null): Lag | null =>
  apply !== null && apply.seconds > atRiskWarningSeconds ? apply : flush;

const rank = ({ verdict }: { verdict: Verdict }): number => verdicts.indexOf(verdict);

interface ReportedStandby extends Pick<ArchiveStandbyInfo, 'site' | 'isCurrent' | 'lagSeconds'> {
  readonly isReady: boolean;
}

/** The best standby of each incarnation, among those that other sites report in the archive. */
function reportedStandbys(sites: readonly ArchiveStandbyInfo[]): Map<string, ReportedStandby> {
  const best = new Map<string, ReportedStandby>();
  for (const { ready, unready, ...site } of sites)
    for (const [incarnations, isReady] of [
      [unready, false],
      [ready, site.isCurrent],
    ] as const)
      for (const each of incarnations)
        if (best.get(each)?.isReady !== true) best.set(each, { ...site, isReady });
  return best;
}

function siteAnswerAtPrimary(
  info: TenantInfo,
  unready: readonly UnreadyTenant[],
  reported: ReportedStandby | undefined,
): Answer {
  const { name, followers, archive, switchoverStatus } = info;
  if (switchoverStatus !== 'NORMAL')
    return unknown('A role change is unfinished.', `See why with obstandby status ${name}.`);
  const [best] = followers
    .filter(({ connected }) => connected)
    .map(follower => followerAnswer(info, follower, unready))
    .sort((one, other) => rank(other) - rank(one) || (one.lossSeconds ?? 0) - (other.lossSeconds ?? 0));
  if (best !== undefined) return best;
  const archived = lagsOf(info).archive;
  if (reported !== undefined && isArchiving(archive) && archived !== null) {
    const { site, isReady, isCurrent, lagSeconds } = reported;
    const lossSeconds = Math.max(archived.seconds, lagSeconds);
    if (isReady && lossSeconds <= atRiskWarningSeconds)
      return {
        ...yes(`The standby at ${site} follows the archive, and is ready for a failover.`),
        lossSeconds,
      };
    const problem = isCurrent ? 'is not in sync, or not ready for a failover' : 'has stopped reporting';
    return {
      ...partly(
        `The standby at ${site} ${problem}. The archive has the data.`,
        `Run obstandby status at ${site}.`,
      ),
      ...(!isOnServer(archive.dest) && { lossSeconds: archived.seconds }),
    };
  }
  if (reported !== undefined)
    return no(
      `The standby at ${reported.site} gets no log, because the archive is not current.`,
      `See why with obstandby archive status ${name}.`,
    );
  const [state, fix] =
    followers.length === 0
      ? [
          'No standby is connected',
          'Start its standby site, or add one if it has none: obstandby invite site NAME',
        ]
      : ['The standby is disconnected', `Start the standby site, or run obstandby status ${name} there.`];
  if (!isArchiving(archive) || archived === null) return no(`${state}, and no archive is current.`, fix);
  if (isOnServer(archive.dest)) return no(`${state}, and the archive is on this site's own servers.`, fix);
  return {
    ...partly(`${state}. The data must be restored from the archive, which must be outside this site.`, fix),
    lossSeconds: archived.seconds,
  };
}

export function siteAnswerAtStandby(info: TenantInfo): Answer {
  const { name, standby, fenced } = info;
  const { flush, apply } = lagsOf(info);
  const lag = appliedLag(flush, apply);
  const obstacle = obstacleOf(info);
  const see = `See why with obstandby status ${name}.`;
  if (standby === null) return unknown('A role change is unfinished.', see);
  if (fenced === true || standby.source === null) return no('This copy follows no primary.', see);
  if (standby.closed) return no('Its primary was dropped, so this may be the only copy.', see);
  if (obstacle?.kind === 'stopped') return obstacleAnswer(obstacle, see);
  if (isReaderCopy(info))
    return {
      ...unknown('This site only reads, and cannot take over.', atPrimary),
      ...(lag !== null && standby.syncStatus === 'NORMAL' && { lossSeconds: lag.seconds }),
    };
  if (standby.syncStatus !== 'NORMAL')
    return no(
      'No log arrives from the primary, so this may be the only copy.',
      `${see} If the primary site is lost, start with obstandby failover --all --plan.`,
    );
  if (standby.primaryLife?.isSealed === true) return unknown('A role change is unfinished.', see);
  if (standby.primaryLife?.state === 'silent')
    return no(
      'The primary has stopped writing to the archive, so it may be down.',
      `${see} If the primary site is lost, start with obstandby failover --all --plan.`,
    );
  if (lag === null) return unknown('The lag of this standby is not known.', see);
  if (obstacle !== null) return { ...obstacleAnswer(obstacle, see), lossSeconds: lag.seconds };
  // A standby that has fallen back on the archive stays NORMAL while its primary is down.
  if (standby.transport === 'archive' && standby.source.startsWith('SERVICE='))
    return {
      ...partly(
        standby.primaryLife?.state === 'alive'
          ? 'The primary still wrote a moment ago, but this standby gets its log only through the archive.'
          : 'This standby reads the archive instead of its primary, which may be down.',
        see,
      ),
      lossSeconds: lag.seconds,
    };
  return {
    ...(lag.seconds > atRiskWarningSeconds
      ? partly(`This standby ${lagging}.`, see)
      : yes('This site is in sync with the primary, and ready for a failover.')),
    lossSeconds: lag.seconds,
  };
}

function mistakeAnswer(info: TenantInfo, jobs: readonly JobInfo[] | null, site: SiteReport | null): Answer {
  const { name, role, archive, createTime } = info;
  const see = `See why with obstandby archive status ${name}.`;
  const backup = `Take a base backup: obstandby backup ${name}`;
  if (role !== 'PRIMARY')
    return unknown(
      'A standby repeats the DELETE, and only the primary knows the state of the archive.',
      atPrimary,
    );
  if (info.nextStepCode === 'wait-for-pairing') return unknown('Archiving has not started yet.', see);
  if (archive === null || archive.dest === 'none')
    return no(
      'There is no archive, and replicas and standbys repeat the DELETE.',
      site?.defaultArchive
        ? 'The default archive starts by itself. Check again with obstandby status.'
        : 'Archive every tenant: obstandby archive default URI',
    );
  if (archive.state === 'STOP') return no('Archiving is off.', `Start it: obstandby archive start ${name}`);
  if (archive.state === 'SUSPEND')
    return no('Archiving is paused.', `Resume it: obstandby archive enable ${name}`);
  if (info.nextStepCode === 'wait-for-backup')
    return no('The archive lacks a usable base backup.', 'Wait for the one that is being taken.');
  if (archive.fault === 'needs-backup') return no('The archive lacks a usable base backup.', backup);
  if (archive.fault === 'unavailable' && archiveTrouble(archive.comment) === 'absent')
    return no('The archive is missing from its location, so no time can be restored.', see);
  if (archive.fault !== undefined || archive.state === 'INTERRUPTED')
    return no('Archiving is interrupted.', see);
  const lag = lagsOf(info).archive;
  if (!isArchiving(archive) || lag === null) return unknown('Archiving has not started yet.', see);
  // A stored status may have only the newest backup.
  const from = archive.restorableFromScn ?? archive.lastBackupTime ?? null;
  if (from === null) return unknown('No restorable time is known yet.', backup);
  const figures = { restorableFrom: from === 0 ? createTime : from, lossSeconds: lag.seconds };
  if (info.aheadSeconds !== undefined)
    return partly(
      'Its SCNs are ahead of the clock, so a restore to a time gives older data.',
      `See the way out with obstandby status ${name}.`,
    );
  if (jobs === null)
    return { ...unknown('The results of the restore tests are not available.', seeCluster), ...figures };
  const check = jobs.find(({ kind, failed }) => failed && ['restore-test', 'archive-verify'].includes(kind));
  if (check !== undefined)
    return no(`The last ${check.kind} job failed.`, `See why with obstandby jobs history ${name}.`);
  // A restore makes the primary archive the log that it holds back.
  const heldSeconds = archive.holdsLogBack === true ? (archive.lagTargetMs ?? 0) / 1_000 : 0;
  return lag.seconds > atRiskWarningSeconds + heldSeconds
    ? { ...partly(`The archive ${lagging}.`, see), ...figures }
    : { ...yes('The archive can restore a copy from just before the DELETE.'), ...figures };
}

interface Judged {
  readonly name: string;
  readonly survival: Survival;
}

/** Null if the site has no tenants. */
export const siteSurvival = (tenants: readonly Judged[]): SiteSurvival | null =>
  tenants.length === 0
    ? null
    : {
        server: siteAnswer(tenants, 'server'),
        site: siteAnswer(tenants, 'site'),
        mistake: siteAnswer(tenants, 'mistake'),
      };

function siteAnswer(tenants: readonly Judged[], question: Question): SiteAnswer {
  const counts: Record<Verdict, number> = { no: 0, unknown: 0, partly: 0, yes: 0 };
  const reasons = new Map<string, SiteAnswer['reasons'][number]>();
  for (const { name, survival } of tenants) {
    const { verdict, reason, fix } = survival[question];
    counts[verdict] += 1;
    const known = reasons.get(reason);
    const first = known === undefined || name < known.first ? { verdict, reason, fix, first: name } : known;
    reasons.set(reason, { ...first, tenants: (known?.tenants ?? 0) + 1 });
  }
  /** A figure holds for the site only if every tenant has it. */
  const worst = (key: 'lossSeconds' | 'restorableFrom' | 'testedTime', pick: typeof Math.max): object => {
    const values = tenants.map(({ survival }) => survival[question][key]);
    if (values.includes(undefined)) return {};
    return { [key]: values.includes(null) ? null : pick(...(values as number[])) };
  };
  return {
    verdict: verdicts.find(verdict => counts[verdict] > 0) ?? 'unknown',
    counts,
    reasons: [...reasons.values()]
      .sort((one, other) => rank(one) - rank(other) || (one.first < other.first ? -1 : 1))
      .slice(0, reasonsMax),
    ...worst('lossSeconds', Math.max),
    ...worst('restorableFrom', Math.max),
    ...worst('testedTime', Math.min),
  };
}
