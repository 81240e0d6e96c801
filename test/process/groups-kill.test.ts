/**
 * Two sites take turns to be killed while orders and their payments are committed in different members of a
 * group.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { LocalSite } from '../../src/lab/local-site.ts';
import { pairSites, untilFollowing } from '../../src/lab/paired-sites.ts';
import { idsIn, members, orders, payments, Shop, unordered } from './groups/shop.ts';
import { until } from '../support/wait.ts';

const kills = 20;
const directory = mkdtempSync(join(tmpdir(), 'obstandby-groups-kill-'));
const sites = ['rome', 'oslo'].map(name => new LocalSite(name, directory));
const shop = new Shop();

const at = (site: LocalSite) => () => site.addresses.sqlAddress;
const showAt = async (site: LocalSite) => (await site.api.call('group-list', { name: 'shop' }))[0];

beforeAll(async () => {
  await Promise.all(sites.map(site => site.start()));
  await pairSites(sites[0], sites[1], members.length);
  await shop.prepare(at(sites[0]));
  await sites[0].api.call('group-create', { name: 'shop', members });
});

afterAll(async () => {
  await Promise.all(sites.map(site => site.kill()));
  await shop.stop();
  rmSync(directory, { recursive: true, force: true });
});

test(`no payment survives without its order in ${kills} kills of the primary site`, {
  timeout: 900_000,
}, async () => {
  let discarded = 0;
  for (let round = 0; round < kills; round += 1) {
    const [primary, standby] = round % 2 === 0 ? sites : sites.toReversed();
    const before = shop.paid.length;
    shop.start(at(primary));
    await until(
      'a payment of this round at the standby',
      () => idsIn(at(standby), payments),
      ids => ids.includes(shop.paid[before]),
    );
    // In every other pair of rounds the orders fall behind, so that a failover of single tenants would break
    // the rule.
    const isHeld = round % 4 >= 2;
    if (isHeld) await standby.api.call('standby-recover', { name: orders, until: 'cancel' });
    const target = shop.paid.length + 10;
    await until('more payments', async () => shop.paid.length >= target, Boolean);
    await sleep((round * 37) % 200);
    await primary.kill();
    await shop.stop();
    await until(
      'a standby that shows no payment without its order',
      () => unordered(at(standby)),
      ids => ids.length === 0,
    );

    const { certificate } = await standby.api.call('group-role-change', {
      name: 'shop',
      kind: 'failover',
      overrides: ['primary'],
    });
    expect(certificate).toMatchObject({ flaw: null, members: members.map(tenant => ({ tenant })) });
    expect(await unordered(at(standby)), `round ${round}`).toEqual([]);
    const kept = await idsIn(at(standby), payments);
    expect(kept).toContain(shop.paid[before]);
    discarded += shop.paid.slice(before).filter(id => !kept.includes(id)).length;

    await primary.start();
    await Promise.all(
      members.map(name => until(`${name} reinstated`, () => primary.api.call('reinstate', { name }))),
    );
    await untilFollowing(primary, members.length);
    expect(await showAt(primary)).toMatchObject({ role: 'STANDBY', missing: [] });
  }
  expect(discarded).toBeGreaterThan(0);
  const { certificate } = await showAt(sites[kills % 2]);
  expect(certificate.members.map(({ lostTransactions }) => lostTransactions)).not.toContain(null);
});
