/**
 * Selects the keys that a periodic task checks: those marked as changed, and a few of the others in rotation.
 * Idle work is therefore bounded, and an unannounced change is still found.
 */

const fastRounds = 10;
const slowShare = 0.2;

export class ChangeCursor<Key> {
  readonly #keys: () => Iterator<Key>;
  readonly #sweepKeys: number;
  readonly #slowsDown: boolean;
  /** The number of rounds since the rotation last began. */
  #rounds = 0;
  /** The keys that this rotation has passed, and those of the whole last one. */
  #passed = 0;
  #lastLength = Number.POSITIVE_INFINITY;
  #marked = new Set<Key>();
  #sweep: Iterator<Key> | null = null;

  /** Each `take` adds `sweepKeys` unmarked keys; with `slowsDown`, that is only the most. */
  constructor(keys: () => Iterator<Key>, sweepKeys: number, { slowsDown = false } = {}) {
    this.#slowsDown = slowsDown;
    this.#keys = keys;
    this.#sweepKeys = sweepKeys;
  }

  mark(key: Key): void {
    this.#marked.add(key);
  }

  /** The keys that were marked since the last `take`, which leaves the returned set unchanged. */
  get marked(): ReadonlySet<Key> {
    return this.#marked;
  }

  take(): ReadonlySet<Key> {
    const taken = new Set(this.#marked);
    this.#marked = new Set();
    this.#sweep ??= this.#keys();
    this.#rounds += 1;
    const due = this.#slowsDown ? this.#pacedKeys : this.#sweepKeys;
    for (let count = 0; count < due; count += 1) {
      const next = this.#sweep.next();
      if (next.done === true) {
        this.#sweep = null;
        this.#rounds = 0;
        this.#lastLength = this.#passed;
        this.#passed = 0;
        break;
      }
      this.#passed += 1;
      taken.add(next.value);
    }
    return taken;
  }

  /** A rotation is spread over `fastRounds`. One that is too long for that continues at the slowest pace. */
  get #pacedKeys(): number {
    const fewest = this.#sweepKeys * slowShare;
    if (this.#rounds > fastRounds) return fewest;
    return Math.max(fewest, Math.min(this.#sweepKeys, this.#lastLength / fastRounds));
  }
}
