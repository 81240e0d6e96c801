/** Redo records in plain form. */
import { type DecodedRedo, visitRedoPages } from '../../src/codec/redo.ts';
import { varintBytesMax, writeVarint } from '../../src/codec/varint.ts';

/** One page of a record in plain form. */
export interface RedoPage {
  readonly pgno: number;
  /** A single range from 0 to the page size represents the whole page. */
  readonly ranges: readonly { readonly offset: number; readonly bytes: Uint8Array }[];
}

/** The pages of a record in plain form. Range bytes are views of the body. */
export function redoPages(redo: DecodedRedo): RedoPage[] {
  const pages: RedoPage[] = [];
  let ranges: { offset: number; bytes: Uint8Array }[] = [];
  visitRedoPages(redo, {
    wholePage: (pgno, body, at) => {
      pages.push({ pgno, ranges: [{ offset: 0, bytes: body.subarray(at, at + redo.pageBytes) }] });
    },
    beginPage: pgno => {
      ranges = [];
      pages.push({ pgno, ranges });
    },
    range: (offset, length, body, at) => {
      ranges.push({ offset, bytes: body.subarray(at, at + length) });
    },
  });
  return pages;
}

/** Encodes a record given in plain form. */
export function encodeRedo(record: {
  readonly pageBytes: number;
  readonly transactions: number;
  readonly databasePages: number;
  readonly pages: readonly RedoPage[];
}): Uint8Array {
  const out: number[] = [31 - Math.clz32(record.pageBytes)];
  const put = (value: number) => {
    const bytes = new Uint8Array(varintBytesMax);
    out.push(...bytes.subarray(0, writeVarint(bytes, 0, value)));
  };
  put(record.transactions);
  put(record.databasePages);
  put(record.pages.length);
  for (const page of record.pages) {
    const only = page.ranges.length === 1 ? page.ranges[0] : undefined;
    const whole = only !== undefined && only.offset === 0 && only.bytes.length === record.pageBytes;
    put(page.pgno);
    put(whole ? 0 : page.ranges.length);
    let end = 0;
    for (const range of page.ranges) {
      if (!whole) {
        put(range.offset - end);
        put(range.bytes.length);
      }
      for (const byte of range.bytes) out.push(byte);
      end = range.offset + range.bytes.length;
    }
  }
  return Uint8Array.from(out);
}
