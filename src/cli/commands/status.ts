/** `obstandby status`: shows each tenant's role, standbys, lag, fault tolerance and required actions. */

import type { ClusterInfo } from '../../api/cluster/cluster-types.ts';
import type { CheckAges } from '../../api/cluster/job-types.ts';
import { type Cause, causeTexts } from '../../api/status/cause.ts';
import { diagnose } from '../../api/status/causes.ts';
import {
  assessSite,
  type Finding,
  needsAction,
  progressText,
  replacedCopies,
  siteAdvice,
  tenantTransitions,
} from '../../api/status/findings.ts';
import { problemText } from '../../api/status/problem.ts';
import { isUnprotected, unprotectedText } from '../../api/status/site-attention.ts';
import type { SiteInfo } from '../../api/site/site-types.ts';
import { type JobReport, siteSurvival, survivalIn } from '../../api/status/survival.ts';
import {
  questions,
  questionText,
  type SiteSurvival,
  type Survival,
} from '../../api/status/survival-types.ts';
import { hasUnknownRole, knowsRole } from '../../api/status/tenant-state.ts';
import { restartLines } from '../../api/status/witnesses.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { must } from '../../base/assert.ts';
import { ageText, bytesText, countText } from '../../base/quantities.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { protectionText } from '../../client/protection-text.ts';
import { answerText, figureTexts } from '../../client/survival-text.ts';
import { timeText } from '../../client/time-text.ts';
import { clusterProblems } from '../../server/entry.ts';
import { abridge, abridgeNames, listAllOption } from '../text/abridge.ts';
import { archiveCostLines, archiveCostText } from '../text/archive-cost-text.ts';
import { autoFailoverLines } from '../text/auto-failover-lines.ts';
import type { CliCommand } from '../cli-command.ts';
import { columnstoreLines, serversText } from '../text/cluster-text.ts';
import { type CommonOptions, nullOnObError, withTarget } from '../command.ts';
import { exitCodes, usageError } from '../exit-codes.ts';
import { lagText, stageText } from '../text/lag-text.ts';
import { type Output, table } from '../output.ts';
import { settledTenants } from '../settled-tenants.ts';
import { survivalCell, survivalColumn, survivalLines } from '../text/survival-lines.ts';
import { obstacleOf, settledServer } from '../status-obstacle.ts';
import { watchStatus } from '../text/status-watch.ts';
import { withPairings } from '../options/site-option.ts';
import { connectTarget } from '../options/target.ts';
import { durationMs } from '../options/times.ts';
import { withAbsentStandbys } from '../../api/status/absent-standbys.ts';

type JudgedTenant = TenantInfo & { readonly survival: Survival };

