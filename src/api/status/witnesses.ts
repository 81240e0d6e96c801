/** What a site reports when the witnesses of its restart checks, standbys and archives, are away. Pure. */
import { momentText } from '../../base/moment.ts';
import { countText } from '../../base/quantities.ts';
import { shellWord } from '../../base/shell-word.ts';
import type { OpenDecisionInfo, Witnesses } from '../site/open-types.ts';
import type { SiteInfo } from '../site/site-types.ts';
import type { TenantInfo } from '../tenant-types.ts';
import type { Problem } from './problem.ts';

const namedMax = 3;

export function witnessesText({ sites, archives }: Witnesses): string {
  const all = [...sites.map(site => `site ${site}`), ...archives.map(archive => `archive ${archive}`)];
  const more = all.length > namedMax ? [`${all.length - namedMax} more`] : [];
  return [...all.slice(0, namedMax), ...more].join(' and ');
}

const awaitedBy = (tenants: readonly Pick<TenantInfo, 'awaited'>[]): Witnesses => ({
  sites: [...new Set(tenants.flatMap(({ awaited }) => awaited?.sites ?? []))],
  archives: [...new Set(tenants.flatMap(({ awaited }) => awaited?.archive ?? []))],
});

/** One problem for all the tenants that a decision of the site would open, or null if there is none. */
export function unansweredProblem(tenants: readonly TenantInfo[]): Problem | null {
  const closed = tenants.filter(({ awaited, waking }) => awaited !== undefined && waking !== true);
  if (closed.length === 0) return null;
  return {
    problem: `${countText(closed.length, 'tenant')} cannot open: the restart check has no response from ${witnessesText(awaitedBy(closed)) || 'the standbys'}`,
    nextStep:
      'End that outage, and they open by themselves. If you are sure that no other site was promoted, run: obstandby tenant open --all',
  };
}

export function decisionProblem(decision: OpenDecisionInfo): Problem {
  const { time, tenants, sites } = decision;
  const whom = tenants === null ? 'all tenants' : countText(tenants, 'tenant');
  const forget = sites.map(
    site =>
      ` If site ${site} is permanently gone, run: obstandby standby forget --all --site ${shellWord(site)}.`,
  );
  return {
    problem: `The decision of ${momentText(time)} to open ${whom} without ${witnessesText(decision)} stands`,
    nextStep: `It ends by itself for each that responds again. Until then, promote no other site.${forget.join('')}`,
  };
}

/** The pairings in which two of three do not decide, although both sites' archives have one id. */
export const unsharedArchives = (site: SiteInfo | null): Problem[] =>
  (site?.pairings ?? []).flatMap(({ site: name, unsharedArchive }) =>
    unsharedArchive === undefined
      ? []
      : {
          problem: `After a restart, tenants need both ${name} and the archive: the sites have not found each other's latest stamps in ${unsharedArchive}, so one of them may have a mirror or a copy`,
          nextStep: 'Give both sites one strongly consistent store. The sites look again every minute.',
        },
  );

/** What a restart needs where two of three decide. The archive cannot answer for a tenant that it lacks. */
export function restartLines(site: SiteInfo | null, tenants: readonly TenantInfo[]): string[] {
  return (site?.pairings ?? []).flatMap(({ site: name, id = '', restartArchive }) => {
    if (restartArchive === undefined) return [];
    const waiting = tenants.filter(
      ({ awaited }) => awaited?.archive === null && awaited.isPending !== true && awaited.sites.includes(id),
    );
    const exception =
      waiting.length === 0
        ? ''
        : `, except ${countText(waiting.length, 'tenant')} for which only ${name} can answer`;
    return `After a restart, tenants open once either ${name} or the archive responds${exception}`;
  });
}
