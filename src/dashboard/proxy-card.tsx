/** One proxy, from the reports that it sends to this server. */
import type { JSX } from 'preact';
import type { ProxySummary } from '../api/overview-types.ts';
import { countText } from '../base/quantities.ts';

export function ProxyCard({ proxy }: { proxy: ProxySummary }): JSX.Element {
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
