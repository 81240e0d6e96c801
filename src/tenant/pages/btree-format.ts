/** The layout of SQLite's database header and b-tree pages (sqlite.org/fileformat.html). */

export const headerOffset = {
  reservedBytes: 20,
  pages: 28,
  firstTrunk: 32,
  freePages: 36,
  /** Not 0 if the database uses auto-vacuum, and so has a pointer map. */
  largestRoot: 52,
  /** Not 0 if auto-vacuum is incremental, so that commits leave the free pages alone. */
  incrementalVacuum: 64,
} as const;

/**
 * SQLite stores 0 or 1 at `incrementalVacuum`, and reads this value as 1. It marks a database with full
 * auto-vacuum while it is relocated. The injector's empty transactions would otherwise vacuum it.
 */
export const suspendedVacuum = 2;

/** The kinds of page in a pointer map. */
export const pointerType = { root: 1, free: 2, firstOverflow: 3, nextOverflow: 4, tree: 5 } as const;

/** SQLite keeps this page for its locks, and never uses it. */
export const lockPage = (pageBytes: number): number => 0x40_00_00_00 / pageBytes + 1;

/** The page of the pointer map that describes `pgno`, or `pgno` if it is such a page. */
export function pointerMapOf(pgno: number, pageBytes: number, usableBytes: number): number {
  const spacing = Math.floor(usableBytes / 5) + 1;
  const place = pgno - ((pgno - 2) % spacing);
  return place === lockPage(pageBytes) ? place + 1 : place;
}

export const pageType = { indexInterior: 2, tableInterior: 5, indexLeaf: 10, tableLeaf: 13 } as const;

/** How much of a record is stored in its cell. */
export function localBytes(size: number, usableBytes: number, isTableLeaf: boolean): number {
  const max = isTableLeaf ? usableBytes - 35 : Math.floor(((usableBytes - 12) * 64) / 255) - 23;
  if (size <= max) return size;
  const min = Math.floor(((usableBytes - 12) * 32) / 255) - 23;
  const filling = min + ((size - min) % (usableBytes - 4));
  return filling <= max ? filling : min;
}

/** Stores one of SQLite's varints in two words, and returns the offset after it. */
export function readVarint(bytes: Buffer, from: number, words: Int32Array, into: number): number {
  let low = 0;
  let high = 0;
  for (let at = from; ; at++) {
    const byte = bytes[at] as number;
    const bits = at === from + 8 ? 8 : 7;
    high = (high << bits) | (low >>> (32 - bits));
    low = (low << bits) | (bits === 8 ? byte : byte & 0x7f);
    if (bits === 7 && byte >= 0x80) continue;
    words[into] = low;
    words[into + 1] = high;
    return at + 1;
  }
}

/** Yields the offsets of the child and overflow chain pointers in a b-tree page other than page 1. */
export function* pagePointers(
  page: Buffer,
  usableBytes: number,
): Generator<{ at: number; isOverflow: boolean }> {
  const type = page.readUInt8(0);
  const isInterior = type === pageType.indexInterior || type === pageType.tableInterior;
  const words = new Int32Array(4);
  for (let cell = 0; cell < page.readUInt16BE(3); cell++) {
    let at = page.readUInt16BE((isInterior ? 12 : 8) + 2 * cell);
    if (isInterior) yield { at, isOverflow: false };
    if (type === pageType.tableInterior) continue;
    at = readVarint(page, isInterior ? at + 4 : at, words, 0);
    if (type === pageType.tableLeaf) at = readVarint(page, at, words, 2);
    const size = words[0] as number;
    const local = localBytes(size, usableBytes, type === pageType.tableLeaf);
    if (local < size) yield { at: at + local, isOverflow: true };
  }
  if (isInterior) yield { at: 8, isOverflow: false };
}
