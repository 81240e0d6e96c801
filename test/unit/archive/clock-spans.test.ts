import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ClockSpans } from '../../../src/archive/clock-spans.ts';
import { openObjectStore } from '../../../src/archive/store/open.ts';
import { nodeClock } from '../../../src/platform/clock.ts';
import { nodeRandom } from '../../../src/platform/random.ts';
import { MachineClock } from '../../support/machine-clock.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const hour = 3_600_000_000;
const archived = (wall: number, ...ends: number[]) => ({
  wall,
  segments: ends.map(scn => ({ end: { scn } })),
  end: { scn: ends.at(-1) },
});

async function archive(errorMs = 0) {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-spans-'));
  const ports = { clock: nodeClock, random: nodeRandom, variables: {}, dataDirectory: null };
  const store = await openObjectStore(`file://${directory}`, { ...ports, access: 'begin' });
  onTestFinished(() => store.close().then(() => rmSync(directory, { recursive: true })));
  await store.put('tenants/shop/shop', Buffer.from('{}'));
  const machine = Object.assign(new MachineClock(), { errorMs });
  const clock = await machine.startServer();
  const now = machine.trueWall;
  const later = new ManualClock();
  later.advance((100 * hour) / 1_000);
  /** Whether another site warns of restores to those hours from now, when all has long been well again. */
  const warns = (hours: number[], state = archived(later.wall(), later.wall())): Promise<boolean[]> =>
    Promise.all(
      hours.map(
        async at => (await new ClockSpans(store, later, 'shop').warning(state, now + at * hour)) !== null,
      ),
    );
  return { store, machine, clock, now, warns, spans: new ClockSpans(store, clock, 'shop') };
}

test('a log that is ahead is recorded once, and restores to that time warn for good', async () => {
  const { store, spans, now, warns } = await archive();
  await spans.record(archived(now, now - hour), now);
  expect(await store.list('clock/')).toEqual([]);
  for (const entry of [0, 1, 2]) await spans.record(archived(now, now - hour), now + 24 * hour + entry);
  expect(await store.list('clock/')).toHaveLength(1);
  expect(await warns([-2, 0, 23, 25])).toEqual([false, true, true, false]);
});

test('an archive that is ahead warns without a record', async () => {
  const { now, warns } = await archive();
  expect(await warns([-2, 1], archived(now, now - hour, now + 24 * hour))).toEqual([false, true]);
});

test('the times that a correction skips are doubtful at once, and recorded once it is accepted', async () => {
  const { machine, clock, spans, now, warns } = await archive((-2 * hour) / 1_000);
  const state = archived(clock.wall(), clock.wall());
  machine.errorMs = 0;
  expect(await spans.warning(state, now - hour)).toContain('a clock was wrong');
  await spans.record(state, state.end.scn);
  expect(await warns([-1])).toEqual([false]);
  await clock.steady.confirm();
  await spans.record(state, state.end.scn);
  expect(await warns([-3, -1, 1])).toEqual([false, true, false]);
});
