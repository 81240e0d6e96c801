/**
 * Items in the order of their tenants' ranks (`urgency.ts`), and within a rank in the order of arrival. An
 * item moves ahead when its rank rises, and never falls back: the caller that raised it may still be waiting.
 */
import { precedes, type Rank, ranks, type Urgency } from './urgency.ts';

export type Ranked = Pick<Urgency, 'rank' | 'watch'>;

export class RankedQueue<Item> {
  readonly #lines = new Map(ranks.map(rank => [rank, new Set<Item>()]));
  readonly #places = new Map<Item, { rank: Rank; readonly unwatch: (() => void) | undefined }>();
  readonly #onMoved: (() => void) | undefined;

  constructor(onMoved?: () => void) {
    this.#onMoved = onMoved;
  }

  get size(): number {
    return this.#places.size;
  }

  /** The rank of the item that is next. */
  get firstRank(): Rank | undefined {
    for (const [rank, line] of this.#lines) if (line.size > 0) return rank;
    return undefined;
  }

  /** An item without an urgency is the server's own work, on which any tenant may depend. */
  add(item: Item, urgency?: Ranked): void {
    this.delete(item);
    const moveAhead = (): void => {
      const rank = urgency?.rank ?? place.rank;
      if (!precedes(rank, place.rank)) return;
      this.#lines.get(place.rank)?.delete(item);
      this.#lines.get(rank)?.add(item);
      place.rank = rank;
      this.#onMoved?.();
    };
    const place = { rank: urgency?.rank ?? 'client', unwatch: urgency?.watch(moveAhead) };
    this.#places.set(item, place);
    this.#lines.get(place.rank)?.add(item);
  }

  delete(item: Item): void {
    const place = this.#places.get(item);
    if (place === undefined) return;
    place.unwatch?.();
    this.#places.delete(item);
    this.#lines.get(place.rank)?.delete(item);
  }

  /** Removes and returns the first `count` items, or all if there are fewer. */
  take(count = 1): Item[] {
    const taken: Item[] = [];
    for (const line of this.#lines.values())
      for (const item of line) {
        if (taken.length >= count) return taken;
        taken.push(item);
        this.delete(item);
      }
    return taken;
  }
}
