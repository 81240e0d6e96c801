import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { ChangeCursor } from '../../../src/base/change-cursor.ts';
import { coalesced } from '../../../src/base/coalesced.ts';
import { TaskLimiter } from '../../../src/base/task-limiter.ts';
import { Urgency } from '../../../src/base/urgency.ts';

test('a limiter starts the task of a tenant that is asked for first, and a failure frees its place', async () => {
  const limiter = new TaskLimiter(2);
  const running = new Map<number, PromiseWithResolvers<void>>();
  const start = (key: number) => running.set(key, Promise.withResolvers()).get(key).promise;
  const urgencies = new Map([1, 2, 3, 4, 5].map(key => [key, new Urgency({ now: () => 0 })]));
  const all = Promise.allSettled(
    [...urgencies].map(([key, urgency]) => limiter.run(() => start(key), urgency)),
  );
  urgencies.get(5).ask('client');
  urgencies.get(1).ask('client');
  running.get(1).reject(new Error('failed'));
  await setImmediate();
  expect([...running.keys()]).toEqual([1, 2, 5]);
  for (const key of [2, 5, 3, 4]) {
    running.get(key).resolve();
    await setImmediate();
  }
  expect((await all).filter(({ status }) => status === 'fulfilled')).toHaveLength(4);
  expect(await limiter.run(() => Promise.resolve('free'))).toBe('free');
});

test('requests share a run only if it starts after them', async () => {
  const first = Promise.withResolvers<void>();
  const read = coalesced(async (keys: readonly number[]) => {
    if (keys.includes(0)) await first.promise;
    return keys.join();
  }, 3);
  const failing = read(0);
  await setImmediate();
  const later = Promise.all([1, 1, 2, 3, 4].map(read));
  first.reject(new Error('failed'));
  await expect(failing).rejects.toThrow('failed');
  expect(await later).toEqual(['1,2,3', '1,2,3', '1,2,3', '1,2,3', '4']);
});

test('a cursor gives marked keys once, and all keys in rotation while they come and go', () => {
  const keys = new Set([1, 2, 3, 4]);
  const cursor = new ChangeCursor(() => keys.values(), 2);
  cursor.mark(4);
  expect([...cursor.take()]).toEqual([4, 1, 2]);
  keys.delete(3);
  keys.add(5).add(6);
  expect([1, 2, 3].map(() => [...cursor.take()])).toEqual([[4, 5], [6], [1, 2]]);
});

test('a long rotation slows down, still reaches every key, and begins again at full speed', () => {
  const keys = Array.from({ length: 105 }, (_, key) => key);
  const cursor = new ChangeCursor(() => keys.values(), 10, { slowsDown: true });
  const rounds = Array.from({ length: 14 }, () => [...cursor.take()]);
  expect(rounds.slice(9).map(({ length }) => length)).toEqual([10, 2, 2, 1, 10]);
  expect(rounds.slice(0, 13).flat()).toEqual(keys);
});
