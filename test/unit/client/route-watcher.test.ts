/** The watcher and its cache, against real route feeds on loopback. */
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { watchRequestSchema } from '../../../src/api/proxy/route-protocol.ts';
import { ObError } from '../../../src/base/errors.ts';
import { movedSite } from '../../../src/client/moved-site.ts';
import { routeTableOf, seenFrom } from '../../../src/client/route-table-core.ts';
import { RouteWatcher } from '../../../src/client/route-watcher.ts';
import { awaitsRoutes } from '../../../src/client/routing.ts';
import { RouteFeed } from '../../../src/ops/config-server/route-feed.ts';
import { nodeClock } from '../../../src/platform/clock.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import { signUrls } from '../../../src/platform/signed-urls.ts';
import { mustHaveNewNames } from '../../../src/server/proxy/added-pair.ts';
import { catalog, link, route, site } from '../../support/route-records.ts';

let cacheFile: string;
let warnings: string[];
beforeEach(() => {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-routes-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  cacheFile = join(directory, 'routes.json');
  warnings = [];
});

async function configServer(id: string, tenants = [route(id)]) {
  const restart = (id: string, tenants) => {
    self.feed?.stop();
    self.feed = new RouteFeed(nodeClock, crypto.randomUUID());
    self.feed.merge({
      catalog: catalog(
        id,
        tenants.map(({ tenantId }) => tenantId),
      ),
      tenants,
    });
  };
  const respond = async (request, response) => {
    const body = await json(request);
    self.requests.push(body);
    if (self.reply !== null) response.end(self.reply);
    else if (body.tickets !== undefined)
      response.end(
        JSON.stringify(await self.feed.watch(body, new Set(body.tickets.map(each => each.tenantId)))),
      );
    else if (request.headers.authorization === 'Bearer right')
      response.end(JSON.stringify(await self.feed.watch(body)));
    else response.writeHead(401).end(JSON.stringify({ error: new ObError('OBS_API_UNAUTHORIZED') }));
  };
  const server = createServer((request, response) => void respond(request, response));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const self = {
    url: `http://127.0.0.1:${server.address().port}`,
    feed: null,
    reply: null,
    requests: [],
    restart,
  };
  restart(id, tenants);
  return self;
}

async function watch(urls: string[][], { token = 'right', ignoreLocalConfig = true, longMs = 2_000 } = {}) {
  const logger = { ...silentLogger, warn: ({ code }) => warnings.push(code) };
  const sites = urls.map(each => ({ urls: each, token }));
  // Its waits are long, so that a slow machine changes no result.
  const clock = {
    ...nodeClock,
    after: (ms, callback) => nodeClock.after(ms >= longMs ? 60_000 : ms, callback),
  };
  const watcher = new RouteWatcher({ sites, cacheFile, ignoreLocalConfig, clock, logger });
  onTestFinished(() => watcher.stop());
  await watcher.start();
  return watcher;
}

const epochs = (watcher: RouteWatcher) => watcher.table().tenants.map(({ site, epoch }) => `${site}${epoch}`);

test('a change arrives from any config server, and a stale one cannot undo it', async () => {
  const [fresh, stale] = [await configServer('a'), await configServer('a')];
  const watcher = await watch([[stale.url, fresh.url]]);
  fresh.feed.merge({ tenants: [route('a', { epoch: 3 })] });
  await expect.poll(() => epochs(watcher)).toEqual(['a3']);
  stale.feed.merge({ catalog: catalog('a', [1002], 2), tenants: [route('a', { epoch: 2, term: 9 })] });
  await expect.poll(() => watcher.table().sites[0].revision).toEqual([1, 2]);
  expect(epochs(watcher)).toEqual(['a3']);
});

const signedSite = (url: string, term: number, secret = 'a') =>
  site('a', {
    revision: [term, 1],
    configServers: [url],
    signed: signUrls(Buffer.from(secret), [term, 1], [url]),
  });

test.each(['configured', 'linked'])('a site that has moved is found through a %s one', async kind => {
  const [old, moved, b] = [await configServer('a'), await configServer('a'), await configServer('b')];
  const toB = link(1002, route('b'), { site: site('b', { configServers: [b.url] }) });
  old.feed.merge({ catalog: { site: signedSite(old.url, 2), tenantIds: [1002] }, links: [toB] });
  const watcher = await watch(kind === 'linked' ? [[old.url]] : [[old.url], [b.url]]);
  const record = signedSite(moved.url, 3);
  moved.feed.merge({ catalog: { site: record, tenantIds: [1002] }, tenants: [route('a', { epoch: 7 })] });
  b.feed.merge({ links: [link(1002, route('a'), { site: record })] });
  await expect.poll(() => epochs(watcher)).toContain('a7');
});