export function addStatus(program: CliCommand): void {
  withTarget(program.command('status'))
    .argument('[tenant]', 'show this tenant in detail')
    .option(
      '--wait <time>',
      'wait up to this long for the server to respond, and for its tenants to have leaders and resume archiving, e.g. 30s',
    )
    .option('--watch', 'show the data at risk of all tenants, worst first, until interrupted')
    .option(...listAllOption)
    .description('Show the role, log position and lag of each tenant')
    .examples(
      'status --config site-a.yaml',
      'status orders --config site-a.yaml --json',
      'status --wait 30s --config site-a.yaml',
    )
    .runOnServer(
      async ({ api, output }, tenant: string | undefined, options: CommonOptions & { watch?: boolean }) => {
        if (options.watch === true) {
          if (tenant !== undefined) throw usageError('--watch shows all tenants; leave out the name');
          return watchStatus(() => connectTarget(options), output);
        }
        const waitMs = options.wait === undefined ? 0 : durationMs(options.wait);
        const server = await settledServer(api, waitMs);
        output.nameSites(server);
        const obstacle = obstacleOf(server);
        if (obstacle !== null) {
          const { finding, text } = obstacle;
          output.result({ server, tenants: [], findings: [finding], nextSteps: [finding.nextStep] }, text);
          return exitCodes.incomplete;
        }
        const read = async (): Promise<readonly TenantInfo[]> =>
          tenant === undefined
            ? api.call('tenant-list', {})
            : [await api.call('tenant-show', { name: tenant })];
        const hasRootService = async (): Promise<boolean> =>
          (await api.call('cluster-status', {})).problem === null;
        const reported = await settledTenants(read, waitMs, hasRootService);
        const [cluster, site, jobs] = await Promise.all([
          api.call('cluster-status', {}),
          siteInfo(api),
          jobReport(api, tenant ?? null),
        ]);
        const infos = withAbsentStandbys(reported, site);
        const about = waitMs === 0 ? server : await api.about();
        const { siteNames, twoPrimaries = [], proxies = [], time = Date.now() * 1_000 } = about;
        output.nameSites(withPairings({ siteNames }, site));
        const facts = { tenants: infos, clusterProblems: clusterProblems(cluster), site, jobs };
        const { findings, autoFailover } = assessSite({
          ...facts,
          siteNames,
          twoPrimaries,
          limits: cluster.limits,
          time,
        });
        const survivalOf = survivalIn(cluster, jobs, site, tenantTransitions(findings));
        const advised = siteAdvice(site, findings);
        const tenants = infos.map((info): JudgedTenant => ({ ...advised(info), survival: survivalOf(info) }));
        if (tenant !== undefined) {
          const shown = must(tenants[0], 'the tenant that was shown');
          const own = findings.filter(
            each => each.tenant === shown.name || (each.area === 'job' && each.tenant === null),
          );
          const replacement = replacedCopies(site).get(shown.name);
          if (replacement !== undefined) own.push(replacement);
          const nextSteps = siteSteps(own);
          output.result({ ...shown, findings: own, nextSteps }, [
            detailLines(shown, cluster, own),
            nextSteps,
          ]);
          return exitCodeOf(own);
        }
        const survival = siteSurvival(tenants);
        const unprotected = tenants.filter(isUnprotected).map(({ name }) => name);
        const { causes, folded } = diagnose({
          ...facts,
          cluster,
          siteNames,
          proxies,
          findings,
          autoFailover,
        });
        // The released field leaves out the alarm of a missing lease.
        const nextSteps = siteSteps(findings.filter(({ cause }) => cause !== 'lease'));
        const rest = findings.filter(each => !folded.has(each));
        const steps = abridge(output, [...siteSteps(rest), ...tenantSteps(tenants, rest)], text => ({
          name: text.split(':')[0] ?? '',
          text,
          isUrgent: false,
        }));
        const checks = jobs?.checks;
        const inProgress = progressText(findings);
        const lines = [
          ...autoFailoverLines(autoFailover),
          ...siteLines(output, site, tenants, abridgeNames(output, unprotected)),
          ...pendingModeLines(output, tenants),
          ...coldLines(tenants),
          ...warmLines(tenants),
          ...checkLines(tenants, checks),
          ...archiveCostLines(tenants),
          ...steps.shown,
          ...steps.rest,
        ];
        output.result(
          {
            server,
            tenants,
            cluster,
            site,
            unprotected,
            survival,
            checks,
            autoFailover,
            causes,
            inProgress,
            findings,
            nextSteps,
          },
          [
            ...causeLines(output, causes, inProgress, time),
            ...overviewLines(server, tenants, cluster, { survival, findings, output }, lines),
          ],
        );
        // A silent proxy is a cause without a finding.
        const isBroken = causes.some(({ code, severity }) => severity === 'critical' || code === 'proxy');
        return isBroken ? exitCodes.incomplete : exitCodeOf(findings);
      },
    );
}

const exitCodeOf = (findings: readonly Finding[]): number =>
  findings.some(needsAction) ? exitCodes.incomplete : exitCodes.done;

function causeLines(
  output: Output,
  causes: readonly Cause[],
  inProgress: string | undefined,
  now: number,
): string[] {
  const lines = causeTexts(causes, inProgress, now);
  const { shown, rest } = abridge(output, lines, text => ({ name: '', text, isUrgent: true }));
  return lines.length === 0 ? [] : [...shown, ...rest, ''];
}

const siteSteps = (findings: readonly Finding[]): string[] =>
  findings
    .filter(({ area, transition }) => area !== 'tenant' && transition === undefined)
    .map(
      each =>
        `${['job', 'limit'].includes(each.area) && each.tenant !== null ? `${each.tenant}: ` : ''}${problemText(each)}`,
    );

const byTenant = (findings: readonly Finding[]): ReadonlyMap<string | null, Finding> =>
  new Map(findings.filter(({ area }) => area === 'tenant').map(each => [each.tenant, each]));

/** The rest of the status matters more, so it is shown even if the scheduler is unreachable. */
const jobReport = (api: ApiClient, tenant: string | null): Promise<JobReport> =>
  api.call('jobs', { tenant, problemsOnly: true }).catch(nullOnObError);

/** Null if the root service is unreachable. */
const siteInfo = (api: ApiClient): Promise<SiteInfo | null> =>
  api.call('site-status', {}).catch(nullOnObError);

