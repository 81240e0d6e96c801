import { expect, test } from 'vitest';
import { ElectionQueue, type ElectionRank } from '../../../src/logstream/election-queue.ts';
import { electionsMax, electionsMin, electionsStart } from '../../../src/logstream/limits.ts';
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
  const finishAll = () => {
    for (const candidate of running.splice(0)) queue.leave(candidate);
  };
  return { clock, running, enter, finishAll };
}

test('an urgent election does not wait for the others, and a retry waits for all first attempts', () => {
  const { running, enter, finishAll } = rig();
  enter('first', 'first', electionsStart);
  enter('retry', 'retry');
  enter('later', 'first');
  enter('urgent', 'urgent');
  expect(running.slice(electionsStart).map(({ name }) => name)).toEqual(['urgent']);
  finishAll();
  expect(running.map(({ name }) => name)).toEqual(['later', 'retry']);
});

test('the limit grows while elections are quick, and shrinks when they are slow', () => {
  const { clock, running, enter, finishAll } = rig();
  enter('any', 'first', 1_000);
  for (let round = 0; round < 3; round++) finishAll();
  expect(running).toHaveLength(electionsMax);
  for (let round = 0; round < 3; round++) {
    clock.advance(leaseMs / 2);
    finishAll();
  }
  expect(running).toHaveLength(electionsMin);
});

test('elections that never end give up their turns after a lease', () => {
  const { clock, running, enter } = rig();
  enter('stuck', 'first', electionsStart);
  enter('next', 'first');
  clock.advance(leaseMs);
  expect(running.at(-1)?.name).toBe('next');
});
