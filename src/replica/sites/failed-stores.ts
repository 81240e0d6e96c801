/**
 * A store whose conditional writes are racy passes their test now and then, so one failure is kept in the sys
 * tenant until an operator clears it (H10). The store is refused meanwhile.
 *
 * Must never refuse a store because the sys tenant does not respond.
 */
import type { TestHistory } from '../../archive/store/open.ts';
import { ObError } from '../../base/errors.ts';
import { placeOf } from '../../base/location.ts';
import { momentText } from '../../base/moment.ts';
import { shellWord } from '../../base/shell-word.ts';
import { FailureLog } from '../../platform/failure-log.ts';
import type { ServicePorts } from '../../platform/service-ports.ts';
import type { StoreFailure } from '../../sys/failed-store-table.ts';
import type { SysStore } from '../../sys/sys-store.ts';

export interface FailedStoresOptions extends Pick<ServicePorts, 'clock' | 'logger'> {
  readonly store: Pick<SysStore, 'storeFailure' | 'addStoreFailure' | 'clearStoreFailure'>;
}

export const keptFailure = ({ dest, why, time, isVersioned }: StoreFailure): ObError =>
  new ObError(isVersioned ? 'OBS_ARCHIVE_BUCKET_VERSIONED' : 'OBS_ARCHIVE_NO_CONDITIONAL_WRITES', {
    dest,
    why: `${why} in a test at ${momentText(time)}`,
    nextStep:
      `It cannot fence an old primary. Move the archive to ${isVersioned ? 'a bucket that never had versioning' : 'another store'} ` +
      `(obstandby archive dest). If the store has been repaired: obstandby archive accept ${shellWord(dest)} --yes`,
  });

export class FailedStores {
  readonly #options: FailedStoresOptions;
  readonly #log: FailureLog;
  /** By place: the failures that this server has seen or was last told of. */
  readonly #known = new Map<string, StoreFailure>();
  /** The places whose failure the sys tenant does not have yet. */
  readonly #unsaved = new Set<string>();

  constructor(options: FailedStoresOptions) {
    this.#options = options;
    this.#log = new FailureLog(options, 'archive');
  }

  historyOf(location: string): TestHistory {
    const place = placeOf(location);
    return {
      mustBeClean: () => this.#mustBeClean(place),
      addFailure: failure => {
        this.#known.set(place, { ...failure, place, time: this.#options.clock.wall() });
        this.#unsaved.add(place);
        return this.#save(place);
      },
    };
  }

  /** For a location that has just passed all rounds of the test. Returns whether it had failed before. */
  async clear(location: string): Promise<boolean> {
    const place = placeOf(location);
    const wasStored = await this.#options.store.clearStoreFailure(place);
    this.#known.delete(place);
    return this.#unsaved.delete(place) || wasStored;
  }

  async #mustBeClean(place: string): Promise<void> {
    const { store } = this.#options;
    await this.#save(place);
    const stored = await this.#log.attempt('look up earlier tests of a store', store.storeFailure(place));
    if (stored) this.#known.set(place, stored);
    else if (stored === null && !this.#unsaved.has(place)) this.#known.delete(place);
    const failure = this.#known.get(place);
    if (failure !== undefined) throw keptFailure(failure);
  }

  /** If this fails, the next open of the store repeats it. */
  async #save(place: string): Promise<void> {
    const failure = this.#known.get(place);
    if (failure === undefined || !this.#unsaved.has(place)) return;
    const saved = this.#options.store.addStoreFailure(failure).then(() => this.#unsaved.delete(place));
    await this.#log.attempt('record a failed test of a store', saved);
  }
}
