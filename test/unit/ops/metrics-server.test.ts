import { Registry } from 'prom-client';
import { expect, test, vi } from 'vitest';
import { scrapeDiskWaitMs } from '../../../src/ops/limits.ts';
import { addServerMetrics, boundedFreeBytes } from '../../../src/ops/metrics-server.ts';
import { LoadShedder } from '../../../src/platform/load-shedder.ts';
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
    onLoopDelay: () => {},
  });
  const scrape = () => registry.getSingleMetricAsString('obstandby_disk_free_bytes');

  const scrapes = [scrape(), scrape()];
  clock.advance(scrapeDiskWaitMs);
  for (const text of await Promise.all(scrapes)) expect(text).toMatch(/^obstandby_disk_free_bytes NaN$/im);
  expect(freeBytes).toHaveBeenCalledOnce();

  stalled.resolve(4096);
  expect(await scrape()).toMatch(/^obstandby_disk_free_bytes 4096$/m);
});

test("the event loop's delays come from the load shedder's samples, separately for each scrape", async () => {
  const registry = new Registry();
  const clock = new ManualClock();
  const load = new LoadShedder(clock, 4_000);
  addServerMetrics(registry, {
    identity: { version: '1', cluster_name: 'a', zone: 'z' },
    connections: () => ({ open: 0, max: 1 }),
    freeBytes: async () => 0,
    isSaturated: () => false,
    onLoopDelay: listener => load.onSample(listener),
  });
  const scrapeMs = async () => {
    const lines = (await registry.metrics()).matchAll(/^nodejs_eventloop_lag_(\w+)_seconds (.*)$/gm);
    return Object.fromEntries(
      [...lines].map(([, name, value]) => [name, Math.round(Number(value) * 100) * 10]),
    );
  };
  clock.advance(100);
  clock.stall(600);
  clock.advance(0);
  expect(await scrapeMs()).toEqual({
    min: 10,
    max: 510,
    mean: 260,
    stddev: 250,
    p50: 10,
    p90: 510,
    p99: 510,
  });
  clock.advance(100);
  expect(await scrapeMs()).toMatchObject({ min: 10, max: 10 });
  load.stop();
});