const siteLines = (
  output: Output,
  site: SiteInfo | null,
  tenants: readonly TenantInfo[],
  unprotected: readonly string[],
): string[] => [
  ...(site?.pairings ?? []).map(
    ({ site: name, from, pattern, protection, isReadOnly }) =>
      `${isReadOnly ? 'Reads from' : 'Paired with'} ${name}${from === null ? '' : ` at ${from}`}: tenants ${pattern}${protection ? `; policy ${protectionText(protection)}` : ''}`,
  ),
  ...(site?.readers ? [`Read-only sites: ${site.readers.join(', ')}`] : []),
  ...(site?.defaultArchive ? [`Default archive: ${site.defaultArchive}`] : []),
  ...(site?.pairings ?? []).flatMap(({ site: name, inheritedArchive }) =>
    inheritedArchive
      ? `Archive of the tenants that this site takes over from ${name}: ${inheritedArchive}`
      : [],
  ),
  ...restartLines(site, tenants),
  ...(site?.pending.length ? [`Being set up: ${abridgeNames(output, site.pending).join(', ')}`] : []),
  ...(site?.copies ?? []).map(({ tenant, step, detail }) => `Copying ${tenant} (${step}): ${detail}`),
  ...(unprotected.length === 0 ? [] : [unprotectedText(unprotected)]),
];

function coldLines(tenants: readonly TenantInfo[]): string[] {
  const count = tenants.filter(({ cold }) => cold === true).length;
  return count === 0 ? [] : [`Cold: ${count} of ${countText(tenants.length, 'tenant')}`];
}

const warmLines = (tenants: readonly TenantInfo[]): string[] =>
  [...Map.groupBy(tenants, ({ staysWarm }) => staysWarm)].flatMap(([why, [first, ...others]]) => {
    const more = others.length === 0 ? '' : ` and ${others.length} more`;
    return why === undefined ? [] : `Idle but warm (${first?.name}${more}): ${why}`;
  });

/** A standby is checked by its primary's jobs. */
function checkLines(tenants: readonly TenantInfo[], checks: CheckAges | undefined): string[] {
  if (!checks?.oldest || !tenants.some(({ role }) => role === 'PRIMARY')) return [];
  const { oldest, unchecked } = checks;
  const rest = unchecked === 0 ? '' : `; ${countText(unchecked, 'tenant')} not yet checked at this site`;
  return [`Oldest check: ${oldest.tenant}, ${ageText(oldest.ageSeconds)}${rest}`];
}

function pendingModeLines(output: Output, tenants: readonly TenantInfo[]): string[] {
  const names = tenants.filter(({ protection }) => protection?.pending !== undefined).map(({ name }) => name);
  const text = `Protection mode not in force until the standby has caught up: ${abridgeNames(output, names).join(', ')}`;
  return names.length === 0 ? [] : [text];
}

/**
 * The cluster's steps give more detail for a replica that is damaged or failed to open. A missing lease is
 * reported once, and so are witnesses that do not respond.
 */
function tenantSteps(tenants: readonly TenantInfo[], findings: readonly Finding[]): string[] {
  const found = byTenant(findings);
  return tenants.flatMap(({ name, nextStep, failure, damage, lacksLease, awaited }) => {
    const finding = found.get(name);
    if (!finding?.nextStep || failure !== null || damage !== undefined || lacksLease || awaited) return [];
    // The three answers already give the general advice.
    return needsAction(finding) || nextStep !== null ? `${name}: ${finding.nextStep}` : [];
  });
}

function overviewLines(
  server: { clusterName: string; sqlAddress: string; pid: number; sysPasswordSet?: boolean | null },
  tenants: readonly JudgedTenant[],
  cluster: ClusterInfo,
  {
    survival,
    findings,
    output,
  }: { output: Output; survival: SiteSurvival | null; findings: readonly Finding[] },
  steps: readonly string[],
): string[] {
  const isShared = cluster.servers.length > 1;
  const urgent = byTenant(findings.filter(needsAction));
  const { shown, rest } = abridge(output, tenants, info => ({
    name: info.name,
    text: [
      info.role,
      info.switchoverStatus,
      survivalCell(info.survival),
      urgent.get(info.name)?.problem,
    ].join(' '),
    isUrgent: urgent.has(info.name),
  }));
  const rows = shown.map(info => [
    info.name,
    ...(hasUnknownRole(info)
      ? ['?', '?', '?', '?']
      : [info.role, info.switchoverStatus, epochText(info), bytesText(info.log.endLsn)]),
    lagText(info),
    ...(isShared ? [info.placement?.leader ?? '-'] : []),
    survivalCell(info.survival),
    urgent.get(info.name)?.problem ?? '',
  ]);
  const columns = [
    'TENANT',
    'ROLE',
    'STATUS',
    'EPOCH',
    'LOG',
    'LAG',
    ...(isShared ? ['LEADER'] : []),
    survivalColumn,
    'ATTENTION',
  ];
  return [
    `${server.clusterName}: SQL on ${server.sqlAddress}, pid ${server.pid}`,
    ...(isShared ? [...serversText(cluster), ''] : []),
    ...table(columns, rows),
    ...rest,
    ...tenants.flatMap(({ tenantId, name }) =>
      columnstoreLines(cluster, tenantId).map(line => `${name}: ${line}`),
    ),
    ...survivalLines(survival),
    ...steps,
    ...(tenants.length === 0
      ? ['No tenants yet. To create one: obstandby tenant create NAME, or obstandby standby create NAME']
      : []),
    ...(server.sysPasswordSet === false ? [sysPasswordWarning] : []),
  ];
}

