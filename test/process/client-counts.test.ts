/**
 * Increments without a key of their own, through the client library in both modes, while leaders are killed
 * and sites exchange roles. `OBSTANDBY_CLIENT_FAULTS=50,10` sets the numbers of kills and switchovers. The
 * tests share the sites and run in order.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Client, connect } from '../../src/client/library/entry.ts';
import { LocalCluster } from '../../src/lab/local-cluster.ts';
import { LocalProxy } from '../../src/lab/local-proxy.ts';
import { credentials, password, tenant } from '../support/two-sites.ts';
import { until } from '../support/wait.ts';
import { settled } from '../support/settled.ts';

const [kills, switchovers] = (process.env['OBSTANDBY_CLIENT_FAULTS'] ?? '3,2').split(',').map(Number);

let directory: string;
let rome: LocalCluster;
let oslo: LocalCluster;
let proxy: LocalProxy;
let direct: Client;
let proxied: Client;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'obstandby-client-'));
  const settings = { palf: { leaseMs: 1_500, renewMs: 150 } };
  rome = await LocalCluster.make('rome', directory, { settings });
  oslo = await LocalCluster.make('oslo', directory, { settings, servers: 1 });
  proxy = new LocalProxy(directory, { workers: 1 });
  await Promise.all([rome.start(), oslo.start()]);
  await rome.call('tenant-create', { name: tenant, rootPassword: password });
  const source = `SERVICE=${rome.peerAddresses} USER=${credentials.user} PASSWORD=${password}`;
  await oslo.call('standby-create', { name: tenant, source });
  await proxy.start([rome, oslo]);
  const siteOf = async (site: LocalCluster) => ({
    urls: site.servers.map(({ addresses }) => `http://${addresses.httpAddress}`),
    token: (await site.call('token-create', { name: 'client' })).token,
  });
  const common = { tenant, password, timeoutMs: 120_000 };
  direct = await connect({ ...common, sites: [await siteOf(rome), await siteOf(oslo)] });
  proxied = await connect({ ...common, proxies: [`127.0.0.1:${proxy.sqlPort}`] });
});

afterAll(async () => {
  await Promise.all([direct?.close(), proxied?.close()]);
  await Promise.all([proxy.kill(), rome.kill(), oslo.kill()]);
  rmSync(directory, { recursive: true, force: true });
});

async function killLeader(): Promise<void> {
  const leader = await rome.leaderOf(tenant);
  await leader.kill();
  await leader.start();
  await settled(rome);
}

/** An election on a busy machine may interrupt a switchover; the same command resumes it. */
const switchTo = (site: LocalCluster) =>
  until(`${site.name} is primary`, () => site.call('switchover', { name: tenant }));

test(`counters equal their successful calls after ${kills} leader kills and ${switchovers} switchovers`, async () => {
  await direct.execute('CREATE TABLE counter (id INT PRIMARY KEY, n INT NOT NULL)');
  await direct.execute('INSERT INTO counter VALUES (0, 0), (1, 0), (2, 0), (3, 0)');
  await direct.createTable('cells', { f: {} });
  const add = 'UPDATE counter SET n = n + 1 WHERE id = ?';
  const read = async (client: Client, id: number, options = {}) =>
    (await client.query('SELECT n FROM counter WHERE id = ?', [id], options))[0].n;
  const writers = [direct, proxied].flatMap((client, index) => {
    const [table, id] = [client.table('cells'), index * 2];
    return [
      { increment: () => client.execute(add, [id]), read: () => read(client, id, { consistency: 'weak' }) },
      {
        increment: () => client.transaction(open => open.execute(add, [id + 1])),
        read: () => read(client, id + 1),
      },
      {
        increment: () => table.increment(`row${id}`, 'f:n'),
        read: async () => Number((await table.get(`row${id}`)).values['f:n'].readBigInt64BE()),
      },
    ];
  });
  const counts = writers.map(() => 0);
  const problems: unknown[] = [];
  let isRunning = true;
  const loops = writers.map(async ({ increment, read }, index) => {
    while (isRunning) {
      await increment();
      if (++counts[index] % 10 === 0) expect(await read(), `counter ${index}`).toBe(counts[index]);
    }
  });
  const stopped = Promise.all(loops.map(loop => loop.catch(error => problems.push(error))));
  const progress = async (): Promise<void> => {
    const before = [...counts];
    const isDone = () => problems.length > 0 || counts.every((count, index) => count > before[index] + 2);
    await expect.poll(isDone, { timeout: 180_000 }).toBe(true);
    expect(problems).toEqual([]);
  };
  try {
    for (let round = 0; round < kills + switchovers; round++) {
      await progress();
      await (round < kills ? killLeader() : switchTo((round - kills) % 2 === 0 ? oslo : rome));
    }
    await progress();
  } finally {
    isRunning = false;
    await stopped;
  }
  console.log(`increments: ${counts.join(', ')}`);
  expect(problems).toEqual([]);
  expect(await Promise.all(writers.map(writer => writer.read()))).toEqual(counts);
}, 1_800_000);

test('a row delete through the proxy covers a family that another client has added', async () => {
  const table = await proxied.createTable('grown', { a: {} });
  await table.put('k', { 'a:x': 'v' });
  await (await direct.createTable('grown', { b: {} })).put('k', { 'b:x': 'v' });
  await table.delete('k');
  expect(await direct.table('grown').get('k')).toBeUndefined();
});

test('the expire-cells job deletes expired cells at the primary', async () => {
  const table = await direct.createTable('visits', { f: { ttlSeconds: 3_600 } });
  await table.put('old', { 'f:x': 'v' }, { timestamp: 1 });
  await table.put('new', { 'f:x': 'v' });
  const primary = switchovers % 2 === 0 ? rome : oslo;
  await primary.call('job-run', { kind: 'expire-cells', tenant });
  await expect.poll(() => direct.query('SELECT K FROM `visits$f`')).toEqual([{ K: Buffer.from('new') }]);
});
