/** The servers of this site with their load, and the busiest tenants. */
import type { JSX } from 'preact';
import type { ServerLoad, ServerSummary } from '../api/status/overview-types.ts';
import { bytesText, countText } from '../base/quantities.ts';
import { api, useLoaded, useNow } from './live.ts';
import { type PageProps, sentence, Sparkline } from './widgets.tsx';

/** The load has its own interval, because its cost does not grow with the number of tenants. */
const reloadMs = 2_500;
const samplesShown = 60;
/** As in the alert ObstandbyDiskLow. */
const lowDiskBytes = 2 * 2 ** 30;

const loopback = /^(127\.|localhost:|\[::1\])/;

const serverHealth = { up: 'ok', stopped: 'warning', down: 'critical' } as const;

export const rateText = (rate: number): string =>
  `${rate < 10 ? rate : Math.round(rate).toLocaleString('en')}/s`;
const msText = (ms: number): string => `${ms.toFixed(ms < 100 ? 1 : 0)} ms`;

const series = [
  { key: 'statementsPerSecond', label: 'Statements', topMin: 10, text: rateText },
  { key: 'commitMs', label: 'Commit latency', topMin: 10, text: msText },
  { key: 'cpuPercent', label: 'CPU', topMin: 100, text: (percent: number): string => `${percent} %` },
] as const;

const rolesText = (primaries: number, standbys: number): string =>
  [
    ...(primaries > 0 ? [`primary for ${countText(primaries, 'tenant')}`] : []),
    ...(standbys > 0 ? [`standby for ${countText(standbys, 'tenant')}`] : []),
  ].join(', ');

export function Servers({ overview: { site, servers, counts }, isStale }: PageProps): JSX.Element {
  const { value, error } = useLoaded(() => api.load(), String(useNow(reloadMs)));
  const load = isStale || error !== null ? null : value;
  return (
    <section class="card">
      <h2>
        {site}{' '}
        <span class="muted">
          {['This site', rolesText(counts.primaries, counts.standbys)].filter(Boolean).join(' · ')}
        </span>
      </h2>
      {servers.map(server => (
        <Server
          key={server.nodeId}
          server={server}
          load={load?.servers[server.nodeId]}
          isAlone={servers.length === 1}
        />
      ))}
      {load !== null && load.busiest.length > 0 && (
        <p class="busiest">
          <span class="muted">Busiest tenants</span>
          {load.busiest.map(({ name, statementsPerSecond, busyPercent }) => (
            <span key={name}>
              {name === 'sys' ? name : <a href={`#/tenants/${name}`}>{name}</a>}{' '}
              <span class="muted" title="Busy time, where 100 % is one thread, and statements per second">
                {busyPercent < 10 ? busyPercent : Math.round(busyPercent)} % · {rateText(statementsPerSecond)}
              </span>
            </span>
          ))}
        </p>
      )}
    </section>
  );
}

function Server(props: {
  server: ServerSummary;
  load: ServerLoad | undefined;
  isAlone: boolean;
}): JSX.Element {
  const { server, load, isAlone } = props;
  const { address, sqlAddress, zone, status, primaries, standbys } = server;
  const work = rolesText(primaries, standbys) || 'holds replicas, leads none';
  // Servers that serve SQL only to their own machine would all have the same name.
  const name =
    sqlAddress === null || (!isAlone && loopback.test(sqlAddress) && !loopback.test(address))
      ? address
      : sqlAddress;
  const free = load?.freeBytes ?? null;
  return (
    <dl class="server">
      <div>
        <dt>
          <strong class={`status ${serverHealth[status]}`}>{name}</strong> {zone}
        </dt>
        <dd>
          {status === 'up' ? !isAlone && sentence(work) : <strong>{sentence(status)}</strong>}
          {!isAlone && (
            <small class="muted">
              {name === sqlAddress || sqlAddress === null
                ? `Cluster address ${address}`
                : `SQL at ${sqlAddress}`}
            </small>
          )}
        </dd>
      </div>
      {series.map(({ key, label, topMin, text }) => {
        const values = load?.samples.map(sample => sample[key]) ?? [];
        const latest = values.at(-1);
        return (
          <div key={key}>
            <dt>{key === 'cpuPercent' && load !== undefined ? `CPU, of ${load.cores * 100} %` : label}</dt>
            <dd>
              {typeof latest === 'number' ? (
                text(latest)
              ) : (
                <span class="muted">{latest === null ? 'none' : 'unknown'}</span>
              )}
              <Sparkline values={values} steps={samplesShown} topMin={topMin} text={text} />
            </dd>
          </div>
        );
      })}
      <div>
        <dt>Free disk</dt>
        <dd class={free !== null && free < lowDiskBytes ? 'status critical' : ''}>
          {free === null ? <span class="muted">unknown</span> : bytesText(free)}
        </dd>
      </div>
    </dl>
  );
}
