/** The site's pairings and default archive, and what they still need. */
import type { JSX } from 'preact';
import type { Overview } from '../api/status/overview-types.ts';
import { countText } from '../base/quantities.ts';
import { api, useLoaded } from './live.ts';

export function SitePanel({ overview }: { overview: Overview }): JSX.Element | null {
  const { value: site, error } = useLoaded(() => api.call('site-status', {}), String(overview.time));
  const { logPaths = [] } = overview;
  const sharesOnlyArchive = logPaths.length > 0 && logPaths.every(({ direct }) => direct === null);
  const lines = [
    ...(site?.pairings ?? []).map(
      each => `Paired with ${each.site}: ${each.pattern === '*' ? 'all tenants' : `tenants ${each.pattern}`}`,
    ),
    ...(site?.defaultArchive ? [`Default archive: ${site.defaultArchive}`] : []),
    ...(site?.pending.length ? [`Being set up: ${countText(site.pending.length, 'tenant')}`] : []),
    ...(site?.copies ?? []).map(({ tenant, detail }) => `Copying ${tenant}: ${detail}`),
    ...(sharesOnlyArchive
      ? ["A switchover through the archive begins at the primary's site, and is finished here."]
      : []),
  ];
  if (lines.length === 0) return null;
  return (
    <section class="card">
      <h2>Whole site</h2>
      {lines.map(line => (
        <p key={line} class="muted">
          {line}
        </p>
      ))}
      {error !== null && <p class="status unknown">These lines could not be refreshed.</p>}
    </section>
  );
}
