/** A set that yields its lowest-ranked item. It is a binary heap, so changes take logarithmic time. Pure. */
import { must } from '../../base/assert.ts';

interface Ranked<Item> {
  readonly item: Item;
  readonly rank: number;
  /** Of two equal ranks, the one that was added first wins. */
  readonly turn: number;
}

const precedes = <Item>(one: Ranked<Item> | undefined, other: Ranked<Item> | undefined): boolean =>
  one !== undefined &&
  other !== undefined &&
  (one.rank === other.rank ? one.turn < other.turn : one.rank < other.rank);

export class RankedSet<Item> {
  readonly #heap: Ranked<Item>[] = [];
  readonly #positions = new Map<Item, number>();
  #turns = 0;

  /** Infinite if the set is empty. */
  get lowestRank(): number {
    return this.#heap[0]?.rank ?? Number.POSITIVE_INFINITY;
  }

  /** Adds the item, or changes its rank. */
  set(item: Item, rank: number): void {
    this.delete(item);
    this.#settle({ item, rank, turn: this.#turns++ }, this.#heap.length);
  }

  delete(item: Item): void {
    const position = this.#positions.get(item);
    if (position === undefined) return;
    this.#positions.delete(item);
    const last = must(this.#heap.pop(), 'an entry for each position');
    if (position < this.#heap.length) this.#settle(last, position);
  }

  /** Removes and returns the item with the lowest rank. The set must not be empty. */
  take(): Item {
    const { item } = must(this.#heap[0], 'an item to take');
    this.delete(item);
    return item;
  }

  /** Moves a free position up or down until the entry fits there. */
  #settle(entry: Ranked<Item>, start: number): void {
    const heap = this.#heap;
    let free = start;
    const fillFrom = (position: number): void => {
      this.#place(must(heap[position], 'an entry to move'), free);
      free = position;
    };
    while (free > 0 && precedes(entry, heap[(free - 1) >> 1])) fillFrom((free - 1) >> 1);
    for (;;) {
      const left = 2 * free + 1;
      const child = precedes(heap[left + 1], heap[left]) ? left + 1 : left;
      if (!precedes(heap[child], entry)) break;
      fillFrom(child);
    }
    this.#place(entry, free);
  }

  #place(entry: Ranked<Item>, position: number): void {
    this.#heap[position] = entry;
    this.#positions.set(entry.item, position);
  }
}
