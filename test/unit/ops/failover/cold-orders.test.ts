import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { ColdOrders } from '../../../../src/ops/failover/cold-orders.ts';
import { coldPageDelayMsMax } from '../../../../src/ops/failover/limits.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

/** 1,000 cold standbys, of which t1 has woken by the time of its order. */
function failover() {
  const [clock, steps] = [new ManualClock(), []];
  const standbys = Array.from({ length: 1_000 }, (_, n) => ({ row: { tenant: `t${n}` } }));
  const orders = new ColdOrders(clock, standbys, async (page, isLast) => {
    steps.push(page.length);
    if (isLast) steps.push('publish');
    return page.map(({ row }) => row).filter(({ tenant }) => tenant !== 't1');
  });
  const promote = (name, isDemanded = false) =>
    orders.promote(name, isDemanded, async () => void steps.push(name));
  return { clock, steps, orders, promote };
}

test('a tenant is promoted once: with its page, or alone if it is demanded earlier or has woken', async () => {
  const { steps, promote } = failover();
  for (const name of ['t0', 't1']) await promote(name);
  for (const name of ['t2', 't999']) await promote(name, true);
  await promote('t500');
  expect(steps).toEqual([500, 't1', 't999', 499, 'publish']);
});

test('a page waits for a tenant in use, but not for ever', async () => {
  const { clock, steps, orders, promote } = failover();
  void orders.promote('warm', false, () => new Promise(() => {}));
  const first = promote('t0');
  await turn();
  await promote('t2', true);
  clock.advance(coldPageDelayMsMax);
  await first;
  expect(steps).toEqual(['t2', 499]);
});
