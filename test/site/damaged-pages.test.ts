/**
 * A replica with a damaged database page: repaired from its peers, or refusing to serve where it has none.
 */
import { rmSync } from 'node:fs';
import { afterEach, expect, test, vi } from 'vitest';
import { must } from '../../src/base/assert.ts';
import { createMetrics } from '../../src/ops/metrics.ts';
import { TenantHandlers } from '../../src/ops/tenant-handlers.ts';
import type { TenantRegistry } from '../../src/replica/lifecycle/tenant-registry.ts';
import { tenantInfo } from '../../src/replica/status/replica-state.ts';
import { tenantPaths } from '../../src/replica/storage/tenant-paths.ts';
import { checksumsPath } from '../../src/tenant/database-path.ts';
import { OpeningChecks } from '../../src/tenant/main/opening-checks.ts';
import { SuspendableChannel } from '../../src/tenant/main/suspendable-channel.ts';
import { WorkerPool } from '../../src/tenant/main/worker-pool.ts';
import { flipIn } from '../support/checked-replica.ts';
import { type NodesOptions, run, type TenantNode, TenantNodes, weakly } from '../support/tenant-nodes.ts';
import { outcomeOf } from '../support/tenant-site.ts';
import { until } from '../support/wait.ts';

let cluster: TenantNodes;

afterEach(() => {
  vi.restoreAllMocks();
  return cluster.close();
});

const pathsOf = (node: TenantNode) => tenantPaths(node.directory, cluster.record.id);
const flip = (node: TenantNode) => flipIn(pathsOf(node).databaseFile, 'first-owner');
const check = (node: TenantNode) => outcomeOf(node.userTenant.engine.checkPages({ bytesPerSecond: 1e9 }));

async function start(options: NodesOptions = {}): Promise<TenantNode> {
  cluster = await TenantNodes.start(options);
  const leader = await cluster.writable();
  await run(leader, 'CREATE TABLE account (owner TEXT)');
  await run(leader, "INSERT INTO account VALUES ('first-owner')");
  await cluster.digests();
  return leader;
}

async function expectRepaired(damaged: readonly TenantNode[]): Promise<void> {
  await cluster.until('the repair', () =>
    damaged.every(({ userTenant: { replica } }) => replica.damagesFound === 1 && replica.damage === null),
  );
  await run(await cluster.writable(), 'CREATE TABLE copy AS SELECT * FROM account');
  await cluster.settled();
  for (const node of cluster.running)
    expect(await weakly(node, 'SELECT * FROM copy')).toEqual([['first-owner']]);
  expect(new Set(await cluster.digests()).size).toBe(1);
}

test('a replica damaged while it follows is checked when it gets the lead, is rebuilt, and then can lead', async () => {
  const leader = await start();
  const damaged = must(cluster.followersOf(leader)[0], 'a follower');
  flip(damaged);
  await leader.userTenant.log.transfer(damaged.id);
  await expectRepaired([damaged]);
  await cluster.leadAt(damaged);
});

/** Puts the damaged page beyond the first slice, and makes the rest of the check slower than a role change. */
async function enlarge(leader: TenantNode): Promise<void> {
  await run(leader, 'DROP TABLE account');
  await run(leader, 'CREATE TABLE filler AS SELECT zeroblob(1100000)');
  await run(leader, "CREATE TABLE account AS SELECT 'first-owner' AS owner");
  await run(leader, 'CREATE TABLE last (a)');
  const { attach } = WorkerPool.prototype;
  vi.spyOn(WorkerPool.prototype, 'attach').mockImplementation(function (this: WorkerPool, ...listeners) {
    const channel = attach.apply(this, listeners);
    const send: typeof channel.send = (kind, request, settler) => {
      if ('runBytes' in request) setTimeout(() => channel.send(kind, request, settler), 500);
      else channel.send(kind, request, settler);
    };
    return { ...channel, send };
  });
}

test('a follower that is elected before its pages are verified gives no damaged value', async () => {
  const leader = await start();
  await enlarge(leader);
  await cluster.digests();
  const stopped = must(cluster.followersOf(leader)[0], 'a follower');
  await stopped.close();
  flip(stopped);
  const damaged = await cluster.startNode(stopped.id);
  await cluster.until('a follower with a leader', () => damaged.userTenant.log.state().leader === leader.id);
  await leader.userTenant.log.transfer(damaged.id);
  await expectRepaired([damaged]);
});

