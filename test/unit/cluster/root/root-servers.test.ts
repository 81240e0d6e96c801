/** The root service over servers that come, go, stop and lose their data. */
import { afterEach, expect, test } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import type { StepReport } from '../../../../src/role/steps.ts';
import { FakeCluster } from '../../../support/fake-cluster.ts';
import { alter, createTenant, failureOf } from '../../../support/root-requests.ts';

let cluster: FakeCluster;
afterEach(() => cluster.close());

const start = async (zones: readonly string[], sysCount?: number): Promise<FakeCluster> => {
  cluster = await FakeCluster.start(zones, sysCount);
  return cluster;
};

const silent = (): void => {};

test('a server is added, gets replicas, and is removed when they have moved away', async () => {
  await start(['z1', 'z2', 'z3']);
  const id = await createTenant(cluster, 'shop');
  const fresh = cluster.add('z3', false);
  const { joins, servers } = cluster.rootService;
  expect(await failureOf(cluster, joins.addServer(fresh.address, 'z1', silent))).toMatchObject({
    code: 'OBS_CLUSTER_ZONE_MISMATCH',
  });
  expect(await failureOf(cluster, servers.removeServer(cluster.at(2).address, silent))).toMatchObject({
    code: 'OBS_CLUSTER_SERVER_NEEDED',
    message: expect.stringContaining('zone z3 needs 1 replica(s) but has 0') as string,
  });
  await cluster.run(joins.addServer(fresh.address, 'z3', silent));
  expect(await failureOf(cluster, joins.addServer(fresh.address, null, silent))).toMatchObject({
    code: 'OBS_CLUSTER_SERVER_EXISTS',
  });
  expect(await failureOf(cluster, joins.addServer('10.0.0.99:1', null, silent))).toMatchObject({
    code: 'OBS_CLUSTER_SERVER_UNREACHABLE',
  });
  const told: StepReport[] = [];
  await cluster.run(servers.removeServer(cluster.at(2).address, report => told.push(report)));
  expect(cluster.placed(id)).toBe('node-1:F node-2:F node-4:F');
  expect(cluster.rootService.rootState.servers.map(({ nodeId }) => nodeId)).toEqual([
    'node-1',
    'node-2',
    'node-4',
  ]);
  expect(told.map(({ detail }) => detail)).toContain('replicas remaining: sys, shop');
  await cluster.pass(2_000);
  expect(cluster.at(2).isMember).toBe(false);
});

test('a server that was added and does not report is not told to be part of the cluster', async () => {
  await start(['z1', 'z2', 'z3']);
  const fresh = cluster.add('z3', false);
  // It takes the order, and is cut off from the leader of the root service.
  const admit = fresh.handlers.get('join.admit');
  if (admit === undefined) throw new Error('no handler');
  fresh.handlers.set('join.admit', () => Promise.resolve());
  const { joins, rootState } = cluster.rootService;
  expect(await failureOf(cluster, joins.addServer(fresh.address, 'z3', silent))).toMatchObject({
    code: 'OBS_CLUSTER_SERVER_UNHEARD',
    kind: 'unavailable',
  });
  // It takes part when it reports.
  fresh.handlers.set('join.admit', admit);
  await cluster.pass(6_000);
  expect(rootState.serverAt(fresh.address).status).toBe('ACTIVE');
});

