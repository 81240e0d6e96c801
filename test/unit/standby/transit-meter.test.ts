import { afterEach, expect, test } from 'vitest';
import { monoMs } from '../../../src/base/scalars.ts';
import { nodeClock } from '../../../src/platform/clock.ts';
import { TransitMeter } from '../../../src/standby/transit-meter.ts';
import {
  append,
  closeSites,
  networkTo,
  openLog,
  pullerInto,
  serve,
  testTenant,
} from '../../support/peer-sites.ts';

afterEach(closeSites);

/** Delivers chunks, given by the seconds of their sending and their arrival, and returns their delays. */
const deliver = (meter: TransitMeter, ...chunks: [number, number][]): number[] =>
  chunks.map(([sent, arrived]) => meter.delayMicros(sent * 1e6, arrived * 1e3, true) / 1e6);

test('a queue counts while it lasts, however the clocks differ', () => {
  const delays = deliver(new TransitMeter(), [900, 0], [901, 1.25], [902, 5], [902, 9], [910, 10]);
  expect(delays).toEqual([0, 0, 3, 7, 0]);
});

test('a round trip ends the delay that a clock step feigns, but not that of a queue', () => {
  const meter = new TransitMeter();
  expect(deliver(meter, [900, 0], [901, 61])).toEqual([0, 60]);
  meter.answered(62_000);
  expect(deliver(meter, [902, 62], [903, 63])).toEqual([0, 0]);
  meter.answered(64_000);
  expect(deliver(meter, [904, 70])).toEqual([6]);
});

test('a late response to the subscription counts as queued, until a round trip shows otherwise', () => {
  const meter = new TransitMeter();
  meter.subscribing(0);
  expect(deliver(meter, [900, 10], [904, 10])).toEqual([10, 6]);
  meter.answered(11_000);
  expect(deliver(meter, [905, 11])).toEqual([0]);
});

test('the heartbeats of a sealed source are not late', () => {
  const meter = new TransitMeter();
  expect([0, 3_000].map(now => meter.delayMicros(9e8, now, false))).toEqual([0, 0]);
});

test('log that was long on its way does not count as recent contact with the primary', async () => {
  const source = await openLog();
  const { address } = await serve(testTenant(source));
  let queuedMs = 0;
  const clock = {
    ...nodeClock,
    now: () => monoMs(nodeClock.now() + queuedMs),
    wall: () => nodeClock.wall() + queuedMs * 1_000,
  };
  const sources = { network: networkTo(address, { clock }), archive: null };
  const puller = pullerInto(await openLog({ mode: 'RAW_WRITE' }), sources, null, { clock });
  const first = await append(source, 'on time');
  puller.start();
  await expect.poll(() => puller.status().lag.flush.bytes).toBe(0);
  queuedMs = 4_000;
  await append(source, 'queued');
  await expect.poll(() => puller.sourceEnd()?.lsn).toBeGreaterThan(first.lsn);
  expect(puller.status().lag.transport.seconds).toBeGreaterThan(0);
});
