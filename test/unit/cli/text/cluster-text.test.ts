import { expect, test } from 'vitest';
import { lsn, nodeId, scn, tenantId, wallMicros } from '../../../../src/base/scalars.ts';
import { clusterText } from '../../../../src/cli/text/cluster-text.ts';
import { linesText } from '../../../../src/cli/text/printable.ts';
import { nextSteps } from '../../../../src/ops/cluster-steps.ts';
import type { ClusterInfo, ReplicaInfo } from '../../../../src/api/cluster/cluster-types.ts';

type Tenant = ClusterInfo['tenants'][number];

const failure = {
  code: 'OBS_LOG_CORRUPT',
  kind: 'corrupt',
  message: 'it is damaged',
  hint: 'Look. Then: obstandby tenant open shop',
} as const;

const replica = (index: number, differences: Partial<ReplicaInfo> = {}): ReplicaInfo => ({
  tenantId: tenantId(1002),
  stream: 1001,
  nodeId: nodeId(`n${index}`),
  role: index === 1 ? 'LEADER' : 'FOLLOWER',
  type: 'FULL',
  leader: nodeId('n1'),
  proposalId: 1,
  configVersion: { proposalId: 1, sequence: 1 },
  accessMode: 'APPEND',
  members: [],
  learners: [],
  degraded: [],
  arbiter: null,
  isImpaired: false,
  failure: null,
  baseLsn: lsn(0),
  beginLsn: lsn(0),
  endLsn: lsn(4096),
  endScn: scn(1),
  maxLsn: lsn(4096),
  maxScn: scn(1),
  ...differences,
});
const closed = (index: number): ReplicaInfo =>
  replica(index, { role: 'FOLLOWER', isImpaired: true, failure, endLsn: lsn(0) });

/** Three servers, two of them in one zone, with a replica of one tenant on each. */
function cluster(replicas: readonly ReplicaInfo[], differences: Partial<Tenant> = {}): ClusterInfo {
  const nodes = [1, 2, 3].map(index => nodeId(`n${index}`));
  return {
    clusterId: 'c',
    clusterName: 'rome',
    self: nodeId('n1'),
    servers: nodes.map((node, index) => ({
      id: index + 1,
      nodeId: node,
      address: `host-${index + 1}:1`,
      zone: index === 2 ? 'z2' : 'z1',
      region: 'r',
      status: 'ACTIVE',
      stopTime: null,
      createTime: wallMicros(0),
      startTime: wallMicros(0),
      version: '1',
      sqlAddress: null,
      peerAddress: null,
      httpAddress: null,
      leaseMs: null,
      isRoot: index === 0,
    })),
    tenants: [
      {
        tenantId: tenantId(1002),
        name: 'shop',
        status: 'NORMAL',
        locality: 'FULL{2}@z1, FULL{1}@z2',
        previousLocality: null,
        primaryZone: 'RANDOM',
        arbitration: 'DISABLED',
        replicas: nodes.map(node => ({ nodeId: node, type: 'FULL' })),
        ...differences,
      },
    ],
    arbiter: null,
    replicas,
    silent: [],
    problem: null,
  };
}

test('a replica that did not open is told with what helps, whoever leads', () => {
  expect(nextSteps(cluster([replica(1), replica(2), replica(3)]))).toEqual([]);
  const inPair = cluster([replica(1), closed(2), replica(3)]);
  expect(nextSteps(inPair)).toEqual([
    'shop failed to open on host-2:1: it is damaged. Look. Then: obstandby tenant open shop. To rebuild the replica: ' +
      "obstandby tenant alter shop --locality 'FULL{1}@z1, FULL{1}@z2'; then obstandby tenant alter shop --locality 'FULL{2}@z1, FULL{1}@z2'",
  ]);
  expect(linesText(clusterText(inPair))).toContain('host-2:1 failed to open');
  const [alone] = nextSteps(cluster([replica(1), replica(2), closed(3)]));
  expect(alone).toContain("--locality 'FULL{2}@z1'; then");
  const [arbitrated] = nextSteps(cluster([replica(1), closed(2), replica(3)], { arbitration: 'ENABLED' }));
  expect(arbitrated).toContain('with an empty data directory');
});

test('one that a server does not know of is missed, unless a task is about it', () => {
  const known = [replica(1), replica(2)];
  expect(nextSteps(cluster(known))).toEqual([
    expect.stringContaining('shop is missing its replica on host-3:1'),
  ]);
  expect(linesText(clusterText(cluster(known)))).toContain('host-3:1 is missing');
  expect(nextSteps({ ...cluster(known), silent: [nodeId('n3')] })).toEqual([]);
  const [moves, ...others] = nextSteps(cluster(known, { previousLocality: 'FULL{2}@z1' }));
  expect(moves).toContain('is changing locality');
  expect(others).toEqual([]);
});

test('a server that answers is not given up, though the root service has not heard it yet', () => {
  const whole = cluster([replica(1), replica(2), replica(3)]);
  const [first, ...others] = whole.servers;
  if (first === undefined) throw new Error('a server');
  const unheard = {
    ...whole,
    self: nodeId('n2'),
    servers: [{ ...first, status: 'INACTIVE' as const }, ...others],
  };
  expect(nextSteps(unheard)).toEqual([]);
  expect(nextSteps({ ...unheard, silent: [first.nodeId as typeof whole.self] })).toEqual([
    expect.stringContaining('is unreachable. Start it'),
  ]);
});

test('a tenant without a majority of replicas that open does not just elect a leader', () => {
  const { silent, ...rest } = cluster([replica(1, { role: 'FOLLOWER' }), closed(2)]);
  expect(nextSteps({ ...rest, silent: [...silent, nodeId('n3')] })).toEqual([
    expect.stringMatching(/^shop failed to open on host-2:1: .* tenant open shop$/),
    'shop has no leader: start host-3:1; a majority of its full replicas must be running',
  ]);
});
