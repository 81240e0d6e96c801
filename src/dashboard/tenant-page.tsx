/** One tenant: its load, its lag now and over time, its replication, its replicas, and its role changes. */

import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { HistoryRange, TenantDetail, TenantSummary } from '../api/status/overview-types.ts';
import { sourceAddresses, sourceArchive } from '../api/status/source-site.ts';
import { syncStatusText } from '../api/status/tenant-attention.ts';
import type { TenantInfo } from '../api/tenant-types.ts';
import { isObError } from '../base/errors.ts';
import { bytesText } from '../base/quantities.ts';
import { columnstoreText } from '../client/columnstore-text.ts';
import { protectionText } from '../client/protection-text.ts';
import { momentText } from '../client/survival-text.ts';
import { TenantAnswers } from './answers.tsx';
import { CauseBanner, ProgressBanner } from './banners.tsx';
import { DrillTrend } from './drill-trend.tsx';
import { LagCard } from './lag-chart.tsx';
import { api, useLoaded } from './live.ts';
import { Restorable } from './restorable.tsx';
import { RoleChanges } from './role-change.tsx';
import { RoleHistory } from './role-history.tsx';
import { TenantLoad } from './tenant-load.tsx';
import {
  AdviceList,
  dataAtRisk,
  ErrorNotice,
  LagValue,
  More,
  Named,
  type PageProps,
  Pending,
  RoleBadge,
  sentence,
} from './widgets.tsx';

export function TenantPage({ name, overview, isStale }: PageProps & { name: string }): JSX.Element {
  const [range, setRange] = useState<HistoryRange>('5m');
  const { value: detail, error } = useLoaded(
    () => api.tenantDetail(name, range),
    `${overview.time} ${range}`,
  );
  if (detail === null || isObError(error, 'OBS_SERVER_NO_SUCH_TENANT')) return <Pending error={error} />;
  const { info, summary, cause, replicas, lag, lags } = detail;
  const isPrimary = summary.role === 'PRIMARY';
  // A standby that follows the archive is not among the followers.
  const isAlone = info.followers.length === 0 && !overview.remoteSites.some(({ role }) => role === 'standby');
  const figures = [
    { label: 'Data at risk', ...dataAtRisk(summary) },
    {
      label: 'Apply lag',
      lag: lags.apply,
      absent: isPrimary && isAlone ? 'no standby' : 'unknown',
    },
    isPrimary
      ? { label: 'Archive lag', lag: lags.archive, absent: info.archive === null ? 'no archive' : 'unknown' }
      : { label: 'Transport lag', lag: lags.transport, absent: 'unknown' },
  ];
  return (
    <>
      <div class="title">
        <h1>
          {name} <RoleBadge role={summary.role} />
        </h1>
        <RoleChanges info={info} actions={summary.actions} site={overview.site} />
      </div>
      {error !== null && !isStale && <ErrorNotice error={error} />}
      {!isStale && error === null && <Banner summary={summary} cause={cause} time={overview.time} />}
      <TenantAnswers
        name={name}
        survival={summary.survival}
        hasFixes={cause === undefined && summary.health !== 'critical'}
        isStale={isStale || error !== null}
      />
      <TenantLoad name={name} isStale={isStale} />
      <dl class="figures">
        {figures.map(figure => (
          <div class="card" key={figure.label}>
            <dt>{figure.label}</dt>
            <dd>
              <LagValue lag={figure.lag} absent={figure.absent} isStale={isStale || error !== null} />
            </dd>
          </div>
        ))}
      </dl>
      <LagCard title="Lag" lag={lag} range={range} onRange={setRange} />
      <div class="sites">
        <Replication {...info} />
        <Replicas replicas={replicas} role={summary.role} />
      </div>
      {info.archive !== null && (
        <Restorable info={info} answer={summary.survival.mistake} time={overview.time} />
      )}
      <DrillTrend tenant={name} time={overview.time} />
      <RoleHistory info={info} time={overview.time} />
      <p class="links">
        <a href={`#/jobs?tenant=${name}`}>Its jobs</a> <a href={`#/events?tenant=${name}`}>Its events</a>
      </p>
    </>
  );
}

