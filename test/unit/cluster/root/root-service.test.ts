/** The root service makes, alters and drops tenants, also over its own changes of leadership. */
import { afterEach, expect, test } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { nodeId, type TenantId, wallMicros } from '../../../../src/base/scalars.ts';
import { HeartbeatSender } from '../../../../src/cluster/heartbeat.ts';
import type { StoredTenant } from '../../../../src/sys/sys-store.ts';
import { FakeCluster } from '../../../support/fake-cluster.ts';
import { alter, createTenant, failureOf } from '../../../support/root-requests.ts';

let cluster: FakeCluster;
afterEach(() => cluster.close());

const start = async (zones: readonly string[], sysCount?: number): Promise<FakeCluster> => {
  cluster = await FakeCluster.start(zones, sysCount);
  return cluster;
};

const silent = (): void => {};
const createTime = wallMicros(1_767_225_600_000_000);

test('a tenant gets a full replica in each of three zones, and a leader where it is wanted', async () => {
  await start(['z1', 'z2', 'z3', 'z4']);
  const id = await createTenant(cluster, 'shop', null, 'z3;z1,z2');
  expect(cluster.placed(id)).toBe('node-1:F node-2:F node-3:F');
  expect(cluster.streams.get(id)?.leader).toBe('node-3');
  const other = await createTenant(cluster, 'other', 'F@z4, R@z1');
  expect(cluster.placed(other)).toBe('node-1:R node-4:F');
  const { topology } = cluster.rootService.rootState;
  expect(topology.tenants.map(({ name, locality, primaryZone }) => [name, locality, primaryZone])).toEqual([
    ['sys', 'FULL{1}@z1, FULL{1}@z2, FULL{1}@z3', 'RANDOM'],
    ['shop', 'FULL{1}@z1, FULL{1}@z2, FULL{1}@z3', 'z3;z1,z2'],
    ['other', 'READONLY{1}@z1, FULL{1}@z4', 'RANDOM'],
  ]);
});

test('a tenant is made while a server is down, and gets that replica when it is back', async () => {
  await start(['z1', 'z2', 'z3']);
  cluster.at(2).isUp = false;
  await cluster.pass(4_000);
  const id = await createTenant(cluster, 'shop');
  expect(cluster.placed(id)).toBe('node-1:F node-2:F');
  expect(cluster.rootService.rootState.stream(id)).toMatchObject({
    locality: 'FULL{1}@z1, FULL{1}@z2, FULL{1}@z3',
    previousLocality: 'FULL{1}@z1, FULL{1}@z2',
  });
  cluster.at(2).isUp = true;
  await cluster.pass(4_000);
  expect(cluster.placed(id)).toBe('node-1:F node-2:F node-3:F');
  expect(cluster.rootService.rootState.stream(id)).toMatchObject({ previousLocality: null });
  // Without a majority of its full replicas it is not made.
  cluster.at(2).isUp = false;
  await cluster.pass(4_000);
  expect(await failureOf(cluster, createTenant(cluster, 'other', 'F@z1, F@z3'))).toMatchObject({
    code: 'OBS_LOCALITY_TOO_FEW_SERVERS',
  });
});

test('a server and a root service refuse each other if either is too old, and name the release to go through', async () => {
  await start(['z1', 'z2', 'z3']);
  const { rootService } = cluster;
  const { topology } = rootService.rootState;
  const [root, other] = [true, false].map(leads =>
    topology.servers.find(({ nodeId }) => (nodeId === topology.root) === leads),
  );
  const refusalOf = ({ address }) => ({
    code: 'OBS_RELEASE_TOO_OLD',
    message: `server ${address} runs release 0.6.0, and this release works only beside 0.8.0 or later`,
  });
  const heartbeat = { server: { ...other, version: '0.6.0' }, replicas: null, revision: null, events: [] };
  await expect(rootService.report(heartbeat)).rejects.toMatchObject(refusalOf(other));

  const head = { ...topology, servers: [{ ...root, version: '0.6.0' }] };
  const page = { base: null, head, tenants: [], removed: [], next: null };
  const sender = new HeartbeatSender(cluster.at(1));
  await expect(sender.send(async () => ({ isTaken: true, page }), {})).rejects.toMatchObject(refusalOf(root));
  expect(sender.topology.current).toBeNull();
});

