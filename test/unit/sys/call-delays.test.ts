import { expect, test } from 'vitest';
import { CallDelays } from '../../../src/sys/call-delays.ts';
import { sysClient } from '../../../src/sys/sys-client.ts';
import { ManualClock } from '../../support/manual-clock.ts';

test('the sys tenant counts as slow during a long call and just after it, even if that fails', async () => {
  const clock = new ManualClock();
  const delays = new CallDelays(clock);
  const reply = Promise.withResolvers();
  const tables = { followers: () => reply.promise, apiTokens: async () => [] };
  const store = sysClient({ local: () => tables, clock, delays });
  const slowCall = store.followers(1_002);
  clock.advance(900);
  expect(delays.isSlow).toBe(false);
  clock.advance(200);
  await store.apiTokens();
  expect(delays.isSlow).toBe(true);
  reply.reject(new Error('lost'));
  await expect(slowCall).rejects.toThrow('lost');
  expect(delays.isSlow).toBe(true);
  expect(delays.repliesLate).toBe(false);
  clock.advance(2_000);
  await store.apiTokens();
  expect(delays.isSlow).toBe(false);
});

test('a late reply is reported to other sites only while calls are slow', async () => {
  const clock = new ManualClock();
  const delays = new CallDelays(clock);
  const tables = { followers: async () => clock.advance(1_100) };
  await sysClient({ local: () => tables, clock, delays }).followers(1_002);
  expect(delays.repliesLate).toBe(true);
  clock.advance(2_000);
  expect(delays.repliesLate).toBe(false);
});

test('the report of another site expires, and is not passed back to it', () => {
  const clock = new ManualClock();
  const delays = new CallDelays(clock);
  delays.noteReport();
  clock.advance(9_000);
  expect([delays.isLateAtOtherSite, delays.isSlow, delays.repliesLate]).toEqual([true, false, false]);
  clock.advance(1_000);
  expect(delays.isLateAtOtherSite).toBe(false);
});
