/** Checksums of the clog: CRC-32 (native, about 6 GB/s), chained over payloads. */
import { crc32 } from 'node:zlib';

/** CRC-32 of `bytes`, continuing from `previous`. */
export const chain = (previous: number, bytes: Uint8Array): number => crc32(bytes, previous);

export const checksum = (bytes: Uint8Array): number => crc32(bytes);

/** Up to this many bytes, calling zlib costs more than the sum. */
const shortBytesMax = 256;

/**
 * Row n: what a byte adds to the remainder when n bytes follow it ("slicing by eight", Kounavis and Berry,
 * 2005).
 */
const slices = Int32Array.from({ length: 8 * 256 }, (_, index) => {
  const bytes = new Uint8Array(1 + (index >> 8));
  bytes[0] = index & 255;
  return ~crc32(bytes, 0xff_ff_ff_ff);
});

/** `chain` over `bytes[from, to)`, quicker for what a single commit writes. */
export function chainRange(previous: number, bytes: Uint8Array, from: number, to: number): number {
  if (to - from > shortBytesMax) return chain(previous, bytes.subarray(from, to));
  const table = slices;
  let sum = ~previous;
  let at = from;
  for (; at + 8 <= to; at += 8) {
    const ahead =
      (table[0x300 + (bytes[at + 4] as number)] as number) ^
      (table[0x200 + (bytes[at + 5] as number)] as number) ^
      (table[0x100 + (bytes[at + 6] as number)] as number) ^
      (table[bytes[at + 7] as number] as number);
    sum =
      ahead ^
      (table[0x700 + ((sum ^ (bytes[at] as number)) & 255)] as number) ^
      (table[0x600 + (((sum >>> 8) ^ (bytes[at + 1] as number)) & 255)] as number) ^
      (table[0x500 + (((sum >>> 16) ^ (bytes[at + 2] as number)) & 255)] as number) ^
      (table[0x400 + ((sum >>> 24) ^ (bytes[at + 3] as number))] as number);
  }
  for (; at < to; at++) sum = (table[(sum ^ (bytes[at] as number)) & 255] as number) ^ (sum >>> 8);
  return ~sum >>> 0;
}

/** Polynomials are reflected, as in zlib: x^0 is the highest bit. */
const polynomial = 0xed_b8_83_20 | 0;
export const polynomialOne = 1 << 31;

export const timesX = (value: number): number => (value >>> 1) ^ (polynomial & -(value & 1));

/** The product modulo the CRC's polynomial. */
export function multiply(left: number, right: number): number {
  let product = 0;
  let power = right;
  for (let rest = left; rest !== 0; rest <<= 1) {
    product ^= power & (rest >> 31);
    power = timesX(power);
  }
  return product;
}

/**
 * Returns `chain(previous, bytes)` without the bytes, if `chain(known.previous, bytes)` is `known.sum`. A CRC
 * is linear, so the two sums differ by the difference of their starts, times x^(8 * length).
 */
export function rechain(previous: number, length: number, known: Record<'previous' | 'sum', number>): number {
  let difference = previous ^ known.previous;
  for (let rest = length, power = polynomialOne >>> 8; rest > 0; rest >>>= 1) {
    if ((rest & 1) === 1) difference = multiply(difference, power);
    power = multiply(power, power);
  }
  return (known.sum ^ difference) >>> 0;
}
