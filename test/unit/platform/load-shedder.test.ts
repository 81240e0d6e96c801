import { expect, test } from 'vitest';
import { LoadShedder } from '../../../src/platform/load-shedder.ts';
import { ManualClock } from '../../support/manual-clock.ts';

function shedder() {
  const clock = new ManualClock();
  const load = new LoadShedder(clock, 1_200);
  const outcomes: string[] = [];
  const ask = (kind, count: number) => {
    for (let index = 0; index < count; index++)
      load.admit(kind).then(
        () => outcomes.push('admitted'),
        error => outcomes.push(error.code),
      );
  };
  /** Takes samples, each `lateMs` late, and counts the outcomes so far. */
  const run = async (samples: number, lateMs: number) => {
    for (let index = 0; index < samples; index++) clock.stall(100 + lateMs);
    await new Promise(setImmediate);
    return Object.fromEntries(
      [...Map.groupBy(outcomes, each => each)].map(([key, all]) => [key, all.length]),
    );
  };
  return { load, ask, run };
}

test('nothing waits while the event loop is only a little late', async () => {
  const { ask, run } = shedder();
  await run(100, 100);
  ask('logins', 5_000);
  expect(await run(0, 0)).toEqual({ admitted: 5_000 });
});

test('one long stall is forgotten within a second', async () => {
  const { load, run } = shedder();
  await run(1, 60_000);
  expect(load.isSaturated).toBe(true);
  await run(10, 0);
  expect(load.isSaturated).toBe(false);
});

test.for([
  ['logins', 40],
  ['new tenants', 30],
  ['background jobs', 6],
])(
  'a saturated server admits a trickle of %s, and refuses the rest after a bounded wait',
  async ([kind, count]) => {
    const { ask, run } = shedder();
    await run(10, 400);
    ask(kind, 100);
    expect(await run(0, 0)).toEqual({});
    expect(await run(125, 400)).toEqual({ admitted: count, OBS_SERVER_OVERLOADED: 100 - count });
  },
);

test('the queue is bounded, and drains gradually when the saturation ends', async () => {
  const { load, ask, run } = shedder();
  await run(1, 1_200);
  ask('logins', 1_030);
  expect(await run(0, 0)).toEqual({ OBS_SERVER_OVERLOADED: 6 });
  expect((await run(5, 0)).admitted).toBeLessThan(100);
  expect(load.isSaturated).toBe(false);
  expect(await run(35, 0)).toEqual({ admitted: 1_024, OBS_SERVER_OVERLOADED: 6 });
});

test('stopping ends every wait', async () => {
  const { load, ask, run } = shedder();
  await run(1, 1_200);
  ask('new tenants', 2);
  load.stop();
  expect(await run(0, 0)).toEqual({ OBS_SERVER_CLOSING: 2 });
});

test('a saturated server begins a few statements in each turn, in order', async () => {
  const turns: (() => void)[] = [];
  const clock = Object.assign(new ManualClock(), {
    afterEvents: (turn: () => void) => void turns.push(turn),
  });
  const load = new LoadShedder(clock, 1_200);
  expect(load.pace()).toBeUndefined();
  clock.stall(2_000);
  const statements = Array.from({ length: 20 }, (_, index) => index);
  const begun: number[] = [];
  for (const index of statements) void load.pace()?.then(() => begun.push(index));
  for (const count of [8, 16, 20]) {
    for (const turn of turns.splice(0)) turn();
    await new Promise(setImmediate);
    expect(begun).toEqual(statements.slice(0, count));
  }
  clock.advance(10_000);
  expect([load.pace(), turns]).toEqual([undefined, []]);
});
