import { expect, test } from 'vitest';
import { replicationPlan } from '../../../../src/cli/commands/cluster-replicate.ts';

const server = (zone: string, more = {}) => ({
  nodeId: zone,
  zone,
  status: 'ACTIVE',
  stopTime: null,
  ...more,
});
const [a, b, c, d] = ['a', 'b', 'c', 'd'].map(zone => server(zone));
const full = (nodeId: string) => ({ nodeId, type: 'FULL' });
const tenant = { locality: 'F@a', previousLocality: null, arbitration: 'DISABLED', replicas: [full('a')] };

test('full replicas go to zones without a replica, and the others stay', () => {
  expect(replicationPlan(tenant, [d, c, b, a])).toEqual({ locality: 'F@a, FULL{1}@b, FULL{1}@c' });
  const reading = {
    ...tenant,
    locality: 'F@a, R@b',
    replicas: [full('a'), { nodeId: 'b', type: 'READONLY' }],
  };
  expect(replicationPlan(reading, [a, b, c, d])).toEqual({ locality: 'F@a, R@b, FULL{1}@c, FULL{1}@d' });
});

test.each([{ zone: 'b' }, { status: 'INACTIVE' }, { stopTime: 1 }])(
  'a third server with %o is not enough',
  more => {
    expect(replicationPlan(tenant, [a, b, server('c', more)])).toMatchObject({ state: 'incomplete' });
  },
);

test.each([
  [{ replicas: ['a', 'b', 'd'].map(full) }, 'skipped'],
  [{ arbitration: 'ENABLED' }, 'skipped'],
  [{ previousLocality: 'F@b' }, 'incomplete'],
])('a tenant with %j is left alone', (more, state) => {
  expect(replicationPlan({ ...tenant, ...more }, [a, b, c, d])).toMatchObject({ state });
});
