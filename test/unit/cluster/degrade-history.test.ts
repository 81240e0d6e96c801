/** Which degrades and upgrades a server reports to the root service, and under which keys. */
import { expect, test } from 'vitest';
import { type NodeId, nodeId, tenantId } from '../../../src/base/scalars.ts';
import { DegradeHistory } from '../../../src/cluster/degrade-history.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import type { LocalReplica } from '../../../src/replica/lifecycle/local-replicas.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const [self, peer, spare, arbiter] = ['n1', 'n2', 'n3', 'z'].map(nodeId);
const tenant = tenantId(1002);

/** The clock never advances, so nothing is found by polling. */
function openReplica(isActive: boolean, degradedAtOpen: readonly NodeId[] = []) {
  let config = {};
  let announce = (_id: typeof tenant) => {};
  const history = new DegradeHistory({
    self,
    clock: new ManualClock(),
    logger: silentLogger,
    replicas: {
      find: () => ({ state: () => ({ isActive, config }) }) as unknown as LocalReplica,
      onChange: listener => {
        announce = listener;
      },
    },
    verdictOn: () => 'dead',
  });
  const take = (sequence: number, degraded: readonly NodeId[], arbiterNode: NodeId | null = arbiter) => {
    const members = [self, degraded.includes(spare) ? spare : peer].filter(node => !degraded.includes(node));
    config = { version: { proposalId: 7, sequence }, members, degraded, arbiter: arbiterNode };
    announce(tenant);
  };
  take(3, degradedAtOpen);
  const reported = () => history.events.map(({ event, boot, detail }) => [event, boot, detail['replica']]);
  return { history, take, close: () => take(0, [], null), reported };
}

test.for([
  ['leader', true],
  ['follower', false],
] as const)('a %s reports each change once, under the version of its record', ([, isActive]) => {
  const { history, take, reported } = openReplica(isActive);
  take(4, [peer]);
  take(4, [peer]);
  take(5, []);
  expect(reported()).toEqual([
    ['DEGRADE', '1002.7.4', peer],
    ['UPGRADE', '1002.7.5', peer],
  ]);
  history.forget(history.events.slice(0, 1));
  expect(reported()).toEqual([['UPGRADE', '1002.7.5', peer]]);
});

test('a returning replica reports its upgrade however soon that follows, and not its degrade', () => {
  const { take, reported } = openReplica(false);
  take(4, [self]);
  take(5, []);
  expect(reported()).toEqual([['UPGRADE', '1002.7.5', self]]);
});

test('closing and opening a replica while a member is degraded is no change', () => {
  const { take, close, reported } = openReplica(true, [peer]);
  close();
  take(4, [peer]);
  expect(reported()).toEqual([]);
  take(5, []);
  expect(reported()).toEqual([['UPGRADE', '1002.7.5', peer]]);
});

test('a degraded replica that is replaced has not been upgraded', () => {
  const { take, reported } = openReplica(true, [peer]);
  take(4, [spare]);
  expect(reported()).toEqual([['DEGRADE', '1002.7.4', spare]]);
});
