/**
 * Derives the CRC-32 of a page from that of its previous image and the bytes that changed. A CRC is linear:
 * the two checksums differ by the remainder of `old XOR new`, and a run of n zero bytes multiplies a
 * remainder by x^(8n). zlib's `crc32_combine` uses the same property.
 */
import { multiply, polynomialOne, timesX } from '../../codec/checksum.ts';
import type { DeltaRanges } from '../../codec/page-delta.ts';

const remainders = Int32Array.from({ length: 256 }, (_, byte) => {
  let value = byte;
  for (let bit = 0; bit < 8; bit++) value = timesX(value);
  return value;
});

const withByte = (remainder: number, byte: number): number =>
  (remainder >>> 8) ^ (remainders[(remainder ^ byte) & 0xff] as number);

/** Entry n is x^(8n). The table grows on demand. */
let powers = Int32Array.of(polynomialOne);

function growPowers(pageBytes: number): void {
  powers = new Int32Array(pageBytes + 1);
  powers[0] = polynomialOne;
  for (let n = 1; n <= pageBytes; n++) powers[n] = withByte(powers[n - 1] as number, 0);
}

const withZeros = (remainder: number, count: number): number => multiply(remainder, powers[count] as number);

/** What to XOR into the CRC-32 of `before` to get that of `after`. The two are equal outside `ranges`. */
export function crcChange(before: Uint8Array, after: Uint8Array, { bounds, count }: DeltaRanges): number {
  if (powers.length <= after.length) growPowers(after.length);
  let remainder = 0;
  let at = 0;
  for (let index = 0; index < count; index++) {
    const start = bounds[index * 2] as number;
    const stop = bounds[index * 2 + 1] as number;
    remainder = withZeros(remainder, start - at);
    for (at = start; at < stop; at++)
      remainder = withByte(remainder, (before[at] as number) ^ (after[at] as number));
  }
  return withZeros(remainder, after.length - at);
}