test('a stopped server leads nothing, and is not stopped while a tenant needs it', async () => {
  await start(['z1', 'z2', 'z3']);
  const id = await createTenant(cluster, 'shop', null, 'z1');
  const lone = await createTenant(cluster, 'lone', 'F@z2');
  const { servers } = cluster.rootService;
  const [one, two] = [cluster.at(0).address, cluster.at(1).address];
  expect(await failureOf(cluster, servers.stopServer(two))).toMatchObject({
    code: 'OBS_CLUSTER_SERVER_NEEDED',
    message: expect.stringContaining("tenant 'lone' would have 0 of 1 full replicas left") as string,
  });
  expect(cluster.streams.get(id)?.leader).toBe('node-1');
  await cluster.run(servers.stopServer(one));
  expect(cluster.streams.get(id)?.leader).not.toBe('node-1');
  expect(await failureOf(cluster, servers.stopServer(two))).toMatchObject({
    code: 'OBS_CLUSTER_STOPS_ELSEWHERE',
  });
  expect(await failureOf(cluster, servers.transferLeader('shop', one))).toMatchObject({
    code: 'OBS_LOCALITY_NO_REPLICA',
    message: expect.stringContaining('it is stopped') as string,
  });
  await cluster.run(servers.startServer(one));
  await cluster.run(servers.transferLeader('shop', one));
  expect(cluster.streams.get(id)?.leader).toBe('node-1');
  expect(await failureOf(cluster, servers.transferLeader('lone', one))).toMatchObject({
    code: 'OBS_LOCALITY_NO_REPLICA',
  });
  expect(await failureOf(cluster, servers.stopServer('10.9.9.9:1'))).toMatchObject({
    code: 'OBS_CLUSTER_NO_SUCH_SERVER',
  });
  expect(cluster.placed(lone)).toBe('node-2:F');
});

test('of servers in two zones that are to be stopped at once, one is', async () => {
  await start(['z1', 'z2', 'z3']);
  await createTenant(cluster, 'shop');
  const { servers, rootState } = cluster.rootService;
  const stops = [0, 1].map(index => servers.stopServer(cluster.at(index).address));
  const [one, two] = await cluster.run(Promise.allSettled(stops));
  expect(one?.status).toBe('fulfilled');
  expect(two).toMatchObject({ status: 'rejected', reason: { code: 'OBS_CLUSTER_STOPS_ELSEWHERE' } });
  expect(rootState.servers.map(({ stopTime }) => stopTime !== null)).toEqual([true, false, false]);
});

test('of two servers that are to be removed at once, the one that has to take the replicas of the other stays', async () => {
  await start(['z1', 'z2', 'z3', 'z3']);
  const id = await createTenant(cluster, 'shop', 'F@z3');
  expect(cluster.placed(id)).toBe('node-4:F');
  const { servers, rootState } = cluster.rootService;
  const removals = [2, 3].map(index => servers.removeServer(cluster.at(index).address, silent));
  const [one, two] = await cluster.run(Promise.allSettled(removals));
  expect(one?.status).toBe('fulfilled');
  expect(two).toMatchObject({ status: 'rejected', reason: { code: 'OBS_CLUSTER_SERVER_NEEDED' } });
  expect(rootState.servers.map(({ nodeId }) => nodeId)).toEqual(['node-1', 'node-2', 'node-4']);
});

test('a server is not stopped while the replica that would make up for it is still a learner', async () => {
  await start(['z1', 'z2', 'z3']);
  const id = await createTenant(cluster, 'shop', 'F@z1, F@z2');
  // Its log stays too far behind to vote.
  const look = cluster.at(2).handlers.get('replica.look');
  if (look === undefined) throw new Error('no handler');
  cluster.at(2).handlers.set('replica.look', async (...question) => {
    const found = await look(...question);
    return found === null ? null : { ...(found as object), isImpaired: true };
  });
  const altered = alter(cluster, 'shop', 'F@z1, F@z2, F@z3');
  await cluster.pass(3_000);
  expect(cluster.placed(id)).toBe('node-1:F node-2:F node-3:R');
  const { servers } = cluster.rootService;
  const { address } = cluster.at(0);
  expect(await failureOf(cluster, servers.stopServer(address))).toMatchObject({
    code: 'OBS_CLUSTER_SERVER_NEEDED',
    message: expect.stringContaining("tenant 'shop' would have 1 of 2 full replicas left") as string,
  });
  cluster.at(2).handlers.set('replica.look', look);
  await cluster.run(altered);
  await cluster.run(servers.stopServer(address));
  expect(cluster.streams.get(id)?.leader).not.toBe('node-1');
});

