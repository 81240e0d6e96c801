/**
 * The first page. Its first screen has what is wrong, a recent failover, what the tenants survive, and the
 * first tenants. Below are the log's path, the servers and the other sites.
 */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { atRiskWarningSeconds } from '../api/status/lags.ts';
import type { RemoteSite } from '../api/status/overview-types.ts';
import type { Question } from '../api/status/survival-types.ts';
import { countText } from '../base/quantities.ts';
import { SiteAnswers } from './answers.tsx';
import { Banners } from './banners.tsx';
import { FailoverNotice } from './failover-notice.tsx';
import { ProxyCard } from './proxy-card.tsx';
import { Replication } from './replication.tsx';
import { Servers } from './servers.tsx';
import { SiteActions } from './site-actions.tsx';
import { SitePanel } from './site-panel.tsx';
import { TenantTable } from './tenant-table.tsx';
import type { PageProps } from './widgets.tsx';

export function OverviewPage({ overview, isStale }: PageProps): JSX.Element {
  const {
    time,
    causes = [],
    inProgress,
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
  return (
    <>
      {!isStale && <Banners overview={overview} />}
      {failover !== undefined && <FailoverNotice failover={failover} now={time} />}
      {survival !== null && (
        <SiteAnswers
          survival={survival}
          autoFailover={autoFailover}
          hasFixes={causes.length === 0 && inProgress === undefined}
          isStale={isStale}
          onList={list}
        />
      )}
      <TenantTable
        overview={overview}
        isStale={isStale}
        lacking={lacking}
        onListAll={() => setLacking(undefined)}
      >
        <SiteActions overview={overview} />
      </TenantTable>
      {earlierFailovers.map(each => (
        <FailoverNotice key={each.time} failover={each} now={time} />
      ))}
      {logPaths.length > 0 && <Replication overview={overview} isStale={isStale} />}
      <Servers overview={overview} isStale={isStale} />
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
