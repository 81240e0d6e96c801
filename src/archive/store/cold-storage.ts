/**
 * A bucket's lifecycle rule may move any old object to a cold storage class. The object is still there and is
 * not damaged, but reading it fails with OBS_ARCHIVE_COLD_STORAGE.
 */
import { isObError, type ObError } from '../../base/errors.ts';
import type { ObjectStore } from '../../platform/object-store.ts';

export const isCold = (value: unknown): value is ObError & { readonly code: 'OBS_ARCHIVE_COLD_STORAGE' } =>
  isObError(value, 'OBS_ARCHIVE_COLD_STORAGE');

/** Returns the error instead of throwing it. */
export const orCold = <Result>(work: Promise<Result>): Promise<Result | ObError> =>
  work.catch((error: unknown) => (isCold(error) ? error : Promise.reject(error)));

/** Returns `fallback` if the work needs an object in cold storage. */
export const unlessCold = <Result, Fallback>(
  work: Promise<Result>,
  fallback: Fallback,
): Promise<Result | Fallback> =>
  work.catch((error: unknown) => (isCold(error) ? fallback : Promise.reject(error)));

/** Takes one small read, which unlike a listing is never stale. */
export const objectExists = async (store: ObjectStore, key: string): Promise<boolean> =>
  (await unlessCold(store.getRange(key, 0, 1), null)) !== undefined;
