/**
 * Decodes one b-tree page of a SQLite database (sqlite.org/fileformat.html, "B-tree Pages") into its children
 * and a 64-bit hash of each row. Records are not decoded: SQLite reads the rows whose hashes have changed.
 */
import { assert } from '../../base/assert.ts';
import { localBytes, pageType, readVarint } from '../../tenant/pages/btree-format.ts';

export interface Pages {
  /** The page size without the reserved bytes. */
  readonly usableBytes: number;
  read(page: number): Buffer;
}

/** Pairs of a rowid and the hash of its record, by ascending rowid. */
export type RowHashes = BigInt64Array;

export interface BtreePage {
  readonly children: readonly number[];
  /** In a table without a rowid, interior pages have rows too, and every rowid is 0. */
  readonly rows: RowHashes;
  /** The overflow pages of all its rows. */
  readonly overflow: readonly number[];
}

/** `seed` keeps someone who chooses a row's bytes from choosing its hash. */
export function readBtreePage(pages: Pages, page: number, seed: number): BtreePage {
  const bytes = pages.read(page);
  const type = bytes.readUInt8(0);
  const isInterior = type === pageType.indexInterior || type === pageType.tableInterior;
  assert(
    isInterior || type === pageType.indexLeaf || type === pageType.tableLeaf,
    'a b-tree page has a type',
  );
  const cells = bytes.readUInt16BE(3);
  const children: number[] = [];
  const overflow: number[] = [];
  const rows = new BigInt64Array(type === pageType.tableInterior ? 0 : 2 * cells);
  // Halves of the integers, the low one first. A bigint for each row would cost more than its hash.
  const words = new Int32Array(rows.buffer);
  for (let cell = 0; cell < cells; cell++) {
    let at = bytes.readUInt16BE((isInterior ? 12 : 8) + 2 * cell);
    if (isInterior) {
      children.push(bytes.readUInt32BE(at));
      at += 4;
    }
    if (type === pageType.tableInterior) continue;
    const hashAt = 4 * cell + 2;
    // The hash starts as the record's size and the seed.
    at = readVarint(bytes, at, words, hashAt);
    words[hashAt + 1] = seed;
    if (type === pageType.tableLeaf) at = readVarint(bytes, at, words, 4 * cell);
    const size = words[hashAt] as number;
    const local = localBytes(size, pages.usableBytes, type === pageType.tableLeaf);
    addToHash(bytes, at, local, words, hashAt);
    let next = local < size ? bytes.readUInt32BE(at + local) : 0;
    for (let left = size - local; left > 0; left -= pages.usableBytes - 4) {
      overflow.push(next);
      const rest = pages.read(next);
      addToHash(rest, 4, Math.min(left, pages.usableBytes - 4), words, hashAt);
      next = rest.readUInt32BE(0);
    }
  }
  if (isInterior) children.push(bytes.readUInt32BE(8));
  return { children, rows, overflow };
}

/** Each step is a bijection of the 64-bit state, so records that differ in only one word never collide. */
function addToHash(bytes: Buffer, from: number, length: number, words: Int32Array, into: number): void {
  let low = words[into] as number;
  let high = words[into + 1] as number;
  const end = from + length;
  for (let at = from; at < end; at += 4) {
    low ^= at + 4 <= end ? bytes.readInt32LE(at) : bytes.readIntLE(at, end - at);
    high = (high + scramble(low)) | 0;
    low = (low + scramble(high ^ 0x5b_d1_e9_95)) | 0;
    high = (high + scramble(low ^ 0x27_d4_eb_2f)) | 0;
  }
  words[into] = low;
  words[into + 1] = high;
}

/** The finalizer of MurmurHash3. */
function scramble(word: number): number {
  const first = Math.imul(word ^ (word >>> 16), 0x85_eb_ca_6b);
  const second = Math.imul(first ^ (first >>> 13), 0xc2_b2_ae_35);
  return second ^ (second >>> 16);
}
