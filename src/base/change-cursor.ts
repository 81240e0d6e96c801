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
  #marked = new Set<Key>();
  #sweep: Iterator<Key> | null = null;

  /** Each `take` adds `sweepKeys` unmarked keys; with `slowsDown`, fewer after a rotation's `fastRounds`. */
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
    const share = this.#slowsDown && this.#rounds > fastRounds ? slowShare : 1;
    for (let count = 0; count < this.#sweepKeys * share; count += 1) {
      const next = this.#sweep.next();
      if (next.done === true) {
        this.#sweep = null;
        this.#rounds = 0;
        break;
      }
      taken.add(next.value);
    }
    return taken;
  }
}
