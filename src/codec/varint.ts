/**
 * The varints of the clog: 7 bits per byte, least significant first, at most 8 bytes, for values up to 2^53 −
 * 1. Only the shortest encoding is accepted, so that equal values have equal bytes.
 */
import { assert } from '../base/assert.ts';

export const varintBytesMax = 8;

/** Writes `value` at `offset`; returns the offset after it. */
export function writeVarint(target: Uint8Array, offset: number, value: number): number {
  assert(Number.isSafeInteger(value) && value >= 0, 'a varint holds a whole number up to 2^53');
  let at = offset;
  let rest = value;
  while (rest >= 128) {
    target[at++] = (rest & 127) | 128;
    rest = Math.floor(rest / 128);
  }
  target[at++] = rest;
  assert(at <= target.length, 'a varint fits its buffer');
  return at;
}

/** A decoder's position in untrusted bytes. It never reads at or after `end`. */
export interface Cursor {
  readonly bytes: Uint8Array;
  offset: number;
  readonly end: number;
}

/** Reads a varint and advances the cursor. Returns -1 if it is malformed, leaving the cursor unspecified. */
export function readVarint(cursor: Cursor): number {
  const { bytes, offset } = cursor;
  // Nearly all varints have one or two bytes, and need no floating-point arithmetic.
  if (offset + 1 < cursor.end) {
    const low = bytes[offset] as number;
    const high = bytes[offset + 1] as number;
    if (low < 128) {
      cursor.offset = offset + 1;
      return low;
    }
    if (high > 0 && high < 128) {
      cursor.offset = offset + 2;
      return (low & 127) | (high << 7);
    }
  }
  return readAnyVarint(cursor);
}

function readAnyVarint(cursor: Cursor): number {
  let value = 0;
  let scale = 1;
  for (let count = 0; count < varintBytesMax && cursor.offset < cursor.end; count++) {
    const byte = cursor.bytes[cursor.offset++] ?? 0;
    value += (byte & 127) * scale;
    if (byte < 128) {
      const canonical = byte > 0 || count === 0;
      return canonical && Number.isSafeInteger(value) ? value : -1;
    }
    scale *= 128;
  }
  return -1;
}
