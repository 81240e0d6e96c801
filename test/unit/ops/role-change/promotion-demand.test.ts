import { expect, test } from 'vitest';
import { PromotionDemand } from '../../../../src/ops/role-change/promotion-demand.ts';
import { VirtualTime } from '../../../support/sim/virtual-time.ts';

test('a failover learns of the tenants that a probe named just before it began', async () => {
  const clock = new VirtualTime();
  const demand = new PromotionDemand(clock);
  demand.ask('earlier');
  await clock.run(5_000);
  demand.ask('waiting');
  await clock.run(500);
  expect(demand.answer({ batch: 1, ended: [] })).toEqual(['waiting']);
  demand.ask('waiting');
  expect(demand.answer({ batch: 1, ended: ['waiting'] })).toEqual([]);
});
