/**
 * Reads and writes 64-bit little-endian fields as JS numbers. Positions and clocks fit in 53 bits, so no
 * bigint is allocated per field. A stored value above 2^53 is invalid and reads as -1, which no field allows.
 */
import { assert } from '../base/assert.ts';

const two32 = 4_294_967_296;

export function writeU64(view: DataView, offset: number, value: number): void {
  assert(Number.isSafeInteger(value) && value >= 0, 'a 64-bit field holds a whole number up to 2^53');
  view.setUint32(offset, value >>> 0, true);
  view.setUint32(offset + 4, Math.floor(value / two32), true);
}

/** The number at `offset`, or -1 if it is above 2^53 − 1. */
export function readU64(view: DataView, offset: number): number {
  const high = view.getUint32(offset + 4, true);
  return high > 0x1f_ff_ff ? -1 : high * two32 + view.getUint32(offset, true);
}

export const viewOf = (bytes: Uint8Array): DataView =>
  new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
