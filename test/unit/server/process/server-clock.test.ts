import { expect, test } from 'vitest';
import { clockDoubtMs, clockHoldMsMin, clockSaveMs } from '../../../../src/base/limits.ts';
import { type Clock, earliestWall, systemWall } from '../../../../src/platform/clock.ts';
import { ageMs, momentOf } from '../../../../src/replica/moment.ts';
import { MachineClock } from '../../../support/machine-clock.ts';

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;

async function running(forMs: number, errorMs = 0) {
  const machine = Object.assign(new MachineClock(), { errorMs });
  const clock = await machine.startServer();
  await machine.pass(forMs);
  /** The errors of the time for SCNs and of the time for deletions. */
  const errors = (of: Clock = clock): number[] =>
    [of.wall(), earliestWall(of)].map(wall => (wall - machine.trueWall) / 1_000);
  return { machine, clock, errors };
}

test.for([dayMs, -dayMs, 2_000, -2_000])('a step of %i ms that is undone leaves no trace', async stepMs => {
  const { machine, clock, errors } = await running(5_000);
  machine.errorMs = stepMs;
  await machine.pass(clockHoldMsMin - 1_000);
  expect(errors()).toEqual([0, Math.min(0, stepMs)]);
  expect(systemWall(clock)).toBe(machine.wall());
  machine.errorMs = 0;
  await machine.pass(dayMs);
  expect([errors(), clock.steady.time().step, clock.steady.time().doubtfulSpans]).toEqual([[0, 0], null, []]);
  const jumps = ['forward', 'back'].map(way =>
    expect.stringContaining(`${Math.abs(stepMs) / 1_000} s ${way}`),
  );
  expect(machine.logged).toEqual(stepMs > 0 ? jumps : jumps.toReversed());
});

test('a step is accepted once it has lasted as long as its size, and deletions wait longer', async () => {
  const { machine, errors } = await running(dayMs);
  machine.errorMs = hourMs;
  await machine.pass(hourMs);
  expect(errors()).toEqual([0, 0]);
  await machine.pass(1_000);
  expect(errors()).toEqual([hourMs, 0]);
  await machine.pass(clockDoubtMs);
  expect(errors()).toEqual([hourMs, hourMs]);
});

test.for([dayMs, -dayMs])('a server that started %i ms off soon accepts the correction', async errorMs => {
  const { machine, errors } = await running(5_000, errorMs);
  machine.errorMs = 0;
  await machine.pass(clockHoldMsMin + 1_000);
  expect(errors()).toEqual([0, Math.min(0, errorMs)]);
});

test('a confirmed step counts at once, and after a crash', async () => {
  const { machine, clock, errors } = await running(dayMs, -dayMs);
  machine.errorMs = 0;
  await clock.steady.confirm();
  expect([...errors(), ...errors(await machine.startServer())]).toEqual([0, 0, 0, 0]);
});

test('a server that restarts during a step keeps its time', async () => {
  const { machine, clock, errors } = await running(5_000);
  await clock.close();
  machine.errorMs = dayMs;
  machine.suspendedMs = hourMs;
  expect(errors(await machine.startServer())).toEqual([0, 0]);
});

test('after a boot into the future, deletions go by the last known time', async () => {
  const { machine, clock, errors } = await running(5_000);
  await clock.close();
  Object.assign(machine, { bootId: 'second', errorMs: 365 * dayMs });
  expect(errors(await machine.startServer())).toEqual([365 * dayMs, clockSaveMs]);
});

test('a damaged file does not stop a server', async () => {
  const { machine, errors } = await running(5_000);
  machine.file = machine.file.subarray(0, 20);
  expect(errors(await machine.startServer())).toEqual([0, 0]);
});

test('slewing, a stalled process and a suspended machine are no steps', async () => {
  const { machine, errors } = await running(5_000);
  for (; machine.errorMs < 8_000; machine.errorMs += 80) await machine.pass(1_000);
  await machine.pass(hourMs);
  machine.suspendedMs = dayMs;
  await machine.pass(1_000);
  expect([errors(), machine.logged]).toEqual([[8_000, 8_000], []]);
});

test('a lease ages by a step that is held back, because the machine may have been paused', async () => {
  const { machine, clock } = await running(5_000);
  const granted = momentOf(clock);
  machine.errorMs = hourMs;
  expect(ageMs(clock, granted)).toBe(hourMs);
});
