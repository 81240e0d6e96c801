import { expect, test } from 'vitest';
import { Inventory } from '../../../../src/archive/catalogue/inventory.ts';
import { Catalogue } from '../../../../src/archive/catalogue/records.ts';
import { siteIdsOf, withTokensOf } from '../../../../src/archive/catalogue/site-choice.ts';
import { tenantRecordOf } from '../../../support/catalogue-records.ts';

const shopAt = (site, from, more = {}) =>
  tenantRecordOf(`${site}-${from}`, { name: 'shop', site, periods: [{ from, to: null }], ...more });
const siteOf = (site, name) => ({ kind: 'site', site, name, version: 1, jobs: [], parameters: {} });
const tokenOf = (site, name) => ({ kind: 'token', hash: site + name, site, name, isRevoked: false });

const statesOf = (records, { time = null, sites = [] } = {}) =>
  new Inventory('archive', new Catalogue(records), [], new Map())
    .ofSites(sites)
    .at(time)
    .map(({ state }) => state);

test('a name that two sites have belongs to neither, until one is chosen', () => {
  const records = [shopAt('a', 10), shopAt('b', 20)];
  expect(statesOf(records)).toEqual(['rival', 'rival']);
  expect(statesOf(records, { sites: ['a'] })).toEqual(['living']);
  expect(statesOf(records, { time: 15 })).toEqual(['living', 'dropped']);
});

test('a successor, or a later tenant of the same site, needs no choice', () => {
  const successor = shopAt('b', 5, { parameters: { supersedes: 'a' } });
  expect(statesOf([shopAt('a', 10), successor])).toEqual(['rival', 'living']);
  expect(statesOf([shopAt('a', 10), shopAt('a', 20)])).toEqual(['rival', 'living']);
});

test('a name that two sites have selects neither, unless one is the restoring site', () => {
  const catalogue = new Catalogue([siteOf('a', 'rome'), siteOf('b', 'rome')]);
  const idsOf = (site, own) => siteIdsOf(catalogue, [site], { dest: 'archive', own });
  expect(() => idsOf('rome', null)).toThrow('rome (a), rome (b)');
  expect([idsOf('rome', 'b'), idsOf('b', null)]).toEqual([['a'], ['b']]);
});

test.each([
  [['a'], ['aci', 'bown']],
  [['a', 'b'], ['bown']],
])('of two tokens with one name, a restore of the sites %j keeps %j', (sources, hashes) => {
  const tokens = [tokenOf('a', 'ci'), tokenOf('b', 'ci'), tokenOf('b', 'own'), tokenOf('c', 'stray')];
  const { catalogue, notes } = withTokensOf(new Catalogue(tokens), site => site !== 'c', new Set(sources));
  expect(catalogue.tokens.map(({ hash }) => hash)).toEqual(hashes);
  expect(notes.join()).toContain('site c: stray');
});

test('a tenant that another pair may serve is uncertain, also at a time before its move', () => {
  expect(statesOf([shopAt('a', 10, { movedTo: 'paris' })])).toEqual(['uncertain']);
  const drop = { isArchived: true, withStandbys: true, data: 'retained' };
  const moved = [shopAt('a', 10, { movedTo: 'paris', drop, periods: [{ from: 10, to: 20 }] })];
  expect([statesOf(moved, { time: 15 }), statesOf(moved)]).toEqual([['uncertain'], ['dropped']]);
});
