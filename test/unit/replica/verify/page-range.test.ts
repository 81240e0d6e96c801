import { expect, test } from 'vitest';
import { assert } from '../../../../src/base/assert.ts';
import { decodeRedo } from '../../../../src/codec/redo.ts';
import { PageRange } from '../../../../src/replica/verify/page-range.ts';
import { encodeRedo } from '../../../support/plain-redo.ts';

const pageBytes = 512;

/** Each write is a page, a length from its start, and a byte value. */
function redo(databasePages: number, ...writes: [number, number, number][]) {
  const pages = writes.map(([pgno, length, value]) => ({
    pgno,
    ranges: [{ offset: 0, bytes: Buffer.alloc(length, value) }],
  }));
  const decoded = decodeRedo(encodeRedo({ pageBytes, transactions: 1, databasePages, pages }));
  assert(decoded.kind === 'redo', 'valid redo');
  return decoded;
}

test('redo yields the same pages whichever checkpoint the file had reached, across a shrink', () => {
  const log = [
    redo(6, [2, 9, 1], [3, 9, 2], [5, 9, 3], [6, 9, 4]),
    redo(3, [3, 4, 5]),
    redo(4, [4, pageBytes, 6]),
  ];
  const expected = Buffer.alloc(3 * pageBytes)
    .fill(2, 0, 9)
    .fill(5, 0, 4)
    .fill(6, pageBytes, 2 * pageBytes);
  for (let copied = 0; copied <= log.length; copied++) {
    const file = new PageRange({ firstPage: 3, pages: 3, pageBytes, databasePages: 6 });
    for (const record of log.slice(0, copied)) file.apply(record);
    const range = new PageRange({ firstPage: 3, pages: 3, pageBytes, databasePages: 6 });
    range.bytes.set(file.bytes);
    for (const record of log) range.apply(record);
    expect(range.bytes).toEqual(expected);
    expect(range.pages).toBe(2);
  }
});
