import { crc32 } from 'node:zlib';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { DeltaRanges } from '../../../../src/codec/page-delta.ts';
import { wordBuffer } from '../../../../src/codec/word-buffer.ts';
import { crcChange } from '../../../../src/tenant/pages/crc-change.ts';

const edits = fc.array(fc.tuple(fc.oneof(fc.constantFrom(0, 65_535), fc.nat(65_535)), fc.uint8Array()));

test("the derived checksum is zlib's, at every page size", async () => {
  const ranges = new DeltaRanges();
  await fc.assert(
    fc.property(fc.constantFrom(512, 4_096, 65_536), edits, edits, (pageBytes, first, second) => {
      const edited = (all: typeof first) => {
        const page = wordBuffer(pageBytes);
        for (const [at, bytes] of all)
          page.bytes.set(bytes.subarray(0, pageBytes - (at % pageBytes)), at % pageBytes);
        return page;
      };
      const [before, after] = [edited(first), edited([...first, ...second])];
      ranges.find(after, 0, before, 0, pageBytes / 4);
      expect(crc32(before.bytes) ^ crcChange(before.bytes, after.bytes, ranges)).toBe(crc32(after.bytes) | 0);
    }),
  );
});
