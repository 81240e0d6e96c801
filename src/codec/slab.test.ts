import { expect, test } from 'vitest';
import { allocateBytes, copyOf } from './slab.ts';
import { wordBuffer } from './word-buffer.ts';

test('copies of every length stay as they were, whatever is given out later', () => {
  const original = Buffer.from(Array.from({ length: 4_208 }, (_, index) => index % 251));
  const source = wordBuffer(original.length);
  source.bytes.set(original);
  const copies = Array.from({ length: 4_200 }, (_, length) => {
    allocateBytes(length % 13).fill(255);
    return copyOf(source, 3, 3 + length);
  });
  source.bytes.fill(0);
  expect(copies.findIndex((copy, length) => !original.subarray(3, 3 + length).equals(copy))).toBe(-1);
});
