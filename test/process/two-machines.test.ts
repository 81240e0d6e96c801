/** Two single servers whose shared archive is the observer, as one invitation sets them up, with a proxy. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createConnection } from 'mysql2/promise';
import { afterAll, expect, test } from 'vitest';
import { LocalCluster } from '../../src/lab/local-cluster.ts';
import { LocalProxy } from '../../src/lab/local-proxy.ts';
import { untilFollowing } from '../../src/lab/paired-sites.ts';
import { until } from '../support/wait.ts';
import { decisionsAt, stateOf, untilReady } from './auto-failover/pair.ts';

const directory = mkdtempSync(join(tmpdir(), 'obstandby-two-machines-'));
const sites = await Promise.all(
  ['rome', 'oslo'].map(name => LocalCluster.make(name, directory, { servers: 1 })),
);
const [rome, oslo] = sites.map(({ servers }) => servers[0]);
const proxy = new LocalProxy(directory, { workers: 1 });
const archive = `file://${join(directory, 'archive')}?create=true`;
const invite = () =>
  rome.api.call('invitation-create', { kind: 'site', invitee: 'oslo', autoFailover: true });
let client;
let rows = 0;

async function write() {
  await client.query('INSERT INTO written VALUES (?)', [rows + 1]);
  rows += 1;
}

afterAll(async () => {
  client?.destroy();
  await Promise.all([rome, oslo, proxy].map(each => each.kill()));
  rmSync(directory, { recursive: true, force: true });
});

test('the invitation needs a third party', async () => {
  await Promise.all(sites.map(site => site.start()));
  await expect(invite()).rejects.toThrow('neither an archive nor an observer');
});

test('one invitation protects every tenant, and enrols the sites with their archive', async () => {
  await rome.api.call('archive-default', { dest: archive });
  await rome.api.call('tenant-create', { name: 'shop', rootPassword: 'secret' });
  const { invitation } = await invite();
  await oslo.api.call('standby-follow', { secret: invitation });
  await untilReady(rome.api, 1);
  expect(await stateOf(oslo.api)).toMatchObject({ usesArchive: true, thresholdMs: 3_000, reinstates: true });
  for (const [operation, dest] of [
    ['archive-accept', archive],
    ['archive-default', `file://${join(directory, 'other')}?create=true`],
  ])
    await expect(rome.api.call(operation, { dest })).rejects.toMatchObject({ code: 'OBS_FAILOVER_REFUSED' });
  // Other options of the same place are no move.
  await rome.api.call('archive-default', { dest: archive.replace('?create=true', '') });
});

test('the primary goes on without its standby', async () => {
  await proxy.start(sites);
  const login = { host: '127.0.0.1', port: proxy.sqlPort, user: 'root@shop', password: 'secret' };
  client = await until('a login', () => createConnection(login));
  await client.query('CREATE TABLE written (n INTEGER)');
  await oslo.kill();
  await until(
    'a lease from the archive alone',
    async () => (await write(), stateOf(rome.api)),
    ({ reachesSite }) => !reachesSite,
  );
  await oslo.start();
  await untilReady(rome.api, 1);
  expect(await decisionsAt(oslo.api)).toEqual([]);
});

test('a statement waits at the proxy until the standby has taken over, and the old primary follows', async () => {
  await write();
  await rome.kill();
  await write();
  const [[found]] = await client.query('SELECT count(*) AS count, max(n) AS last FROM written');
  expect(found).toEqual({ count: rows, last: rows });
  expect(await decisionsAt(oslo.api)).toHaveLength(1);
  await rome.start();
  await untilFollowing(rome, 1);
});
