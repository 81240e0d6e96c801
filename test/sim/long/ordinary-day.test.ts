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

const tenants = 60;
/**
 * The servers poll the sys tenant and record the end of its log. How often that falls into a window depends
 * on the phases of their timers, so the window at rest does not cancel it exactly. A save of the durable
 * ends for a user tenant would follow an entry and a flush of its log, which must both be absent.
 */
const serverWork = ['workerRequest read of sys', 'flush durable-ends'];

test('60 tenants pay for their commits, and nothing while idle', async () => {
  const day = new OrdinaryDay(tenants, 'RANDOM');
  await day.run();
  for (const [kind, budget] of Object.entries(commitBudgets))
    for (const load of ['commitEvery1s', 'commitEvery10s'] as const)
      expect.soft(day.work[load][kind], `${kind} of ${load}`).toBeLessThanOrEqual(budget);
  const idleWork = day.details.idle
    .map(line => line.split(': '))
    .filter(([name]) => name.split(' ')[0] in commitBudgets)
    .filter(([name, count]) => !serverWork.includes(name) || Number(count) >= tenants / 2);
  expect.soft(idleWork, 'the work of idle tenants').toEqual([]);
  expect(day.work.commitEvery10s.flush).toBeGreaterThanOrEqual(4);
});
