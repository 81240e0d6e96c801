/** One tenant: its lag now and over time, its replication, its replicas, and its role changes. */

import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { HistoryRange, TenantDetail, TenantSummary } from '../api/status/overview-types.ts';
import type { TenantInfo } from '../api/tenant-types.ts';
import { isObError } from '../base/errors.ts';
import { bytesText } from '../base/quantities.ts';
import { columnstoreText } from '../client/columnstore-text.ts';
import { protectionText } from '../client/protection-text.ts';
import { momentText } from '../client/survival-text.ts';
import { TenantAnswers } from './answers.tsx';
import { DrillTrend } from './drill-trend.tsx';
import { LagCard } from './lag-chart.tsx';
import { api, useLoaded } from './live.ts';
import { Restorable } from './restorable.tsx';
import { RoleChanges } from './role-change.tsx';
import { RoleHistory } from './role-history.tsx';
import {
  AdviceList,
  dataAtRisk,
  ErrorNotice,
  LagValue,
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
  const { info, summary, replicas, lag, lags } = detail;
  const isPrimary = summary.role === 'PRIMARY';
  const figures = [
    { label: 'Data at risk', ...dataAtRisk(summary) },
    {
      label: 'Apply lag',
      lag: lags.apply,
      absent: isPrimary && info.followers.length === 0 ? 'no standby' : 'unknown',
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
        <RoleChanges info={info} site={overview.site} />
      </div>
      {error !== null && !isStale && <ErrorNotice error={error} />}
      {summary.problem !== null && !isStale && error === null && (
        <section class={`notice ${summary.health}`}>
          <h2>
            <Named text={sentence(summary.problem)} />
          </h2>
          {summary.nextStep !== null && <AdviceList texts={[summary.nextStep]} />}
        </section>
      )}
      <TenantAnswers name={name} survival={summary.survival} isStale={isStale || error !== null} />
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

function Replication({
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
    const { source, transport, syncStatus, lag } = standby;
    rows.push(
      ['Source', source ?? 'none'],
      ['Sync status', transport === null ? syncStatus : `${syncStatus}, over the ${transport}`],
    );
    rows.push(['Last contact', lag.datumTime === null ? 'never' : momentText(lag.datumTime)]);
  }
  for (const { site, connected, ackedLsn } of followers)
    rows.push([
      'Standby',
      `${site}: ${connected ? `${bytesText(Math.max(0, log.endLsn - ackedLsn))} behind` : 'not connected'}`,
    ]);
  rows.push(['Archive', archive === null ? 'none at this site' : `${archive.dest}: ${archive.state}`]);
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
