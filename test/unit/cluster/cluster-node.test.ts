import { expect, onTestFinished, test } from 'vitest';
import { lsn, nodeId } from '../../../src/base/scalars.ts';
import { noArbitration } from '../../../src/cluster/arbitration.ts';
import { ClusterNode, type ClusterNodeOptions } from '../../../src/cluster/cluster-node.ts';
import { heartbeatMs, logDiskRoomBytes } from '../../../src/cluster/limits.ts';
import type { RootService } from '../../../src/cluster/root/root-service.ts';
import type { Topology } from '../../../src/cluster/topology.ts';
import { blockIdOf, blockStart } from '../../../src/codec/block-header.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import type { LocalReplicas } from '../../../src/replica/lifecycle/local-replicas.ts';
import type { NodeCalls } from '../../../src/rpc/node-calls.ts';
import { commit, LogPlace, redo } from '../../support/log-place.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const self = nodeId('self');
const other = nodeId('other');
const own = { nodeId: self, address: '10.0.0.1:2885', zone: 'z', region: 'r' };
const addresses = { sqlAddress: null, peerAddress: null, httpAddress: null };
const topology: Topology = {
  revision: { epoch: 1, number: 1 },
  clusterId: 'c',
  root: other,
  servers: [
    {
      ...own,
      ...addresses,
      id: 1,
      status: 'ACTIVE',
      stopTime: null,
      createTime: 1,
      startTime: 1,
      version: '1',
    },
  ],
  tenants: [],
  arbitration: noArbitration,
};

const noReplicas = {
  find: () => undefined,
  all: () => [],
  ids: () => [],
  changes: () => () => [],
  onChange() {},
};
const unchanged = { isTaken: true, page: null };
const whole = { isTaken: true, page: { base: null, head: topology, tenants: [], removed: [], next: null } };

const nodeOf = (
  clock: ManualClock,
  calls: NodeCalls,
  options: Partial<ClusterNodeOptions> = {},
): ClusterNode =>
  new ClusterNode({
    self,
    calls,
    replicas: noReplicas as unknown as LocalReplicas,
    clock,
    logger: silentLogger,
    description: () => ({ ...own, ...addresses, startTime: 1, version: '1' }),
    leaseMs: 1200,
    freeBytes: () => Promise.resolve(1e12),
    known: { servers: [own], sysNodes: [other], arbitration: null },
    onServers: () => Promise.resolve(),
    onFatal: error => {
      throw error;
    },
    ...options,
  });

test('a server that comes to lead the root service in the middle of a heartbeat goes on with one row of them', async () => {
  const clock = new ManualClock();
  const asked: ((answer: unknown) => void)[] = [];
  const calls = {
    onRequest: () => () => {},
    request: () => new Promise(resolve => asked.push(resolve)),
  } as unknown as NodeCalls;
  const root = {
    stop: () => {},
    rootState: { topologyCopy: { current: topology } },
  } as unknown as RootService;
  const node = nodeOf(clock, calls);
  const turn = () => new Promise(setImmediate);
  const answer = async (): Promise<void> => {
    asked.shift()?.(unchanged);
    await turn();
  };
  node.start();
  for (let round = 0; round < 3; round += 1) {
    clock.advance(heartbeatMs);
    await turn();
    expect(asked).toHaveLength(1);
    node.lead(root);
    clock.advance(1);
    await turn();
    expect(asked).toHaveLength(1);
    // The hurried one comes as soon as that is over.
    await answer();
    clock.advance(1);
    await turn();
    expect(asked).toHaveLength(1);
    await answer();
    clock.advance(1);
    await turn();
    expect(asked).toHaveLength(0);
  }
  node.stop();
});

test('a disk without room for the list of servers ends nothing: it is noted when there is room', async () => {
  const clock = new ManualClock();
  const failures: unknown[] = [];
  const noted: unknown[] = [];
  let asked = 0;
  let isFull = true;
  const calls = {
    onRequest: () => () => {},
    request: () => {
      asked += 1;
      return Promise.resolve(asked === 1 ? whole : unchanged);
    },
  } as unknown as NodeCalls;
  const node = nodeOf(clock, calls, {
    onServers: servers => {
      if (isFull) return Promise.reject(Object.assign(new Error('no space'), { code: 'ENOSPC' }));
      noted.push(servers);
      return Promise.resolve();
    },
    onFatal: error => failures.push(error),
  });
  const heartbeat = async (): Promise<void> => {
    clock.advance(heartbeatMs);
    await new Promise(setImmediate);
  };
  node.start();
  await heartbeat();
  await heartbeat();
  expect(asked).toBe(2);
  isFull = false;
  await heartbeat();
  await heartbeat();
  expect(failures).toEqual([]);
  expect(noted).toEqual([[own]]);
  node.stop();
});

test('while the disk has little room every log gives up what nobody needs, however little of its share it uses', async () => {
  const place = new LogPlace();
  onTestFinished(() => place.close());
  const blockBytes = 65_536;
  const limits = { blockBytes, diskBytesMax: 1_073_741_824 };
  const free = await place.open({ limits });
  const held = await place.open({ limits, directory: place.directory('held') });
  const logs = [free, held];
  for (const log of logs) {
    for (let index = 0; index < 40; index += 1) await commit(log, redo(new Uint8Array(8_000)));
    await log.advanceBase(log.state().end.lsn);
  }
  const hold = held.hold('a standby that is behind', lsn(blockStart(2, blockBytes) + 1));
  const clock = new ManualClock();
  let freeBytes = logDiskRoomBytes;
  const calls = {
    onRequest: () => () => {},
    request: () => Promise.resolve(unchanged),
  } as unknown as NodeCalls;
  const replicas = { ...noReplicas, all: () => logs } as unknown as LocalReplicas;
  const node = nodeOf(clock, calls, { replicas, freeBytes: () => Promise.resolve(freeBytes) });
  onTestFinished(() => node.stop());
  /** Oldest blocks after another look at the disk. */
  const look = async (): Promise<number[]> => {
    clock.advance(heartbeatMs);
    await new Promise(setImmediate);
    return logs.map(log => blockIdOf(log.state().beginLsn, blockBytes));
  };
  node.start();
  await look();
  expect(await look()).toEqual([0, 0]);
  freeBytes -= 1;
  await expect.poll(look).toEqual([5, 2]);
  expect(await look()).toEqual([5, 2]);
  hold.release();
  await expect.poll(look).toEqual([5, 5]);
});
