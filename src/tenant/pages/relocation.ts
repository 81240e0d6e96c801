/**
 * A state of a database with some of its pages moved to the end of the file, and their old places freed. Its
 * content is the same. Nothing is written: a page is computed when it is read, from the original and from
 * tables of a few bytes for each page.
 */
import {
  headerOffset,
  lockPage,
  pagePointers,
  pointerMapOf,
  pointerType,
  suspendedVacuum,
} from './btree-format.ts';
import type { ReadPage } from './freelist.ts';
import type { PageSource, TargetState } from './page-source.ts';
import { PageTable } from './page-table.ts';

export class Relocation implements PageSource {
  readonly #original: TargetState;
  readonly #pageBytes: number;
  readonly #usableBytes: number;
  readonly #hasPointerMap: boolean;
  readonly #originalPages: number;
  /** By page of the original's trees, its `pointerType` and its parent. */
  readonly #typeOf: Uint8Array;
  readonly #parentOf = new PageTable();
  /** By page of the original, 1 if it stays in its place and points to one that moves. */
  readonly #isRewritten: Uint8Array;
  readonly #placeOf = new PageTable();
  readonly #originOf = new PageTable();
  /** The pages that become free, other than the trunks that list them. */
  readonly #freed: number[] = [];
  readonly #trunks: number[] = [];
  /** The original's freelist, which follows the new trunks. */
  readonly #firstTrunk: number;
  #databasePages: number;

