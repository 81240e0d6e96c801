import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { RedoEncoder } from '../../../../src/codec/redo.ts';
import { wordBuffer } from '../../../../src/codec/word-buffer.ts';
import { ImageCache } from '../../../../src/tenant/pages/image-cache.ts';

const pageBytes = 4_096;

test('an image that is changed in place is the new image, whatever differs', async () => {
  const cache = new ImageCache();
  const encoder = new RedoEncoder();
  const frames = wordBuffer(24 + pageBytes);
  const page = frames.bytes.subarray(24);
  const key = cache.newKey();
  cache.put(key, 7, frames.bytes, 24, pageBytes);
  const piece = fc.tuple(fc.nat(pageBytes - 1), fc.uint8Array({ minLength: 1, maxLength: 300 }));
  await fc.assert(
    fc.property(fc.array(piece, { maxLength: 40 }), pieces => {
      for (const [offset, bytes] of pieces) page.set(bytes.subarray(0, pageBytes - offset), offset);
      const found = cache.find(key, 7);
      encoder.begin(pageBytes);
      encoder.changedPage(7, frames, 24, cache.memory, found);
      cache.change(found, frames, 24, encoder.changes);
      expect(cache.memory.bytes.compare(page, 0, pageBytes, found, found + pageBytes)).toBe(0);
    }),
  );
});