test('a C replica needs DuckDB in its zone, and is published as a marked R', async () => {
  await start(['z1', 'z2', 'z2'], 1);
  const id = await createTenant(cluster, 'shop', 'F@z1');
  const refusal = async () => (await failureOf(cluster, alter(cluster, 'shop', 'F@z1, C@z2'))).code;
  const missing = new ObError('OBS_COLUMNSTORE_NOT_INSTALLED');
  cluster.at(1).handlers.set('columnstore.check', () => Promise.resolve());
  cluster.at(2).handlers.set('columnstore.check', () => Promise.reject(missing));
  expect(await refusal()).toBe(missing.code);
  cluster.at(2).handlers.set('columnstore.check', () => Promise.resolve());

  await cluster.run(alter(cluster, 'shop', 'F@z1, C@z2'));
  await cluster.run(alter(cluster, 'shop', 'F@z1, R,C@z2'));
  expect(cluster.placed(id)).toBe('node-1:F node-2:R node-3:R');
  expect(cluster.streams.get(id)).toMatchObject({ members: ['node-1'], learners: ['node-2', 'node-3'] });
  const published = cluster.rootService.rootState.topology.tenants.at(-1)?.replicas[1];
  expect(published).toMatchObject({ node: 'node-2', type: 'R', columnstore: true });
});

test('what a locality cannot be is said before anything is made', async () => {
  await start(['z1', 'z2', 'z3']);
  const cases: [locality: string, code: string][] = [
    ['F@z1, F@z9', 'OBS_LOCALITY_ZONE'],
    ['L@z1', 'OBS_LOCALITY_REPLICA_TYPE'],
    ['F{2}@z1', 'OBS_LOCALITY_TOO_FEW_SERVERS'],
    ['R@z1', 'OBS_LOCALITY_NO_FULL'],
    ['F', 'OBS_LOCALITY_SYNTAX'],
  ];
  await createTenant(cluster, 'shop');
  for (const [locality, code] of cases) {
    expect(await failureOf(cluster, alter(cluster, 'shop', locality))).toMatchObject({ code });
    expect(await failureOf(cluster, createTenant(cluster, 'more', locality))).toMatchObject({ code });
  }
  expect(await failureOf(cluster, alter(cluster, 'shop', null, 'z7'))).toMatchObject({
    code: 'OBS_PRIMARY_ZONE_INVALID',
  });
  expect(await failureOf(cluster, alter(cluster, 'nobody', 'F@z1'))).toMatchObject({
    code: 'OBS_SERVER_NO_SUCH_TENANT',
  });
  expect((await cluster.sys.tenants()).map(({ name }) => name)).toEqual(['shop']);
  expect(await cluster.store.jobs()).toEqual([]);
});

test('replicas move to another locality and back, and the task is in the rows', async () => {
  await start(['z1', 'z2', 'z3', 'z4']);
  const id = await createTenant(cluster, 'shop');
  await cluster.run(alter(cluster, 'shop', 'F@z2, F@z3, F@z4, R@z1'));
  expect(cluster.placed(id)).toBe('node-1:R node-2:F node-3:F node-4:F');
  await cluster.run(alter(cluster, 'shop', 'F@z4'));
  expect(cluster.placed(id)).toBe('node-4:F');
  expect(cluster.servers.map(server => server.find(id) !== undefined)).toEqual([false, false, false, true]);
  expect((await cluster.store.jobs()).map(({ kind, status }) => `${kind} ${status}`)).toEqual([
    'ALTER_TENANT_LOCALITY SUCCESS',
    'ALTER_TENANT_LOCALITY SUCCESS',
  ]);
});

