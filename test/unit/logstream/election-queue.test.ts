import { expect, test } from 'vitest';
import { ElectionQueue, type ElectionRank } from '../../../src/logstream/election-queue.ts';
import { electionsMax, electionsMin, settlingLeasesMax } from '../../../src/logstream/limits.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const leaseMs = 1_200;

function rig() {
  const clock = new ManualClock();
  const queue = new ElectionQueue(clock, leaseMs);
  const running: { name: string; admit(): void }[] = [];
  const enter = (name: string, rank: ElectionRank, count = 1) => {
    for (let index = 0; index < count; index++) {
      const candidate = { name, admit: () => void running.push(candidate) };
      queue.enter(candidate, rank);
    }
  };
  const finishAll = (afterMs = 10) => {
    const finished = running.splice(0);
    clock.advance(afterMs);
    for (const candidate of finished) queue.leave(candidate);
    return finished.length;
  };
  const turnsIn = (ms: number, turnMs: number) => {
    let turns = 0;
    for (let passed = 0; passed < ms; passed += turnMs) turns += finishAll(turnMs);
    return turns;
  };
  const names = () => running.map(({ name }) => name);
  return { clock, queue, running, enter, finishAll, turnsIn, names };
}

test('urgent and owing streams do not wait for the others, and the rest go by rank', () => {
  const { clock, enter, finishAll, names } = rig();
  enter('first', 'first', electionsMin);
  for (const rank of ['transfer', 'retry', 'first', 'answered', 'owing', 'urgent'] as const)
    enter(rank, rank);
  expect(names().slice(electionsMin)).toEqual(['owing', 'urgent']);
  finishAll();
  clock.advance(leaseMs);
  expect(names()).toEqual(['answered', 'first', 'retry', 'transfer']);
});

test.for([
  ['urgent', 3 * electionsMin],
  ['owing', 2 * electionsMin],
] as const)('%s streams have a limit too', ([rank, limit]) => {
  const { running, enter } = rig();
  enter('any', rank, 200);
  expect(running).toHaveLength(limit);
});

test('the rate grows while turns are quick, and shrinks when they are slow', () => {
  const { enter, turnsIn } = rig();
  enter('any', 'first', 2_000);
  turnsIn(8 * leaseMs, 10);
  expect(turnsIn(10 * leaseMs, 10)).toBeCloseTo(10 * electionsMax, -1);
  turnsIn(2 * leaseMs, leaseMs / 2);
  expect(turnsIn(10 * leaseMs, leaseMs / 2)).toBeLessThan(12 * electionsMin);
});

test('each recovery starts at a low limit', () => {
  const { running, enter, turnsIn } = rig();
  enter('any', 'first', 200);
  expect(turnsIn(10 * leaseMs, 10)).toBe(200);
  enter('any', 'first', 200);
  expect(running).toHaveLength(electionsMin);
});

test('elections that never end give up their turns after a lease', () => {
  const { clock, enter, names } = rig();
  enter('stuck', 'first', electionsMin);
  enter('next', 'first');
  clock.advance(leaseMs);
  expect(names().at(-1)).toBe('next');
});

test('elected streams keep their turns for a while, and hold up no urgent one', () => {
  const { clock, queue, running, enter, names } = rig();
  enter('awake', 'urgent', 3 * electionsMin);
  for (const candidate of running.splice(0)) queue.settle(candidate);
  enter('next', 'first');
  enter('urgent', 'urgent');
  clock.advance((settlingLeasesMax - 1) * leaseMs);
  expect(names()).toEqual(['urgent']);
  clock.advance(leaseMs);
  expect(names()).toEqual(['urgent', 'next']);
});

test.for(['urgent', 'owing'] as const)('%s streams without a majority do not starve lower ranks', rank => {
  const { clock, queue, running, enter } = rig();
  enter('hopeless', rank, 4 * electionsMin);
  const lower = ['owing', 'answered', 'first', 'retry'] as const;
  const waiting = lower.filter(other => other !== rank);
  for (const other of waiting) enter(other, other, 2);
  const elected: string[] = [];
  for (let round = 0; round < 40; round++) {
    clock.advance(leaseMs / 4);
    for (const candidate of running.splice(0))
      if (candidate.name === 'hopeless') queue.enter(candidate, rank);
      else {
        elected.push(candidate.name);
        queue.leave(candidate);
      }
  }
  expect(elected.toSorted()).toEqual([...waiting, ...waiting].toSorted());
});
