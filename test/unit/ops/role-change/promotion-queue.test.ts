import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { PromotionQueue } from '../../../../src/ops/role-change/promotion-queue.ts';
import { demandedParallel } from '../../../../src/ops/site/limits.ts';
import { silentLogger } from '../../../../src/platform/logger.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

test('tenants in demand are promoted ahead of their turn, a limited number at a time', async () => {
  const names = Array.from({ length: 2 * demandedParallel }, (_, index) => `t${index}`);
  const queue = new PromotionQueue({
    clock: new ManualClock(),
    logger: silentLogger,
    onFatal: expect.unreachable,
    servers: () => ['a'],
    poll: async () => names,
  });
  const ends: (() => void)[] = [];
  const startEarly = () => new Promise<void>(end => ends.push(end));
  await queue.run({ isPending: () => true, putFirst: () => {}, startEarly }, async () => {
    await turn();
    expect(ends).toHaveLength(demandedParallel);
    ends[0]();
    await turn();
    expect(ends).toHaveLength(demandedParallel + 1);
  });
});
