import { crc32 } from 'node:zlib';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { encodeGroupHeader, groupHeaderBytes } from '../../../src/codec/clog.ts';
import { decodeSegment, encodeSegment } from '../../../src/codec/segment.ts';

const group = fc.record({
  payloadBytes: fc.oneof(fc.nat(300), fc.integer({ min: 32_766, max: 32_770 }), fc.nat(1_048_536)),
  padding: fc.boolean(),
  /** Short groups before it. */
  after: fc.constantFrom(0, 0, 0, 63, 64),
  pattern: fc.uint8Array({ minLength: 1 }),
});

test("a plain segment's checksum, which is derived from those of its groups, is that of its bytes", async () => {
  const property = fc.property(fc.array(group, { maxLength: 6 }), fc.nat(2 ** 32 - 1), (groups, checksum) => {
    const start = { lsn: 4_096, scn: 1, checksum };
    const end = { ...start };
    const all = groups.flatMap(each => [...Array(each.after).fill({ ...each, payloadBytes: 9 }), each]);
    const parts = all.flatMap(({ payloadBytes, padding, pattern }) => {
      const payload = Buffer.alloc(payloadBytes, padding ? 0 : pattern);
      if (!padding && payloadBytes > 0) end.checksum = crc32(payload, end.checksum);
      const head = Buffer.alloc(groupHeaderBytes);
      const fields = { padding, payloadBytes, proposalId: 1, committedEnd: 0, maxScn: 1 };
      encodeGroupHeader(head, end.lsn, { ...fields, checksum: end.checksum });
      end.lsn += groupHeaderBytes + payloadBytes;
      return [head, payload];
    });
    const body = Buffer.concat(parts);
    const header = { stream: 1, incarnation: 'a', epoch: 1, start, end, compression: 'none' };
    expect(decodeSegment(encodeSegment({ ...header, rawBytes: body.length }, body)).kind).toBe('segment');
  });
  await fc.assert(property, { seed: 1, numRuns: 60 });
});
