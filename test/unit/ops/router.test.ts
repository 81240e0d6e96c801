import { expect, test } from 'vitest';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { ObError } from '../../../src/base/errors.ts';
import { nodeJsonBytesMax } from '../../../src/base/limits.ts';
import { type NodeId, nodeId, tenantId } from '../../../src/base/scalars.ts';
import type { ClusterNode } from '../../../src/cluster/cluster-node.ts';
import type { RootOperations } from '../../../src/api/operations.ts';
import { type LocalOperations, Router } from '../../../src/ops/router.ts';
import { nodeRandom } from '../../../src/platform/random.ts';
import type { LocalReplicas } from '../../../src/replica/lifecycle/local-replicas.ts';
import { LeaderCalls } from '../../../src/rpc/leader-calls.ts';
import type { NodeCalls, RequestHandler } from '../../../src/rpc/node-calls.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const tenant = tenantId(1002);
const [a, b] = ['a', 'b'].map(nodeId) as [NodeId, NodeId];
const lost = new ObError('OBS_TENANT_NOT_LEADER', { tenant: 'sys', leader: 'b', node: b });
const silent = (): void => {};

/** Two servers; each runs what its verbs say. The first is asked first. */
function servers(
  verbs: Record<string, { root?: Partial<RootOperations>; local?: Partial<LocalOperations> }>,
  wakeAtRoot = async (_name: string, _stage: string): Promise<void> => {},
) {
  const handlers = new Map<string, RequestHandler>();
  const callsOf = (self: NodeId): NodeCalls =>
    ({
      request: async (to: NodeId, op: string, body: unknown) => {
        const response = await handlers.get(`${to} ${op}`)?.(body, { nodeId: self, address: '' }, silent);
        expect(Buffer.byteLength(JSON.stringify(response))).toBeLessThan(nodeJsonBytesMax);
        return response;
      },
      onRequest: (op: string, handler: RequestHandler) => {
        handlers.set(`${self} ${op}`, handler);
        return silent;
      },
    }) as unknown as NodeCalls;
  const [first] = [a, b].map(self => {
    const calls = callsOf(self);
    const leaders = new LeaderCalls({
      calls,
      clock: new ManualClock(),
      localLeader: () => undefined,
      replicaNodes: () => [a, b],
    });
    const { root, local } = verbs[self] ?? {};
    return new Router({
      node: { leaders, topology: null, tenantId: () => Promise.resolve(tenant) } as unknown as ClusterNode,
      self,
      calls,
      replicas: {} as LocalReplicas,
      local: { whileAwake: (_name, _stage, work) => work(), ...local } as LocalOperations,
      root: () => {
        if (root !== undefined) return root as RootOperations;
        throw new ObError('OBS_CLUSTER_NOT_LEADER', { what: 'the root service', self, node: null });
      },
      wakeAtRoot,
      clock: new ManualClock(),
      random: nodeRandom,
      clusterId: 'c',
      clusterName: 'c',
    });
  });
  if (first === undefined) throw new Error('two servers');
  return first;
}

test('an operation of the root service first wakes its tenant as far as its row says', async () => {
  const steps: string[] = [];
  const note = (step: string) => async (): Promise<void> => void steps.push(step);
  const root = { dropTenant: note('drop'), transferLeader: note('transfer'), stopServer: note('stop') };
  const operations = servers({ a: { root } }, (name, stage) => note(`${name} is ${stage}`)());
  await operations.dropTenant('shop', { force: false, ifExists: false });
  await operations.transferLeader('shop', 'b');
  expect(steps.splice(0)).toEqual(['shop is followed', 'drop', 'shop is serving', 'transfer']);
  await operations.dropTenant('shop', { force: true, ifExists: false });
  await operations.stopServer('b');
  expect(steps).toEqual(['drop', 'stop']);
});

test('a verb that was begun where the leadership was lost is not given to the next leader', async () => {
  const asked: NodeId[] = [];
  const operations = servers({
    a: { root: { dropTenant: () => Promise.reject(lost) } },
    b: { root: { dropTenant: () => Promise.resolve(void asked.push(b)) } },
  });
  await expect(operations.dropTenant('shop', { force: false, ifExists: false })).rejects.toMatchObject({
    code: 'OBS_CLUSTER_OUTCOME_UNKNOWN',
    kind: 'unknown',
  });
  expect(asked).toEqual([]);
});

test.each([
  lost,
  new ObError('OBS_LOG_OUTCOME_UNKNOWN', { stream: 1, lsn: 7 }),
  new ObError('OBS_LOG_LEASE_LOST', { stream: 1 }),
  new ObError('OBS_TENANT_OUTCOME_UNKNOWN', { tenant: 'sys' }),
  new ObError('OBS_TENANT_UNDONE', { tenant: 'sys', why: 'the term ended' }),
])('CREATE TENANT goes on at the next leader, with the same id, after $code', async error => {
  const ids: unknown[] = [];
  const createTenant: RootOperations['createTenant'] = ({ creationId }) =>
    ids.push(creationId) === 1 ? Promise.reject(error) : Promise.resolve();
  const operations = servers({ a: { root: { createTenant } }, b: { root: { createTenant } } });
  await operations.createTenant({ name: 'shop', ifNotExists: false });
  expect(ids).toEqual([expect.any(String), ids[0]]);
});

