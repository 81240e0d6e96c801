/** Standbys of a tenant whose log stands still, with real logs, engines, logins and role managers. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { nodeClock } from '../../src/platform/clock.ts';
import { TenantHandlers } from '../../src/ops/tenant-handlers.ts';
import { setProtection } from '../../src/ops/tenant-protection.ts';
import { refreshFollowerScns } from '../../src/replica/follower/follower-scns.ts';
import { tenantInfo } from '../../src/replica/status/replica-state.ts';
import { Subscription } from '../../src/standby/network/subscription.ts';
import { type NodesOptions, run, type TenantNode, TenantNodes, weakly } from '../support/tenant-nodes.ts';

const settings = { engine: { keepAliveMs: 50 } };
const timeout = 60_000;

async function startSite(options: NodesOptions): Promise<TenantNodes> {
  const site = await TenantNodes.start({ count: 1, settings, ...options });
  onTestFinished(() => site.close());
  return site;
}

async function startSites(standby: NodesOptions = {}) {
  const joins = vi.spyOn(Subscription.prototype, 'joinLinkHeartbeat');
  onTestFinished(() => joins.mockRestore());
  const here = await startSite({ site: 'here' });
  const primary = await here.writable();
  await run(primary, 'CREATE TABLE t (id INTEGER PRIMARY KEY)');
  const there = await startSite({ site: 'there', standbyOf: here, ...standby });
  /** Resolves when that many subscriptions are covered by link heartbeats. */
  const quiet = (count = 1): Promise<void> => {
    joins.mockClear();
    return here.until('quiet subscriptions', () => new Set(joins.mock.contexts).size >= count);
  };
  return { here, there, primary, standby: await there.led(), quiet };
}

const infoOf = ({ host, userTenant }: TenantNode) => tenantInfo(host, userTenant);

/** Resolves when readers of that node are current as of now. */
function current(site: TenantNodes, node: TenantNode): Promise<void> {
  const now = nodeClock.wall();
  return site.until('a readable SCN that follows the clock', () => infoOf(node).readableScn >= now);
}

const failover = (node: TenantNode, maxLagMs: number, verify: boolean) =>
  node.userTenant.role.command({
    kind: 'activate',
    operationId: 'failover',
    maxLagMs,
    force: false,
    overrides: ['primary'],
    verify,
  });

test('the SCNs follow the clock through a cascade, and the lag grows once the primary is dead', async () => {
  const { here, there, primary, standby, quiet } = await startSites();
  const beyond = await startSite({ site: 'beyond', standbyOf: there });
  const last = await beyond.led();
  await quiet(2);
  const { end } = primary.userTenant.log.state();
  await Promise.all([current(here, primary), current(there, standby), current(beyond, last)]);
  expect(primary.userTenant.log.state().end).toEqual(end);
  expect(infoOf(primary).followers[0]?.ackedScn).toBeGreaterThan(end.scn);

  await run(primary, 'INSERT INTO t VALUES (1)');
  await beyond.settled(here);
  expect(await weakly(last, 'SELECT id FROM t')).toEqual([[1]]);

  await quiet(2);
  await current(there, standby);
  await primary.close();
  const diedAt = nodeClock.wall();
  await beyond.until('a growing lag', () =>
    [standby, last].every(node => (infoOf(node).standby?.lag.flush.seconds ?? 0) > 1.5),
  );
  for (const node of [standby, last]) expect(infoOf(node).syncScn).toBeLessThan(diedAt);
  await expect(failover(standby, 500, true)).rejects.toMatchObject({ code: 'OBS_ROLE_LAG_EXCEEDED' });
  const { certificate } = (await failover(standby, timeout, false)).row;
  expect(certificate?.knownEndScn).toBe(certificate?.cutScn);
  expect(certificate?.lastContact).toBeGreaterThan(certificate?.cutScn);
});

test('a recovery target in a quiet period is reached, and a switchover works at rest', async () => {
  const { here, there, primary, standby, quiet } = await startSites();
  await quiet();
  const handlers = new TenantHandlers({ host: standby.host, registry: { get: () => standby.userTenant } });
  const until = nodeClock.wall() + 300_000;
  await handlers.recoverStandby('shop', { kind: 'scn', scn: until });
  await there.until('the target', () => infoOf(standby).standby?.syncStatus === 'RESTORE SUSPEND');
  expect(infoOf(standby)).toMatchObject({ syncScn: until, replayableScn: until, readableScn: until });
  await handlers.recoverStandby('shop', { kind: 'unlimited' });

  await quiet();
  await standby.userTenant.role.command({ kind: 'switchover', operationId: 'over', planOnly: false });
  await run(await there.writable(), 'INSERT INTO t VALUES (1)');
  await here.settled(there);
  await current(here, primary);
});

