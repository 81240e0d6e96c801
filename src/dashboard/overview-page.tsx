/**
 * The first page: what is wrong, a recent failover, how standbys get their log, what the tenants survive, the
 * servers, the other sites, and the tenants.
 */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { type Cause, causeHarm, causeTitle } from '../api/status/cause.ts';
import { atRiskWarningSeconds } from '../api/status/lags.ts';
import type { Overview, RemoteSite } from '../api/status/overview-types.ts';
import type { Question } from '../api/status/survival-types.ts';
import { countText } from '../base/quantities.ts';
import { SiteAnswers } from './answers.tsx';
import { FailoverNotice } from './failover-notice.tsx';
import { ProxyCard } from './proxy-card.tsx';
import { Replication } from './replication.tsx';
import { Servers } from './servers.tsx';
import { SitePanel } from './site-panel.tsx';
import { TenantTable } from './tenant-table.tsx';
import { AdviceList, Named, type PageProps } from './widgets.tsx';

/** Nothing is broken. A layout that survives less, such as one server, is grey: the operator chose it. */
function CalmNotice({ headline, nextSteps, survival }: Overview): JSX.Element {
  const isProtected = survival !== null && Object.values(survival).every(({ verdict }) => verdict === 'yes');
  return (
    <section class={`notice ${isProtected ? 'ok' : 'idle'}`}>
      <h1>
        <Named text={headline} />
      </h1>
      <AdviceList texts={nextSteps} />
    </section>
  );
}

const CauseNotice = ({ cause, time }: { cause: Cause; time: number }): JSX.Element => (
  <section class={`notice ${cause.severity}`}>
    <h1>
      <Named text={causeTitle(cause, time * 1_000)} />
    </h1>
    <AdviceList texts={[causeHarm(cause).join(' '), cause.nextStep ?? ''].filter(text => text !== '')} />
  </section>
);

export function OverviewPage({ overview, isStale }: PageProps): JSX.Element {
  const {
    time,
    causes = [],
    survival,
    autoFailover,
    remoteSites,
    proxies,
    failover,
    earlierFailovers = [],
    logPaths = [],
  } = overview;
  const [lacking, setLacking] = useState<Question>();
  const list = (question: Question): void => {
    setLacking(question);
    document.getElementById('tenants')?.scrollIntoView();
  };
  // At a standby site, the tenants' lag matters more than the load of the servers.
  const isStandby = logPaths.length > 0;
  const servers = <Servers overview={overview} isStale={isStale} />;
  return (
    <>
      {!isStale && causes.length === 0 && <CalmNotice {...overview} />}
      {!isStale && causes.map(cause => <CauseNotice key={cause.problem} cause={cause} time={time} />)}
      {failover !== undefined && <FailoverNotice failover={failover} now={time} />}
      {earlierFailovers.map(each => (
        <FailoverNotice key={each.time} failover={each} now={time} />
      ))}
      {isStandby && <Replication overview={overview} isStale={isStale} />}
      {survival !== null && (
        <SiteAnswers survival={survival} autoFailover={autoFailover} isStale={isStale} onList={list} />
      )}
      {!isStandby && servers}
      <div class="sites">
        {remoteSites
          .filter(({ addresses, role }) => role !== 'primary' || addresses.length > 0)
          .map(site => (
            <OtherSite key={`${site.role} ${site.name}`} {...site} />
          ))}
        {proxies.map(proxy => (
          <ProxyCard key={proxy.name} proxy={proxy} />
        ))}
        <SitePanel overview={overview} />
      </div>
      <TenantTable
        overview={overview}
        isStale={isStale}
        lacking={lacking}
        onListAll={() => setLacking(undefined)}
      />
      {isStandby && servers}
    </>
  );
}

/** This site knows the state of the replication, but not that of each remote server. */
function OtherSite({ name, role, addresses, servers, tenants, connected, lagging }: RemoteSite): JSX.Element {
  const where = servers.length > 0 ? servers.map(({ address }) => address) : addresses;
  return (
    <section class="card">
      <h2>
        {name}{' '}
        <span class="muted">{`${role === 'primary' ? 'Source' : 'Standby'} for ${countText(tenants, 'tenant')}`}</span>
      </h2>
      {connected < tenants && (
        <p class="status critical">Not connected for {countText(tenants - connected, 'tenant')}</p>
      )}
      {lagging > 0 && (
        <p class="status warning">
          Replication lags by more than {atRiskWarningSeconds} s for {countText(lagging, 'tenant')}
        </p>
      )}
      {connected === tenants && lagging === 0 && (
        <p class="status ok">
          {role === 'primary' ? 'Sends log to this site' : 'Receives log from this site'}
        </p>
      )}
      {where.length > 0 && (
        <p class="muted">
          {servers.length > 0 ? 'SQL' : 'Replication'} at {where.join(', ')}
        </p>
      )}
    </section>
  );
}
