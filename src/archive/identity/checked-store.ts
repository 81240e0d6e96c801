/**
 * Keeps an open store on the archive that it was opened for. A mount can vanish or be exchanged at any time,
 * and so can the contents of a bucket.
 */
import type { Clock } from '../../platform/clock.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import { checkKeptMs, idKeptForWritesMs } from '../limits.ts';
import { archiveIdKey, idNamePrefix, isCold, isWrongArchive, mustHaveId, otherArchive } from './id-object.ts';

async function compareId(store: ObjectStore, id: string): Promise<void> {
  try {
    mustHaveId(store.name, id, await store.get(archiveIdKey));
  } catch (error) {
    if (!isCold(error)) throw error;
    const named = await store.get(idNamePrefix + id).catch((cause: unknown) => {
      if (!isCold(cause)) throw cause;
      return 'cold';
    });
    if (named === undefined) throw otherArchive(store.name, `the location holds another archive than ${id}`);
  }
}

/** The id that the location must have. */
export class ExpectedId {
  /** While this is undefined, nothing is compared. */
  value: string | undefined;
  readonly #clock: Clock;
  readonly #known: () => Promise<string | null>;
  #askedAt: number;
  #check: { readonly id: string; readonly at: number; readonly passed: Promise<void> } | null = null;

  /** `known` asks the site again. */
  constructor(value: string | undefined, clock: Clock, known: () => Promise<string | null>) {
    this.value = value;
    this.#clock = clock;
    this.#known = known;
    this.#askedAt = clock.now();
  }

  /**
   * For a store whose requests are billed. The callers share one read of the id that began at most `ageMsMax`
   * ago. A read that failed is not kept.
   */
  check(store: ObjectStore, ageMsMax: number): Promise<void> {
    const [id, at] = [this.value, this.#clock.now()];
    if (id === undefined) return Promise.resolve();
    if (this.#check?.id === id && at - this.#check.at < ageMsMax) return this.#check.passed;
    const passed = compareId(store, id).catch((error: unknown) => {
      this.#check = null;
      throw error;
    });
    this.#check = { id, at, passed };
    return passed;
  }

  /** After a mismatch: an operator may have accepted what the location holds now. True if the id changed. */
  async refresh(): Promise<boolean> {
    const [before, now] = [this.value, this.#clock.now()];
    if (now - this.#askedAt < idKeptForWritesMs) return false;
    this.#askedAt = now;
    this.value = (await this.#known()) ?? this.value;
    return this.value !== before;
  }
}

/** With `comparesItself`, the store compares the id in each of its calls, as a directory does. */
export function checkedStore(store: ObjectStore, expected: ExpectedId, comparesItself: boolean): ObjectStore {
  const checked = async <Result>(ageMsMax: number, request: () => Promise<Result>): Promise<Result> => {
    try {
      if (!comparesItself) await expected.check(store, ageMsMax);
      return await request();
    } catch (error) {
      if (isWrongArchive(error) && (await expected.refresh())) return checked(ageMsMax, request);
      throw error;
    }
  };
  return {
    name: store.name,
    get traits() {
      return { ...store.traits, ...(expected.value !== undefined && { archiveId: expected.value }) };
    },
    get: key => checked(checkKeptMs, () => store.get(key)),
    getRange: (...range) => checked(checkKeptMs, () => store.getRange(...range)),
    list: (...query) => checked(checkKeptMs, () => store.list(...query)),
    put: (...object) => checked(idKeptForWritesMs, () => store.put(...object)),
    putIfAbsent: (...object) => checked(idKeptForWritesMs, () => store.putIfAbsent(...object)),
    delete: key => checked(idKeptForWritesMs, () => store.delete(key)),
    close: () => store.close(),
    ...(store.watch === undefined ? {} : { watch: store.watch.bind(store) }),
  };
}
