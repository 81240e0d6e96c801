import { expect, test } from 'vitest';
import { expelledPerRoundMax, watermarkRoundMs } from '../../../src/archive/limits.ts';
import { WatermarkWriter } from '../../../src/archive/watermark/writer.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import { VirtualTime } from '../../support/sim/virtual-time.ts';

test('when all members lag, a few are expelled in each round, and the watermark waits for the others', async () => {
  const clock = new VirtualTime();
  const store = { put: async () => {}, list: async () => [], get: async () => undefined };
  const writer = new WatermarkWriter({
    store,
    id: 'w',
    clock,
    logger: silentLogger,
    onFatal: expect.unreachable,
  });
  let [stalledAt, expelled] = [null, 0];
  const member = {
    closedScn: () => stalledAt ?? clock.wall(),
    expelled: () => (expelled += 1),
    audit: async () => 1,
    settle: async () => {},
  };
  for (let count = 0; count < 3 * expelledPerRoundMax; count += 1) writer.join(member);
  await clock.run(1_000);
  stalledAt = clock.wall();
  await clock.run(watermarkRoundMs);
  expect(expelled).toBe(expelledPerRoundMax);
  expect(writer.publishedScn(2 * expelledPerRoundMax)).toBeLessThanOrEqual(stalledAt);
  const resumedAt = clock.wall();
  stalledAt = null;
  await clock.run(2 * watermarkRoundMs);
  expect(expelled).toBe(expelledPerRoundMax);
  expect(writer.publishedScn(2 * expelledPerRoundMax)).toBeGreaterThan(resumedAt);
});