function Banner({
  summary,
  cause,
  time,
}: Pick<TenantDetail, 'summary' | 'cause'> & { time: number }): JSX.Element | null {
  const { problem, nextStep, health, isPassing } = summary;
  if (cause !== undefined) return <CauseBanner cause={cause} time={time} />;
  if (problem === null) return null;
  if (isPassing) return <ProgressBanner text={sentence(problem)} />;
  return (
    <section class={`notice ${health}`}>
      <h2>
        <Named text={sentence(summary.summary ?? problem)} />
      </h2>
      {nextStep !== null && <AdviceList texts={[nextStep]} />}
      {summary.summary !== undefined && <More label="Show the error" texts={[problem]} />}
    </section>
  );
}

const archiveStateText: Readonly<Record<string, string>> = {
  PREPARE: 'starting',
  BEGINNING: 'starting',
  DOING: 'running',
  INTERRUPTED: 'interrupted',
  SUSPENDING: 'pausing',
  SUSPEND: 'paused',
  STOPPING: 'stopping',
  STOP: 'stopped',
};

function archiveText({ role, archive }: Pick<TenantInfo, 'role' | 'archive'>): string {
  if (archive === null || archive.dest === 'none') return 'none at this site';
  const isIdle = role !== 'PRIMARY' && archive.state === 'PREPARE';
  return `${archive.dest}: ${isIdle ? 'used while this site is primary' : archiveStateText[archive.state]}`;
}

function Replication({
  role,
  roleEpoch,
  log,
  standby,
  followers,
  archive,
  protection,
  group,
}: TenantInfo): JSX.Element {
  const rows: [string, string][] = [
    ['Role epoch', String(roleEpoch)],
    ['Log end', `LSN ${log.endLsn}, ${momentText(log.endScn)}`],
  ];
  if (group !== undefined) rows.push(['Group', `${group.name}: ${group.members.join(', ')}`]);
  if (protection !== undefined) rows.push(['Protection mode', protectionText(protection)]);
  const degraded = protection?.degraded.at(-1);
  if (degraded !== undefined)
    rows.push([
      'Last degraded',
      `${momentText(degraded.from)} until ${degraded.to === null ? 'now' : momentText(degraded.to)}`,
    ]);
  if (standby !== null) {
    const { transport, syncStatus, lag } = standby;
    const source = [sourceAddresses(standby), sourceArchive(standby)].filter(each => each !== undefined);
    const state = sentence(syncStatusText[syncStatus]);
    rows.push(
      ['Source', source.join(' and ') || 'none'],
      [
        'Sync status',
        transport === null || syncStatus !== 'NORMAL' ? state : `${state}, over the ${transport}`,
      ],
    );
    rows.push(['Last contact', lag.datumTime === null ? 'never' : momentText(lag.datumTime)]);
  }
  for (const { site, connected, ackedLsn } of followers)
    rows.push([
      'Standby',
      `${site}: ${connected ? `${bytesText(Math.max(0, log.endLsn - ackedLsn))} behind` : 'not connected'}`,
    ]);
  rows.push(['Archive', archiveText({ role, archive })]);
  return (
    <section class="card">
      <h2>Replication</h2>
      <dl class="properties">
        {rows.map(([label, text]) => (
          <>
            <dt>{label}</dt>
            <dd>
              <Named text={text} />
            </dd>
          </>
        ))}
      </dl>
    </section>
  );
}

const Replicas = ({
  replicas,
  role,
}: Pick<TenantDetail, 'replicas'> & Pick<TenantSummary, 'role'>): JSX.Element => (
  <section class="card">
    <h2>Replicas at this site</h2>
    <ul class="servers">
      {replicas.map(({ address, sqlAddress, zone, type, state, bytesBehind, columnstore }) => (
        <li key={address}>
          <span class={`status ${state === 'leader' || state === 'follower' ? 'ok' : 'critical'}`}>
            {sqlAddress ?? address}
          </span>
          <span class="muted">{type === 'READONLY' ? `${zone}, read-only` : zone}</span>
          <span>
            {state === 'leader' && role === 'STANDBY' ? 'Leads the standby' : sentence(state)}
            {state === 'follower' &&
              bytesBehind !== null &&
              bytesBehind > 0 &&
              `, ${bytesText(bytesBehind)} behind`}
            {columnstore !== undefined && `, ${columnstoreText(columnstore)}`}
          </span>
        </li>
      ))}
    </ul>
  </section>
);
