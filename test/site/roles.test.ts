/**
 * Roles of a tenant with several replicas a site: what a new leader resumes, and what the other site sees of
 * a change.
 */
import { join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { addressText } from '../../src/base/address.ts';
import { must } from '../../src/base/assert.ts';
import { isObError } from '../../src/base/errors.ts';
import { nodeRandom } from '../../src/platform/random.ts';
import { tenantInfo } from '../../src/replica/status/replica-state.ts';
import type { RoleView } from '../../src/role/core.ts';
import { makeArchivePlace } from '../support/archive-place.ts';
import { FakeS3 } from '../support/fake-s3.ts';
import { kindOf, rows, run, type TenantNode, TenantNodes, weakly } from '../support/tenant-nodes.ts';

const clusters: TenantNodes[] = [];

afterEach(async () => {
  for (const cluster of clusters.splice(0).reverse()) await cluster.close();
});

async function start(options: Parameters<typeof TenantNodes.start>[0] = {}): Promise<TenantNodes> {
  const cluster = await TenantNodes.start(options);
  clusters.push(cluster);
  return cluster;
}

const viewOf = (node: TenantNode): RoleView => node.userTenant.role.view();

/** A primary of three replicas, and a standby of three that has all of it. */
async function startPair(): Promise<{ readonly here: TenantNodes; readonly there: TenantNodes }> {
  const here = await start({ site: 'here' });
  await run(await here.writable(), 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
  const there = await start({ site: 'there', standbyOf: here });
  await there.settled(here);
  return { here, there };
}

const insert = async (cluster: TenantNodes, id: number): Promise<void> => {
  await run(await cluster.writable(), `INSERT INTO t VALUES (${id}, 'row ${id}')`);
};

/** All replicas of both sites, page by page. */
async function expectEqual(one: TenantNodes, two: TenantNodes): Promise<void> {
  const digests = [...(await one.digests()), ...(await two.digests(one))];
  expect(digests).toHaveLength(one.running.length + two.running.length);
  expect(new Set(digests).size).toBe(1);
}

test('a leader that heard the one before it opens at once; after a restart of all, the other sites are asked', async () => {
  const cluster = await start();
  const route = {
    addresses: [{ host: '127.0.0.1', port: 1 }],
    tenant: 'shop',
    credential: { kind: 'password' as const, user: 'root', password: '' },
  };
  await cluster.store.rememberFollower(cluster.record.id, { site: 'gone', address: '127.0.0.1:1', route });
  const leader = await cluster.writable();
  await cluster.settled();
  const follower = must(cluster.followersOf(leader)[0], 'a follower');
  await cluster.until('a follower that heard it', () => follower.userTenant.replica.wasServedRecently);
  await cluster.leadAt(follower);
  await Promise.all(cluster.running.map(node => node.close()));
  for (const id of cluster.ids) await cluster.startNode(id);
  const led = await cluster.led();
  await cluster.until(
    'a restart check that waits',
    () => led.userTenant.leadership?.role.view().writesRefused?.code === 'OBS_ROLE_FENCE_PENDING',
  );
  await expect(run(led, 'CREATE TABLE t (id INTEGER)')).rejects.toMatchObject({
    code: 'OBS_TENANT_WRITES_REFUSED',
    message: expect.stringContaining('OBS_ROLE_FENCE_PENDING'),
  });
  // The silent site may have been promoted, and have commits that this one lacks.
  await expect(rows(led, 'SELECT 1')).rejects.toMatchObject({ code: 'OBS_TENANT_WRITES_REFUSED' });
  expect(await weakly(led, 'SELECT 1')).toEqual([[1]]);
  // Who takes over from a leader that still asks has to ask too.
  const next = must(cluster.followersOf(led)[0], 'a follower');
  // A transfer is refused while its target catches up. One that is accepted must end there (E13).
  await vi.waitFor(() => led.userTenant.log.transfer(next.id), 30_000);
  await cluster.until('a restart check of the next leader', () => {
    const { leadership } = next.userTenant;
    return leadership?.role.view().writesRefused?.code === 'OBS_ROLE_FENCE_PENDING';
  });
  expect(next.isWritable).toBe(false);
  next.userTenant.role.openAnyway();
  const opened = await cluster.writable();
  await cluster.until('followers that hear of it', () =>
    cluster.followersOf(opened).every(({ userTenant }) => userTenant.replica.wasServedRecently),
  );
});

test('a standby follows its source through changes of leaders on both sites', async () => {
  const { here, there } = await startPair();
  for (let turn = 1; turn <= 4; turn += 1) {
    await insert(here, turn);
    const moved = turn % 2 === 0 ? here : there;
    const leader = await moved.led();
    const next = must(moved.followersOf(leader)[turn % 2], 'a follower');
    await leader.userTenant.log.transfer(next.id).catch((error: unknown) => {
      if (!isObError(error)) throw error;
    });
    await insert(here, turn + 100);
    await there.settled(here);
  }
  for (const node of there.running) {
    expect(await weakly(node, 'SELECT count(*) FROM t')).toEqual([[8]]);
    expect(await kindOf(run(node, 'DELETE FROM t'))).toBe('not-leader');
    // A standby's reads are a standby's wherever they are asked.
    expect(await rows(node, 'SELECT count(*) FROM t')).toEqual([[8]]);
  }
  await expectEqual(here, there);
});

test('a switchover goes to the leaders of both sites, and back, and every replica changes with it', async () => {
  const { here, there } = await startPair();
  await insert(here, 1);
  const operation = (): { kind: 'switchover'; operationId: string; planOnly: false } => ({
    kind: 'switchover',
    operationId: nodeRandom.uuid(),
    planOnly: false,
  });
  const to = await there.led();
  const { row } = await to.userTenant.role.command(operation());
  expect(row).toMatchObject({ role: 'PRIMARY', epoch: 2, site: 'there' });
  await insert(there, 2);
  await here.settled(there);
  expect(viewOf(await here.led()).row).toMatchObject({ role: 'STANDBY', switchoverStatus: 'NORMAL' });
  await expectEqual(there, here);
  // A new leader of the new primary goes on where the old one was.
  const leader = await there.writable();
  await there.leadAt(must(there.followersOf(leader)[0], 'a follower'));
  await insert(there, 3);
  await here.settled(there);
  await (await here.led()).userTenant.role.command(operation());
  await insert(here, 4);
  await there.settled(here);
  await expectEqual(here, there);
  expect(await rows(await here.writable(), 'SELECT id FROM t ORDER BY id')).toEqual([[1], [2], [3], [4]]);
});

test('a primary whose old source has another password by now finds it after a restart, and follows it again', async () => {
  const here = await start({ site: 'here', count: 1 });
  await run(await here.writable(), 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
  const there = await start({ site: 'there', count: 1, standbyOf: here });
  await there.settled(here);
  const switchTo = async (cluster: TenantNodes): Promise<void> => {
    const operationId = nodeRandom.uuid();
    await (await cluster.led()).userTenant.role.command({ kind: 'switchover', operationId, planOnly: false });
  };
  await switchTo(there);
  await insert(there, 1);
  await here.settled(there);
  for (const cluster of [here, there]) cluster.password = 'battery staple';
  const { pull } = (await here.led()).userTenant;
  const followAnew = () => pull.setSource({ service: there.route(), location: null, delayMs: 0 });
  const login = async (): Promise<string> =>
    JSON.stringify((await there.store.followers(there.record.id)).map(({ route }) => route.credential));
  const before = await login();
  await followAnew();
  await expect.poll(login).not.toBe(before);
  await there.restart(await there.led());
  await insert(there, 2);
  // Its server listens at another port now.
  await followAnew();
  await here.settled(there);
  await switchTo(here);
  await insert(here, 3);
  await there.settled(here);
  await expectEqual(here, there);
});

test('a restarted primary is known to a standby that does not show the change of its password yet', async () => {
  const here = await start({ site: 'here', count: 1 });
  await run(await here.writable(), 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
  const there = await start({ site: 'there', count: 1, standbyOf: here });
  await there.settled(here);
  here.password = 'battery staple';
  const login = async (): Promise<string> =>
    JSON.stringify((await here.store.followers(here.record.id)).map(({ route }) => route.credential));
  const before = await login();
  await (await there.led()).userTenant.pull.setSource({ service: here.route(), location: null, delayMs: 0 });
  await expect.poll(login).not.toBe(before);
  await here.restart(await here.led());
  await insert(here, 1);
});

test('a primary without an archive says so after a failover, and so does whoever takes over from it', async () => {
  const here = await start({ site: 'here', count: 1 });
  const { userTenant } = await here.writable();
  const location = `file://${makeArchivePlace(join(here.root, 'archive'))}`;
  await userTenant.archive.setDest({
    location,
    binding: 'Optional',
    pieceSwitchIntervalMs: 86_400_000,
    lagTargetMs: null,
    enabled: true,
    deferred: false,
  });
  const there = await start({ site: 'there', count: 1, standbyOf: here });
  const third = await start({ site: 'third', count: 1, standbyOf: here });
  for (const standby of [there, third]) await standby.settled(here);
  const infoOf = async (cluster: TenantNodes) => {
    const leader = await cluster.writable();
    return tenantInfo(leader.host, leader.userTenant);
  };
  const unarchived = {
    nextStep: expect.stringMatching(/^Set up archiving at this site/),
    archive: { dest: 'none', state: 'INTERRUPTED', comment: expect.stringContaining(location) },
  };
  await here.close();
  const activate = {
    kind: 'activate',
    operationId: nodeRandom.uuid(),
    maxLagMs: null,
    force: true,
    verify: false,
  } as const;
  await (await there.led()).userTenant.role.command(activate);
  expect(await infoOf(there)).toMatchObject(unarchived);

  await (await third.led()).userTenant.pull.setSource({ service: there.route(), location: null, delayMs: 0 });
  await third.settled(there);
  const operationId = nodeRandom.uuid();
  await (await third.led()).userTenant.role.command({ kind: 'switchover', operationId, planOnly: false });
  expect(await infoOf(third)).toMatchObject(unarchived);
  await third.restart(await third.led());
  expect(await infoOf(third)).toMatchObject(unarchived);
});

test('an old primary that hears of a failover from the archive of both sites follows the new one', async () => {
  const here = await start({ site: 'here', count: 1 });
  // Nothing is in its log that the other site has not.
  const settings = { engine: { keepAliveMs: 3_600_000 } };
  const there = await start({ site: 'there', count: 1, standbyOf: here, settings });
  const location = `file://${makeArchivePlace(join(here.root, 'archive'))}`;
  for (const cluster of [here, there]) {
    const dest = {
      location,
      binding: 'Optional',
      pieceSwitchIntervalMs: 86_400_000,
      lagTargetMs: 50,
      enabled: true,
      deferred: false,
    } as const;
    await cluster.store.setArchiveDest(cluster.record.id, dest);
    await (await cluster.led()).userTenant.archive.setDest(dest);
  }
  await run(await here.writable(), 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
  await there.settled(here);
  const operationId = nodeRandom.uuid();
  await (await there.led()).userTenant.role.command({ kind: 'switchover', operationId, planOnly: false });
  await insert(there, 1);
  await here.settled(there);
  const old = await there.led();
  await old.close();
  const { role } = (await here.led()).userTenant;
  const failover = { kind: 'activate', maxLagMs: null, force: false, verify: false } as const;
  await role.command({ ...failover, overrides: ['primary'], operationId: nodeRandom.uuid() });
  await insert(here, 2);

  await there.startNode(old.id);
  await there.settled(here);
  expect(viewOf(await there.led()).row).toMatchObject({ role: 'STANDBY', epoch: 3, fenced: null });
  await expectEqual(here, there);
});

test('a switchover is refused while the archive that has to take the seal is deferred, and the primary serves on', async () => {
  const here = await start({ count: 1, site: 'here' });
  const primary = await here.writable();
  const archiveTo = (deferred: boolean): Promise<void> =>
    primary.userTenant.archive.setDest({
      location: `file://${makeArchivePlace(join(here.root, 'archive'))}`,
      binding: 'Optional',
      pieceSwitchIntervalMs: 86_400_000,
      lagTargetMs: 50,
      enabled: true,
      deferred,
    });
  await archiveTo(false);
  await run(primary, 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
  await primary.userTenant.archive.flushTo(primary.userTenant.log.state().end.lsn, 10_000);
  const there = await start({ count: 1, site: 'there', standbyOf: here });
  await there.settled(here);
  await archiveTo(true);
  const { role } = (await there.led()).userTenant;
  const operationId = nodeRandom.uuid();
  await expect(role.command({ kind: 'switchover', operationId, planOnly: false })).rejects.toMatchObject({
    code: 'OBS_ARCHIVE_STOPPED',
  });
  expect(viewOf(primary).row).toMatchObject({ role: 'PRIMARY', switchoverStatus: 'NORMAL' });
  await insert(here, 1);
  // The same switchover goes on when the archive does.
  await archiveTo(false);
  await role.command({ kind: 'resume' });
  await insert(there, 2);
  expect(await rows(await there.writable(), 'SELECT id FROM t ORDER BY id')).toEqual([[1], [2]]);
});

test('a switchover is refused while the archive that has to take the seal takes no writes, and the primary serves on', async () => {
  const media = new FakeS3();
  media.buckets.add('bucket');
  try {
    const endpoint = await media.listen();
    const here = await start({ count: 1, site: 'here' });
    const primary = await here.writable();
    await primary.userTenant.archive.setDest({
      location: `s3://bucket/shop?endpoint=${endpoint}&access_id=test-key&access_key=secret&s3_region=r`,
      binding: 'Optional',
      pieceSwitchIntervalMs: 86_400_000,
      lagTargetMs: 50,
      enabled: true,
      deferred: false,
    });
    await run(primary, 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
    const there = await start({ count: 1, site: 'there', standbyOf: here });
    await there.settled(here);
    await primary.userTenant.archive.flushTo(primary.userTenant.log.state().end.lsn, 10_000);
    const { role } = (await there.led()).userTenant;
    const operationId = nodeRandom.uuid();
    // Media are tried when they are opened, which they are by now.
    await primary.userTenant.role.command({ kind: 'switchover-to-standby', operationId, verify: true });
    media.faultFor = ({ method }) => (method === 'PUT' ? 'denied' : undefined);
    const refusal = { code: 'OBS_ARCHIVE_DENIED' };
    await expect(role.command({ kind: 'switchover', operationId, planOnly: false })).rejects.toMatchObject(
      refusal,
    );
    expect(viewOf(primary).row).toMatchObject({ role: 'PRIMARY', switchoverStatus: 'NORMAL' });
    await insert(here, 1);
    await expect.poll(() => primary.userTenant.archive.status()?.comment).toMatch(/was denied/);
    await expect(role.command({ kind: 'resume' })).rejects.toMatchObject(refusal);
    await insert(here, 2);
    media.faultFor = () => undefined;
    await role.command({ kind: 'resume' });
    await insert(there, 3);
    expect(await rows(await there.writable(), 'SELECT id FROM t ORDER BY id')).toEqual([[1], [2], [3]]);
  } finally {
    media.faultFor = () => undefined;
    for (const cluster of clusters.splice(0).reverse()) await cluster.close();
    await media.close();
  }
});

test('a failover at the primary is refused, and so is a pull: it goes on leading', async () => {
  const here = await start({ count: 1 });
  const primary = await here.writable();
  await run(primary, 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
  const { userTenant } = primary;
  const operationId = nodeRandom.uuid();
  const failover = { kind: 'activate', operationId, maxLagMs: null, force: false, verify: false } as const;
  const refusal = { code: 'OBS_ROLE_NOT_STANDBY' };
  await expect(userTenant.role.command(failover)).rejects.toMatchObject(refusal);
  await insert(here, 1);
  // Had it begun to apply its own log, that would have failed by now.
  await userTenant.replica.apply.idle();
  expect(userTenant.replica.apply.problem).toBeNull();
  await expect(must(userTenant.leadership, 'a leadership').local.startPulling()).rejects.toMatchObject(
    refusal,
  );
  await insert(here, 2);
  await userTenant.replica.apply.idle();
  expect(userTenant.replica.apply.problem).toBeNull();
  expect(primary.isWritable).toBe(true);
});

test('a failover of a standby with several replicas opens with what a majority has, on all of them', async () => {
  const { here, there } = await startPair();
  await insert(here, 1);
  await there.settled(here);
  await Promise.all(here.running.map(node => node.close()));
  const { role } = (await there.led()).userTenant;
  const operationId = nodeRandom.uuid();
  await role.command({ kind: 'activate', operationId, maxLagMs: null, force: true, verify: false });
  await insert(there, 2);
  expect(await rows(await there.writable(), 'SELECT id FROM t ORDER BY id')).toEqual([[1], [2]]);
  expect(new Set(await there.digests()).size).toBe(1);
  for (const node of there.running) expect(node.userTenant.log.state().accessMode).toBe('APPEND');
});

test('a failover is refused while a primary serves from none of the servers that it had when it was named', async () => {
  const here = await start({ site: 'here' });
  const first = await here.writable();
  await run(first, 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
  const there = await start({ site: 'there', count: 1, standbyOf: here });
  await there.settled(here);
  const follower = await there.led();
  await there.until('a standby that knows its primary', () => viewOf(follower).row.primary !== null);
  // Each server begins again at another address, the one that leads last.
  const [next, other] = here.followersOf(first);
  const moved = await here.restart(must(next, 'a follower'));
  await here.settled();
  await here.leadAt(moved);
  await insert(here, 1);
  await there.settled(here);
  for (const node of [first, must(other, 'another follower')]) {
    await here.restart(node);
    await here.settled();
  }
  await insert(here, 2);
  await there.settled(here);
  const failover = () =>
    ({
      kind: 'activate',
      operationId: nodeRandom.uuid(),
      maxLagMs: null,
      force: false,
      verify: false,
    }) as const;
  const refusal = { code: 'OBS_ROLE_PRIMARY_ALIVE' };
  await expect(follower.userTenant.role.command(failover())).rejects.toMatchObject(refusal);
  // A standby that begins again knows it too, and follows on.
  await there.restart(follower);
  const { host, userTenant } = await there.led();
  await expect(userTenant.role.command(failover())).rejects.toMatchObject(refusal);
  await insert(here, 3);
  await there.settled(here);
  // Whoever gives it another password is told where the primary is by now, beside where it was.
  const service = must(userTenant.pull.source?.service, 'a source over the network');
  const credential = { kind: 'password', user: 'root', password: 'not this one' } as const;
  await userTenant.pull.setSource({ service: { ...service, credential }, location: null, delayMs: 0 });
  await there.until('a refusal', () => userTenant.pull.status()?.status === 'CHECK USER OR PASSWORD');
  const told = [...service.addresses, ...here.route().addresses].map(addressText).join(';');
  expect(tenantInfo(host, userTenant).nextStep).toContain(`--from '${told}' --user root@`);
});

test('a role change whose leader is lost is resumed by the next leader', async () => {
  const { here, there } = await startPair();
  await insert(here, 1);
  const leader = await here.led();
  const sealing = leader.userTenant.role.command({
    kind: 'switchover-to-standby',
    operationId: nodeRandom.uuid(),
    verify: false,
  });
  here.isolate(leader);
  expect(await kindOf(sealing)).not.toBe('done');
  const next = await here.until('another leader', () =>
    here.followersOf(leader).some(({ userTenant }) => userTenant.leadership !== null),
  );
  expect(next).toBe(undefined);
  here.heal();
  const led = await here.led();
  // Whatever the row says by now, the same command brings it to its end.
  await led.userTenant.role.command({
    kind: 'switchover-to-standby',
    operationId: nodeRandom.uuid(),
    verify: false,
  });
  expect(viewOf(led).row).toMatchObject({ role: 'STANDBY', switchoverStatus: 'NORMAL' });
  await there.settled(here);
  await (await there.led()).userTenant.role.command({ kind: 'switchover-to-primary', verify: false });
  await insert(there, 2);
  await here.settled(there);
  await expectEqual(there, here);
});
