/**
 * Selects the keys that a periodic task checks: those marked as changed, and a few of the others in rotation. Idle work
 * is therefore bounded, and an unannounced change is still found.
 */
export class ChangeCursor<Key> {
  readonly #keys: () => Iterator<Key>;
  readonly #sweepKeys: number;
  #marked = new Set<Key>();
  #sweep: Iterator<Key> | null = null;

  /** `sweepKeys`: unmarked keys that each `take` adds. */
  constructor(keys: () => Iterator<Key>, sweepKeys: number) {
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
    for (let count = 0; count < this.#sweepKeys; count += 1) {
      const next = this.#sweep.next();
      if (next.done === true) {
        this.#sweep = null;
        break;
      }
      taken.add(next.value);
    }
    return taken;
  }
}
