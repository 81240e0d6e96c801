/** Recognises the tenants whose only primary is at a site that was replaced, or that is silent. Pure. */
import { countText } from '../../base/quantities.ts';
import type { SiteFinding } from '../site/site-types.ts';
import { listText, type Outage, type OutageFacts } from './outage.ts';
import { ofSubject } from './problem.ts';
import { sourceSiteOf } from './source-site.ts';

/** The findings about tenants that have no copy here, by the name of the silent site that has them. */
const uncopied = ({ site }: OutageFacts): Map<string | undefined, SiteFinding[]> =>
  Map.groupBy(site?.findings.filter(({ onlyAt }) => onlyAt !== undefined) ?? [], ({ onlyAt }) => onlyAt);

function explaining(findings: readonly SiteFinding[]): Outage['explains'] {
  const problems = new Set(findings.map(each => ofSubject(each).problem));
  return ({ problem }) => problems.has(problem);
}

const replacedSite = ({ site, autoFailover }: OutageFacts): string | undefined =>
  autoFailover?.state === 'failed-over' ? site?.autoFailover?.site : undefined;

/** A replaced site has no lease, so it takes no writes even if it runs. */
export function leftBehind(facts: OutageFacts): Outage[] {
  const { tenants, site } = facts;
  const replaced = replacedSite(facts);
  if (replaced === undefined) return [];
  const here = new Map(tenants.map(info => [info.name, info]));
  const missing = uncopied(facts).get(replaced) ?? [];
  // These tenants were read later than the roles from which the root service reports.
  const reported = (site?.autoFailover?.leftBehind ?? []).filter(
    ({ tenant }) => here.get(tenant)?.role !== 'PRIMARY',
  );
  const names = [
    ...new Set([...reported.map(({ tenant }) => tenant), ...missing.map(({ subject }) => subject)]),
  ];
  const [first] = names;
  if (first === undefined) return [];
  const why = reported[0]?.why ?? 'it has no standby here';
  return [
    {
      cause: 'no-primary',
      problem: `The failover from ${replaced} has not promoted ${listText(names)} (${names.length > 1 ? `${first}: ` : ''}${why})`,
      tenants: reported.flatMap(({ tenant }) => here.get(tenant) ?? []),
      unwritten: names,
      refusal: `No site takes writes for ${countText(names.length, 'tenant')}.`,
      nextStep:
        reported.length === 0
          ? (missing[0]?.nextStep ?? null)
          : `Start ${replaced}, or repair the network to it. If it is lost, see what a failover would lose: obstandby failover --all --plan`,
      explains: explaining(missing),
    },
  ];
}

/** A site that still writes to its archive serves its tenants. */
export function onlyAtSilentSites(facts: OutageFacts): Outage[] {
  const isAlive = (name: string | undefined): boolean => {
    const pairings = facts.site?.pairings;
    const id = pairings?.find(({ site }) => site === name)?.id;
    return facts.tenants.some(
      ({ standby }) => standby?.primaryLife?.state === 'alive' && sourceSiteOf(standby, pairings) === id,
    );
  };
  return [...uncopied(facts)].flatMap(([name, findings]) => {
    const [first, ...more] = findings;
    if (first === undefined || name === replacedSite(facts) || isAlive(name)) return [];
    const names = findings.map(({ subject }) => subject);
    return {
      cause: 'no-primary',
      problem: `${ofSubject(first).problem}${more.length === 0 ? '' : ` (likewise ${listText(names.slice(1))})`}`,
      tenants: [],
      unwritten: names,
      refusal: `If ${name} is down, no site takes writes for ${countText(names.length, 'tenant')}.`,
      nextStep: first.nextStep,
      explains: explaining(findings),
    };
  });
}
