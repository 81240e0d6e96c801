import { Registry } from 'prom-client';
import { expect, test, vi } from 'vitest';
import { scrapeDiskWaitMs } from '../../../src/ops/limits.ts';
import { addServerMetrics, boundedFreeBytes } from '../../../src/ops/metrics-server.ts';
import { addWorkerMetrics } from '../../../src/ops/metrics-workers.ts';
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

test('the process metrics include the workers, and a second scrape counts nothing twice', async () => {
  const registry = new Registry();
  addServerMetrics(registry, {
    identity: { version: '1', cluster_name: 'a', zone: 'z' },
    connections: () => ({ open: 0, max: 1 }),
    freeBytes: async () => 0,
    isSaturated: () => false,
    onLoopDelay: () => {},
  });
  addWorkerMetrics(registry, {
    processes: () => 2,
    lostProcesses: () => ({ crash: 1, memory: 0 }),
    cpuSeconds: () => ({ user: 7, system: 2 }),
    residentBytes: () => 4_096,
    descriptors: () => 90,
  });
  await registry.metrics();
  expect((await registry.metrics()).split('\n')).toEqual(
    expect.arrayContaining([
      'obstandby_worker_processes 2',
      'obstandby_worker_processes_lost_total{cause="crash"} 1',
      'obstandby_worker_processes_lost_total{cause="memory"} 0',
      'process_cpu_seconds_total 9',
      'process_resident_memory_bytes 4096',
      'process_open_fds 90',
    ]),
  );
});
