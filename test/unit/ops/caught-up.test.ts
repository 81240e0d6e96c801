/** The probe that lets a rolling restart go on to the next server. */
import fastify from 'fastify';
import { expect, test, vi } from 'vitest';
import { addProbes } from '../../../src/ops/probes.ts';

const leader = { tenantId: 1, nodeId: 'a', role: 'LEADER', members: ['a', 'b', 'c'], endLsn: 1e9 };
const own = { ...leader, nodeId: 'b', role: 'FOLLOWER', isImpaired: false };
const tenant = { tenantId: 1, status: 'NORMAL', replicas: [{ nodeId: 'b', type: 'FULL' }] };

function probeOf(change: object) {
  const app = fastify();
  const clock = { ms: 0, now: () => clock.ms };
  const info = { self: 'b', problem: null, tenants: [tenant], replicas: [leader, own], ...change };
  const cluster = vi.fn(async () => info);
  addProbes(app, () => ({ state: 'SERVING', operations: { cluster } }), clock);
  return { cluster, clock, status: async () => (await app.inject('/caught-up')).statusCode };
}

test.each([
  ['has caught up with its leader', 200, {}],
  ['lacks only the last commits', 200, { replicas: [leader, { ...own, endLsn: 1e9 - 9_000 }] }],
  ['is still being created', 200, { tenants: [{ ...tenant, status: 'CREATING' }], replicas: [] }],
  ['lags', 503, { replicas: [leader, { ...own, endLsn: 0 }] }],
  ['is dormant', 503, { replicas: [leader, { ...own, dormant: true }] }],
  ['is being rebuilt', 503, { replicas: [leader, { ...own, isImpaired: true }] }],
  ['does not vote', 503, { replicas: [{ ...leader, members: ['a'] }, own] }],
  ['is missing', 503, { replicas: [leader] }],
  ['has no leader', 503, { replicas: [own] }],
  ['may be unknown without the root service', 503, { tenants: [], problem: 'no leader' }],
])('a server whose replica %s responds with %i', async (_, status, change) => {
  expect(await probeOf(change).status()).toBe(status);
});

test('frequent probes share one survey of the cluster', async () => {
  const { status, cluster, clock } = probeOf({});
  await Promise.all([status(), status()]);
  await status();
  expect(cluster).toHaveBeenCalledTimes(1);
  clock.ms += 5_000;
  await status();
  expect(cluster).toHaveBeenCalledTimes(2);
});
