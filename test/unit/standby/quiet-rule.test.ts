/** Heartbeats of links and of subscriptions when all leaders of a server lag at once. */
import { expect, test } from 'vitest';
import { linkHeartbeatWakesMax, peerHeartbeatMs, stalledHeartbeatsMax } from '../../../src/standby/limits.ts';
import { ServedLink } from '../../../src/standby/network/served-link.ts';
import { Subscription } from '../../../src/standby/network/subscription.ts';
import { LinkHeartbeatBuilder } from '../../../src/standby/quiet-rule.ts';
import { ManualClock } from '../../support/manual-clock.ts';

test('a link heartbeat wakes a few lagging subscriptions and every changed one, and states the lag of the rest', () => {
  const builder = new LinkHeartbeatBuilder(9_000_000);
  const cover = revision =>
    builder.cover(
      { revision: () => revision, closedScn: () => 1_000_000, staleMicros: () => 7 },
      { revision: 1, isRelayed: false },
    );
  const woken = Array.from({ length: 1_000 }, () => cover(1)).filter(closedScn => closedScn === null);
  expect(woken).toHaveLength(linkHeartbeatWakesMax);
  expect(cover(2)).toBeNull();
  expect(builder.build().direct).toEqual({ closedScn: 1_000_000, staleMicros: 7 });
});

test.each([
  ['a stall of the whole server wakes no subscription', 1_000, 0],
  ['a minority that lags is woken', 100, 100],
])('%s, however long it lasts', (_, lagging, woken) => {
  const clock = new ManualClock();
  const heartbeats = [];
  const channel = { send: heartbeat => heartbeats.push(heartbeat) };
  const link = new ServedLink({ channel, clock, id: 'l', isShared: true, advertise: () => null });
  const stalledAt = clock.wall() - 5_000_000;
  for (let index = 0; index < 1_000; index += 1) {
    const closedScn = () => (index < lagging ? stalledAt : clock.wall());
    const source = { revision: () => 1, closedScn, staleMicros: () => 0 };
    const subscription = {
      joinLinkHeartbeat: builder =>
        builder.cover(source, { revision: 1, isRelayed: false }) ?? link.quiet.delete(subscription),
    };
    link.quiet.add(subscription);
  }
  for (let ping = 0; ping < 100; ping += 1) link.message({ kind: 'link-ping' });
  expect(1_000 - link.quiet.size).toBe(woken);
  expect(heartbeats.at(-1).direct.closedScn).toBe(woken === 0 ? stalledAt : clock.wall());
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
