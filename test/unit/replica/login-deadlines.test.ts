import { expect, test } from 'vitest';
import { LoginDeadlines } from '../../../src/replica/leader/login-deadlines.ts';

function site() {
  const state = { now: 0, isFailingOver: false };
  const deadlines = new LoginDeadlines({
    clock: { now: () => state.now },
    probeMs: () => 2_000,
    isSubscribed: address => address === 'source:1',
    isFailingOver: () => state.isFailingOver,
  });
  return { state, deadlines };
}

test('only a site that is known to be alive gets time for a slow login, and not from a failover', () => {
  const { state, deadlines } = site();
  const all = () => ['source:1', 'standby:1', 'dead:1'].map(address => deadlines.next(address, 'describe'));
  deadlines.loggedIn('standby:1');
  expect(all()).toEqual([10_000, 10_000, 2_000]);
  state.now = 60_000;
  expect(all()).toEqual([10_000, 2_000, 2_000]);
  state.isFailingOver = true;
  expect(all()).toEqual([2_000, 2_000, 2_000]);
});

test('a repeated fence notice gets that time at each address of a site that was never heard', () => {
  const { deadlines } = site();
  const attempts = ['a:1', 'b:1', 'a:1', 'b:1', 'a:1', 'b:1'];
  expect(attempts.filter(address => deadlines.next(address, 'fence-notice') > 2_000)).toEqual(['a:1', 'b:1']);
});
