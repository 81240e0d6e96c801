import { expect, test, vi } from 'vitest';
import { askedMs, writtenMs } from '../../../src/base/limits.ts';
import { RankedQueue } from '../../../src/base/ranked-queue.ts';
import { Urgency } from '../../../src/base/urgency.ts';
import { ManualClock } from '../../support/manual-clock.ts';

test("a client's request counts until the tenant's next write, and a write while it may be unshipped", () => {
  const clock = new ManualClock();
  const urgency = new Urgency(clock);
  expect(urgency.rank).toBe('idle');
  urgency.ask('client');
  urgency.ask('peer');
  expect(urgency.rank).toBe('client');
  urgency.noteWrite();
  expect([urgency.rank, urgency.isAwaited]).toEqual(['unshipped', true]);
  clock.advance(askedMs);
  expect([urgency.rank, urgency.isAwaited]).toEqual(['unshipped', false]);
  clock.advance(writtenMs - askedMs);
  expect(urgency.rank).toBe('idle');
  urgency.setOwing(true);
  clock.advance(2 * writtenMs);
  expect(urgency.rank).toBe('unshipped');
});

test('a queue goes by rank and then by arrival, moves an item ahead, and never moves one back', () => {
  const clock = new ManualClock();
  const onMoved = vi.fn();
  const queue = new RankedQueue<string>(onMoved);
  const urgencies = Object.fromEntries(['a', 'b', 'c', 'd', 'e'].map(name => [name, new Urgency(clock)]));
  urgencies.b.ask('peer');
  for (const [name, urgency] of Object.entries(urgencies)) queue.add(name, urgency);
  urgencies.e.ask('client');
  urgencies.d.noteWrite();
  clock.advance(writtenMs);
  urgencies.e.ask('owed');
  queue.add('of the server');
  expect(onMoved).toHaveBeenCalledTimes(2);
  expect(queue.take(2)).toEqual(['e', 'of the server']);
  expect(queue.take(9)).toEqual(['d', 'b', 'a', 'c']);

  urgencies.a.ask('client');
  expect([queue.size, queue.firstRank]).toEqual([0, undefined]);
});
