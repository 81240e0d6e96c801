/** How many round trips to the SQLite workers an operation may take. Each costs a turn of the event loop. */
import { expect, test } from 'vitest';
import { SiteRoles } from './clusters/site-roles.ts';
import { recordWorkerRequests, type WorkerRequest } from './clusters/worker-requests.ts';

/** `holding` requests belong to a transaction that keeps the writer between them. */
function sysTrips(requests: readonly WorkerRequest[]): Record<'reads' | 'whole' | 'holding', number> {
  const ofSys = requests.filter(({ tenant }) => tenant === 'sys');
  const count = (kinds: RegExp) => ofSys.filter(({ kind }) => kinds.test(kind)).length;
  return {
    // Periodic queries name no tenants.
    reads: ofSys.filter(({ kind, sql }) => kind === 'read' && sql?.includes('json_each')).length,
    whole: count(/^(write|transaction)$/),
    holding: count(/^(begin|step|commit|rollback)$/),
  };
}

function expectWithin(spent: Record<string, number>, budgets: Record<string, number>): void {
  for (const [kind, budget] of Object.entries(budgets)) {
    expect.soft(spent[kind], kind).toBeLessThanOrEqual(budget);
    expect.soft(spent[kind] > 0, `${kind} is counted`).toBe(budget > 0);
  }
}

test('a wake, and the first write after a failover, send their changes of the sys tenant whole', async () => {
  const during = recordWorkerRequests();
  await new SiteRoles({ tenants: 2, cools: true }, async world => {
    const { a, b } = world;
    await world.untilCold();
    const wake = sysTrips(await during(() => world.mustWrite(a, 't0')));
    await world.untilCold();
    world.kill(a);
    await world.changeRoles(b, { kind: 'failover' });
    const promotion = sysTrips(await during(() => world.mustWrite(b, 't1')));
    expectWithin(wake, { reads: 17, whole: 1, holding: 0 });
    expectWithin(promotion, { reads: 24, whole: 7, holding: 0 });
  }).run();
});
