/**
 * Little byte arrays cut from a shared piece of memory, for what every commit makes: memory of its own would cost each of
 * them more than filling it. `Buffer.allocUnsafe` does the same, but its memory has no view to copy words through.
 *
 * Never: gives a byte out twice. A slab is left to the collector when it is used up, and lives while any of its arrays does.
 */
import { copyBytes, type WordBuffer, wordBuffer } from './word-buffer.ts';

const slabBytes = 65_536;
/** A larger array has memory of its own, which may be handed to another thread. */
const sharedBytesMax = 4_096;

let slab = wordBuffer(slabBytes);
let used = 0;

/** `length` zeros. */
export function allocateBytes(length: number): Uint8Array<ArrayBuffer> {
  if (length > sharedBytesMax) return new Uint8Array(length);
  if (used + length > slabBytes) {
    slab = wordBuffer(slabBytes);
    used = 0;
  }
  used += length;
  return new Uint8Array(slab.buffer, used - length, length);
}

/** A copy of `source[from, to)`. */
export function copyOf(source: WordBuffer, from: number, to: number): Uint8Array<ArrayBuffer> {
  const length = to - from;
  const copy = allocateBytes(length);
  if (length > sharedBytesMax) copy.set(source.bytes.subarray(from, to));
  else copyBytes(source, from, slab, used - length, length);
  return copy;
}
