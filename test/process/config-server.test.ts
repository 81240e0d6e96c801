/**
 * Config servers and a watcher on real servers: a cluster of three and a standby site. The tests run in
 * order.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ticketWatchPath, watchPath } from '../../src/api/proxy/route-protocol.ts';
import { RouteWatcher } from '../../src/client/route-watcher.ts';
import { LocalCluster } from '../../src/lab/local-cluster.ts';
import { LocalSite } from '../../src/lab/local-site.ts';
import { nodeClock } from '../../src/platform/clock.ts';
import { silentLogger } from '../../src/platform/logger.ts';
import { credentials, password, tenant } from '../support/two-sites.ts';

const directory = mkdtempSync(join(tmpdir(), 'obstandby-routes-'));
const oslo = new LocalSite('oslo', directory, process.env);
let rome: LocalCluster;
let watcher: RouteWatcher;
let token: string;

const urlOf = (server: LocalSite) => `http://${server.addresses.httpAddress}`;
const post = (url: string, body: object, headers = {}) =>
  fetch(url, {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...headers },
    body: JSON.stringify(body),
  });

/** The tenant's route at a site, with the leader's SQL address. */
function routeAt(cluster: string, name = tenant) {
  const { sites, tenants } = watcher.table();
  const site = sites.find(({ clusterName }) => clusterName === cluster);
  const route = tenants.find(each => each.site === site?.id && each.name === name);
  return route && { ...route, address: site?.servers.find(({ id }) => id === route.leader)?.sqlAddress };
}

beforeAll(async () => {
  rome = await LocalCluster.make('rome', directory);
  await Promise.all([rome.start(), oslo.start()]);
  await rome.call('tenant-create', { name: tenant, rootPassword: password });
  await oslo.api.call('tenant-create', { name: 'private' });
  const source = `SERVICE=${rome.peerAddresses} USER=${credentials.user} PASSWORD=${password}`;
  await oslo.api.call('standby-create', { name: tenant, source });
  ({ token } = await rome.call('token-create', { name: 'watcher', scope: 'read' }));
  const sites = [{ urls: [urlOf(rome.servers[0])], token }];
  watcher = new RouteWatcher({
    sites,
    cacheFile: null,
    ignoreLocalConfig: true,
    clock: nodeClock,
    logger: silentLogger,
  });
  await watcher.start();
});

afterAll(async () => {
  await Promise.all([watcher?.stop(), rome?.kill(), oslo.kill()]);
  rmSync(directory, { recursive: true, force: true });
});

test('one server is enough to learn both sites, but only the tenants that they share', async () => {
  const { sqlAddress } = (await rome.leaderOf(tenant)).addresses;
  const replicas = Array(3).fill({ type: 'FULL', lagMs: 0 });
  await expect
    .poll(() => routeAt('rome'))
    .toMatchObject({ role: 'PRIMARY', writable: true, address: sqlAddress, replicas });
  await expect
    .poll(() => routeAt('oslo'))
    .toMatchObject({
      role: 'STANDBY',
      indirect: true,
      address: oslo.addresses.sqlAddress,
      identity: routeAt('rome')?.identity,
    });
  expect(routeAt('rome', 'sys')).toMatchObject({ role: 'PRIMARY', writable: true });
  expect([routeAt('oslo', 'private'), routeAt('oslo', 'sys')]).toEqual([undefined, undefined]);
});

test('a ticket shows its own tenant, and nothing is shown without a credential', async () => {
  const { links } = await (
    await post(urlOf(rome.servers[0]) + watchPath, {}, { authorization: `Bearer ${token}` })
  ).json();
  const [{ ticket, route }] = links;
  const watch = (tenantId: number) =>
    post(urlOf(oslo) + ticketWatchPath, { tickets: [{ tenantId, ticket }] });
  expect(await (await watch(route.tenantId)).json()).toMatchObject({
    catalog: { tenantIds: [route.tenantId] },
    tenants: [{ name: tenant }],
  });
  const refused = [
    watch(1),
    post(urlOf(oslo) + ticketWatchPath, {}),
    post(urlOf(oslo) + watchPath, {}),
    fetch(`${urlOf(oslo)}/services`),
  ];
  expect((await Promise.all(refused)).map(({ status }) => status)).toEqual([401, 401, 401, 401]);
  expect((await post(urlOf(oslo) + ticketWatchPath, { waitMs: -1 })).status).toBe(400);
});

test('ObRootServiceInfo lists the root service', async () => {
  const ask = async (query: string) =>
    (
      await fetch(`${urlOf(rome.servers[0])}/services?${query}`, {
        headers: { authorization: `Bearer ${token}` },
      })
    ).json();
  const { Data, ...envelope } = await ask('Action=ObRootServiceInfo&ObCluster=rome');
  expect(envelope).toMatchObject({ Code: 200, Success: true });
  expect(Data.RsList.map(({ role }) => role).sort()).toEqual(['FOLLOWER', 'FOLLOWER', 'LEADER']);
  for (const server of rome.servers)
    expect(Data.RsList).toContainEqual(
      expect.objectContaining({ address: rome.addressOf(server), sql_port: server.sqlPort }),
    );
  expect((await ask('Action=ObRootServiceInfo&ObRegion=rome&version=2')).Data).toMatchObject([
    { ObCluster: 'rome' },
  ]);
  expect(await ask('Action=ObRootServiceInfo&ObCluster=oslo')).toMatchObject({ Code: 404, Success: false });
  expect(await ask('Action=Other')).toMatchObject({ Code: 400 });
});

test('the routes follow a leader transfer, and a switchover there and back', async () => {
  const leader = await rome.leaderOf(tenant);
  const next = rome.servers.find(server => server !== leader)!;
  await rome.call('tenant-transfer-leader', { name: tenant, server: rome.addressOf(next) });
  await expect
    .poll(() => routeAt('rome'))
    .toMatchObject({ writable: true, address: next.addresses.sqlAddress });
  for (const [api, to, from] of [
    [oslo.api, 'oslo', 'rome'],
    [rome, 'rome', 'oslo'],
  ] as const) {
    const { newEpoch } = await api.call('switchover', { name: tenant, planOnly: false });
    await expect.poll(() => routeAt(to)).toMatchObject({ role: 'PRIMARY', writable: true, epoch: newEpoch });
    await expect.poll(() => routeAt(from)).toMatchObject({ role: 'STANDBY', writable: false });
  }
});

test('a dropped tenant disappears', async () => {
  await rome.call('tenant-create', { name: 'brief' });
  await expect.poll(() => routeAt('rome', 'brief')).toMatchObject({ writable: true });
  await rome.call('tenant-drop', { name: 'brief', force: true });
  await expect.poll(() => routeAt('rome', 'brief')).toBeUndefined();
});

test('a restart and a failover at the other site are seen after the configured site has died', async () => {
  await rome.kill();
  const { term } = routeAt('oslo')!;
  await oslo.kill();
  await oslo.start();
  await expect.poll(() => routeAt('oslo')?.term).toBeGreaterThan(term);
  await oslo.api.call('failover', { name: tenant, force: true });
  await expect.poll(() => routeAt('oslo')).toMatchObject({ role: 'PRIMARY', writable: true });
  expect(routeAt('oslo')?.epoch).toBeGreaterThan(routeAt('rome')!.epoch);
});
