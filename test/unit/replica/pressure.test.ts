import { expect, test, vi } from 'vitest';
import { askedMs, sysCallMs } from '../../../src/base/limits.ts';
import { Urgency } from '../../../src/base/urgency.ts';
import { Pressure } from '../../../src/replica/pressure.ts';
import { ManualClock } from '../../support/manual-clock.ts';

/** A server on which a client waits for a recovery. */
function recovering() {
  const clock = new ManualClock();
  const loop = { isBusy: false, wasSaturated: false, pace: vi.fn() };
  const pressure = new Pressure(clock, loop);
  const awaited = new Urgency(clock);
  awaited.ask('client');
  return { clock, pressure, awaited, end: pressure.beginRecovery(awaited) };
}

test('only a recovery that a client waits for holds back the background', () => {
  const { clock, pressure, end } = recovering();
  pressure.beginRecovery(new Urgency(clock));
  expect([pressure.level, pressure.backgroundLevel]).toEqual(['calm', 'behind']);
  end();
  expect(pressure.backgroundLevel).toBe('calm');
  pressure.sysCalls.noteReport();
  expect(pressure.level).toBe('behind');
});

test('a server is behind while a call to sys is slow', () => {
  const { clock, pressure } = recovering();
  pressure.sysCalls.begin();
  expect(pressure.level).toBe('calm');
  clock.advance(sysCallMs);
  expect(pressure.level).toBe('behind');
});

test('a takeover counts until the first statement of the client that waited for it', () => {
  const { pressure, awaited, end } = recovering();
  end(true);
  expect(pressure.isRecovering).toBe(true);
  void pressure.pace(awaited);
  expect(pressure.isRecovering).toBe(false);
  awaited.ask('client');
  expect(pressure.isRecovering).toBe(false);
});

test('requests that never lead to a statement do not prolong a recovery that has ended', () => {
  const { clock, pressure, awaited, end } = recovering();
  end(true);
  clock.advance(askedMs - 1);
  awaited.ask('client');
  expect(pressure.isRecovering).toBe(true);
  clock.advance(1);
  expect(pressure.isRecovering).toBe(false);
});
