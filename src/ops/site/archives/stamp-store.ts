/** Keeps the archive that is shared with one paired site open, because its stamps are used every minute. */
import type { ObjectStore } from '../../../platform/object-store.ts';

export class StampStore {
  readonly #open: (location: string) => Promise<ObjectStore>;
  #kept: { readonly location: string; readonly store: ObjectStore } | null = null;
  #isClosed = false;

  constructor(open: (location: string) => Promise<ObjectStore>) {
    this.#open = open;
  }

  /** Uses must not overlap. After a failure the store is opened again, as its keys may have been replaced. */
  async use<Result>(location: string, work: (store: ObjectStore) => Promise<Result>): Promise<Result> {
    if (this.#kept?.location !== location) await this.#release();
    const store = this.#kept?.store ?? (await this.#open(location));
    this.#kept = null;
    try {
      const result = await work(store);
      if (!this.#isClosed) this.#kept = { location, store };
      return result;
    } finally {
      if (this.#kept === null) await store.close();
    }
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#release();
  }

  async #release(): Promise<void> {
    const kept = this.#kept;
    this.#kept = null;
    await kept?.store.close();
  }
}
