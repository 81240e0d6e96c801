import { crc32 } from 'node:zlib';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { chainRange } from '../../../src/codec/checksum.ts';

test('a range has the checksum that zlib gives it, whatever its length', async () => {
  const memory = fc.uint8Array({ minLength: 320, maxLength: 320 });
  await fc.assert(
    fc.property(memory, fc.nat(0xff_ff_ff_ff), fc.nat(40), (bytes, previous, from) => {
      const ends = Array.from({ length: bytes.length - from + 1 }, (_, length) => from + length);
      expect(ends.map(to => chainRange(previous, bytes, from, to))).toEqual(
        ends.map(to => crc32(bytes.subarray(from, to), previous)),
      );
    }),
  );
});
