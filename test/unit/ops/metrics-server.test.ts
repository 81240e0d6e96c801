import { Registry } from 'prom-client';
import { expect, test, vi } from 'vitest';
import { scrapeDiskWaitMs } from '../../../src/ops/limits.ts';
import { addServerMetrics, boundedFreeBytes } from '../../../src/ops/metrics-server.ts';
import { ManualClock } from '../../support/manual-clock.ts';

test('a stalled disk does not hold up a scrape, and is asked only once', async () => {
  const registry = new Registry();
  const clock = new ManualClock();
  const stalled = Promise.withResolvers<number>();
  const freeBytes = vi.fn(() => stalled.promise);
  const identity = { version: '1', cluster_name: 'a', zone: 'z' };
  addServerMetrics(registry, {
    identity,
    connections: () => ({ open: 0, max: 1 }),
    freeBytes: boundedFreeBytes(freeBytes, clock),
    isSaturated: () => false,
  });
  const scrape = () => registry.getSingleMetricAsString('obstandby_disk_free_bytes');

  const scrapes = [scrape(), scrape()];
  clock.advance(scrapeDiskWaitMs);
  for (const text of await Promise.all(scrapes)) expect(text).toMatch(/^obstandby_disk_free_bytes NaN$/im);
  expect(freeBytes).toHaveBeenCalledOnce();

  stalled.resolve(4096);
  expect(await scrape()).toMatch(/^obstandby_disk_free_bytes 4096$/m);
});
