import { expect, test } from 'vitest';
import type { RouteTable, TenantRoute } from '../../../src/api/proxy/route-types.ts';
import { changedTenants, routesNamed, routesOf } from '../../../src/client/route-lookup.ts';
import { isSuperseded } from '../../../src/client/routing.ts';
import { route, site } from '../../support/route-records.ts';

const sites = [site('a'), site('b')];
const orders = route('a', { name: 'orders', identity: 'one' });
const copy = route('b', { name: 'copy', identity: 'one' });
const oldAcme = route('a', { name: 'acme', identity: 'old' });
const newAcme = route('b', { name: 'acme', identity: 'new' });
const tenants = [orders, oldAcme, copy, newAcme];

/** Follows a change from a table that is already indexed. */
function change(to: Partial<RouteTable>) {
  const [previous, next] = [
    { sites, tenants },
    { sites, tenants, ...to },
  ];
  expect(routesOf(previous, 'one')).toEqual([orders, copy]);
  return { previous, next, changed: changedTenants(previous, next) };
}

test('a new leader concerns only its tenant, and each table keeps its own routes', () => {
  const moved = { ...copy, leader: 's2' };
  const { previous, next, changed } = change({ tenants: tenants.with(2, moved) });
  expect(changed).toEqual(new Set(['one']));
  expect([routesOf(next, 'one'), routesNamed(next, 'copy')]).toEqual([[orders, moved], [moved]]);
  expect(routesOf(previous, 'one')).toEqual([orders, copy]);
});

test('a route that supersedes another tenant concerns that tenant too', () => {
  const { next, changed } = change({ tenants: tenants.with(3, { ...newAcme, supersedes: ['a'] }) });
  expect(isSuperseded(next, 'old')).toBe(true);
  expect(changed).toEqual(new Set(['old', 'new']));
});

test.each<[string, Partial<RouteTable>]>([
  ['a site changes', { sites: sites.with(1, site('b', { revision: [1, 2] })) }],
  ['a site goes', { sites: sites.slice(0, 1) }],
  ['a route is added', { tenants: [route('a', { name: 'shop', identity: 'two' }), ...tenants] }],
  ['a route is removed', { tenants: tenants.slice(1) }],
  ['a tenant is renamed', { tenants: tenants.with(0, { ...orders, name: 'shop' }) }],
  ['a name goes to another tenant', { tenants: tenants.with(0, { ...orders, identity: 'two' }) }],
  ['the routes change places', { tenants: tenants.toReversed() }],
])('every tenant is concerned, and found, when %s', (_, to) => {
  const { next, changed } = change(to);
  expect(changed).toBe('all');
  for (const { identity, name } of [...tenants, ...next.tenants]) {
    expect(routesOf(next, identity)).toEqual(next.tenants.filter(each => each.identity === identity));
    expect(routesNamed(next, name)).toEqual(next.tenants.filter(each => each.name === name));
  }
});

test('the unchanged routes of a large table are not read again', () => {
  const read = new Set<string>();
  const watched = (each: TenantRoute): TenantRoute =>
    new Proxy(each, {
      get(target, key) {
        read.add(target.name);
        return Reflect.get(target, key);
      },
    });
  const many = Array.from({ length: 1_000 }, (_, n) =>
    watched(route('a', { name: `tenant${n}`, identity: `identity${n}` })),
  );
  const previous = { sites, tenants: many };
  routesNamed(previous, 'tenant0');
  read.clear();

  const woken = watched(route('a', { name: 'tenant7', identity: 'identity7', term: 2 }));
  const next = { sites, tenants: many.with(7, woken) };
  changedTenants(previous, next);
  expect(routesOf(next, 'identity7').map(({ term }) => term)).toEqual([2]);
  expect([...read]).toEqual(['tenant7']);
});
