import { expect, test } from 'vitest';
import { writtenMs } from '../../../../src/base/limits.ts';
import { RankedQueue } from '../../../../src/base/ranked-queue.ts';
import { Urgency } from '../../../../src/base/urgency.ts';
import { PullRank } from '../../../../src/replica/leader/pull-rank.ts';
import { wakeStageMs } from '../../../../src/replica/limits.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

/** A standby that has lost its source `idleMs` after the last write, a long time ago. */
function lostAfter(idleMs: number) {
  const clock = new ManualClock();
  const urgency = new Urgency(clock);
  urgency.noteWrite();
  clock.advance(idleMs);
  const heard = clock.wall();
  clock.advance(10 * writtenMs);
  const pull = new PullRank({ clock, urgency, firstScn: 0, heardAt: () => heard, isProtecting: () => false });
  return { clock, pull };
}

test('a standby is urgent if its source was being written to when it was lost', () => {
  expect([0, writtenMs].map(ms => lostAfter(ms).pull.rank)).toEqual(['unshipped', 'idle']);
});

test('a standby that has woken its source waits for the call, but not for ever', () => {
  const { clock, pull } = lostAfter(0);
  pull.beginLogin()('waking');
  clock.advance(wakeStageMs - 1);
  pull.beginLogin()('waking');
  expect(pull.rank).toBe('idle');
  clock.advance(1);
  expect(pull.rank).toBe('unshipped');
  pull.beginLogin()('waking');
  pull.noteCall();
  expect(pull.rank).toBe('peer');
});

test('a queued login moves ahead of idle ones when the wait for the call ends', () => {
  const { clock, pull } = lostAfter(0);
  const queue = new RankedQueue();
  queue.add('idle', new Urgency(clock));
  pull.beginLogin()('waking');
  queue.add('lacks log', pull);
  expect(queue.firstRank).toBe('idle');
  clock.advance(wakeStageMs);
  expect(queue.take(2)).toEqual(['lacks log', 'idle']);
});

test('a call counts only until the next connection', () => {
  const { pull } = lostAfter(writtenMs);
  pull.noteCall();
  pull.beginLogin()('failed');
  expect(pull.rank).toBe('peer');
  pull.beginLogin()('connected');
  expect(pull.rank).toBe('idle');
});
