import { expect, test } from 'vitest';
import { LoadMeter } from '../../../../src/ops/dashboard/load.ts';
import { loadSampleMs, loadSamplesMax } from '../../../../src/ops/limits.ts';
import { LoneCalls } from '../../../../src/rpc/node-calls.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

test('load is sampled into a bounded history, and a server that does not answer is left out', async () => {
  const clock = new ManualClock();
  const statements = new Map(['a', 'b', 'c', 'd', 'e', 'f'].map((name, index) => [name, 5 * (index + 1)]));
  const work = [{ statements, commits: 4, commitSeconds: 0.01 }];
  const meter = new LoadMeter({
    takeWork: () => work.pop() ?? { statements: new Map(), commits: 0, commitSeconds: 0 },
    busyMs: () => new Map(),
    cpuMs: () => clock.now() / 4,
    cores: 2,
    freeBytes: async () => Number.NaN,
    servers: () => ['here', 'down'],
    calls: new LoneCalls('here'),
    clock,
  });
  clock.advance(loadSampleMs);
  expect(await meter.site()).toEqual({
    servers: {
      here: {
        samples: [{ statementsPerSecond: 21, commitMs: 2.5, cpuPercent: 25 }],
        cores: 2,
        freeBytes: null,
      },
    },
    busiest: ['f', 'e', 'd', 'c', 'b'].map((name, index) => ({
      name,
      statementsPerSecond: 6 - index,
      busyPercent: 0,
    })),
  });

  for (let sample = 0; sample < loadSamplesMax; sample++) clock.advance(loadSampleMs);
  const { servers, busiest } = await meter.site();
  expect(busiest).toEqual([]);
  expect(servers.here.samples).toEqual(
    Array(loadSamplesMax).fill({ statementsPerSecond: 0, commitMs: null, cpuPercent: 25 }),
  );
});

test('tenants rank by their time, and those of a server that reports no time by their statements', async () => {
  const clock = new ManualClock();
  const calls = new LoneCalls('here');
  const request = calls.request.bind(calls);
  const earlier = { samples: [], busiest: [{ name: 'old', statementsPerSecond: 900 }] };
  calls.request = async (node, ...rest) => (node === 'earlier' ? earlier : request(node, ...rest));
  let totals = {};
  const meter = new LoadMeter({
    takeWork: () => ({ statements: new Map([['chatty', 500]]), commits: 0, commitSeconds: 0 }),
    busyMs: () => new Map(Object.entries(totals)),
    cpuMs: () => 0,
    cores: 2,
    freeBytes: async () => 0,
    servers: () => ['here', 'earlier'],
    calls,
    clock,
  });
  totals = { chatty: 90_000, scanning: 1_000, reopened: 7_000, idle: 50_000 };
  clock.advance(loadSampleMs);
  totals = { chatty: 90_100, scanning: 6_000, reopened: 500, idle: 50_002 };
  clock.advance(loadSampleMs);
  expect((await meter.site()).busiest).toEqual([
    { name: 'scanning', statementsPerSecond: 0, busyPercent: 100 },
    { name: 'reopened', statementsPerSecond: 0, busyPercent: 10 },
    { name: 'chatty', statementsPerSecond: 100, busyPercent: 2 },
    { name: 'old', statementsPerSecond: 900, busyPercent: 0 },
  ]);
});

test("a tenant's activity is the sum over the servers that respond", async () => {
  const clock = new ManualClock();
  const calls = new LoneCalls('here');
  const request = calls.request.bind(calls);
  const sessions = (ms: number) => ({
    sessions: 2,
    inTransaction: 1,
    running: [{ ms }],
    slow: [{ time: ms }],
  });
  const other = { ...sessions(9), load: { name: 'shop', statementsPerSecond: 3 } };
  calls.request = async (node, ...rest) => (node === 'other' ? other : request(node, ...rest));
  const meter = new LoadMeter({
    takeWork: () => ({ statements: new Map([['shop', 5]]), commits: 0, commitSeconds: 0 }),
    busyMs: () => new Map(),
    cpuMs: () => 0,
    sessionsOf: () => sessions(1),
    servers: () => ['here', 'other', 'down'],
    calls,
    clock,
  });
  clock.advance(loadSampleMs);
  expect(await meter.tenant('shop')).toEqual({
    statementsPerSecond: 4,
    busyPercent: 0,
    sessions: 4,
    inTransaction: 2,
    running: [{ ms: 9 }, { ms: 1 }],
    slow: [{ time: 9 }, { time: 1 }],
    silentServers: 1,
  });
});