test.for([
  ['failover', 'OBS_ROLE_APPLY_STOPPED'],
  ['switchover', 'OBS_ROLE_NOT_FOLLOWING'],
])('a %s refuses a standby that has yet to find its damage', async ([change, refusal]) => {
  const primary = await start({ site: 'here', count: 1 });
  const there = await TenantNodes.start({ site: 'there', standbyOf: cluster, count: 1 });
  try {
    await enlarge(primary);
    await there.digests(cluster);
    const stopped = await there.led();
    await stopped.close();
    flipIn(tenantPaths(stopped.directory, there.record.id).databaseFile, 'first-owner');
    if (change === 'failover') await primary.close();
    await there.startNode(stopped.id);
    const { host, userTenant } = await there.led();
    const registry = { get: () => userTenant } as unknown as TenantRegistry;
    const handlers = new TenantHandlers({ host, registry });
    const options = { maxLagMs: null, force: false, verify: false, overrides: ['primary'] as const };
    const changing =
      change === 'failover'
        ? handlers.activateStandby('shop', options)
        : handlers.switchover('shop', { planOnly: false });
    await expect(changing).rejects.toMatchObject({
      code: refusal,
      message: expect.stringMatching(/damaged/),
    });
    expect(userTenant.leadership?.role.view().row.role).toBe('STANDBY');
    if (change === 'switchover') expect(primary.isWritable).toBe(true);
  } finally {
    await there.close();
  }
});

test('a damaged leader is no source for a damaged follower: both are rebuilt from the third replica', async () => {
  const leader = await start();
  const follower = must(cluster.followersOf(leader)[0], 'a follower');
  await follower.close();
  flip(follower);
  flip(leader);
  await expectRepaired([leader, await cluster.startNode(follower.id)]);
});

test('a replica without peers refuses statements and snapshots until the operator accepts the file', async () => {
  let node = await start({ isAlone: true, count: 1 });
  // A database whose last page is damaged does not open at all.
  await run(node, 'CREATE TABLE last (a)');
  await cluster.digests();
  expect(await check(node)).toBe('done');
  flip(node);
  expect(await check(node)).toBe('OBS_TENANT_PAGE_DAMAGED');
  node = await cluster.restart(node);
  await cluster.writable();
  for (const attempt of [
    () => run(node, 'CREATE TABLE copy AS SELECT * FROM account'),
    () => weakly(node, 'SELECT * FROM account'),
    () => node.userTenant.engine.snapshot(),
  ])
    expect(await outcomeOf(attempt())).toBe('OBS_TENANT_PAGE_DAMAGED');
  const info = tenantInfo(node.host, node.userTenant);
  const checksums = checksumsPath(pathsOf(node).directory);
  expect(info.writesRefused).toContain('is damaged');
  expect(info.nextStep).toContain('obstandby switchover');
  expect(info.nextStep).toContain(`delete ${checksums}`);
  expect(await createMetrics(() => Promise.resolve([info]))()).toMatch(/obstandby_replica_damaged\{.*\} 1/);
  await node.close();
  rmSync(checksums);
  node = await cluster.startNode(node.id);
  await run(await cluster.writable(), "UPDATE account SET owner = 'first-owner'");
  expect(await check(node)).toBe('done');
});

test('a failover reports that the new primary has a damaged page', async () => {
  const primary = await start({ site: 'here', count: 1 });
  const there = await TenantNodes.start({ site: 'there', standbyOf: cluster, count: 1 });
  try {
    await there.settled(cluster);
    const sole = await there.led();
    await there.digests();
    expect(await check(sole)).toBe('done');
    flipIn(tenantPaths(sole.directory, there.record.id).databaseFile, 'first-owner');
    expect(await check(sole)).toBe('OBS_TENANT_PAGE_DAMAGED');
    await primary.close();
    const registry = { get: () => sole.userTenant } as unknown as TenantRegistry;
    const overrides = ['primary', 'unapplied'] as const;
    const options = { maxLagMs: null, force: false, verify: false, overrides };
    const outcome = await new TenantHandlers({ host: sole.host, registry }).activateStandby('shop', options);
    expect(outcome.damage).toMatchObject({ code: 'OBS_TENANT_PAGE_DAMAGED' });
  } finally {
    await there.close();
  }
});

test.for(['follows', 'is elected'])(
  'a replica that %s stops without waiting for its page check',
  async how => {
    const leader = await start();
    await enlarge(leader);
    await cluster.digests();
    const stopped = must(cluster.followersOf(leader)[0], 'a follower');
    await stopped.close();
    await run(leader, 'INSERT INTO last VALUES (1)');
    // The check gets no turn until it is given up.
    vi.spyOn(OpeningChecks.prototype, 'run').mockImplementation(async ({ step }) => {
      await until(() => expect(beginClose).toHaveBeenCalled());
      expect(await step()).toBe(true);
    });
    const beginClose = vi.spyOn(SuspendableChannel.prototype, 'beginClose');
    const node = await cluster.startNode(stopped.id);
    const { replica, log } = node.userTenant;
    await until(() => expect(replica.apply.reached).toBeGreaterThan(replica.engine.state().appliedLsn));
    if (how === 'is elected') {
      const whenVerified = vi.spyOn(SuspendableChannel.prototype, 'whenVerified');
      await leader.userTenant.log.transfer(node.id);
      await until(() =>
        expect([log.state().role, whenVerified.mock.calls.length > 0]).toEqual(['leader', true]),
      );
    }
    const { channel } = replica.engine;
    await node.close();
    expect(channel.isAbandoned).toBe(true);
  },
);