test('the first rows are completed by the next leader of the root service when the first one dies between them', async () => {
  cluster = await FakeCluster.make(['z1', 'z2', 'z3']);
  const { store } = cluster;
  const addServer = store.addServer.bind(store);
  store.addServer = async (...first) => {
    await addServer(...first);
    throw new ObError('OBS_TENANT_NOT_LEADER', { tenant: 'sys', leader: 'x', node: 'x' });
  };
  await expect(cluster.lead(cluster.at(0))).rejects.toMatchObject({ code: 'OBS_TENANT_NOT_LEADER' });
  expect(await store.servers()).toHaveLength(1);
  store.addServer = addServer;
  await cluster.lead(cluster.at(1));
  await cluster.pass(2_000);
  expect(cluster.rootService.rootState.servers.map(({ nodeId, status }) => `${nodeId} ${status}`)).toEqual([
    'node-1 ACTIVE',
    'node-2 ACTIVE',
    'node-3 ACTIVE',
  ]);
});

test('a task outlives the leader of the root service, and giving the old locality undoes it', async () => {
  await start(['z1', 'z2', 'z3', 'z4']);
  const id = await createTenant(cluster, 'shop', 'F@z1');
  cluster.at(3).isUp = false;
  await cluster.pass(4_000);
  const stuck = alter(cluster, 'shop', 'F@z1, F@z4').catch((error: unknown) => error);
  await cluster.pass(2_000);
  expect(await cluster.store.jobs()).toMatchObject([{ status: 'INPROGRESS' }]);
  expect((await cluster.store.jobs())[0]?.detail).toContain('zone z4 needs 1 replica(s)');
  await cluster.lead(cluster.at(1));
  expect(await cluster.run(stuck)).toMatchObject({ code: 'OBS_CLUSTER_NOT_LEADER' });
  await cluster.pass(4_000);
  expect(await failureOf(cluster, alter(cluster, 'shop', 'F@z2'))).toMatchObject({
    code: 'OBS_LOCALITY_BUSY',
  });
  await cluster.run(alter(cluster, 'shop', 'F@z1'));
  expect(cluster.placed(id)).toBe('node-1:F');
  // And the way there again, once the server is back, under the third leader.
  await cluster.lead(cluster.at(2));
  cluster.at(3).isUp = true;
  await cluster.pass(2_000);
  await cluster.run(alter(cluster, 'shop', 'F@z1, F@z4'));
  expect(cluster.placed(id)).toBe('node-1:F node-4:F');
});

test('a change of a tenant that is refused in one part is not made in another', async () => {
  await start(['z1', 'z2', 'z3', 'z4']);
  const id = await createTenant(cluster, 'shop', 'F@z1', 'z1');
  cluster.at(3).isUp = false;
  await cluster.pass(4_000);
  const { rootState } = cluster.rootService;
  // There is no arbiter.
  expect(await failureOf(cluster, alter(cluster, 'shop', null, 'z3', true))).toMatchObject({
    code: 'OBS_ARBITRATION_NONE',
  });
  expect(rootState.stream(id)?.primaryZone).toBe('z1');
  const stuck = alter(cluster, 'shop', 'F@z1, F@z4');
  await cluster.pass(2_000);
  expect(await failureOf(cluster, alter(cluster, 'shop', 'F@z2', 'z3'))).toMatchObject({
    code: 'OBS_LOCALITY_BUSY',
  });
  await rootState.refresh();
  expect(rootState.stream(id)?.primaryZone).toBe('z1');
  cluster.at(3).isUp = true;
  await cluster.run(stuck);
  await cluster.run(alter(cluster, 'shop', 'F@z1', 'z4'));
  expect(rootState.stream(id)).toMatchObject({ locality: 'FULL{1}@z1', primaryZone: 'z4' });
});

