/** Names of other sites. After a restart, only its pairing names a site that has not logged in since. */
import type { SiteInfo } from '../../api/site/site-types.ts';
import { type NamesOf, siteIdOf } from '../../client/site-names.ts';
import { type CommandContext, nullOnObError } from '../command.ts';
import { usageError } from '../exit-codes.ts';

export interface SiteNames extends NamesOf {
  /** The names of the pairings by site id. One may differ from the site's cluster name. */
  readonly paired: NamesOf['siteNames'];
}

const siteId = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/;

export function withPairings({ siteNames }: NamesOf, site: SiteInfo | null): SiteNames {
  const paired = Object.fromEntries(
    (site?.pairings ?? []).flatMap(({ id, site }) => (id ? [[id, site]] : [])),
  );
  return { paired, siteNames: { ...paired, ...siteNames } };
}

/** Also makes the command's text show the names. */
export async function learnSiteNames({ api, output }: CommandContext): Promise<SiteNames> {
  const [about, site] = await Promise.all([api.about(), api.call('site-status', {}).catch(nullOnObError)]);
  const names = withPairings(about, site);
  output.nameSites(names);
  return names;
}

/** Returns an unknown name as it is. Throws OBS_CLI_USAGE for a name that several sites have. */
export function siteIdIn(names: SiteNames, idOrName: string): string {
  const id = siteIdOf(names, idOrName);
  return id === idOrName ? siteIdOf({ siteNames: names.paired }, idOrName) : id;
}

/** For many tenants, where a misspelt name would look like nothing to do. Throws OBS_CLI_USAGE. */
export function knownSiteId(names: SiteNames, idOrName: string): string {
  const id = siteIdIn(names, idOrName);
  if (Object.hasOwn(names.siteNames, id) || siteId.test(id)) return id;
  throw usageError(
    `no site is known as '${idOrName}'; specify the name or the id that obstandby status shows`,
  );
}
