/**
 * A group between a cluster of three and a single server, through an operator's work. The tests share the
 * sites and run in order.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { LocalCluster } from '../../src/lab/local-cluster.ts';
import { LocalObserver } from '../../src/lab/local-observer.ts';
import { mustSucceed, sitePassword, untilFollowing } from '../../src/lab/paired-sites.ts';
import { obstandby } from '../support/command.ts';
import { protect } from './auto-failover/pair.ts';
import { idle, idsIn, members, orders, payments, query, Shop, unordered } from './groups/shop.ts';
import { until } from '../support/wait.ts';

const directory = mkdtempSync(join(tmpdir(), 'obstandby-groups-'));
const archive = `file://${join(directory, 'archive')}`;
const observer = new LocalObserver('observer', directory);
const shop = new Shop();
let rome, oslo;

const leadersAt = site => async tenant => (await site.leaderOf(tenant)).addresses.sqlAddress;
const groupAt = async (site, name = 'shop') => (await site.call('group-list', { name }))[0];
const change = (site, kind, more = {}) => site.call('group-role-change', { name: 'shop', kind, ...more });
const untilRole = (site, role) =>
  until(
    `${role} at ${site.name}`,
    () => groupAt(site),
    group => group.role === role && group.nextStep === null,
  );

async function sell(site, count = 20) {
  const target = shop.paid.length + count;
  shop.start(leadersAt(site));
  await until('sales', async () => shop.paid.length >= target, Boolean);
}

async function asSys(site, sql) {
  const [server] = site.servers;
  const connection = await createConnection({
    host: '127.0.0.1',
    port: server.sqlPort,
    user: 'root@sys',
    password: server.token,
  });
  return connection.query(sql).finally(() => connection.destroy());
}

beforeAll(async () => {
  mkdirSync(join(directory, 'archive'));
  rome = await LocalCluster.make('rome', directory);
  oslo = await LocalCluster.make('oslo', directory, { servers: 1 });
  await Promise.all([rome.start(), oslo.start()]);
  for (const [index, name] of members.entries())
    await rome.call('tenant-create', { name, rootPassword: sitePassword, primaryZone: `zone${index + 1}` });
  await until('the tables', () => shop.prepare(leadersAt(rome)));
});

afterAll(async () => {
  await Promise.all([rome, oslo, observer].map(each => each.kill()));
  await shop.stop();
  rmSync(directory, { recursive: true, force: true });
});

test('a group that is created before its standbys reaches them', async () => {
  const credential = await rome.call('standby-credential', { site: 'oslo' });
  expect((await obstandby(rome.servers[0], 'group', 'create', 'shop', ...members)).exitCode).toBe(0);
  await oslo.call('standby-follow', credential);
  await untilFollowing(oslo.servers[0], 3);
  expect(await groupAt(oslo)).toMatchObject({ role: 'STANDBY', missing: [] });
  const [rows] = await asSys(oslo, 'SELECT * FROM oceanbase.DBA_OB_TENANT_GROUPS');
  expect(rows.map(row => [row.GROUP_NAME, row.TENANT_NAME]).sort()).toEqual(
    members.map(name => ['shop', name]),
  );
});

test('existing standbys follow a drop and a creation', async () => {
  await expect(oslo.call('group-drop', { name: 'shop' })).rejects.toMatchObject({
    code: 'OBS_GROUP_REFUSED',
  });
  await rome.call('group-drop', { name: 'shop' });
  await until(
    'no group',
    () => oslo.call('group-list', {}),
    groups => groups.length === 0,
  );
  await expect(oslo.call('group-create', { name: 'shop', members })).rejects.toThrow('is a standby here');
  await rome.call('group-create', { name: 'shop', members });
  expect((await groupAt(oslo)).missing).toEqual([]);
});

test('a member cannot change its role or be dropped alone', async () => {
  const { exitCode, body } = await obstandby(oslo.servers[0], 'failover', orders, '--force');
  expect([exitCode, body.error.hint]).toEqual([3, expect.stringContaining('obstandby group failover shop')]);
  await expect(asSys(oslo, `ALTER SYSTEM ACTIVATE STANDBY TENANT = '${orders}'`)).rejects.toThrow(
    'group shop',
  );
  await expect(rome.call('switchover-to-standby', { name: orders })).rejects.toMatchObject({
    code: 'OBS_GROUP_MEMBER',
  });
  const [partial] = await oslo.call('site-role-change', { kind: 'switchover', pattern: `${orders}*` });
  expect(partial.error.code).toBe('OBS_GROUP_MEMBER');
  await expect(rome.call('tenant-drop', { name: idle, force: true })).rejects.toMatchObject({
    code: 'OBS_GROUP_REFUSED',
  });
  await expect(change(oslo, 'failover')).rejects.toMatchObject({ code: 'OBS_ROLE_PRIMARY_ALIVE' });
  expect(await groupAt(oslo)).toMatchObject({ switchoverStatus: 'NORMAL', nextStep: null });
});

test('an idle member does not hold the standby back, and a drill passes', async () => {
  await sell(rome);
  await shop.stop();
  await until(
    'the payments',
    () => idsIn(leadersAt(oslo), payments),
    ids => ids.length >= shop.paid.length,
  );
  const { exitCode, body } = await obstandby(oslo.servers[0], 'group', 'drill', 'shop');
  expect([exitCode, body.tenants.map(({ state }) => state)]).toEqual([0, ['done', 'done', 'done']]);
});

test('a restore cuts all members at one SCN, and opens as a group', async () => {
  await rome.call('archive-default', { dest: archive });
  for (const name of members)
    await until(
      'a backup',
      () => rome.call('archive-list', { name }),
      ({ backups }) => backups.length > 0,
    );
  await sell(rome);
  const copies = ['orders_copy', 'payments_copy'];
  const given = [`${copies[0]}=${orders}`, `${copies[1]}=${payments}`, '--from', archive];
  const restored = await obstandby(oslo.servers[0], 'group', 'restore', 'copy', ...given);
  await shop.stop();
  expect(restored.body).toMatchObject({ ok: true });
  await expect(oslo.call('failover', { name: copies[0] })).rejects.toMatchObject({
    code: 'OBS_GROUP_MEMBER',
  });
  const steps = new Map();
  const { certificate } = await oslo.call('group-role-change', { name: 'copy', kind: 'failover' }, report =>
    steps.set(report.step, report.state),
  );
  expect(new Set(steps.values())).toEqual(new Set(['done']));
  expect(certificate).toMatchObject({ scn: restored.body.untilScn, flaw: null });
  expect(await unordered(leadersAt(oslo), copies)).toEqual([]);
  expect((await idsIn(leadersAt(oslo), copies[1])).length).toBeGreaterThanOrEqual(20);
  await oslo.call('group-drop', { name: 'copy' });
  for (const name of copies) await oslo.call('tenant-drop', { name, force: true });
});

test('a switchover under load loses nothing, although the site dies with its decision', async () => {
  const [server] = oslo.servers;
  await server.stop();
  server.setEnvironment('OBSTANDBY_KILL_AT', 'group:decision');
  await server.start();
  server.setEnvironment('OBSTANDBY_KILL_AT', null);
  await untilFollowing(server, 3);
  await sell(rome);
  await expect(change(oslo, 'switchover')).rejects.toMatchObject({ kind: 'unknown' });
  await shop.stop();
  await expect(change(rome, 'rollback')).rejects.toMatchObject({ details: { member: expect.any(String) } });
  await server.kill();
  await server.start();
  await untilRole(oslo, 'PRIMARY');
  await untilRole(rome, 'STANDBY');
  expect(await idsIn(leadersAt(oslo), payments)).toEqual(expect.arrayContaining(shop.paid));
});

test('an automatic failover of synchronous members loses nothing', async () => {
  await observer.start();
  await untilFollowing(rome.servers[0], 3);
  const settings = {
    observer: observer.address,
    secret: observer.secret,
    thresholdMs: 5_000,
    intervalMs: 0,
    reinstates: true,
  };
  const modes = Object.fromEntries(members.map(name => [name, { mode: 'maximum-availability' }]));
  for (const name of members)
    await until('protection', () => oslo.call('tenant-protection', { name, ...modes[name] }));
  await until('the observer', () => oslo.call('auto-failover-enable', { ...settings, others: 'leave' }));
  await protect(oslo, modes);
  await sell(oslo);
  await oslo.kill();
  await shop.stop();
  const { certificate } = await untilRole(rome, 'PRIMARY');
  expect(certificate.members.map(each => [each.automatic, each.protection.verdict])).toEqual(
    members.map(() => [true, 'certified']),
  );
  expect(await until('the payments', () => idsIn(leadersAt(rome), payments))).toEqual(
    expect.arrayContaining(shop.paid),
  );
  expect(await unordered(leadersAt(rome))).toEqual([]);
  await oslo.start();
  await untilRole(oslo, 'STANDBY');
});

test('switchover --all moves the group as a unit', async () => {
  await until('no observer', () => rome.call('auto-failover-disable', {}));
  await untilFollowing(oslo.servers[0], 3);
  mustSucceed(await oslo.call('site-role-change', { kind: 'switchover', parallel: 1 }));
  expect((await groupAt(oslo)).role).toBe('PRIMARY');
  await query(leadersAt(oslo), orders, "INSERT INTO entry VALUES (0, 'after')");
  await until(
    'the order',
    () => idsIn(leadersAt(rome), orders),
    ids => ids.includes(0),
  );
});

test('a member that a forced failover left behind stays closed at the old site until the group is dropped', async () => {
  await oslo.kill();
  await rome.call('tenant-drop', { name: payments, force: true });
  await change(rome, 'failover', { force: true });
  await oslo.start();
  const source = `SERVICE=${oslo.peerAddresses} USER=root@${payments} PASSWORD=${sitePassword}`;
  const follow = () => rome.call('standby-create', { name: payments, source, ifNotExists: true });
  await expect(follow()).rejects.toMatchObject({ hint: expect.stringContaining('group drop shop') });
  await until(
    'the refusal of the group',
    () => oslo.call('tenant-show', { name: payments }),
    ({ writesRefused }) => /has failed over to another site without it/.test(writesRefused),
  );
  await rome.call('group-drop', { name: 'shop' });
  await until('a standby', follow);
  await until('a write', () => query(leadersAt(oslo), payments, "REPLACE INTO entry VALUES (0, 'alone')"));
});
