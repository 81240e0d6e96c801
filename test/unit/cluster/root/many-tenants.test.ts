import { afterEach, expect, test, vi } from 'vitest';
import { wallMicros } from '../../../../src/base/scalars.ts';
import { movesAtOnceMax, tenantsMax } from '../../../../src/cluster/limits.ts';
import { tenantChanges } from '../../../../src/cluster/topology-copy.ts';
import { FakeCluster } from '../../../support/fake-cluster.ts';
import { createTenant, failureOf } from '../../../support/root-requests.ts';

// Filling a cluster to the real limit takes too long.
vi.mock(import('../../../../src/cluster/limits.ts'), async real => ({
  ...(await real()),
  tenantsMax: 3_100,
}));

let cluster: FakeCluster;
afterEach(() => cluster.close());

/** Adds the rows of tenants without replicas, and lets the servers learn of them. */
async function addRows(count: number, zones = ['z1', 'z2'], nameLength = 64): Promise<void> {
  cluster = await FakeCluster.make(zones, 1);
  for (let number = 0; number < count; number++) {
    const name = `t${number}`.padEnd(nameLength, 'x');
    const row = { name, incarnation: name, createTime: wallMicros(1), pageBytes: 4096 };
    const { id } = await cluster.sys.addTenant(row);
    await cluster.sys.updateTenant(id, { ...row, status: 'NORMAL' });
  }
  await cluster.lead(cluster.at(0));
}

const expectSameTopology = () => {
  const expected = JSON.stringify(cluster.rootService.rootState.topology.tenants);
  for (const { topology } of cluster.servers) expect(JSON.stringify(topology?.tenants)).toBe(expected);
};

test('a topology of several messages reaches every server, and then only its changes travel', async () => {
  await addRows(2_800, ['z1', 'z2'], 128);
  await cluster.pass(2_000);
  expect(JSON.stringify(cluster.at(1).topology).length).toBeGreaterThan(1_048_576);
  expectSameTopology();

  const { rootState, tenants } = cluster.rootService;
  const reads = vi.spyOn(cluster.sys, 'tenants');
  const visits = (['arbitrationOf', 'allReplicasOf'] as const).map(name => vi.spyOn(rootState, name));
  const dropped = rootState.tenants[7].id;
  cluster.heartbeatBytes = 0;
  const created = await createTenant(cluster, 'late');
  await cluster.run(tenants.dropTenant(rootState.tenants[7]));
  await cluster.pass(2_000);
  expectSameTopology();
  expect(cluster.heartbeatBytes).toBeLessThan(20_000);
  expect(reads.mock.calls.every(([ids]) => ids?.length === 1)).toBe(true);

  const visited = () => new Set(visits.flatMap(({ mock }) => mock.calls.map(([id]) => id)));
  expect(visited()).toEqual(new Set([created, dropped]));

  for (const spy of [reads, ...visits]) spy.mockClear();
  await cluster.pass(5_000);
  expect([reads.mock.calls.length, visited().size]).toEqual([0, 0]);
});

test('a new root service reads the rows of each tenant once', async () => {
  await addRows(0, ['z1']);
  await cluster.pass(2_000);
  for (const name of ['a', 'b', 'c']) await createTenant(cluster, name);
  const reads = [vi.spyOn(cluster.sys, 'tenants'), vi.spyOn(cluster.store, 'streams')];
  await cluster.lead(cluster.at(0));
  const rows = reads.map(({ mock }) => mock.settledResults.flatMap(({ value }) => value).length);
  // The sys tenant has a stream, but no row of its own.
  expect(rows).toEqual([3, 4]);
});

test('a cluster that is filled beyond the limit keeps its tenants, and adds one only below it', async () => {
  await addRows(tenantsMax + 1);
  await cluster.pass(2_000);
  expectSameTopology();
  const { rootState, tenants } = cluster.rootService;
  for (let drops = 0; drops < 2; drops++) {
    expect(await failureOf(cluster, createTenant(cluster, 'late'))).toMatchObject({
      code: 'OBS_CLUSTER_FULL',
    });
    await cluster.run(tenants.dropTenant(rootState.tenants[7]));
  }
  expect(cluster.placed(await createTenant(cluster, 'late', 'F@z1'))).toBe('node-1:F');
});

test('a new root service is told all replicas again, and a removal moves a few of them at a time', async () => {
  await addRows(0, ['z1', 'z2']);
  await cluster.pass(1_000);
  const names = Array.from({ length: movesAtOnceMax + 3 }, (_, number) => `t${number}`);
  const ids = await Promise.all(names.map(name => createTenant(cluster, name, 'F@z2')));
  await cluster.pass(1_000);
  const before = cluster.at(1).topology;
  await cluster.lead(cluster.at(0));
  const { rootState, joins, servers } = cluster.rootService;
  await cluster.pass(1_000);
  expect(cluster.at(1).topology.revision.epoch).toBeGreaterThan(before.revision.epoch);
  for (const { tenants } of [cluster.at(1).topology, rootState.topology])
    expect(tenantChanges(before.tenants, tenants)).toMatchObject({ tenants: [], removed: [] });
  expect(ids.map(id => rootState.leaderReport(id)?.members)).toEqual(ids.map(() => ['node-2']));

  await cluster.run(joins.addServer(cluster.add('z2', false).address, null, () => {}));
  let most = 0;
  const move = cluster.store.moveReplicas.bind(cluster.store);
  cluster.store.moveReplicas = (...all) => {
    most = Math.max(most, 1 + rootState.jobs.filter(({ status }) => status === 'INPROGRESS').length);
    return move(...all);
  };
  await cluster.run(servers.removeServer(cluster.at(1).address, () => {}));
  expect(most).toBe(movesAtOnceMax);
  expect(ids.map(id => cluster.placed(id))).toEqual(ids.map(() => 'node-3:F'));
});
