/** Beats and heartbeats when all leaders of a server lag at once. */
import { expect, test } from 'vitest';
import { beatWakesMax, peerHeartbeatMs, stalledHeartbeatsMax } from '../../../src/standby/limits.ts';
import { Subscription } from '../../../src/standby/network/subscription.ts';
import { BeatBuilder } from '../../../src/standby/quiet-rule.ts';
import { ManualClock } from '../../support/manual-clock.ts';

test('a beat wakes a few lagging subscriptions and every changed one, and states the lag of the rest', () => {
  const beat = new BeatBuilder(9_000_000);
  const cover = revision =>
    beat.cover(
      { revision: () => revision, closedScn: () => 1_000_000, staleMicros: () => 7 },
      { revision: 1, isRelayed: false },
    );
  const woken = Array.from({ length: 1_000 }, () => cover(1)).filter(closedScn => closedScn === null);
  expect(woken).toHaveLength(beatWakesMax);
  expect(cover(2)).toBeNull();
  expect(beat.beat().direct).toEqual({ closedScn: 1_000_000, staleMicros: 7 });
});

test('on a crowded link, heartbeats without news take turns', () => {
  const clock = new ManualClock();
  const end = { lsn: 0, scn: 0, checksum: 0 };
  let heartbeats = 0;
  let closedScn = () => 5;
  const subscription = new Subscription({
    log: { onCommitted: () => () => {}, state: () => ({ end }) },
    channel: { send: () => (heartbeats += 1) },
    clock,
    from: end,
    creditBytes: 0,
    state: () => ({ roleEpoch: 1, staleMicros: 0, closedScn: closedScn() }),
    refusal: () => null,
  });
  subscription.movedTo({ isShared: true, awakeStreams: 10 * stalledHeartbeatsMax });
  const countOver = intervals => {
    heartbeats = 0;
    for (let interval = 0; interval < intervals; interval += 1) clock.advance(peerHeartbeatMs);
    return heartbeats;
  };
  expect(countOver(101)).toBe(11);
  closedScn = () => clock.wall();
  expect(countOver(100)).toBe(100);
  subscription.close();
});
