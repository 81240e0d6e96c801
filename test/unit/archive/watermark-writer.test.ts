import { expect, test } from 'vitest';
import { crowdedTenants, expelledPerRoundMax, watermarkRoundMs } from '../../../src/archive/limits.ts';
import { WatermarkWriter } from '../../../src/archive/watermark/writer.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import { VirtualTime } from '../../support/sim/virtual-time.ts';

test.each([
  ['all members lag, none is expelled', 5, 0],
  ['a minority lags, a few are expelled in each round', 2, expelledPerRoundMax],
])('when %s, and the watermark waits for the others', async (_, laggingFifths, expected) => {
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
  const current = { ...member, closedScn: () => clock.wall() };
  for (let count = 0; count < crowdedTenants - 1; count += 1)
    writer.join(count % 5 < laggingFifths ? member : current);
  await clock.run(1_000);
  stalledAt = clock.wall();
  await clock.run(watermarkRoundMs);
  expect(expelled).toBe(expected);
  expect(writer.publishedScn(2 * expelledPerRoundMax)).toBeLessThanOrEqual(stalledAt);
  const resumedAt = clock.wall();
  stalledAt = null;
  await clock.run(2 * watermarkRoundMs);
  expect(expelled).toBe(expected);
  expect(writer.publishedScn(2 * expelledPerRoundMax)).toBeGreaterThan(resumedAt);
});
