/** `obstandby status`: shows each tenant's role, standbys and lag, what it survives, and the required actions. */

import { isSiteStopped, summarizeAutoFailover } from '../../api/auto-failover-summary.ts';
import type { ClusterInfo } from '../../api/cluster-types.ts';
import { jobSteps } from '../../api/job-attention.ts';
import { isUnprotected, siteSteps, unprotectedText } from '../../api/site-attention.ts';
import type { SiteInfo } from '../../api/site-types.ts';
import { type JobReport, siteSurvival, survivalIn } from '../../api/survival.ts';
import { questions, questionText, type SiteSurvival, type Survival } from '../../api/survival-types.ts';
import { attention } from '../../api/tenant-attention.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { must } from '../../base/assert.ts';
import { bytesText } from '../../base/quantities.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { protectionText } from '../../client/protection-text.ts';
import { answerText, figureTexts } from '../../client/survival-text.ts';
import { timeText } from '../../client/time-text.ts';
import { nextSteps } from '../../server/entry.ts';
import { autoFailoverAlarm, autoFailoverLines } from '../auto-failover-lines.ts';
import type { CliCommand } from '../cli-command.ts';
import { columnstoreLines, serversText } from '../cluster-text.ts';
import { type CommonOptions, nullOnObError, withTarget } from '../command.ts';
import { exitCodes, usageError } from '../exit-codes.ts';
import { lagText, stageText } from '../lag-text.ts';
import { table } from '../output.ts';
import { settledTenants } from '../settled-tenants.ts';
import { survivalCell, survivalColumn, survivalLines } from '../survival-lines.ts';
import { watchStatus } from '../status-watch.ts';
import { connectTarget } from '../target.ts';
import { durationMs } from '../times.ts';

type JudgedTenant = TenantInfo & { readonly survival: Survival };

export function addStatus(program: CliCommand): void {
  withTarget(program.command('status'))
    .argument('[tenant]', 'show this tenant in detail')
    .option(
      '--wait <time>',
      'wait up to this long for the server to respond and its tenants to have leaders, e.g. 30s',
    )
    .option('--watch', 'show the data at risk of all tenants, worst first, until interrupted')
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
        const server = await api.about();
        output.nameSites(server);
        if (server.state === 'WAITING') {
          output.result({ server, tenants: [], nextSteps: [waitingStep] }, waitingText(server));
          return exitCodes.incomplete;
        }
        const waitMs = options.wait === undefined ? 0 : durationMs(options.wait);
        if (tenant !== undefined) {
          const show = async () => [await api.call('tenant-show', { name: tenant })];
          const info = must((await settledTenants(show, waitMs))[0], 'the tenant that was shown');
          const [cluster, jobs] = await Promise.all([api.call('cluster-status', {}), jobReport(api, tenant)]);
          const shown = { ...info, survival: survivalIn(cluster, jobs)(info) };
          const steps = jobs === null ? [] : jobSteps(jobs);
          output.result({ ...shown, nextSteps: steps }, [detailText(shown, cluster), ...steps].join('\n'));
          return attention(info) === '' && steps.length === 0 ? exitCodes.done : exitCodes.incomplete;
        }
        const infos = await settledTenants(() => api.call('tenant-list', {}), waitMs);
        const cluster = await api.call('cluster-status', {});
        const [site, jobs] = await Promise.all([siteInfo(api), jobReport(api, null)]);
        const survivalOf = survivalIn(cluster, jobs);
        const tenants = infos.map(info => ({ ...info, survival: survivalOf(info) }));
        const survival = siteSurvival(tenants);
        const autoFailover = site?.autoFailover && summarizeAutoFailover(site.autoFailover);
        const steps = [
          ...(autoFailover?.steps ?? []),
          ...nextSteps(cluster),
          ...(jobs === null ? [] : jobSteps(jobs)),
          ...(site === null ? [] : siteSteps(site)),
        ];
        const unprotected = tenants.filter(isUnprotected).map(({ name }) => name);
        const isStopped = isSiteStopped(autoFailover?.state);
        const advised = tenants.filter(({ role }) => !isStopped || role !== 'PRIMARY');
        const lines = [
          ...autoFailoverLines(autoFailover),
          ...siteLines(site, unprotected),
          ...steps,
          ...tenantSteps(advised),
        ];
        output.result(
          { server, tenants, cluster, site, unprotected, survival, autoFailover, nextSteps: steps },
          [
            ...autoFailoverAlarm(autoFailover, tenants),
            overviewText(server, tenants, cluster, survival, lines),
          ].join('\n'),
        );
        // Cluster problems count even if every tenant is available: one more failure could stop them.
        const isWhole = steps.length === 0 && tenants.every(info => attention(info) === '');
        return isWhole ? exitCodes.done : exitCodes.incomplete;
      },
    );
}

