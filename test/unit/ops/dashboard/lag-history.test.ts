import { createHook } from 'node:async_hooks';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { readHistory, writeHistory } from '../../../../src/ops/dashboard/history-file.ts';
import { LagHistory } from '../../../../src/ops/dashboard/lag-history.ts';
import { silentLogger } from '../../../../src/platform/logger.ts';

const start = Date.UTC(2026, 0, 1);

function record(history: LagHistory, second: number, seconds: number | null, tenant = 'shop') {
  const lag = seconds === null ? null : { seconds, bytes: 1 };
  const lags = { atRisk: lag, apply: lag, transport: null, flush: null, archive: null };
  history.record(start + second * 1_000, new Map([[tenant, lags]]));
}

function historyOf(...samples: [second: number, seconds: number | null][]) {
  const history = new LagHistory();
  for (const sample of samples) record(history, ...sample);
  return history;
}

const recent = (history: LagHistory, steps: number) => history.chart('shop', '5m').series.apply.slice(-steps);
const known = (values: readonly (number | null)[]) => values.filter(value => value !== null);

test.for([
  [1, []],
  [30, [30]],
] as const)('a cold tenant keeps a history only of an incident: %i s', ([peak, kept]) => {
  const history = historyOf([0, peak]);
  const lags = { atRisk: null, apply: null, transport: null, flush: null, archive: null };
  history.record(start + 2_000, new Map([['shop', lags]]), new Set(['shop']));
  expect(known(recent(history, 2))).toEqual(kept);
});

test('a chart ends with the latest sample, and a sample covers the time since the previous one', () => {
  const history = historyOf([0, 1], [2, 0], [8, 3]);
  expect(recent(history, 6)).toEqual([null, 1, 0, 3, 3, 3]);
  const { startTime, stepMs, series } = history.chart('shop', '5m');
  expect(startTime + (series.apply.length - 1) * stepMs).toBe(start + 8_000);
  expect(known(series.archive)).toEqual([]);
});

test('an unknown lag and the downtime of the server are gaps, not zeros', () => {
  expect(recent(historyOf([0, 1], [2, null], [4, 2]), 3)).toEqual([1, null, 2]);
  expect(recent(historyOf([0, 1], [60, 2]), 31)).toEqual([1, ...Array(29).fill(null), 2]);
});

test('a short peak survives downsampling until it is a day old, and the size never changes', () => {
  const history = historyOf([0, 0.5], [1, 42], [2, 0.5]);
  const size = history.encode().length;
  const peaks = () =>
    (['5m', '1h', '24h'] as const).map(range =>
      Math.max(...known(history.chart('shop', range).series.apply)),
    );
  expect(peaks()).toEqual([42, 42, 42]);
  expect(known(history.trend('shop'))).toEqual([42]);
  const expected = new Map([
    [600, [0.5, 42, 42]],
    [7_200, [0.5, 0.5, 42]],
    [90_000, [0.5, 0.5, 0.5]],
  ]);
  for (let second = 10; second <= 90_000; second += 10) {
    record(history, second, 0.5);
    if (expected.has(second)) expect(peaks()).toEqual(expected.get(second));
  }
  expect(history.encode().length).toBe(size);
});

test('after the clock was set back, samples from the future do not appear as the past', () => {
  expect(known(recent(historyOf([100, 9], [102, 9], [50, 1]), 150))).toEqual([1]);
});

test('the history of a dropped tenant is deleted', () => {
  const history = historyOf([0, 1]);
  record(history, 2, 1, 'other');
  expect(known(recent(history, 150))).toEqual([]);
});

test('the history survives in its file; a damaged or unwritable file is no failure', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-history-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, 'lag-history');
  const history = historyOf([0, 1.5], [2, 0.25]);
  await writeHistory(path, history, silentLogger);
  expect(recent(await readHistory(path, silentLogger), 3)).toEqual([null, 1.5, 0.25]);
  expect(() => LagHistory.decode(history.encode().subarray(0, -4))).toThrow('wrong length');
  writeFileSync(path, 'rubbish');
  expect(known(recent(await readHistory(path, silentLogger), 150))).toEqual([]);
  await writeHistory(join(directory, 'gone/lag-history'), history, silentLogger);
  expect(readdirSync(directory)).toEqual(['lag-history']);
});

test('the history of a warm set is decompressed in a few turns of the event loop', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-history-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const [path, history] = [join(directory, 'lag-history'), new LagHistory()];
  history.record(start, new Map(Array.from({ length: 200 }, (_, index) => [`t${index}`, {}])));
  await writeHistory(path, history, silentLogger);
  const streams = new Set();
  let turns = 0;
  const hook = createHook({
    init: (id, type) => type === 'ZLIB' && streams.add(id),
    before: id => (turns += Number(streams.has(id))),
  }).enable();
  await readHistory(path, silentLogger).finally(() => hook.disable());
  expect(turns).toBeOneOf([1, 2]);
});
