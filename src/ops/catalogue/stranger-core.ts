/**
 * Finds the living tenants of unrelated sites in an archive that this site uses, and words the finding. Pure.
 *
 * Must never name a site that is paired, shares a tenant with this one, or was accepted by an operator.
 */
import type { SiteFinding } from '../../api/site/site-types.ts';
import { type Catalogue, isSuccessor, type TenantRecord } from '../../archive/catalogue/records.ts';
import { countText } from '../../base/quantities.ts';
import { shellWord } from '../../base/shell-word.ts';
import { namesText } from './differences.ts';

export interface OwnFacts {
  /** The ids of this site, the paired and the accepted ones, and those whose records it has. */
  readonly knownSites: ReadonlySet<string>;
  /** Whether this site has a copy or a record of the incarnation. */
  readonly knowsTenant: (incarnation: string) => boolean;
}

export interface Stranger {
  readonly site: string;
  /** Its name and its id. */
  readonly label: string;
  readonly tenants: readonly TenantRecord[];
}

export function strangersIn(catalogue: Catalogue, { knownSites, knowsTenant }: OwnFacts): Stranger[] {
  const { tenants } = catalogue;
  const foreign = tenants.filter(({ site }) => !knownSites.has(site));
  if (foreign.length === 0) return [];
  const related = new Set(foreign.flatMap(({ site, incarnation }) => (knowsTenant(incarnation) ? site : [])));
  const living = tenants.filter(({ drop }) => drop === null);
  const named = Map.groupBy(living, ({ name }) => name);
  const strays = foreign.filter(
    record =>
      record.drop === null &&
      !related.has(record.site) &&
      !named.get(record.name)?.some(other => isSuccessor(other, record)),
  );
  return [...Map.groupBy(strays, ({ site }) => site)].map(([site, own]) => ({
    site,
    label: catalogue.labelOf(site),
    tenants: own,
  }));
}

/**
 * Sites may share a location on purpose, so a stranger is only advice. It needs action if this site has no
 * tenants, as after a start without its data, or if a restore would have to choose between two of one name.
 *
 * @param dest the location, without credentials
 * @param ownNames the names of this site's tenants
 */
export function strangerFinding(
  dest: string,
  { label, tenants }: Stranger,
  ownNames: ReadonlySet<string>,
): { readonly finding: SiteFinding; readonly needsAction: boolean } {
  const names = tenants.map(({ name }) => name).sort();
  const shared = names.filter(name => ownNames.has(name));
  const count = countText(names.length, 'living tenant');
  const uri = shellWord(dest);
  const problem =
    `${dest} has ${count} of another site, ${label}, which is not paired with this one: ${namesText(names)}` +
    (shared.length === 0 ? '' : `. This site has other tenants named ${namesText(shared)}`);
  const nextStep = [
    'If this server has started without its data, stop it and mount its data directory.',
    ownNames.size === 0
      ? [
          `If that site is lost: obstandby restore --all --from ${uri}.`,
          `To be its standby: obstandby standby follow --archive ${uri}.`,
        ]
      : [],
    'If the sites are unrelated, give each an archive location of its own.',
    `To share this one anyway: obstandby archive accept ${uri} --yes`,
  ]
    .flat()
    .join(' ');
  return {
    finding: { subject: 'archive', problem, nextStep },
    needsAction: ownNames.size === 0 || shared.length > 0,
  };
}
