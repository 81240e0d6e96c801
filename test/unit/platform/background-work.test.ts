import { expect, test, vi } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { BackgroundWork, stuckAfterMs } from '../../../src/platform/background-work.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const fail = () => Promise.reject(new ObError('OBS_SERVER_CLOSING'));

function setUp() {
  const [clock, warn] = [new ManualClock(), vi.fn()];
  const kind = { subject: 'catalogue', what: 'write it', pause: { firstMs: 1_000, maxMs: 4_000 } };
  const work = new BackgroundWork({ clock, logger: { ...silentLogger, warn } }, kind);
  /** Offers failing work every second, and returns the seconds in which it ran. */
  const failFor = async (ms: number) => {
    const seconds = [];
    for (let second = 0; second < ms / 1_000; second += 1) {
      await work.runDue(['secret'].values(), 1, () => (seconds.push(second), fail));
      clock.advance(1_000);
    }
    return seconds;
  };
  return { clock, warn, work, failFor };
}

test('each key has its own growing pause, and a cause is logged once, without the key', async () => {
  const { warn, work, failFor } = setUp();
  expect(await failFor(12_000)).toEqual([0, 1, 3, 7, 11]);
  expect([work.isDue('secret'), work.isDue('other')]).toEqual([false, true]);
  work.hurry('secret');
  expect(await failFor(5_000)).toEqual([0, 4]);
  expect(warn).toHaveBeenCalledTimes(1);
  expect(JSON.stringify(warn.mock.calls)).not.toContain('secret');
});

test.for([
  ['succeeds', ({ work }) => work.run('secret', async () => {})],
  ['is withdrawn', ({ work }) => work.retain(() => false)],
  ['is no longer retried', ({ clock }) => clock.advance(stuckAfterMs)],
])('work that keeps failing is stuck until it %s, and one later failure is not', async ([, end]) => {
  const world = setUp();
  const { clock, work, failFor } = world;
  const since = clock.wall();
  await failFor(stuckAfterMs);
  expect(work.stuck).toEqual([]);
  await failFor(5_000);
  expect(work.stuck).toMatchObject([['secret', { since }]]);
  await end(world);
  expect(work.stuck).toEqual([]);
  await work.run('secret', fail);
  expect(work.stuck).toEqual([]);
});

test('the runs of one key never overlap, and a bug is thrown', async () => {
  const { work } = setUp();
  const [first, second] = [Promise.withResolvers(), vi.fn(() => Promise.reject(new TypeError('a bug')))];
  const runs = Promise.all([work.attempt(() => first.promise), work.attempt(second)]);
  expect(second).not.toHaveBeenCalled();
  first.resolve();
  await expect(runs).rejects.toThrow('a bug');
});
