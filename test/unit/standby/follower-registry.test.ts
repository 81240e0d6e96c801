import { expect, test } from 'vitest';
import { snapshotHoldMs } from '../../../src/standby/limits.ts';
import { FollowerRegistry } from '../../../src/standby/network/follower-registry.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const peer = { site: 's2', localTenant: 'shop', address: 'b:1', user: 'root' };
const log = { hold: () => ({ release() {} }), onCommitted: () => () => {} };

test('a standby is being copied from its snapshot until it subscribes, or the copy is given up', () => {
  const clock = new ManualClock();
  const registry = new FollowerRegistry(clock, () => 1_000);
  const isCopying = () => registry.view()[0].isCopying;
  const hold = registry.holdForSnapshot(peer, log, 0, () => {});
  clock.advance(2 * snapshotHoldMs);
  expect(isCopying()).toBe(true);
  hold.release();
  expect(isCopying()).toBeUndefined();
  registry.holdForSnapshot(peer, log, 0);
  const session = { refresh() {} };
  registry.subscribed(peer, session, log, { lsn: 0, scn: 0 });
  registry.left(peer, session);
  expect(isCopying()).toBeUndefined();
});
