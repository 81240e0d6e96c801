/** The budgets of an ordinary day, with enough tenants to share the work that each server does anyway. */
import { expect, test } from 'vitest';
import { OrdinaryDay } from '../clusters/ordinary-day.ts';

const commitBudgets = {
  entry: 1.1,
  paxos: 6.5,
  siteMessage: 3.5,
  workerRequest: 5,
  flush: 6,
  sysCommit: 0.05,
  login: 0,
  archive: 1.5,
};

test('60 tenants pay for their commits, and nothing while idle', { tags: 'shard1' }, async () => {
  const day = new OrdinaryDay(60, 'RANDOM');
  await day.run();
  for (const [kind, budget] of Object.entries(commitBudgets)) {
    for (const load of ['commitEvery1s', 'commitEvery10s'] as const)
      expect.soft(day.work[load][kind], `${kind} of ${load}`).toBeLessThanOrEqual(budget);
    expect.soft(day.work.idle[kind], `${kind} of an idle tenant: ${day.details.idle.join()}`).toBe(0);
  }
  expect(day.work.commitEvery10s.flush).toBeGreaterThanOrEqual(4);
});