const noSuchServer = new ObError('OBS_CLUSTER_NO_SUCH_SERVER', { address: 'a:1' });

/** The root service's answers to the calls of one removal; null is success. */
function removal(...answers: (ObError | null)[]): Promise<void> {
  const removeServer = (): Promise<void> => {
    const answer = answers.shift();
    return answer === null ? Promise.resolve() : Promise.reject(answer);
  };
  return servers({ a: { root: { removeServer } } }).removeServer('a:1');
}

test('a removal goes on at the next leader of the root service, which may have finished it', async () => {
  await expect(removal(lost, null)).resolves.toBeUndefined();
  await expect(removal(lost, noSuchServer)).resolves.toBeUndefined();
});

test('a removal reports an unknown address, a lost connection, and a failure at the next leader', async () => {
  await expect(removal(noSuchServer)).rejects.toBe(noSuchServer);
  const unreachable = new ObError('OBS_CLUSTER_OUTCOME_UNKNOWN', { node: a, what: 'node.operate' });
  await expect(removal(unreachable, null)).rejects.toBe(unreachable);
  const pending = new ObError('OBS_CLUSTER_REMOVAL_PENDING', { address: 'a:1', tenants: 'shop' });
  await expect(removal(lost, pending)).rejects.toBe(pending);
});

test('one that was not begun goes on to whoever leads, and so does one that only reads', async () => {
  const asked: NodeId[] = [];
  const whileAwake = () => Promise.reject(lost);
  const archivelog = (of: NodeId) => () => Promise.resolve(void asked.push(of));
  const operations = servers({
    a: { local: { whileAwake, archivelog: archivelog(a) }, root: { tenantJobs: () => Promise.reject(lost) } },
    b: { local: { archivelog: archivelog(b) }, root: { tenantJobs: () => Promise.resolve([]) } },
  });
  await operations.archivelog('shop');
  expect(asked).toEqual([b]);
  expect(await operations.tenantJobs()).toEqual([]);
});

test('the outcomes of a failover of 10,000 tenants reach a caller on another server', async () => {
  const outcomes = Array.from({ length: 10_000 }, (_, n) => ({ name: `t${n}`, detail: '"€😀'.repeat(40) }));
  const operations = servers({ b: { root: { changeRoles: () => Promise.resolve(outcomes) } } });
  expect(
    JSON.stringify(await operations.changeRoles({ kind: 'failover' })) === JSON.stringify(outcomes),
  ).toBe(true);
});

test('a server with more tenants than one answer holds tells of them all', async () => {
  const era = {
    proposalId: 1,
    startLsn: 1_000_000,
    startScn: 1_700_000_000_000_000,
    checksum: 4_000_000_000,
  };
  const infos = Array.from({ length: 500 }, (_, index) => ({
    tenantId: tenantId(1_002 + index),
    name: `shop-${index}`,
    failure: null,
    roleEpoch: 1,
    log: { proposalHistory: Array.from({ length: 128 }, () => era) },
  })) as unknown as TenantInfo[];
  const answers: unknown[] = [];
  const handlers = new Map<string, RequestHandler>();
  const calls = {
    request: async (_to: NodeId, op: string, body: unknown) => {
      const answer = await handlers.get(op)?.(body, { nodeId: a, address: '' }, silent);
      answers.push(answer);
      return answer;
    },
    onRequest: (op: string, handler: RequestHandler) => {
      handlers.set(op, handler);
      return silent;
    },
  } as unknown as NodeCalls;
  const leaders = { leaderOf: () => a };
  const operations = new Router({
    node: {
      leaders,
      freshTopology: () => Promise.resolve(null),
      tenantId: () => Promise.resolve(tenantId(1_400)),
    } as unknown as ClusterNode,
    self: a,
    calls,
    replicas: { ids: () => infos.map(info => info.tenantId).reverse() } as unknown as LocalReplicas,
    local: { tenantInfo: (id: number) => infos[id - 1_002] } as unknown as LocalOperations,
    root: () => {
      throw new Error('nobody asks it');
    },
    clock: new ManualClock(),
    clusterId: 'c',
    clusterName: 'c',
  });
  expect((await operations.tenants()).map(({ name }) => name)).toEqual(infos.map(({ name }) => name));
  expect(answers.length).toBeGreaterThan(1);
  for (const answer of answers) expect(JSON.stringify(answer).length).toBeLessThan(nodeJsonBytesMax);
  answers.length = 0;
  expect(await operations.tenant('shop-398')).toMatchObject({ name: 'shop-398' });
  expect(answers).toHaveLength(1);
  expect(JSON.stringify(answers).length).toBeLessThan(20_000);
});

test('another site that does not lead is no reason to ask another server here', async () => {
  const elsewhere = new ObError('OBS_PEER_NOT_LEADER', { tenant: 'shop', address: 'x', leader: 'y' });
  const operations = servers({
    a: { root: { createStandbyTenant: () => Promise.reject(elsewhere) } },
    b: { root: { createStandbyTenant: () => Promise.resolve() } },
  });
  await expect(operations.createStandbyTenant({ name: 'shop', source: '', ifNotExists: false })).rejects.toBe(
    elsewhere,
  );
});