test('a new leader of the root service hears its servers before it takes what is on them for gone', async () => {
  await start(['z1', 'z2', 'z3', 'z4']);
  const id = await createTenant(cluster, 'shop', 'F@z1, F@z2, F@z4');
  const last = cluster.at(3);
  const drop = last.handlers.get('replica.drop');
  if (drop === undefined) throw new Error('no handler');
  last.handlers.set('replica.drop', () => new Promise(() => {}));
  void alter(cluster, 'shop', 'F@z1, F@z2, F@z3').catch(() => {});
  await cluster.pass(3_000);
  expect(cluster.placed(id)).toBe('node-1:F node-2:F node-3:F');
  expect(last.find(id)).toBeDefined();
  last.handlers.set('replica.drop', drop);
  // It leads right after a heartbeat: the next one comes when its first look is over.
  await cluster.lead(cluster.at(1));
  await cluster.run(alter(cluster, 'shop', 'F@z1, F@z2, F@z3'));
  expect(last.find(id)).toBeUndefined();
});

test('a server that was not heard yet is not stopped as if it were dead', async () => {
  await start(['z1', 'z2', 'z3']);
  const id = await createTenant(cluster, 'shop', null, 'z1');
  await cluster.lead(cluster.at(1));
  expect(cluster.streams.get(id)?.leader).toBe('node-1');
  await cluster.run(cluster.rootService.servers.stopServer(cluster.at(0).address));
  expect(cluster.streams.get(id)?.leader).not.toBe('node-1');
  await cluster.lead(cluster.at(2));
  await cluster.run(cluster.rootService.servers.startServer(cluster.at(0).address));
  await cluster.run(cluster.rootService.servers.transferLeader('shop', cluster.at(0).address));
  expect(cluster.streams.get(id)?.leader).toBe('node-1');
});

test('a task that ends while the leadership is being lost ends nothing else', async () => {
  await start(['z1', 'z2']);
  const id = await createTenant(cluster, 'shop', 'F@z1');
  const { rootState } = cluster.rootService;
  const refresh = rootState.refreshTenant.bind(rootState);
  let lost = 0;
  rootState.refreshTenant = tenant => {
    if (rootState.jobs.length === 0 || cluster.placed(id) !== 'node-1:F node-2:F') return refresh(tenant);
    lost += 1;
    return Promise.reject(new ObError('OBS_TENANT_NOT_LEADER', { tenant: 'sys', leader: 'x', node: 'x' }));
  };
  void alter(cluster, 'shop', 'F@z1, F@z2').catch(() => undefined);
  await cluster.pass(6_000);
  expect(lost).toBeGreaterThan(0);
  expect(cluster.failures).toEqual([]);
});

test('a tenant is dropped everywhere, also where its server was away meanwhile', async () => {
  await start(['z1', 'z2', 'z3']);
  const id = await createTenant(cluster, 'shop');
  cluster.at(2).isUp = false;
  await cluster.pass(4_000);
  const { tenants, rootState } = cluster.rootService;
  await cluster.run(tenants.dropTenant(rootState.tenant('shop')));
  expect(cluster.servers.map(server => server.find(id) !== undefined)).toEqual([false, false, true]);
  cluster.at(2).isUp = true;
  await cluster.pass(4_000);
  expect(cluster.at(2).find(id)).toBeUndefined();
  expect(await failureOf(cluster, tenants.dropTenant(rootState.tenant('sys')))).toMatchObject({
    code: 'OBS_SERVER_TENANT_NAME',
  });
});

