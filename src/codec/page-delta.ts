/**
 * Finds the byte ranges in which two images of a page differ. Pure and allocation-free, because it runs for
 * every page of every commit.
 *
 * Most of a page is unchanged, and is skipped in 64-bit integers; the rest is compared as 32-bit integers.
 * Floats are never used, because -0 equals 0 and NaN differs from itself. Little-endian only, which the page
 * self-test checks at startup.
 */
import { assert } from '../base/assert.ts';
import type { WordBuffer } from './word-buffer.ts';

const wordBytes = 4;
const wordsMax = 65_536 / wordBytes;

export class DeltaRanges {
  /** The start and end offsets of each range, in bytes and ascending. Two ranges never touch. */
  readonly bounds = new Int32Array(wordsMax);
  count = 0;
  /** The total size of the ranges. */
  bytes = 0;

  /**
   * Compares `words` words of two images, which start at the given word indexes. Ranges are split at every
   * word that is equal: a range costs two bytes more, an equal word four. The ends are trimmed to the byte.
   */
  find(image: WordBuffer, nextAt: number, before: WordBuffer, previousAt: number, words: number): void {
    const next = image.words;
    const previous = before.words;
    assert(words % 8 === 0 && words <= wordsMax, 'a page is 512 to 65536 bytes');
    assert(nextAt + words <= next.length && previousAt + words <= previous.length, 'both images are whole');
    const bounds = this.bounds;
    const shift = previousAt - nextAt;
    const end = nextAt + words;
    let count = 0;
    let bytes = 0;
    let word = nextAt;
    for (;;) {
      word = firstDifference(image, before, word, end, shift);
      if (word === end) break;
      const first = (next[word] as number) ^ (previous[word + shift] as number);
      const start = (word - nextAt) * wordBytes + leadingEqualBytes(first);
      let last = first;
      word++;
      while (word < end) {
        const difference = (next[word] as number) ^ (previous[word + shift] as number);
        if (difference === 0) break;
        last = difference;
        word++;
      }
      const stop = (word - nextAt) * wordBytes - trailingEqualBytes(last);
      bounds[count * 2] = start;
      bounds[count * 2 + 1] = stop;
      count++;
      bytes += stop - start;
    }
    this.count = count;
    this.bytes = bytes;
  }
}

/** Finds the first word of `image[from, end)` that differs from `before` offset by `shift`, or else `end`. */
function firstDifference(
  image: WordBuffer,
  before: WordBuffer,
  from: number,
  end: number,
  shift: number,
): number {
  let word = from;
  if (word < end && image.words[word] === before.words[word + shift]) {
    word = skipEqual(image.view, before.view, word << 2, end << 2, shift << 2) >> 2;
  }
  while (word < end && image.words[word] === before.words[word + shift]) word++;
  return word;
}

/**
 * Skips equal bytes, 64 at a time; all parameters are in bytes. Once optimized, it compares machine integers
 * and allocates no bigint. DataViews take two thirds of the time of a BigInt64Array, and `| 0` avoids an
 * overflow check on each offset.
 */
function skipEqual(next: DataView, previous: DataView, from: number, end: number, shift: number): number {
  let at = from;
  for (const last = end - 64; at <= last; at = (at + 64) | 0) {
    const old = (at + shift) | 0;
    if (
      next.getBigInt64(at, true) !== previous.getBigInt64(old, true) ||
      next.getBigInt64((at + 8) | 0, true) !== previous.getBigInt64((old + 8) | 0, true) ||
      next.getBigInt64((at + 16) | 0, true) !== previous.getBigInt64((old + 16) | 0, true) ||
      next.getBigInt64((at + 24) | 0, true) !== previous.getBigInt64((old + 24) | 0, true) ||
      next.getBigInt64((at + 32) | 0, true) !== previous.getBigInt64((old + 32) | 0, true) ||
      next.getBigInt64((at + 40) | 0, true) !== previous.getBigInt64((old + 40) | 0, true) ||
      next.getBigInt64((at + 48) | 0, true) !== previous.getBigInt64((old + 48) | 0, true) ||
      next.getBigInt64((at + 56) | 0, true) !== previous.getBigInt64((old + 56) | 0, true)
    )
      break;
  }
  return at;
}

/** Counts the zero bytes at the low (first) end of a non-zero little-endian XOR. */
const leadingEqualBytes = (difference: number): number => (31 - Math.clz32(difference & -difference)) >> 3;

/** Counts the zero bytes at the high (last) end of a non-zero little-endian XOR. */
const trailingEqualBytes = (difference: number): number => Math.clz32(difference) >> 3;
