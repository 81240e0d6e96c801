/** The first page: whether everything is protected, the sites, and all tenants with the worst first. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { Overview, ProxySummary, RemoteSite } from '../api/overview-types.ts';
import { ageText, countText } from '../base/quantities.ts';
import { SitePanel } from './site-panel.tsx';
import {
  Advice,
  AdviceList,
  healthText,
  LagValue,
  Named,
  type PageProps,
  RoleBadge,
  sentence,
  Sparkline,
  Table,
} from './widgets.tsx';

/** Rows that are rendered at first, and added by each "Show more". */
const pageRows = 100;

export function OverviewPage({ overview, isStale }: PageProps): JSX.Element {
  return (
    <>
      {!isStale && (
        <section class={`notice ${overview.health}`}>
          <h1>
            <Named text={overview.headline} />
          </h1>
          <AdviceList texts={overview.nextSteps} />
        </section>
      )}
      <div class="sites">
        <ThisSite overview={overview} />
        {overview.remoteSites.map(site => (
          <OtherSite key={`${site.role} ${site.name}`} {...site} />
        ))}
        {overview.proxies.map(proxy => (
          <ProxyCard key={proxy.name} proxy={proxy} />
        ))}
      </div>
      <SitePanel overview={overview} />
      <TenantTable overview={overview} isStale={isStale} />
    </>
  );
}

const serverHealth = { up: 'ok', stopped: 'warning', down: 'critical' } as const;

function ThisSite({ overview: { site, servers, tenants } }: { overview: Overview }): JSX.Element {
  const roles = (['PRIMARY', 'STANDBY'] as const).flatMap(role => {
    const count = tenants.filter(tenant => tenant.role === role).length;
    return count === 0 ? [] : `${role.toLowerCase()} for ${countText(count, 'tenant')}`;
  });
  return (
    <section class="card">
      <h2>
        {site} <span class="muted">{['This site', ...roles].join(' · ')}</span>
      </h2>
      <ul class="servers">
        {servers.map(({ address, zone, status, leaders }) => (
          <li key={address}>
            <span class={`status ${serverHealth[status]}`}>{address}</span>
            <span class="muted">{zone}</span>
            <span>
              {status !== 'up' ? sentence(status) : leaders > 0 && `Leads ${countText(leaders, 'tenant')}`}
            </span>
          </li>
        ))}
      </ul>
    </section>
  );
}

function OtherSite({ name, role, addresses, servers, tenants, connected }: RemoteSite): JSX.Element {
  const verb = role === 'primary' ? 'Receiving' : 'Sending';
  return (
    <section class="card">
      <h2>
        {name}{' '}
        <span class="muted">{`${role === 'primary' ? 'Source' : 'Standby'} for ${countText(tenants, 'tenant')}`}</span>
      </h2>
      <p class={`status ${connected === tenants ? 'ok' : 'critical'}`}>
        {connected === tenants
          ? `${verb} log`
          : `${countText(tenants - connected, 'tenant')} not replicating`}
      </p>
      {servers.length === 0 && <p class="muted">{addresses.join(', ')}</p>}
      <ul class="servers">
        {servers.map(({ address, zone, leaders }) => (
          <li key={address}>
            <span class="status idle">{address}</span>
            <span class="muted">{zone}</span>
            <span>{connected === tenants && leaders > 0 && `Leads ${countText(leaders, 'tenant')}`}</span>
          </li>
        ))}
      </ul>
    </section>
  );
}

function ProxyCard({ proxy }: { proxy: ProxySummary }): JSX.Element {
  const { name, isSilent, workers, sessions, held, twoPrimaries, blocklist } = proxy;
  const health = isSilent || workers === 0 ? 'critical' : held > 0 ? 'warning' : 'ok';
  const load = `${countText(sessions, 'session')} on ${countText(workers, 'worker')}`;
  return (
    <section class="card">
      <h2>
        {name} <span class="muted">Proxy</span>
      </h2>
      <p class={`status ${health}`}>
        {isSilent ? 'Not reporting' : held > 0 ? `${load}, ${held} waiting for a leader` : load}
      </p>
      {!isSilent && twoPrimaries.length > 0 && (
        <p class="status critical">Two sites claim to be primary for {twoPrimaries.join(', ')}</p>
      )}
      {!isSilent && blocklist.length > 0 && (
        <ul class="servers" aria-label="Blocklist">
          {blocklist.map(({ cluster, address, tenant, reason }) => (
            <li key={`${address} ${tenant} ${reason}`}>
              <span class="status warning">{address}</span>
              <span class="muted">{tenant === null ? cluster : `${cluster} · ${tenant}`}</span>
              <span>Blocklisted: {reason}</span>
            </li>
          ))}
        </ul>
      )}
    </section>
  );
}

function TenantTable({ overview: { tenants }, isStale }: PageProps): JSX.Element {
  const [search, setSearch] = useState('');
  const [rowsMax, setRowsMax] = useState(pageRows);
  const found = tenants.filter(({ name }) => name.toLowerCase().includes(search.trim().toLowerCase()));
  return (
    <section class="card">
      <div class="title">
        <h2>
          Tenants <span class="muted">{tenants.length}</span>
        </h2>
        <input
          type="search"
          placeholder="Search"
          aria-label="Search tenants"
          value={search}
          onInput={event => setSearch(event.currentTarget.value)}
        />
      </div>
      <Table
        columns={{
          Tenant: '',
          Role: '',
          'Data at risk': 'number',
          'Last 5 minutes': 'wide',
          'Archive lag': 'number wide',
          'Last backup': 'wide',
          State: 'wide grow',
        }}
      >
        {found
          .slice(0, rowsMax)
          .map(({ name, role, health, problem, atRisk, archiveLag, backupAgeSeconds, trend }) => (
            <tr key={name}>
              <th>
                <a class={`status ${health}`} href={`#/tenants/${name}`} title={healthText[health]}>
                  {name}
                </a>
              </th>
              <td>
                <RoleBadge role={role} />
              </td>
              <td class="number">
                <LagValue
                  lag={atRisk}
                  absent={role === 'PRIMARY' ? 'no copy' : 'unknown'}
                  isStale={isStale}
                />
              </td>
              <td class="wide">
                <Sparkline values={trend} />
              </td>
              <td class="number wide">
                <LagValue lag={archiveLag} absent="–" isStale={isStale} />
              </td>
              <td class="wide">
                {backupAgeSeconds === null ? <span class="muted">–</span> : ageText(backupAgeSeconds)}
              </td>
              <td class="wide grow">
                {isStale ? 'Unknown' : <Named text={sentence(problem ?? healthText.ok)} />}
              </td>
            </tr>
          ))}
      </Table>
      {tenants.length === 0 && (
        <p class="muted">
          <Advice text="Create one with obstandby tenant create NAME, or obstandby standby create NAME." />
        </p>
      )}
      {tenants.length > 0 && found.length === 0 && <p class="muted">No tenant matches “{search}”.</p>}
      {found.length > rowsMax && (
        <button type="button" onClick={() => setRowsMax(rowsMax + pageRows)}>
          Show more ({found.length - rowsMax} left)
        </button>
      )}
    </section>
  );
}