test('no link stands in for a site of another pair that has not responded', async () => {
  const [a, b] = [await configServer('a'), await configServer('b')];
  b.reply = 'down';
  a.feed.merge({ links: [link(1002, route('b')), link(1002, route('c'))] });
  const sites = [
    { id: 'a', urls: [a.url], token: 'right' },
    { id: 'b', urls: [b.url], token: 'right', pair: 'second' },
  ];
  const options = { sites, cacheFile: null, ignoreLocalConfig: true };
  const watcher = new RouteWatcher({ ...options, clock: nodeClock, logger: silentLogger });
  onTestFinished(() => watcher.stop());
  await watcher.start();
  await expect.poll(() => epochs(watcher)).toEqual(['a1', 'c1']);
});

test('a site awaits tenants until the last page of its first routes has arrived', async () => {
  const tenants = Array.from({ length: 2_000 }, (_, n) => route('a', { tenantId: 1002 + n, name: `t${n}` }));
  const { url } = await configServer('a', tenants);
  const options = { sites: [{ urls: [url], token: 'right' }], cacheFile: null, ignoreLocalConfig: true };
  const watcher = new RouteWatcher({ ...options, clock: nodeClock, logger: silentLogger });
  onTestFinished(() => watcher.stop());
  const seen = new Set<string>();
  watcher.onChange(table => {
    const part = table.tenants.length === tenants.length ? 'all' : 'some';
    if (table.sites.length > 0) seen.add(`${part} ${awaitsRoutes(table) ? 'awaits' : 'complete'}`);
  });
  await watcher.start();
  await expect.poll(() => [...seen]).toEqual(['some awaits', 'all complete']);
});

test('only the site itself can name its new config servers', () => {
  const [known, moved] = [signedSite('http://old', 2), signedSite('http://new', 3)];
  const urls = ['http://other'];
  expect(movedSite(known, { ...moved, configServers: urls })?.configServers).toEqual(['http://new']);
  const refused = [
    signedSite('http://new', 3, 'another key'),
    signedSite('http://new', 1),
    { ...signedSite('http://new', 1), revision: [3, 1] },
    { ...moved, signed: { ...moved.signed, urls } },
    { ...moved, signed: undefined },
  ];
  expect(refused.filter(heard => movedSite(known, heard) !== null)).toEqual([]);
});

test('a watcher with a pin uses only peer ports, also of linked and moved sites, and one without uses none', () => {
  const [own, linked] = ['a', 'b'].map(digit => digit.repeat(32));
  const at = (peerAddress, revision) => ({
    ...signedSite('http://127.0.0.1:2886', revision),
    pin: linked,
    servers: [{ id: 's', sqlAddress: '127.0.0.1:2881', peerAddress }],
  });
  const url = `https://${own}@old:2882`;
  const known = seenFrom(url, at('old:2882', 2));
  expect(known).toMatchObject({ pin: own, configServers: [url], servers: [{ sqlAddress: 'old:2882' }] });
  expect(seenFrom(url, at(undefined, 2))).toMatchObject({
    configServers: [],
    servers: [{ sqlAddress: null }],
  });
  expect(seenFrom(url, at('b:2882', 2), true).configServers).toEqual([`https://${linked}@b:2882`]);
  expect(seenFrom(url, movedSite(known, at('new:2882', 3))).configServers).toContain(
    `https://${own}@new:2882`,
  );
  expect(seenFrom('http://127.0.0.1:2886', at('old:2882', 2), true).pin).toBeUndefined();
});

test('a large table is complete at startup, and the cache has all of it', async () => {
  const tenants = Array.from({ length: 3_000 }, (_, n) => route('a', { tenantId: n, name: `t${n}` }));
  const server = await configServer('a', tenants);
  const first = await watch([[server.url]]);
  expect(first.table().tenants).toEqual(tenants);
  await first.stop();
  expect(statSync(cacheFile).mode & 0o777).toBe(0o600);
  server.reply = '<html>';
  expect((await watch([[server.url]])).table()).toEqual(first.table());
  expect(warnings).toEqual(['OBS_API_UNREACHABLE']);
});

