/**
 * A cache of recent page images for all tenants of a thread, so that a page that changes again need not be
 * read again. A read costs more than the rest of capturing a page. The cache has a fixed size, is two-way
 * set-associative, and keeps the more recently used entry.
 *
 * An image is found only under the key it was stored with. A key identifies one database and one term of its
 * log. A caller that forgets what it has logged takes a new key, which makes the old images unreachable.
 */
import { assert } from '../../base/assert.ts';
import type { DeltaRanges } from '../../codec/page-delta.ts';
import { copyBytes, type WordBuffer, wordBuffer } from '../../codec/word-buffer.ts';
import { imageCacheBytes } from '../limits.ts';

/** Larger pages are not cached. */
const slotBytes = 4_096;
/** Slots come in pairs. A page may be in either slot of its pair; the less recently used one is evicted. */
const pairBits = Math.floor(Math.log2(imageCacheBytes / slotBytes)) - 1;
const slots = 2 ** (pairBits + 1);

export class ImageCache {
  readonly memory: WordBuffer = wordBuffer(slots * slotBytes);
  readonly #keys = new Float64Array(slots);
  readonly #pages = new Uint32Array(slots);
  /** The most recently used slot of each pair. */
  readonly #newest = new Uint8Array(slots / 2);
  #lastKey = 0;

  /** Returns a key that has never been used. */
  newKey(): number {
    this.#lastKey++;
    assert(Number.isSafeInteger(this.#lastKey), 'keys do not come back');
    return this.#lastKey;
  }

  /** Returns the offset of the page's image in `memory`, or -1 on a miss. */
  find(key: number, pgno: number): number {
    const slot = this.#slotOf(key, pgno);
    return slot < 0 ? -1 : slot * slotBytes;
  }

  /** Caches `image[at, at + pageBytes)` as the page's image. */
  put(key: number, pgno: number, image: Uint8Array, at: number, pageBytes: number): void {
    if (pageBytes > slotBytes) return;
    const pair = pairOf(key, pgno);
    let slot = this.#slotOf(key, pgno);
    if (slot < 0) slot = pair * 2 + (1 - (this.#newest[pair] as number));
    this.#newest[pair] = slot & 1;
    this.#keys[slot] = key;
    this.#pages[slot] = pgno;
    this.memory.bytes.set(image.subarray(at, at + pageBytes), slot * slotBytes);
  }

  /** Updates the cached image at offset `found` to `image[at, …)`, which differs only in `changes`. */
  change(found: number, image: WordBuffer, at: number, changes: DeltaRanges): void {
    const slot = found / slotBytes;
    this.#newest[slot >> 1] = slot & 1;
    const { bounds, count } = changes;
    for (let index = 0; index < count; index++) {
      const start = bounds[index * 2] as number;
      const stop = bounds[index * 2 + 1] as number;
      copyBytes(image, at + start, this.memory, found + start, stop - start);
    }
  }

  /** Returns the slot that holds the page's image, or -1. */
  #slotOf(key: number, pgno: number): number {
    const first = pairOf(key, pgno) * 2;
    if (this.#pages[first] === pgno && this.#keys[first] === key) return first;
    if (this.#pages[first + 1] === pgno && this.#keys[first + 1] === key) return first + 1;
    return -1;
  }
}

/** A database's pages map to consecutive pairs, offset by its key, so they do not evict each other early. */
const pairOf = (key: number, pgno: number): number =>
  (pgno + (Math.imul(key, 0x9e_37_79_b1) >>> (32 - pairBits))) & (slots / 2 - 1);