test('a delayed standby lags from the commit that it holds back, and its followers learn the closed SCN', async () => {
  const { here, there, primary, standby, quiet } = await startSites({ count: 3, delayMs: 3_600_000 });
  standby.userTenant.replica.apply.setDelay(0);
  await quiet();
  await there.settled(here);
  const [follower] = there.followersOf(standby);
  const now = nodeClock.wall();
  await there.until('a current follower', () => follower.userTenant.replica.scns.probe() >= now);

  standby.userTenant.replica.apply.setDelay(3_600_000);
  const before = nodeClock.wall();
  await run(primary, 'INSERT INTO t VALUES (1)');
  const after = nodeClock.wall();
  await quiet();
  const { readableScn, syncScn, standby: status } = infoOf(standby);
  expect(readableScn).toBeGreaterThanOrEqual(before - 1);
  expect(readableScn).toBeLessThan(after);
  expect(status?.lag.apply.seconds).toBeGreaterThanOrEqual((syncScn - after) / 1e6);

  const request = () =>
    Promise.resolve([[standby.userTenant.record.id, follower.userTenant.log.state().end.lsn, syncScn]]);
  await there.until(
    'a follower with the log',
    () => follower.userTenant.log.state().end.lsn === standby.userTenant.log.state().end.lsn,
  );
  await refreshFollowerScns(
    { self: follower.id, cluster: { links: { request } } },
    { userTenants: [follower.userTenant] },
  );
  expect(infoOf(follower).syncScn).toBeGreaterThanOrEqual(syncScn);
});

test('an idle protected tenant keeps its level and its lease, and a bounded RPO does not hold its first commit', async () => {
  const { primary, standby, quiet } = await startSites();
  const { host, userTenant } = primary;
  await quiet();
  await setProtection(host, userTenant, { mode: 'bounded-rpo', maxLagMs: 1_000 });
  await quiet();
  // The standby confirms nothing from here on.
  const disk = Promise.withResolvers<void>();
  onTestFinished(() => disk.resolve());
  const write = standby.userTenant.log.rawWrite.bind(standby.userTenant.log);
  vi.spyOn(standby.userTenant.log, 'rawWrite').mockImplementation(chunk =>
    disk.promise.then(() => write(chunk)),
  );
  await run(primary, 'INSERT INTO t VALUES (1)');
  disk.resolve();

  const mode = 'maximum-availability';
  await setProtection(host, userTenant, { mode, timeoutMs: 30_000 });
  await quiet();
  const leaseAt = async () =>
    nodeClock.now() - ((await standby.userTenant.local.observe()).lease?.ageMs ?? Number.POSITIVE_INFINITY);
  const quietAt = nodeClock.now();
  await expect.poll(leaseAt).toBeGreaterThan(quietAt);
  expect(userTenant.lead().protectionInfo()).toMatchObject({ level: mode, degraded: [], problem: null });
  await run(primary, 'INSERT INTO t VALUES (2)');
  await standby.userTenant.replica.apply.idle();
  expect(await weakly(standby, 'SELECT id FROM t')).toEqual([[1], [2]]);
});

test('a primary that an operator opens passes the SCN of any standby without a write', async () => {
  const { here, primary, standby } = await startSites();
  await here.until('a known standby', () => primary.host.followers(here.record.incarnation).length > 0);
  await expect.poll(() => here.store.followers(here.record.id)).toHaveLength(1);
  await standby.close();
  const { host, userTenant } = await here.restart(primary);
  await here.until(
    'the restart check',
    () => userTenant.leadership?.role.view().writesRefused?.code === 'OBS_ROLE_FENCE_PENDING',
  );
  const before = nodeClock.wall();
  const registry = { get: () => userTenant, findFailed: () => undefined };
  await new TenantHandlers({ host, registry }).openTenant('shop');
  expect(userTenant.log.state().end.scn).toBeGreaterThanOrEqual(before);
});

test('so does an idle primary that was open already, as after standby forget', async () => {
  const { primary, quiet } = await startSites();
  await quiet();
  const { host, userTenant } = primary;
  const before = nodeClock.wall();
  const registry = { get: () => userTenant, findFailed: () => undefined };
  await new TenantHandlers({ host, registry }).openTenant('shop');
  expect(userTenant.log.state().end.scn).toBeGreaterThanOrEqual(before);
});

test('a leadership that has ended serves no log to a peer that logged in before', async () => {
  const here = await startSite({ site: 'here' });
  const leader = (await here.writable()).userTenant.lead();
  const source = leader.peerTenant();
  expect(source.refusal({})).toBeNull();
  await leader.close();
  expect(source.refusal({})?.code).toBe('OBS_PEER_NOT_READY');
});