test('a tenant is dropped though one of its servers lost its directory, and a failure to make one is told as it was', async () => {
  await start(['z1', 'z2', 'z3']);
  const id = await createTenant(cluster, 'shop');
  const { tenants, rootState } = cluster.rootService;
  const lost = cluster.at(2);
  const other = new ObError('OBS_NODE_OTHER_ID', { address: lost.address, actual: 'x', expected: lost.node });
  lost.handlers.set('replica.drop', () => Promise.reject(other));
  await cluster.run(tenants.dropTenant(rootState.tenant('shop')));
  expect(rootState.tenants.map(({ name }) => name)).not.toContain('shop');
  expect(cluster.servers.map(server => server.find(id) !== undefined)).toEqual([false, false, true]);
  const why = new ObError('OBS_LOG_DISK_FULL', { stream: 'x', why: 'it is made up' });
  cluster.at(1).handlers.set('tenant.finish', () => Promise.reject(why));
  cluster.at(0).handlers.set('tenant.finish', () => Promise.reject(why));
  lost.handlers.set('tenant.finish', () => Promise.reject(why));
  lost.handlers.set('replica.drop', () =>
    Promise.reject(new ObError('OBS_TENANT_FILE_IN_USE', { path: 'p' })),
  );
  expect(await failureOf(cluster, createTenant(cluster, 'shop'))).toMatchObject({ code: why.code });
});

test('a tenant that was half made when the root service changed hands is removed', async () => {
  await start(['z1', 'z2', 'z3']);
  for (const server of cluster.servers) server.handlers.set('tenant.finish', () => new Promise(() => {}));
  const request = {
    name: 'shop',
    incarnation: 'i',
    pageBytes: 4096,
    rootPassword: '',
    locality: null,
    primaryZone: null,
    arbitration: null,
  };
  void cluster.rootService.tenants.createTenant(request).catch(() => {});
  await cluster.pass(3_000);
  expect((await cluster.sys.tenants()).map(({ status }) => status)).toEqual(['CREATING']);
  const [{ id } = { id: 0 as TenantId }] = await cluster.sys.tenants();
  await cluster.lead(cluster.at(1));
  await cluster.pass(4_000);
  expect(await cluster.sys.tenants()).toEqual([]);
  expect(cluster.servers.some(server => server.find(id) !== undefined)).toBe(false);
});

test('a tenant that is finished while one that was half made before is being removed stays', async () => {
  await start(['z1', 'z2', 'z3']);
  await cluster.pass(2_000);
  const { sys } = cluster;
  const remove = sys.removeTenant.bind(sys);
  const isMade = Promise.withResolvers<void>();
  sys.removeTenant = async id => {
    await isMade.promise;
    await remove(id);
  };
  await sys.addTenant({ name: 'half', incarnation: 'i-half', createTime, pageBytes: 4096 });
  const { tenants, rootState } = cluster.rootService;
  await rootState.refresh();
  const making = createTenant(cluster, 'shop');
  while (!rootState.tenants.some(({ name }) => name === 'shop')) await cluster.pass(50);
  expect(rootState.tenants.map(({ name, status }) => `${name} ${status}`)).toEqual([
    'sys NORMAL',
    expect.stringContaining('half') as string,
    'shop CREATING',
  ]);
  const removing = tenants.removeHalfMade();
  const id = await making;
  isMade.resolve();
  await cluster.run(removing);
  expect((await sys.tenants()).map(({ name, status }) => `${name} ${status}`)).toEqual(['shop NORMAL']);
  expect(cluster.servers.every(server => server.find(id) !== undefined)).toBe(true);
});

test('a tenant comes to its locality, with its arbiter, when the root service changes hands once it exists', async () => {
  await start(['z1', 'z2', 'z3', 'z4']);
  const arbiter = cluster.addArbiter('c');
  await cluster.pass(1_000);
  await cluster.run(cluster.rootService.arbitration.add(arbiter.address));
  cluster.at(3).isUp = false;
  await cluster.pass(4_000);
  const { sys } = cluster;
  const update = sys.updateTenant.bind(sys);
  sys.updateTenant = async (id, changes) => {
    await update(id, changes);
    // The server that leads dies when this is committed.
    if (changes.status === 'NORMAL') await new Promise(() => {});
  };
  const whole = 'F@z1, F@z2, F@z3, F@z4';
  void createTenant(cluster, 'shop', whole, null, true).catch(() => {});
  await cluster.pass(2_000);
  sys.updateTenant = update;
  cluster.at(3).isUp = true;
  await cluster.lead(cluster.at(1));
  await cluster.pass(8_000);
  const { id } = cluster.rootService.rootState.tenant('shop');
  expect(cluster.placed(id)).toBe('node-1:F node-2:F node-3:F node-4:F');
  expect(cluster.rootService.rootState.arbitrationOf(id)).toBe('ENABLED');
});

