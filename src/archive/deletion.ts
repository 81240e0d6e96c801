/** Deletes the objects that a chain has retired, in an order that also works in a full store. */
import { isObError } from '../base/errors.ts';
import type { ChainHead } from './chain/chain-core.ts';
import { ManifestChain } from './chain/manifest-chain.ts';
import type { TenantObjects } from './inspection.ts';
import { isManifestKey, TenantLayout } from './layout.ts';
import { SegmentShelf } from './segment-shelf.ts';

/** For a caller that can make room by deleting. */
export const orFull = <Result>(work: Promise<Result>): Promise<Result | 'full'> =>
  work.catch((error: unknown) => {
    if (isObError(error) && (error.code === 'OBS_ARCHIVE_FULL' || error.details['isFull'] === true))
      return 'full';
    throw error;
  });

/** Manifests go last, because pruning one may store a flag, and removing its log rewrites it. */
export async function deleteRetired(
  { store, tenant }: TenantObjects,
  head: ChainHead,
  keys: readonly string[],
): Promise<void> {
  const layout = new TenantLayout(tenant.incarnation);
  for (const key of keys) if (!isManifestKey(key)) await store.delete(key);
  const shelf = new SegmentShelf(store, layout, tenant);
  const unpruned = await new ManifestChain(store, layout, tenant).prune(head, keys.filter(isManifestKey));
  for (const key of unpruned) await shelf.removeInline(key);
}
