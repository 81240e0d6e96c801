/**
 * Tells the unrelated pairs behind one proxy apart. Pure. A "pair" is the sites that one invitation has led
 * to, however many there are.
 */
import type { ProxyReport } from '../api/proxy/route-protocol.ts';
import type { RouteTable, TenantRoute } from '../api/proxy/route-types.ts';
import { routesNamed } from '../client/route-lookup.ts';

/** The pair of each configured site, by the site's id. */
export type Pairs = ReadonlyMap<string, string>;

export interface PairedSite {
  readonly id: string;
  /** The sites without one form a pair too. */
  readonly pair?: string | undefined;
}

export const pairsOf = (sites: readonly PairedSite[]): Pairs =>
  new Map(sites.map(({ id, pair = '' }) => [id, pair]));

export const hasSeveral = (pairs: Pairs): boolean => new Set(pairs.values()).size > 1;

/** Whether one of several pairs may have any tenant, because the table has none of its sites in full. */
export function lacksPair({ sites }: RouteTable, pairs: Pairs): boolean {
  const listed = new Set(sites.filter(({ isReceiving }) => !isReceiving).map(({ id }) => pairs.get(id)));
  return hasSeveral(pairs) && pairs.values().some(pair => !listed.has(pair));
}

const isAtOther = (pairs: Pairs, pair: string | undefined, site: string): boolean =>
  pairs.has(site) && pairs.get(site) !== pair;

/** The routes of that name at all pairs but this one. */
export const routesElsewhere = (table: RouteTable, pairs: Pairs, pair: string, name: string): TenantRoute[] =>
  routesNamed(table, name).filter(({ site, indirect }) => indirect !== true && isAtOther(pairs, pair, site));

/** Whether a tenant with these copies is at other pairs, and not at this one. */
export const isUnrelated = (
  pairs: Pairs,
  pair: string | undefined,
  copies: readonly { readonly site: string }[],
): boolean =>
  copies.some(({ site }) => isAtOther(pairs, pair, site)) &&
  copies.every(({ site }) => pairs.get(site) !== pair);

interface Findings {
  readonly twoPrimaries: readonly string[];
  readonly blocklist: readonly ProxyReport['blocklist'][number][];
}

/** What a pair may be told: nothing of the servers and tenants that only other pairs have. */
export function findingsFor(
  table: RouteTable,
  pairs: Pairs,
  pair: string | undefined,
  found: Findings,
): Findings {
  const others = table.sites.filter(({ id }) => isAtOther(pairs, pair, id));
  const addresses = new Set(others.flatMap(({ servers }) => servers.map(({ sqlAddress }) => sqlAddress)));
  return {
    twoPrimaries: found.twoPrimaries.filter(name => !isUnrelated(pairs, pair, routesNamed(table, name))),
    blocklist: found.blocklist.filter(({ address }) => !addresses.has(address)),
  };
}
