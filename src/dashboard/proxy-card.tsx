/** One proxy, from the reports that it sends to this server. */
import type { JSX } from 'preact';
import type { ProxySummary } from '../api/status/overview-types.ts';
import { countText } from '../base/quantities.ts';
import { shellWord } from '../base/shell-word.ts';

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
      {isSilent && (
        <p class="muted">
          If it was removed for good: <code>obstandby proxy forget {shellWord(name)}</code>
        </p>
      )}
      {!isSilent && twoPrimaries.length > 0 && (
        <p class="status critical">Two sites claim to be primary for {twoPrimaries.join(', ')}</p>
      )}
      {!isSilent &&
        [...Map.groupBy(blocklist, ({ cluster, reason }) => `${cluster} (${reason})`)].map(
          ([label, entries]) => (
            <p key={label} class="status warning">
              Avoids {label}:{' '}
              <span class="muted">
                {[...new Set(entries.map(({ address }) => address))].join(', ')}
                {entries.every(({ tenant }) => tenant !== null) &&
                  ` for ${[...new Set(entries.map(({ tenant }) => tenant))].join(', ')}`}
              </span>
            </p>
          ),
        )}
    </section>
  );
}
