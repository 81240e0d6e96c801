/**
 * Where the client library sends a call. Each server has its own data here, so a result shows which one
 * answered.
 */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { addressText } from '../../../../src/base/address.ts';
import { configServer, directClient, loseNext, relayTo, testClient } from '../../../support/client-rig.ts';
import { startTestProxy, tableOf } from '../../../support/test-proxy.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../../support/whole-front-end.ts';

const proxyKey = 'the key';
let a: WholeFrontEnd;
let b: WholeFrontEnd;
/** This SCN is ahead of the clock, so that no replica lags unless a test makes it lag. */
const scn = (Date.now() + 3_600_000) * 1_000;

beforeAll(async () => {
  [a, b] = await Promise.all([startWholeFrontEnd({ proxyKey }), startWholeFrontEnd({ proxyKey })]);
  for (const [name, server] of Object.entries({ a, b })) {
    const session = server.site.engine.openSession();
    for (const sql of [`CREATE TABLE server AS SELECT '${name}' AS name`, 'CREATE TABLE log (entry TEXT)'])
      await session.execute({ sql, parameters: [], rowsMax: 0 });
    await session.close();
  }
});
afterAll(() => Promise.all([a.stop(), b.stop()]));

function lead(leader: WholeFrontEnd, term: number): void {
  for (const { report } of [a, b])
    Object.assign(report, { leads: false, writable: false, scn, leader: null });
  Object.assign(leader.report, { leads: true, writable: true, term });
}
beforeEach(() => lead(a, 1));

const who = async (client, options = {}) =>
  (await client.query('SELECT name FROM server', [], options))[0].name;
const weak = { consistency: 'weak' };
const write = (client, entry = 'x') => client.execute('INSERT INTO log VALUES (?)', [entry]);

async function twoServers() {
  const relays = [await relayTo(a.port), await relayTo(b.port)];
  return { relays, ...(await configServer(relays)) };
}

function temporaryFile(): string {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-client-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return join(directory, 'routes.json');
}

describe("defects of OBKV's client", () => {
  test('with every config server down, a new client starts from the cache and finds a new leader', async () => {
    const [{ sites, stop }, cacheFile] = [await twoServers(), temporaryFile()];
    const running = await testClient({ sites, cacheFile });
    await expect.poll(() => existsSync(cacheFile)).toBe(true);
    stop();
    lead(b, 2);
    expect(await who(await testClient({ sites, cacheFile }))).toBe('b');
    await expect.poll(() => who(running)).toBe('b');
  });

  test('a call that finds no usable replica is retried until its deadline, not failed at once', async () => {
    const { sites, relays } = await twoServers();
    const client = await testClient({ sites });
    Object.assign(a.report, { leads: false, writable: false });
    const brief = () => who(client, { timeoutMs: 100 }).catch(({ message }) => message);
    await expect.poll(brief).toMatch(/within 100 ms: no server is available/);
    const waiting = Promise.all([who(client), write(client)]);
    relays[0].cut();
    lead(b, 2);
    expect(await waiting).toMatchObject(['b', { affectedRows: 1 }]);
  });

  test('clients do not share their suspicions', async () => {
    const { sites } = await twoServers();
    const client = await testClient({ sites });
    const other = await testClient({ sites, password: 'wrong' }).catch(error => error);
    expect(other).toMatchObject({ code: 'OBS_CLIENT_SQL', details: { errno: 1045 } });
    const otherCluster = await directClient(b.port, { timeoutMs: 200 }).catch(error => error);
    expect(otherCluster.code).toMatch(/^OBS_CLIENT_(DEADLINE|NO_ROUTE)$/);
    expect([await who(client), await who(client, weak)]).toEqual(['a', 'b']);
  });

  test('a dead leader is noticed without traffic', async () => {
    const { sites, relays } = await twoServers();
    await testClient({ sites });
    const before = relays[0].accepted;
    relays[0].cut();
    await expect.poll(() => relays[0].accepted).toBeGreaterThan(before);
  });

  test('a write at a hung leader moves on as soon as another server leads', async () => {
    const { sites, relays } = await twoServers();
    const client = await testClient({ sites, probeTimeoutMs: 1_000 });
    const trap = loseNext(relays[0], 'request', 'stuck', () => {
      relays[0].alter = () => Buffer.alloc(0);
      lead(b, 2);
    });
    await write(client, 'stuck');
    expect(trap.isLost).toBe(true);
    expect(await client.query("SELECT name FROM log, server WHERE entry = 'stuck'")).toEqual([{ name: 'b' }]);
  });
});