/** The rest of the status matters more: it is shown even if the scheduler is unreachable, or is of a release without jobs. */
const jobReport = (api: ApiClient, tenant: string | null): Promise<JobReport> =>
  api.call('jobs', { tenant, problemsOnly: true }).catch(nullOnObError);

/** Null if the root service is unreachable, or is of a release without pairings. */
const siteInfo = (api: ApiClient): Promise<SiteInfo | null> =>
  api.call('site-status', {}).catch(nullOnObError);

const siteLines = (site: SiteInfo | null, unprotected: readonly string[]): string[] => [
  ...(site?.pairings ?? []).map(
    ({ site: name, from, pattern }) =>
      `Paired with ${name}${from === null ? '' : ` at ${from}`}: tenants ${pattern}`,
  ),
  ...(site?.defaultArchive ? [`Default archive: ${site.defaultArchive}`] : []),
  ...(site?.pending.length ? [`Being set up: ${site.pending.join(', ')}`] : []),
  ...(unprotected.length === 0 ? [] : [unprotectedText(unprotected)]),
];

/** For a replica that failed to open or is damaged, the cluster's steps give more detail. A missing lease is reported once. */
const tenantSteps = (tenants: readonly TenantInfo[]): string[] =>
  tenants.flatMap(({ name, nextStep, failure, damage, lacksLease }) =>
    nextStep === null || failure !== null || damage !== undefined || lacksLease ? [] : `${name}: ${nextStep}`,
  );

function overviewText(
  server: { clusterName: string; sqlAddress: string; pid: number; sysPasswordSet?: boolean | null },
  tenants: readonly JudgedTenant[],
  cluster: ClusterInfo,
  survival: SiteSurvival | null,
  steps: readonly string[],
): string {
  const isShared = cluster.servers.length > 1;
  const rows = tenants.map(info => [
    info.name,
    info.role,
    info.switchoverStatus,
    String(info.roleEpoch),
    bytesText(info.log.endLsn),
    lagText(info),
    ...(isShared ? [info.placement?.leader ?? '-'] : []),
    survivalCell(info.survival),
    attention(info),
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
    ...(isShared ? [serversText(cluster), ''] : []),
    table(columns, rows),
    ...tenants.flatMap(({ tenantId, name }) =>
      columnstoreLines(cluster, tenantId).map(line => `${name}: ${line}`),
    ),
    ...survivalLines(survival),
    ...steps,
    ...(tenants.length === 0
      ? ['No tenants yet. To create one: obstandby tenant create NAME, or obstandby standby create NAME']
      : []),
    ...(server.sysPasswordSet === false ? [sysPasswordWarning] : []),
  ].join('\n');
}

const sysPasswordWarning =
  "Warning: root@sys has no password. As the owner of the data directory, log in and run ALTER USER root IDENTIFIED BY '...'";

const waitingStep =
  'To form a new cluster, run obstandby cluster bootstrap --servers HOST:PORT,… on one of its servers. To join an existing cluster, run obstandby cluster add-server HOST:PORT on one of its members.';

const waitingText = ({ clusterName, pid }: { clusterName: string; pid: number }): string =>
  `${clusterName}: waiting to join a cluster, pid ${pid}\n${waitingStep}`;

function detailText(info: JudgedTenant, cluster: ClusterInfo): string {
  const lines: [string, string][] = [
    ['tenant', `${info.name} (id ${info.tenantId}, incarnation ${info.incarnation})`],
    ['role', `${info.role}, ${info.switchoverStatus}, epoch ${info.roleEpoch}`],
    [
      'log',
      `LSN ${info.log.beginLsn} … ${info.log.endLsn}, SCN ${info.log.endScn}, ${info.log.accessMode}, proposal ${info.log.proposalId}`,
    ],
    ['database', `applied to LSN ${info.applied.lsn}, durable to LSN ${info.applied.checkpointLsn}`],
    ['SCN', `sync ${info.syncScn}, replayable ${info.replayableScn}, readable ${info.readableScn}`],
  ];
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
    lines.push([
      'archive',
      `${dest}: ${state}${archivedLsn === null ? '' : `, round ${roundId}, piece ${pieceId}, to LSN ${archivedLsn}`}${comment === '' ? '' : ` (${comment})`}`,
    ]);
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
  const what = attention(info);
  if (what !== '') lines.push(['ATTENTION', what]);
  if (info.nextStep !== null) lines.push(['NEXT', info.nextStep]);
  const width = Math.max(...lines.map(([name]) => name.length));
  return lines.map(([name, text]) => `${name.padEnd(width)}  ${text}`).join('\n');
}
