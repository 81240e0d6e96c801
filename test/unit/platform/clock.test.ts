import { afterEach, expect, test, vi } from 'vitest';
import { logStreamId } from '../../../src/base/scalars.ts';
import { LogStream } from '../../../src/logstream/log-stream.ts';
import { nodeClock, Sleepers, within } from '../../../src/platform/clock.ts';
import { nodeDisk } from '../../../src/platform/disk.ts';
import { redo } from '../../support/log-place.ts';
import { endAll, temporaryDirectory } from '../../support/lone-site.ts';
import { ManualClock } from '../../support/manual-clock.ts';

afterEach(async () => {
  vi.useRealTimers();
  await endAll();
});

/** The system's clock is set, as after a suspend or by an operator; timers go on. */
const setClock = (to: string): void => {
  vi.useFakeTimers({ toFake: ['Date'], now: new Date(to) });
};

test('the wall clock follows a correction of the system’s clock', () => {
  setClock('2031-01-01T00:00:00Z');
  expect(new Date(nodeClock.wall() / 1_000).getUTCFullYear()).toBe(2031);
  setClock('2029-01-01T00:00:00Z');
  expect(new Date(nodeClock.wall() / 1_000).getUTCFullYear()).toBe(2029);
});

test('SCNs increase though the clock is set back, and follow it forward', async () => {
  const log = await LogStream.open({
    disk: nodeDisk,
    clock: nodeClock,
    directory: temporaryDirectory(),
    stream: logStreamId(1001),
    incarnation: 'test',
    limits: { blockBytes: 65_536, diskBytesMax: 1_048_576 },
    onFatal: () => {},
  });
  const scns: number[] = [];
  for (const at of ['2030-01-01T00:00:00Z', '2029-01-01T00:00:00Z', '2031-01-01T00:00:00Z']) {
    setClock(at);
    for (let n = 0; n < 2; n += 1) scns.push(log.append(redo(at)).scn);
  }
  await log.committed(log.state().maxLsn);
  await log.close();
  const at = Date.parse('2030-01-01T00:00:00Z') * 1_000;
  const later = Date.parse('2031-01-01T00:00:00Z') * 1_000;
  expect(scns.map(scn => scn - (scn < later ? at : later))).toEqual([0, 1, 2, 3, 0, 1]);
});

test('a sleep ends at its time, at a later wake, or when its promise resolves', async () => {
  const [clock, sleepers] = [new ManualClock(), new Sleepers()];
  sleepers.wake();
  const [short, ...long] = [10, 20, 30].map(ms => sleepers.sleep(clock, ms));
  await sleepers.sleep(clock, 10, Promise.resolve());
  expect(sleepers.size).toBe(3);
  clock.advance(10);
  await short;
  expect(sleepers.size).toBe(2);
  sleepers.wake();
  await Promise.all(long);
  expect(sleepers.size).toBe(0);
});

test('a bounded wait gives the outcome of its work, or undefined if that is late', async () => {
  const clock = new ManualClock();
  expect(await within(clock, 10, Promise.resolve(1))).toBe(1);
  await expect(within(clock, 10, Promise.reject(new Error('failed')))).rejects.toThrow('failed');
  const late = within(clock, 10, new Promise(() => {}));
  clock.advance(10);
  expect(await late).toBeUndefined();
});