describe('direct mode', () => {
  test('follows a pushed route, and a leader that only a replica names', async () => {
    const relays = [await relayTo(a.port), await relayTo(b.port)];
    const { sites, publish } = await configServer([relays[0]]);
    const client = await testClient({ sites });
    lead(b, 2);
    a.report.leader = addressText(relays[1].address);
    await expect.poll(() => who(client)).toBe('b');
    lead(a, 3);
    const moved = await relayTo(a.port);
    publish([moved]);
    await expect.poll(async () => [await who(client), moved.accepted > 1]).toEqual(['a', true]);
  });

  test('a damaged cache is reported and ignored, and a stale one is overruled', async () => {
    const [{ sites, publish, relays }, cacheFile] = [await twoServers(), temporaryFile()];
    writeFileSync(cacheFile, '{"format":1,');
    const warnings = [];
    const first = await testClient({ sites, cacheFile, onWarning: (_, { code }) => warnings.push(code) });
    await first.close();
    expect(warnings).toContain('OBS_ROUTES_CACHE_UNREADABLE');
    publish([await relayTo(a.port)]);
    await Promise.all(relays.map(relay => relay.close()));
    expect(await who(await testClient({ sites, cacheFile }))).toBe('a');
  });

  test('a route to another tenant of the same name is not used', async () => {
    const { sites } = await configServer([await relayTo(a.port)], 'dropped');
    await expect(testClient({ sites, timeoutMs: 300 })).rejects.toThrow(/no server is available|no route/);
  });

  test('a wrong token, tenant or option is named', async () => {
    const { sites } = await twoServers();
    await expect(testClient({ sites: [{ ...sites[0], token: 'wrong' }] })).rejects.toMatchObject({
      code: 'OBS_CLIENT_NO_ROUTE',
      cause: { code: 'OBS_API_UNAUTHORIZED' },
    });
    await expect(testClient({ sites, tenant: 'acne' })).rejects.toThrow('no site has it');
    await expect(testClient({})).rejects.toThrow('give sites or proxies');
    await expect(testClient({ proxies: ['nowhere'] })).rejects.toThrow('proxies.0: expected host:port');
  });
});

async function proxies(count: number) {
  const addresses = [a, b].map(({ port }) => `127.0.0.1:${port}`);
  const table = tableOf({ cluster: 'a', addresses, tenants: { acme: 'acme' } });
  const relays = [];
  for (let n = 0; n < count; n++) {
    const proxy = await startTestProxy(table, { a: proxyKey });
    onTestFinished(() => proxy.stop());
    relays.push(await relayTo(proxy.port));
  }
  return { relays, proxies: relays.map(({ address }) => addressText(address)) };
}

test('proxy mode balances, and resolves a write through another proxy when one dies', async () => {
  const { relays, ...options } = await proxies(2);
  const client = await testClient(options);
  // One connection is the probe's.
  await expect
    .poll(async () => (await who(client)) && relays.every(({ accepted }) => accepted > 1))
    .toBe(true);
  const trap = loseNext(relays[0], 'response', 'proxied', () => void relays[0].close());
  let count = 0;
  for (; !trap.isLost; count++) await write(client, 'proxied');
  await client.transaction(open => write(open, 'proxied'));
  expect(await client.query("SELECT count(*) AS n FROM log WHERE entry = 'proxied'")).toEqual([
    { n: count + 1 },
  ]);
});

test.each(['direct', 'proxy'])(
  'in %s mode, a weak read keeps its lag bound and sees own writes',
  async mode => {
    const options =
      mode === 'direct' ? { sites: (await twoServers()).sites } : { proxies: (await proxies(1)).proxies };
    const client = await testClient(options);
    await expect.poll(() => who(client, weak)).toBe('b');
    a.report.scn = scn + 1;
    await write(client);
    expect(await who(client, weak)).toBe('a');
    expect(await who(client, { ...weak, readYourWrites: false })).toBe('b');
    b.report.scn = scn + 1;
    expect(await who(client, weak)).toBe('b');

    // The probes show no lag, because the leader's SCN is as old.
    a.report.scn = b.report.scn = (Date.now() - 600_000) * 1_000;
    const stale = { ...weak, readYourWrites: false };
    expect(await who(client, { ...stale, maxLagMs: 60_000 })).toBe('a');
    await expect.poll(() => who(client, { ...stale, maxLagMs: 6_000_000 })).toBe('b');
  },
);