/** Has a tenant copied as by RESTORE, by whichever server is asked; it is there when `isRead` resolves. */
function copyTenant(name: string, isRead?: Promise<void>): Promise<void> {
  for (const server of cluster.servers)
    server.handlers.set('tenant.copy', async body => {
      const { record, replicaId } = body as { record: StoredTenant; replicaId: number };
      const birth = { members: [server.node], learners: [] };
      await server.create({ tenant: record, replicaId, blockBytes: 65_536, priority: 0, birth });
      await isRead;
      return { incarnation: 'copied', pageBytes: 4096 };
    });
  const place = { locality: null, primaryZone: null, arbitration: null };
  const request = { kind: 'restore', from: 'file:///archive', untilScn: null } as const;
  return cluster.rootService.tenants.copyTenant(name, 'i', 4096, place, request, silent);
}

test('a tenant that is being copied is not altered, and its copy is kept', async () => {
  await start(['z1', 'z2', 'z3']);
  const isRead = Promise.withResolvers<void>();
  const copying = copyTenant('shop', isRead.promise);
  await cluster.pass(2_000);
  const busy = { code: 'OBS_SERVER_TENANT_BUSY' };
  expect(await failureOf(cluster, alter(cluster, 'shop', 'F@z1, F@z2'))).toMatchObject(busy);
  expect(await failureOf(cluster, alter(cluster, 'shop', null, 'z2'))).toMatchObject(busy);
  isRead.resolve();
  await cluster.run(copying);
  await cluster.pass(4_000);
  expect(cluster.placed(cluster.rootService.rootState.tenant('shop').id)).toBe('node-1:F node-2:F node-3:F');
});

test('a copied tenant comes to its locality when the root service changes hands once it exists', async () => {
  await start(['z1', 'z2', 'z3']);
  const { sys } = cluster;
  const update = sys.updateTenant.bind(sys);
  sys.updateTenant = async (id, changes) => {
    await update(id, changes);
    if (changes.status === 'NORMAL') await new Promise(() => {});
  };
  void copyTenant('shop').catch(() => {});
  await cluster.pass(2_000);
  sys.updateTenant = update;
  await cluster.lead(cluster.at(1));
  await cluster.pass(8_000);
  expect(cluster.placed(cluster.rootService.rootState.tenant('shop').id)).toBe('node-1:F node-2:F node-3:F');
});

test('what a leader said before it died is not believed', async () => {
  await start(['z1', 'z2', 'z3', 'z4', 'z5']);
  const id = await createTenant(cluster, 'shop', 'F@z1, F@z2, F@z3, F@z4, F@z5', 'z1');
  await cluster.lead(cluster.at(1));
  await cluster.pass(1_000);
  expect(cluster.streams.get(id)?.leader).toBe('node-1');
  cluster.at(0).isUp = false;
  cluster.at(4).isUp = false;
  await cluster.pass(4_000);
  await cluster.run(alter(cluster, 'shop', 'F@z1, F@z2, F@z3'));
  cluster.at(4).isUp = true;
  await cluster.pass(4_000);
  expect(cluster.placed(id)).toBe('node-1:F node-2:F node-3:F');
  expect(cluster.at(4).find(id)).toBeUndefined();
  // Nor that its stream has no arbiter.
  cluster.streams.get(id)?.change({ kind: 'set-arbiter', node: nodeId('z') });
  await cluster.pass(4_000);
  expect(cluster.streams.get(id)?.arbiter).toBe(null);
});