test('a server is not stopped while nobody says who votes for a tenant of it', async () => {
  await start(['z1', 'z2', 'z3', 'z4']);
  await createTenant(cluster, 'shop', 'F@z1, F@z4');
  cluster.at(3).isUp = false;
  await cluster.pass(4_000);
  expect(
    await failureOf(cluster, cluster.rootService.servers.stopServer(cluster.at(0).address)),
  ).toMatchObject({
    code: 'OBS_CLUSTER_NO_LEADER',
    message: expect.stringContaining("tenant 'shop'") as string,
  });
  expect(cluster.rootService.rootState.serverAt(cluster.at(0).address).stopTime).toBeNull();
});

test('a leadership is handed over again when it did not get there', async () => {
  await start(['z1', 'z2', 'z3']);
  const id = await createTenant(cluster, 'shop');
  const stream = cluster.streams.get(id);
  if (stream === undefined) throw new Error('no stream');
  expect(stream.leader).toBe('node-1');
  const { servers } = cluster.rootService;
  stream.handOversLost = 2;
  await cluster.run(servers.transferLeader('shop', cluster.at(2).address));
  expect(stream.leader).toBe('node-3');
  // Who leads may have to wait for the other first.
  const handOver = cluster.at(2).handlers.get('stream.transfer');
  if (handOver === undefined) throw new Error('no handler');
  let refusals = 0;
  cluster.at(2).handlers.set('stream.transfer', (...order) => {
    refusals += 1;
    if (refusals > 3) return handOver(...order);
    const details = { stream: 1001, node: 'node-2', end: 1, needed: 2 };
    return Promise.reject(new ObError('OBS_LOG_NOT_CAUGHT_UP', details));
  });
  await cluster.run(servers.transferLeader('shop', cluster.at(1).address));
  expect(stream.leader).toBe('node-2');
  expect(refusals).toBe(4);
});

test('a leadership that does not get there in time may be asked for again, and who leads is said', async () => {
  await start(['z1', 'z2', 'z3']);
  const id = await createTenant(cluster, 'shop');
  const stream = cluster.streams.get(id);
  if (stream === undefined) throw new Error('no stream');
  stream.handOversLost = Infinity;
  const { servers } = cluster.rootService;
  expect(await failureOf(cluster, servers.transferLeader('shop', cluster.at(2).address))).toMatchObject({
    code: 'OBS_LOCALITY_LEADER_NOT_MOVED',
    kind: 'unavailable',
    message: expect.stringContaining(`${cluster.at(0).address} leads it now`) as string,
    hint: expect.stringContaining('try again') as string,
  });
  // What does not pass is said at once.
  const before = cluster.clock.now();
  cluster
    .at(0)
    .handlers.set('stream.transfer', () =>
      Promise.reject(new ObError('OBS_LOG_CONFIG_REFUSED', { stream: 1001, why: 'it has no F replica' })),
    );
  expect(await failureOf(cluster, servers.transferLeader('shop', cluster.at(2).address))).toMatchObject({
    code: 'OBS_LOG_CONFIG_REFUSED',
  });
  expect(cluster.clock.now() - before).toBeLessThan(1_000);
});

test('a server that comes back without its data takes the place of the one before', async () => {
  await start(['z1', 'z2', 'z3']);
  const id = await createTenant(cluster, 'shop');
  cluster.at(2).wipe();
  await cluster.pass(15_000);
  expect(cluster.placed(id)).toBe('node-1:F node-2:F node-3-again:F');
  const { rootState } = cluster.rootService;
  expect(cluster.placed(rootState.tenant('sys').id)).toBe('node-1:F node-2:F node-3-again:F');
  expect(rootState.servers.map(({ nodeId, status }) => `${nodeId} ${status}`)).toEqual([
    'node-1 ACTIVE',
    'node-2 ACTIVE',
    'node-3-again ACTIVE',
  ]);
  expect(rootState.jobs.map(({ kind, status }) => `${kind} ${status}`)).toEqual([
    'MOVE_REPLICAS SUCCESS',
    'MOVE_REPLICAS SUCCESS',
  ]);
});

