import { expect, test } from 'vitest';
import { BufferPool, freeBuffer } from '../../../src/base/buffer-pool.ts';

test('a buffer is reused whole, and only after it was given back', () => {
  const pool = new BufferPool(16);
  const first = pool.take();
  expect(pool.take().buffer).not.toBe(first.buffer);
  pool.give(first.subarray(4, 8));
  const again = pool.take();
  expect(again.buffer).toBe(first.buffer);
  expect(again).toHaveLength(16);
  expect(pool.take().buffer).not.toBe(first.buffer);
});

test("a buffer is freed, unless it is one of Node's shared ones", () => {
  const shared = Buffer.from('small');
  const own = [new Uint8Array(16), new Uint8Array(1_048_576).subarray(8)];
  for (const bytes of [shared, ...own]) freeBuffer(bytes);
  expect(shared.toString()).toBe('small');
  expect(own.map(({ buffer }) => buffer.detached)).toEqual([true, true]);
});