const epochText = (info: JudgedTenant): string => (knowsRole(info) ? String(info.roleEpoch) : '?');

const sysPasswordWarning =
  "Warning: root@sys has no password. As the owner of the data directory, log in and run ALTER USER root IDENTIFIED BY '...'";

function detailLines(info: JudgedTenant, cluster: ClusterInfo, findings: readonly Finding[]): string[] {
  const ofReplica: [string, string][] = [
    ['role', `${info.role}, ${info.switchoverStatus}, epoch ${epochText(info)}${info.cold ? ', cold' : ''}`],
    [
      'log',
      `LSN ${info.log.beginLsn} … ${info.log.endLsn}, SCN ${info.log.endScn}, ${info.log.accessMode}, proposal ${info.log.proposalId}`,
    ],
    ['database', `applied to LSN ${info.applied.lsn}, durable to LSN ${info.applied.checkpointLsn}`],
    ['SCN', `sync ${info.syncScn}, replayable ${info.replayableScn}, readable ${info.readableScn}`],
  ];
  const lines: [string, string][] = [
    ['tenant', `${info.name} (id ${info.tenantId}, incarnation ${info.incarnation})`],
    ...(hasUnknownRole(info) ? [] : ofReplica),
  ];
  if (info.staysWarm !== undefined) lines.push(['stays warm', info.staysWarm]);
  if (info.group !== undefined) lines.push(['group', `${info.group.name}: ${info.group.members.join(', ')}`]);
  if (info.protection !== undefined) lines.push(['protection', protectionText(info.protection)]);
  if (info.placement !== null) {
    const { locality, previousLocality, primaryZone, leader } = info.placement;
    const from = previousLocality === null ? '' : `, changing from ${previousLocality}`;
    lines.push(['replicas', `${locality}${from}; leader ${leader ?? 'none'}, primary zone ${primaryZone}`]);
  }
  for (const line of columnstoreLines(cluster, info.tenantId)) lines.push(['analytics', line]);
  if (info.standby !== null) {
    const { source, transport, syncStatus, comment, lag } = info.standby;
    lines.push([
      'source',
      `${source ?? 'none'} via ${transport ?? '-'}: ${syncStatus}${comment === '' ? '' : ` (${comment})`}`,
    ]);
    for (const stage of ['transport', 'flush', 'apply'] as const) {
      lines.push([`${stage} lag`, stageText(lag[stage])]);
    }
    lines.push(['last contact', lag.datumTime === null ? 'unknown' : timeText(lag.datumTime)]);
  }
  if (info.archive !== null) {
    const { dest, state, roundId, pieceId, archivedLsn, comment } = info.archive;
    const round = roundId === 0 ? '' : `, round ${roundId}, piece ${pieceId}`;
    lines.push([
      'archive',
      `${dest}: ${state}${archivedLsn === null ? '' : `${round}, to LSN ${archivedLsn}`}${comment === '' ? '' : ` (${comment})`}`,
    ]);
    const cost = archiveCostText([info]);
    if (cost !== null) lines.push(['archive cost', cost]);
    const { lastBackupTime: time } = info.archive;
    if (time !== undefined) lines.push(['last backup', time === null ? 'none' : timeText(time)]);
  }
  for (const follower of info.followers) {
    const state = follower.connected ? `acknowledged LSN ${follower.ackedLsn}` : 'not connected';
    lines.push(['standby', `${follower.site} at ${follower.address}: ${state}`]);
  }
  for (const question of questions) {
    const answer = info.survival[question];
    const texts = [answerText(answer), ...figureTexts(answer, info.name)];
    lines.push(['survives', `${questionText[question]}: ${answer.verdict}. ${texts.join(' ')}`]);
  }
  const urgent = byTenant(findings.filter(needsAction)).get(info.name);
  const nextStep = info.nextStep ?? urgent?.nextStep;
  if (urgent !== undefined) lines.push(['ATTENTION', urgent.problem]);
  if (nextStep) lines.push(['NEXT', nextStep]);
  const width = Math.max(...lines.map(([name]) => name.length));
  return lines.map(([name, text]) => `${name.padEnd(width)}  ${text}`);
}
