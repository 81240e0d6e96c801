import { expect, test } from 'vitest';
import { writtenMs } from '../../../../src/base/limits.ts';
import { Urgency } from '../../../../src/base/urgency.ts';
import { PullRank } from '../../../../src/replica/leader/pull-rank.ts';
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
  return pull;
}

test('a standby is urgent if its source was being written to when it was lost', () => {
  expect([0, writtenMs].map(ms => lostAfter(ms).rank)).toEqual(['unshipped', 'idle']);
});

test('a call counts only until the next connection', () => {
  const pull = lostAfter(writtenMs);
  pull.noteCall();
  expect(pull.rank).toBe('peer');
  pull.noteConnected();
  expect(pull.rank).toBe('idle');
});
