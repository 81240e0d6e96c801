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
  clock.advance(2_000);
  await store.apiTokens();
  expect(delays.isSlow).toBe(false);
});