  /** No page is moved to one of the first `occupiedPages`. */
  constructor(original: TargetState, pageBytes: number, occupiedPages: number) {
    const header = Buffer.alloc(pageBytes);
    original.read(1, header);
    this.#original = original;
    this.#pageBytes = pageBytes;
    this.#usableBytes = pageBytes - header.readUInt8(headerOffset.reservedBytes);
    this.#hasPointerMap = header.readUInt32BE(headerOffset.largestRoot) !== 0;
    this.#firstTrunk = header.readUInt32BE(headerOffset.firstTrunk);
    this.#originalPages = header.readUInt32BE(headerOffset.pages);
    this.#typeOf = new Uint8Array(this.#originalPages + 1);
    this.#isRewritten = new Uint8Array(this.#originalPages + 1);
    this.#databasePages = this.#originalPages;
    while (this.#databasePages < occupiedPages)
      if (!this.#isReserved(++this.#databasePages)) this.#freed.push(this.#databasePages);
  }

  /** Moves those of `pages` that lie below a root. Call once. It yields after reading `slicePages`. */
  *move(pages: readonly number[], slicePages: number): Generator<undefined, void, undefined> {
    yield* this.#walk(slicePages);
    for (const pgno of pages) {
      const parent = this.#parentOf.get(pgno);
      if (parent === 0) continue;
      const place = this.#allocate();
      this.#placeOf.set(pgno, place);
      this.#originOf.set(place, pgno);
      this.#isRewritten[parent] = 1;
      this.#freed.push(pgno);
    }
    do this.#trunks.push(this.#allocate());
    while (this.#trunks.length * this.#leavesPerTrunk < this.#freed.length);
    for (let pgno = 1, kept = 0; pgno <= this.#originalPages; pgno++) {
      if (!this.mayDiffer(pgno) || this.#original.mayDiffer(pgno)) continue;
      this.#original.keep(pgno);
      if (++kept % slicePages === 0) yield;
    }
  }

  mayDiffer(pgno: number): boolean {
    if (pgno === 1 || this.#isPointerMap(pgno)) return true;
    if (pgno > this.#originalPages || this.#placeOf.get(pgno) !== 0) return false;
    return this.#isRewritten[pgno] === 1 || this.#original.mayDiffer(pgno);
  }

  readonly read: ReadPage = (pgno, into) => {
    const page = Buffer.from(into.buffer, into.byteOffset, this.#pageBytes);
    const origin = this.#originOf.get(pgno) || pgno;
    if (origin <= this.#originalPages) this.#original.read(origin, page);
    else page.fill(0);
    if (pgno === 1) this.#writeHeader(page);
    else if (this.#isPointerMap(pgno)) this.#writePointerMap(pgno, page);
    else if (origin > this.#originalPages) this.#writeTrunk(this.#trunks.indexOf(pgno), page);
    else if (this.#isRewritten[origin] === 1) {
      for (const { at } of this.#pointersOf(origin, page))
        page.writeUInt32BE(this.#newPlace(page.readUInt32BE(at)), at);
    }
  };

  *#walk(slicePages: number): Generator<undefined, void, undefined> {
    const page = Buffer.alloc(this.#pageBytes);
    const waiting = [...this.#original.roots];
    for (const root of waiting) this.#typeOf[root] = pointerType.root;
    for (let pgno = waiting.pop(), reads = 1; pgno !== undefined; pgno = waiting.pop(), reads++) {
      if (reads % slicePages === 0) yield;
      this.#original.read(pgno, page);
      for (const { at, isOverflow } of this.#pointersOf(pgno, page)) {
        const child = page.readUInt32BE(at);
        // The first test ends an overflow chain, and the second a cycle in a corrupt database.
        if (child === 0 || this.#typeOf[child] !== 0) continue;
        const overflowType = this.#isOverflow(pgno) ? pointerType.nextOverflow : pointerType.firstOverflow;
        this.#typeOf[child] = isOverflow ? overflowType : pointerType.tree;
        this.#parentOf.set(child, pgno);
        waiting.push(child);
      }
    }
  }

  #pointersOf(pgno: number, page: Buffer): Iterable<{ at: number; isOverflow: boolean }> {
    return this.#isOverflow(pgno) ? [{ at: 0, isOverflow: true }] : pagePointers(page, this.#usableBytes);
  }

  #isOverflow(pgno: number): boolean {
    const type = this.#typeOf[pgno];
    return type === pointerType.firstOverflow || type === pointerType.nextOverflow;
  }

  #newPlace(pgno: number): number {
    return this.#placeOf.get(pgno) || pgno;
  }

  #allocate(): number {
    do this.#databasePages++;
    while (this.#isReserved(this.#databasePages));
    return this.#databasePages;
  }

  #isReserved(pgno: number): boolean {
    return pgno === lockPage(this.#pageBytes) || this.#isPointerMap(pgno);
  }

  #isPointerMap(pgno: number): boolean {
    return this.#hasPointerMap && pgno > 1 && pointerMapOf(pgno, this.#pageBytes, this.#usableBytes) === pgno;
  }

  /** SQLite leaves the last six entries of a trunk unused. */
  get #leavesPerTrunk(): number {
    return Math.floor(this.#usableBytes / 4) - 8;
  }

  #writeHeader(page: Buffer): void {
    const freePages = page.readUInt32BE(headerOffset.freePages) + this.#freed.length + this.#trunks.length;
    page.writeUInt32BE(this.#databasePages, headerOffset.pages);
    page.writeUInt32BE(this.#trunks[0] ?? 0, headerOffset.firstTrunk);
    page.writeUInt32BE(freePages, headerOffset.freePages);
    if (this.#hasPointerMap && page.readUInt32BE(headerOffset.incrementalVacuum) === 0)
      page.writeUInt32BE(suspendedVacuum, headerOffset.incrementalVacuum);
  }

  #writeTrunk(index: number, page: Buffer): void {
    if (index < 0) return;
    const leaves = this.#freed.slice(index * this.#leavesPerTrunk, (index + 1) * this.#leavesPerTrunk);
    const words = [this.#trunks[index + 1] ?? this.#firstTrunk, leaves.length, ...leaves];
    for (const [at, word] of words.entries()) page.writeUInt32BE(word, 4 * at);
  }

  /** With auto-vacuum, this page has the type and the parent of each of the pages after it. */
  #writePointerMap(mapPage: number, page: Buffer): void {
    for (let pgno = mapPage + 1; pgno <= this.#databasePages; pgno++) {
      if (pointerMapOf(pgno, this.#pageBytes, this.#usableBytes) !== mapPage) return;
      const at = 5 * (pgno - mapPage - 1);
      const origin = this.#originOf.get(pgno) || pgno;
      if (origin > this.#originalPages || this.#placeOf.get(pgno) !== 0) {
        page.writeUInt8(pointerType.free, at);
        page.writeUInt32BE(0, at + 1);
      } else if (this.#parentOf.get(origin) !== 0) {
        page.writeUInt8(this.#typeOf[origin] as number, at);
        page.writeUInt32BE(this.#newPlace(this.#parentOf.get(origin)), at + 1);
      }
    }
  }
}
