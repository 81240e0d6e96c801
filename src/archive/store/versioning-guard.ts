/**
 * Tests conditional writes again when an open bucket turns out to be versioned. Ceph 16 ignores them from
 * that moment on, and an archiver that kept writing could overwrite another site's claim.
 *
 * Only a response shows the change, so the write that reveals it has already happened.
 */
import { isObError, isSurvivable, ObError } from '../../base/errors.ts';
import type { Clock } from '../../platform/clock.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import { probeKeptMs } from '../limits.ts';

export const isVersioned = (store: ObjectStore): boolean => store.traits?.keepsVersions === true;

interface GuardOptions {
  readonly clock: Clock;
  /** Throws OBS_ARCHIVE_BUCKET_VERSIONED, or the error of a request. */
  readonly prove: () => Promise<void>;
  /** The bucket has passed the test since it became versioned. */
  readonly isProven: boolean;
}

/** Refuses writes while a versioned bucket has not passed the test. Reads and deletions always pass. */
export function guardVersioning(store: ObjectStore, { clock, prove, isProven }: GuardOptions): ObjectStore {
  let verdict = isProven ? Promise.resolve() : null;
  let expiresAt = Number.POSITIVE_INFINITY;
  const check = async (): Promise<void> => {
    if (!isVersioned(store)) return;
    if (clock.now() >= expiresAt) [verdict, expiresAt] = [null, Number.POSITIVE_INFINITY];
    verdict ??= prove().catch((error: unknown) => {
      // All tenants retry their writes, and must not each repeat a test that the bucket has failed.
      expiresAt = clock.now() + (isObError(error, 'OBS_ARCHIVE_BUCKET_VERSIONED') ? probeKeptMs : 0);
      throw error;
    });
    await verdict;
  };
  return {
    name: store.name,
    get traits() {
      return store.traits ?? {};
    },
    get: key => store.get(key),
    getRange: (...range) => store.getRange(...range),
    async put(...object) {
      await check();
      await store.put(...object);
    },
    async putIfAbsent(key, bytes) {
      await check();
      const outcome = await store.putIfAbsent(key, bytes);
      await check().catch((error: unknown) => {
        if (!isSurvivable(error)) throw error;
        // The object is stored, but may have replaced another.
        throw new ObError(
          'OBS_ARCHIVE_OUTCOME_UNKNOWN',
          { dest: store.name, key, why: error.message },
          error,
        );
      });
      return outcome;
    },
    list: (...query) => store.list(...query),
    delete: key => store.delete(key),
    close: () => store.close(),
  };
}
