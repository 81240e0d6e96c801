/**
 * Finds a tenant's routes in a table, and the tenants that differ between two tables.
 *
 * While a crowd of tenants wakes, a table of thousands of routes is replaced several times a second. Work for
 * each of its routes would then delay the crowd's logins, so an unchanged route costs only a comparison.
 */
import type { RouteTable, TenantRoute } from '../api/proxy/route-types.ts';
import { must } from '../base/assert.ts';

type Key = 'identity' | 'name';

/** The positions of a table's routes. It fits every table that has the same tenants in the same order. */
type Index = Readonly<Record<Key, ReadonlyMap<string, readonly number[]>>>;

const indexes = new WeakMap<RouteTable, Index>();

function positionsBy(key: Key, { tenants }: RouteTable): Index[Key] {
  const positions = new Map<string, number[]>();
  for (const [position, route] of tenants.entries())
    if (!positions.get(route[key])?.push(position)) positions.set(route[key], [position]);
  return positions;
}

function lookUp(table: RouteTable, key: Key, value: string): TenantRoute[] {
  let index = indexes.get(table);
  if (index === undefined) {
    index = { identity: positionsBy('identity', table), name: positionsBy('name', table) };
    indexes.set(table, index);
  }
  return (index[key].get(value) ?? []).map(position => must(table.tenants[position], 'an indexed route'));
}

export const routesOf = (table: RouteTable, identity: string): TenantRoute[] =>
  lookUp(table, 'identity', identity);

export const routesNamed = (table: RouteTable, name: string): TenantRoute[] => lookUp(table, 'name', name);

/**
 * Returns the identities of the tenants whose routing may differ in `next`, and reuses the index of
 * `previous` for it. Returns 'all' if a site has changed, or a route was added, removed or renamed.
 */
export function changedTenants(previous: RouteTable, next: RouteTable): ReadonlySet<string> | 'all' {
  if (previous.tenants.length !== next.tenants.length) return 'all';
  const names = new Set<string>();
  for (let position = 0; position < next.tenants.length; position++) {
    const before = previous.tenants[position];
    const route = next.tenants[position];
    if (route === before || route === undefined) continue;
    if (route.identity !== before?.identity || route.name !== before.name) return 'all';
    names.add(route.name);
  }
  const index = indexes.get(previous);
  if (index !== undefined) indexes.set(next, index);
  const hasSameSites =
    previous.sites.length === next.sites.length &&
    next.sites.every((site, position) => site === previous.sites[position]);
  if (!hasSameSites) return 'all';
  // A route can supersede another tenant of its name.
  return new Set([...names].flatMap(name => routesNamed(next, name).map(({ identity }) => identity)));
}
