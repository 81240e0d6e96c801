import { expect, test, vi } from 'vitest';
import { Urgency } from '../../../src/base/urgency.ts';
import { ElectionTurn } from '../../../src/logstream/election-turn.ts';
import { ManualClock } from '../../support/manual-clock.ts';

/** A stream without a leader, whose turn never comes. */
function waiting() {
  const clock = new ManualClock();
  const urgency = new Urgency(clock);
  const enter = vi.fn();
  const turn = new ElectionTurn({ enter }, { now: () => clock.now(), election: () => 'due' }, urgency, false);
  turn.onAlarm();
  return { clock, urgency, turn, ranks: () => enter.mock.calls.map(([, rank]) => rank) };
}

test("a waiting election moves ahead as its tenant's rank rises", () => {
  const { urgency, ranks } = waiting();
  urgency.ask('peer');
  urgency.setOwing(true);
  urgency.ask('client');
  expect(ranks()).toEqual(['first', 'answered', 'owing', 'urgent']);
});
