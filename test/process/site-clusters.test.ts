/**
 * A cluster of three paired with another site, in both directions. The tests share the sites and run in
 * order.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { LocalCluster } from '../../src/lab/local-cluster.ts';
import { mustSucceed, sitePassword, untilFollowing } from '../../src/lab/paired-sites.ts';
import { obstandby } from '../support/command.ts';
import { until } from '../support/wait.ts';
import { settled } from '../support/settled.ts';

const directory = mkdtempSync(join(tmpdir(), 'obstandby-site-clusters-'));
let cluster, other;

const create = (site, name) =>
  site.call('tenant-create', { name, rootPassword: sitePassword, ifNotExists: true });
const untilRoles = (site, expected) =>
  until(
    `${expected} at ${site.name}`,
    async () => (await site.call('tenant-list', {})).filter(info => info.roleEpoch > 0 && !info.settling),
    all =>
      all.map(info => `${info.role} ${info.switchoverStatus}`).join() ===
      expected.map(role => `${role} NORMAL`).join(),
  );

beforeAll(async () => {
  cluster = await LocalCluster.make('rome', directory);
  other = await LocalCluster.make('oslo', directory, { servers: 1 });
  await Promise.all([cluster.start(), other.start()]);
  await create(cluster, 'shop-1');
});

afterAll(async () => {
  await Promise.all([cluster, other].flatMap(site => site.servers.map(server => server.kill())));
  rmSync(directory, { recursive: true, force: true });
});

test('the pairing outlasts the server that led the root service', async () => {
  const root = await cluster.leaderOf('sys');
  const follow = await obstandby(other.servers[0], 'standby', 'follow', '--from-config', root.configFile);
  expect(follow).toMatchObject({ exitCode: 0 });
  await untilFollowing(other.servers[0], 1);
  await root.kill();
  await until('a new tenant', () => create(cluster, 'shop-2'));
  await untilFollowing(other.servers[0], 2);
  await cluster.start();
  await settled(cluster, other);
});

test('a scheduled drill runs for every standby', async () => {
  const [server] = other.servers;
  expect(await obstandby(server, 'jobs', 'schedule', 'drill', '--every', '2s')).toMatchObject({
    exitCode: 0,
  });
  await until(
    'two drills that passed',
    () => other.call('job-history', {}),
    runs =>
      new Set(runs.filter(run => run.kind === 'drill' && run.state === 'succeeded').map(run => run.tenant))
        .size === 2,
  );
  expect(await obstandby(server, 'jobs', 'pause', 'drill')).toMatchObject({ exitCode: 0 });
});

test('rollback --all undoes a switchover that a crash interrupted', async () => {
  await Promise.all(other.servers.map(server => server.stop()));
  for (const server of other.servers) server.setEnvironment('OBSTANDBY_KILL_AT', 'role:O3');
  await other.start();
  await untilFollowing(other.servers[0], 2);
  await obstandby(other.servers[0], 'switchover', '--all', '--parallel', '1');
  await Promise.all(other.servers.map(server => server.kill()));
  for (const server of other.servers) server.setEnvironment('OBSTANDBY_KILL_AT', null);
  for (const server of other.servers) server.setEnvironment('OBSTANDBY_ROLE_RECOVER_MS', '0');
  await other.start();
  // The tenant that was written last goes first.
  await until(
    'the sealed primary',
    () => cluster.call('tenant-show', { name: 'shop-2' }),
    info => info.role === 'STANDBY',
  );

  const { body } = await until(
    'rollback --all',
    () => obstandby(other.servers[0], 'rollback', '--all'),
    each => each.exitCode === 0,
  );
  expect(body.tenants).toMatchObject([{ detail: 'cancelled before it started' }, { detail: 'rolled back' }]);
  expect((await other.call('site-status', {})).interrupted).toBeNull();
  await Promise.all([untilRoles(cluster, ['PRIMARY', 'PRIMARY']), untilFollowing(other.servers[0], 2)]);
});

test('after a switchover the cluster follows new tenants, and fails all of them over', async () => {
  mustSucceed(await other.call('site-role-change', { kind: 'switchover' }));
  await create(other, 'shop-3');
  await untilFollowing(cluster.servers[0], 3);
  await Promise.all(other.servers.map(server => server.kill()));
  await until(
    'failover --all',
    () => obstandby(cluster.servers[1], 'failover', '--all', '--primary-down'),
    each => each.exitCode === 0,
  );
  await untilRoles(cluster, ['PRIMARY', 'PRIMARY', 'PRIMARY']);
});