test('changes of a large table wait for one rebuild, however many they are', async () => {
  const tenants = Array.from({ length: 1_000 }, (_, n) => route('a', { tenantId: n, name: `t${n}` }));
  const server = await configServer('a', tenants);
  const watcher = await watch([[server.url]], { longMs: 1 });
  const tables = [];
  watcher.onChange(table => tables.push(table));
  for (const tenant of tenants.slice(0, 5)) {
    server.feed.merge({ tenants: [{ ...tenant, term: 2 }] });
    const { version } = server.feed.routes;
    await expect.poll(() => server.requests.at(-1).cursor?.endsWith(`/${version}`)).toBe(true);
  }
  await watcher.stop();
  expect(tables.map(table => table.tenants.filter(({ term }) => term === 2).length)).toEqual([5]);
});

test('a new link is followed without reading the routes of all other links again', async () => {
  const ids = Array.from({ length: 66 }, (_, n) => n);
  const routes = (id: string) => ids.map(n => route(id, { tenantId: n, name: `t${n}`, identity: `i${n}` }));
  const [a, b] = [await configServer('a', routes('a')), await configServer('b', routes('b'))];
  const links = routes('b').map(to => link(to.tenantId, to, { site: site('b', { configServers: [b.url] }) }));
  a.feed.merge({ links: links.slice(0, -1) });
  const watcher = await watch([[a.url]]);
  const fullReads = () =>
    b.requests.filter(({ cursor }) => cursor === null).map(({ tickets }) => tickets.length);
  await expect.poll(() => fullReads().toSorted((one, other) => one - other)).toEqual([1, 64]);
  a.feed.merge({ links: links.slice(-1) });
  b.feed.merge({ tenants: [0, 65].map(n => ({ ...routes('b')[n], epoch: 2 })) });
  await expect.poll(() => epochs(watcher).filter(each => each === 'b2')).toHaveLength(2);
  expect(fullReads().slice(2)).toEqual([2]);
});

test('the tickets of more tenants than one request may name are split', async () => {
  const routes = (id: string) => Array.from({ length: 10_240 }, (_, tenantId) => route(id, { tenantId }));
  const [a, b] = [await configServer('a', routes('a')), await configServer('b')];
  const linked = site('b', { configServers: [b.url] });
  a.feed.merge({ links: routes('b').map(to => link(to.tenantId, to, { site: linked })) });
  await watch([[a.url]]);
  await expect.poll(() => b.requests.some(({ tickets }) => tickets.at(-1).tenantId === 10_239)).toBe(true);
  expect(b.requests.every(body => watchRequestSchema.safeParse(body).success)).toBe(true);
});

test('ignoreLocalConfig decides whether the cache counts for a site that responds', async () => {
  const [a, b] = [await configServer('a', [route('a', { epoch: 5 })]), await configServer('b')];
  await (await watch([[a.url], [b.url]])).stop();
  a.restart('a', [route('a')]);
  b.reply = '{}';
  const cached = await watch([[a.url], [b.url]], { ignoreLocalConfig: false });
  expect(epochs(cached)).toEqual(['a5', 'b1']);
  await cached.stop();
  expect(epochs(await watch([[a.url], [b.url]]))).toEqual(['a1', 'b1']);
});

test.each([
  ['truncated', text => text.slice(0, 100)],
  ['changed', text => text.replace('2881', '2882')],
  ['of another format', text => text.replace('"format":1', '"format":2')],
])('a cache that is %s is ignored and replaced', async (_, damage) => {
  const server = await configServer('a');
  await (await watch([[server.url]])).stop();
  const text = readFileSync(cacheFile, 'utf8');
  writeFileSync(cacheFile, damage(text));
  await (await watch([[server.url]], { ignoreLocalConfig: false })).stop();
  expect(warnings).toEqual(['OBS_ROUTES_CACHE_UNREADABLE']);
  expect(readFileSync(cacheFile, 'utf8')).toBe(text);
});

test('a cache that cannot be written does not stop the routes', async () => {
  writeFileSync(cacheFile, '');
  cacheFile = join(cacheFile, 'below');
  const watcher = await watch([[(await configServer('a')).url]]);
  await watcher.stop();
  expect(epochs(watcher)).toEqual(['a1']);
  expect(warnings).toContain('OBS_ROUTES_CACHE_UNWRITABLE');
});

