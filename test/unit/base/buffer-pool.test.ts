import { expect, test } from 'vitest';
import { BufferPool, freeBytes } from '../../../src/base/buffer-pool.ts';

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

test('bytes that share their buffer are not freed', () => {
  const bytes = new Uint8Array(16);
  freeBytes(bytes.subarray(1));
  expect(bytes).toHaveLength(16);
  freeBytes(bytes);
  expect(bytes.buffer.detached).toBe(true);
});