test('a server that cannot come back as it is keeps no other one waiting', async () => {
  await start(['z1', 'z2', 'z3', 'z4', 'z5']);
  const used = cluster.at(3);
  used.wipe();
  const describe = used.describe.bind(used);
  used.describe = () => ({ ...describe(), contents: 'tenants of somebody else' });
  cluster.at(4).wipe();
  await cluster.pass(15_000);
  expect(cluster.rootService.rootState.servers.map(({ nodeId, status }) => `${nodeId} ${status}`)).toEqual([
    'node-1 ACTIVE',
    'node-2 ACTIVE',
    'node-3 ACTIVE',
    'node-4 INACTIVE',
    'node-5-again ACTIVE',
  ]);
});

test.for([2_500, 60_000])("the leader's own stall of %i ms is no silence of its servers", async stallMs => {
  await start(['z1'], 1);
  await cluster.pass(2_900);
  cluster.clock.advance(stallMs);
  await createTenant(cluster, 'shop');
  await cluster.pass(50);
  expect(cluster.rootService.rootState.servers.map(({ status }) => status)).toEqual(['ACTIVE']);
});

test('a server that is only down keeps its place and is shown as inactive', async () => {
  await start(['z1', 'z2', 'z3']);
  const id = await createTenant(cluster, 'shop');
  cluster.at(1).isUp = false;
  await cluster.pass(6_000);
  const status = (): (string | undefined)[] =>
    cluster.rootService.rootState.servers.map(entry => entry.status);
  expect(status()).toEqual(['ACTIVE', 'INACTIVE', 'ACTIVE']);
  expect(cluster.placed(id)).toBe('node-1:F node-2:F node-3:F');
  cluster.at(1).isUp = true;
  await cluster.pass(2_000);
  expect(status()).toEqual(['ACTIVE', 'ACTIVE', 'ACTIVE']);
  expect(cluster.rootService.rootState.jobs).toEqual([]);
});

test('a removal that begins while its server is found to be down goes on', async () => {
  await start(['z1', 'z2', 'z3', 'z4']);
  await cluster.pass(2_000);
  const gone = cluster.at(3);
  const { rootState } = cluster.rootService;
  expect(rootState.server(gone.node)?.status).toBe('ACTIVE');
  gone.isUp = false;
  // It is committed, and not read again yet when the next look comes.
  await cluster.store.setServerStatus(gone.node, 'DELETING');
  await cluster.pass(6_000);
  expect(rootState.server(gone.node)).toBeUndefined();
});

test('replicas from before they had numbers get those of their rows', async () => {
  await start(['z1', 'z2', 'z3']);
  await cluster.pass(3_000);
  const { rootState } = cluster.rootService;
  const sys = rootState.tenant('sys').id;
  const numbers = rootState.replicasOf(sys).map(({ replicaId }) => replicaId);
  expect(cluster.servers.map(server => server.find(sys)?.replicaId)).toEqual(numbers);
});

test('the picture says how servers are configured that were heard', async () => {
  await start(['z1', 'z2', 'z3']);
  cluster.at(2).isUp = false;
  await cluster.pass(2_000);
  cluster.at(1).leaseMs = 1_800;
  await cluster.pass(2_000);
  const { servers } = cluster.rootService.rootState.topology;
  expect(servers.map(({ leaseMs }) => leaseMs).slice(0, 2)).toEqual([1_200, 1_800]);
});

test('a server is not stopped while a majority would need a replica that has not opened', async () => {
  await start(['z1', 'z2', 'z3']);
  const id = await createTenant(cluster, 'shop', null, 'z1');
  const { servers } = cluster.rootService;
  const { replicas } = cluster.at(2);
  const open = replicas.get(id);
  const state = () => ({ isActive: false, config: { members: [], learners: [], degraded: [] } });
  replicas.set(id, { tenantId: id, replicaId: open.replicaId, isDormant: true, state, setPriority: silent });
  expect(await failureOf(cluster, servers.stopServer(cluster.at(1).address))).toMatchObject({
    code: 'OBS_CLUSTER_SERVER_NEEDED',
    message: expect.stringContaining('1 of 3 full replicas left, until its dormant replicas have opened'),
  });
  replicas.set(id, open);
  await cluster.run(servers.stopServer(cluster.at(1).address));
});
