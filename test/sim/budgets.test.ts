/** What each operation on one small tenant may cost, at both sites together and with the work that follows it. */
import { expect, test } from 'vitest';
import { type CostKind, totals } from './clusters/costs.ts';
import { MeasuredSites } from './clusters/measured.ts';

const name = 'shop';

const budgets = {
  adopt: { archive: 75, login: 0, flush: 38, sysCommit: 12 },
  standby: { archive: 20, login: 4, flush: 25, sysCommit: 12 },
  switchover: { archive: 120, login: 10, flush: 14, sysCommit: 22 },
  restart: { archive: 85, login: 5, flush: 26, sysCommit: 5 },
  failover: { archive: 190, login: 0, flush: 12, sysCommit: 8 },
  return: { archive: 35, login: 7, flush: 19, sysCommit: 10 },
};

test('each operation stays within its budget', async () => {
  await new MeasuredSites(async sites => {
    const { a, b } = sites;
    const check = async (operation: keyof typeof budgets, work: () => Promise<unknown>) => {
      const spent = totals(await sites.measure(work));
      for (const [kind, budget] of Object.entries(budgets[operation]) as [CostKind, number][]) {
        expect.soft(spent[kind], `${kind} of ${operation}`).toBeLessThanOrEqual(budget);
        // A counter that is no longer connected would pass every budget.
        expect.soft(spent[kind] > 0, `${kind} of ${operation} is counted`).toBe(budget > 0);
      }
    };
    await check('adopt', () => sites.adopt(name));
    await check('standby', () => sites.createStandby(name).then(() => sites.startArchive(b, name)));
    await check('switchover', () => sites.call(b, 'switchover', { name }));
    await check('restart', () => {
      b.kill();
      b.start();
      return sites.untilWritten(b, name);
    });
    b.kill();
    await sites.scheduler.sleep(20_000);
    await check('failover', () => sites.call(a, 'failover', { name }));
    await check('return', async () => b.start());
    expect([await sites.write(a, name), await sites.write(b, name)]).toEqual([true, false]);
  }).run();
});