test('a wrong token and an oversized response are reported, and give no routes', async () => {
  const [a, b] = [await configServer('a'), await configServer('b')];
  b.reply = ' '.repeat(5_000_000);
  expect(epochs(await watch([[a.url], [b.url]], { token: 'wrong' }))).toEqual([]);
  expect(warnings.sort()).toEqual(['OBS_API_ANSWER_TOO_LONG', 'OBS_API_UNAUTHORIZED']);
});

test('a site that is reinstalled at the same address replaces the old one', async () => {
  const server = await configServer('a', [route('a', { epoch: 5 })]);
  const watcher = await watch([[server.url]]);
  server.restart('b', [route('b')]);
  await expect.poll(() => epochs(watcher)).toEqual(['b1']);
});

test("one tenant's link redirects neither a configured site nor another tenant", () => {
  const forged = { revision: [9, 9], servers: [{ ...site('b').servers[0], sqlAddress: '127.0.0.1:1' }] };
  const links = [
    link(1002, route('b', { identity: 'forger' }), { site: site('b', forged) }),
    link(1003, route('b')),
  ];
  const a = { catalog: catalog('a', [1002, 1003]), tenants: [], links };
  const addresses = ({ sites, tenants }) =>
    tenants.map(each => `${each.identity} ${sites.find(({ id }) => id === each.site).servers[0].sqlAddress}`);
  expect(addresses(routeTableOf([a]))).toEqual(['forger 127.0.0.1:1', 'first 127.0.0.1:2881']);
  const b = { catalog: catalog('b', [1002]), tenants: [route('b')], links: [] };
  expect(addresses(routeTableOf([a, b]))).toEqual(['first 127.0.0.1:2881']);
});

test("a remote site's wildcard and loopback addresses do not mean this machine", () => {
  const servers = [{ ...site('a').servers[0], sqlAddress: '0.0.0.0:2881' }];
  const configServers = ['http://127.0.0.1:2886', 'http://[::]:2886', 'http://a2.example.com:2886'];
  expect(seenFrom('https://a1.example.com:2886', site('a', { servers, configServers }))).toMatchObject({
    configServers: ['https://a2.example.com:2886'],
    servers: [{ sqlAddress: 'a1.example.com:2881' }],
  });
});

test("a part of a site's first routes is not cached", async () => {
  const tenants = Array.from({ length: 2_000 }, (_, n) => route('a', { tenantId: 1002 + n, name: `t${n}` }));
  const [a, b] = [await configServer('a', tenants), await configServer('b')];
  const page = a.feed.watch.bind(a.feed);
  a.feed.watch = body => (body.cursor === null ? page(body) : new Promise(() => {}));
  const first = await watch([[a.url], [b.url]], { longMs: 60_000 });
  await expect.poll(() => first.table().sites.length).toBe(2);
  await first.stop();
  a.reply = 'down';
  expect(epochs(await watch([[a.url], [b.url]]))).toEqual(['b1']);
});

test("a proxy gets no pair with one of its sites' names, also while that site is down", async () => {
  const server = await configServer('a');
  const path = `${cacheFile}.yaml`;
  const entry = { id: 'a', urls: [server.url], token: 'right', key: '0'.repeat(64) };
  writeFileSync(path, JSON.stringify({ sites: [entry] }), { mode: 0o600 });
  const { clusterName } = site('a');
  const add = (id: string, name: string) => mustHaveNewNames(path, [{ ...entry, id }], [name]);
  await expect(add('b', clusterName)).rejects.toThrow(`another site named ${clusterName}`);
  await expect(add('b', 'other')).resolves.toBeUndefined();
  await expect(add('a', clusterName)).resolves.toBeUndefined();
  await (await watch([[server.url]])).stop();
  server.reply = 'down';
  await expect(add('b', clusterName)).rejects.toThrow(`another site named ${clusterName}`);
  // The site has been renamed, and the cache still has its old name.
  server.reply = null;
  server.feed.merge({
    catalog: { tenantIds: [], site: site('a', { clusterName: 'renamed', revision: [2, 1] }) },
  });
  await expect(add('b', 'renamed')).rejects.toThrow('another site named renamed');
  await expect(add('b', clusterName)).resolves.toBeUndefined();
});
