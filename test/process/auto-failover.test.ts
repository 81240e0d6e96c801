/**
 * Automatic failover between a cluster of three and a single server, through an operator's work. The tests
 * share the sites and run in order.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { LocalCluster } from '../../src/lab/local-cluster.ts';
import { LocalObserver } from '../../src/lab/local-observer.ts';
import { mustSucceed, pairSites, untilFollowing } from '../../src/lab/paired-sites.ts';
import { decisionsAt, stateOf, untilReady } from './auto-failover/pair.ts';
import { Writers } from './auto-failover/writers.ts';
import { deadlineMs, until } from '../support/wait.ts';
import { settled } from '../support/settled.ts';

const directory = mkdtempSync(join(tmpdir(), 'obstandby-auto-failover-'));
const observers = ['first', 'second'].map(name => new LocalObserver(name, directory));
const [synchronous, bounded, plain] = ['shop-000', 'shop-001', 'shop-002'];
const modes = {
  [synchronous]: { mode: 'maximum-availability' },
  [bounded]: { mode: 'bounded-rpo', maxLagMs: 5_000 },
};
const writers = new Writers(synchronous);
let rome, oslo;

const sqlOf = async (site, tenant = synchronous) => (await site.leaderOf(tenant)).addresses.sqlAddress;
const writesAt = async site =>
  until(`writes at ${site.name}`, async () => writers.writesAt(await sqlOf(site), deadlineMs));
const enable = (site, { address, secret }, settings = {}) =>
  site.call('auto-failover-enable', {
    observer: address,
    secret,
    others: 'leave',
    thresholdMs: 15_000,
    ...settings,
  });
const rolesAt = async site => (await site.call('tenant-list', {})).map(({ role }) => role);
const eventAt = (site, name) =>
  until(
    name,
    () => site.call('event-list', { module: 'ROLE', limit: 1000 }),
    all => all.some(({ event }) => event === name),
  );

beforeAll(async () => {
  rome = await LocalCluster.make('rome', directory);
  oslo = await LocalCluster.make('oslo', directory, { servers: 1 });
  await Promise.all([rome, oslo, observers[0]].map(each => each.start()));
  await pairSites(rome.servers[0], oslo.servers[0], 3);
  for (const [name, order] of Object.entries(modes))
    await until(`the protection of ${name}`, () => rome.call('tenant-protection', { name, ...order }));
  await until('the table', async () => writers.prepare(await sqlOf(rome)));
  writers.start([...rome.servers, ...oslo.servers].map(({ addresses }) => addresses.sqlAddress));
});

afterAll(async () => {
  await Promise.all([rome, oslo, ...observers].map(each => each.kill()));
  await writers.stop();
  rmSync(directory, { recursive: true, force: true });
});

test('a plan checks everything and changes nothing', async () => {
  await expect(enable(oslo, { address: observers[0].address, secret: 'wrong' })).rejects.toMatchObject({
    code: 'OBS_FAILOVER_OBSERVER_REFUSED',
  });
  const { takeovers } = await enable(oslo, observers[0], { others: 'block', planOnly: true });
  expect(takeovers).toMatchObject([
    {
      from: 'rome',
      synchronous: 1,
      bounded: 1,
      staying: [{ tenants: [plain] }],
      obstacles: [{ problem: expect.stringContaining('block') }],
    },
  ]);
  expect([await stateOf(rome), await stateOf(oslo)]).toEqual([undefined, undefined]);
});

test('observe-only mode records a failover and makes none', async () => {
  await enable(oslo, observers[0], { observeOnly: true, thresholdMs: 2_000, intervalMs: 0 });
  for (const server of rome.servers) server.pause();
  await eventAt(oslo, 'AUTO_FAILOVER_WOULD_FAIL_OVER').finally(() => {
    for (const server of rome.servers) server.resume();
  });
  await eventAt(oslo, 'AUTO_FAILOVER_READMITTED');
  await writesAt(rome);
  expect(await rolesAt(oslo)).toEqual(['STANDBY', 'STANDBY', 'STANDBY']);
});

test('the servers restart one at a time while the observer is down, and another observer replaces it', async () => {
  await enable(rome, observers[0]);
  await untilReady(rome, 2);
  await expect(oslo.call('standby-unfollow', { site: 'rome' })).rejects.toMatchObject({
    code: 'OBS_FAILOVER_REFUSED',
  });
  await observers[0].kill();
  const root = await rome.leaderOf('sys');
  await root.kill();
  await writesAt(rome);
  await observers[1].start();
  await until(
    'a refusal',
    () => enable(oslo, observers[1]).catch(error => error),
    ({ message }) => /of rome does not respond/.test(message),
  );
  await root.start();
  await until('the new observer', () => enable(oslo, observers[1], { reinstates: true }));
  await untilReady(rome, 2);
  const next = await rome.leaderOf('sys');
  await next.stop();
  await next.start();
  await settled(rome);
  await writesAt(rome);
  expect(await decisionsAt(oslo)).toEqual([]);
});

test('after a switchover it protects the other site, and leaves the asynchronous tenant', async () => {
  await untilFollowing(oslo.servers[0], 3);
  mustSucceed(await oslo.call('site-role-change', { kind: 'switchover' }));
  await until('a threshold of 5 s', () =>
    enable(rome, observers[1], { thresholdMs: 5_000, reinstates: true }),
  );
  expect((await untilReady(oslo, 2)).takeovers).toMatchObject([{ from: 'oslo', to: 'rome' }]);
  await oslo.kill();
  await writesAt(rome);
  await until(
    'two primaries',
    () => rolesAt(rome),
    roles => roles.join() === 'PRIMARY,PRIMARY,STANDBY',
  );
  await writers.assertNothingLost(await sqlOf(rome));
  await until(
    'the history',
    () => rome.call('role-history', { name: synchronous }),
    ([last]) => last.automatic,
  );
  await until(
    'the evidence',
    () => decisionsAt(rome),
    ([{ detail }]) => detail.synchronous + detail.bounded === 2 && detail.staying === 1,
  );
});

test('the replaced site returns as a standby, and serves the tenant that stayed', async () => {
  await oslo.start();
  await untilFollowing(oslo.servers[0], 2);
  const stayed = new Writers(plain);
  await until('a write', async () =>
    stayed.query(await sqlOf(oslo), 'CREATE TABLE IF NOT EXISTS back (n INTEGER)'),
  );
  for (const [name, { mode }] of Object.entries(modes))
    await until(
      `the mode of ${name}`,
      () => rome.call('tenant-show', { name }),
      ({ protection }) => protection.level === mode,
    );
  await until(
    'a possible failover, although the last one is recent',
    () => stateOf(rome),
    ({ takeovers }) => takeovers.some(({ from, obstacles }) => from === 'rome' && obstacles.length === 0),
  );
});

test('a site that has lost both other parties stops, until it is disabled by force', async () => {
  await Promise.all([oslo.kill(), observers[1].kill()]);
  await until(
    'the end of the lease',
    () => stateOf(rome),
    ({ holdsLease }) => !holdsLease,
  );
  await expect(new Writers(bounded).prepare(await sqlOf(rome, bounded))).rejects.toMatchObject({
    errno: 4012,
    message: expect.stringContaining('lost its lease'),
  });
  await until(
    'a status that shows the stop',
    () => rome.call('tenant-show', { name: bounded }),
    ({ lacksLease, writesRefused }) => lacksLease && writesRefused !== null,
  );
  await until(
    'metrics that show the stop',
    async () => (await rome.leaderOf('sys')).api.metrics(),
    text => text.includes('\nobstandby_site_lease_held 0') && text.includes('{state="no-lease"} 1'),
  );
  await expect(rome.call('failover', { name: plain })).rejects.toMatchObject({
    code: 'OBS_FAILOVER_NO_LEASE',
  });
  await expect(rome.call('auto-failover-disable', { planOnly: true })).rejects.toMatchObject({
    code: 'OBS_FAILOVER_NO_CONSENT',
  });
  expect(await rome.call('auto-failover-disable', { force: true })).toMatchObject({
    wasEnabled: true,
    isPeerDone: false,
  });
  await writers.writesAt(await sqlOf(rome), deadlineMs);
  await writers.assertNothingLost(await sqlOf(rome));
  await oslo.start();
  await until(
    'the other site ends it too',
    () => stateOf(oslo),
    state => state === undefined,
  );
});

test('a primary restarts on its lease without the other site, and a manual failover revokes that lease', async () => {
  const stayed = new Writers(plain);
  const writeAt = site =>
    until(`a write at ${site.name}`, async () =>
      stayed.query(await sqlOf(site, plain), 'INSERT INTO back VALUES (1)'),
    );
  await observers[1].start();
  await until('the enrolment', () => enable(oslo, observers[1], { thresholdMs: 8_000 }));
  await Promise.all([rome.kill(), oslo.kill()]);
  await oslo.start();
  await writeAt(oslo);
  await rome.start();
  await until(
    'the lease',
    () => stateOf(rome),
    ({ holdsLease }) => holdsLease,
  );
  // The tenant is asynchronous, and its primary has run only for seconds since it got this table.
  await until('the table at the standby', async () =>
    stayed.query(await sqlOf(rome, plain), 'SELECT count(*) FROM back'),
  );
  await oslo.kill();
  await until('the failover', () => rome.call('failover', { name: plain }));
  expect(await stateOf(rome)).toMatchObject({ replaced: 'other' });
  await eventAt(rome, 'AUTO_FAILOVER_LEASE_REVOKED');
  await writeAt(rome);
});
