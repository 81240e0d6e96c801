/**
 * Copies the objects of an archive location to an empty one, as they are stored. This makes a past state of a
 * versioned bucket, which can only be read, into an archive that a site can take over. A repeated copy
 * continues an interrupted one.
 *
 * Must never overwrite or delete an object, or add to another archive.
 */
import { ObError } from '../base/errors.ts';
import type { ObjectStore } from '../platform/object-store.ts';
import { archiveIdKey } from './identity/id-object.ts';
import { createArchiveId, readableId } from './identity/set-up.ts';
import { leasesPrefix } from './layout.ts';
import { copiedObjectsAtOnce } from './limits.ts';
import { listPages } from './store/listing.ts';
import { archivePlace } from './store/location.ts';
import { isKey, sameBytes } from './store/object-key.ts';
import { pipelined } from './store/pipeline.ts';

export interface CopiedObjects {
  readonly objects: number;
  readonly bytes: number;
}

/**
 * Neither store may decrypt. Throws OBS_ARCHIVE_COPY_REFUSED, OBS_ARCHIVE_NO_TENANT and the stores' errors.
 */
export async function copyObjects(
  from: ObjectStore,
  to: ObjectStore,
  onProgress: (copied: CopiedObjects) => void,
): Promise<CopiedObjects> {
  const refusal = (why: string): ObError => new ObError('OBS_ARCHIVE_COPY_REFUSED', { dest: to.name, why });
  const endpointOf = ({ name }: ObjectStore): string | undefined => /endpoint=([^&]*)/.exec(name)?.[1];
  if (
    endpointOf(from) === endpointOf(to) &&
    `${archivePlace(to.name)}/`.startsWith(`${archivePlace(from.name)}/`)
  )
    throw refusal('it is the source, or inside it');
  const compare = async (key: string): Promise<void> => {
    const [original, found] = await Promise.all([from.get(key), to.get(key)]);
    if (found !== undefined && (original === undefined || !sameBytes(original, found)))
      throw refusal(`its object ${key} is not that of the source`);
  };
  const comparisons = pipelined(keysOf(to), copiedObjectsAtOnce, compare);
  while ((await comparisons.next()).done !== true);

  const copy = async (key: string): Promise<number> => {
    const bytes = await from.get(key);
    if (bytes === undefined) throw refusal(`${key} was deleted from the source during the copy`);
    if ((await to.putIfAbsent(key, bytes)) === 'exists') throw refusal(`${key} changed during the copy`);
    return bytes.length;
  };
  let copied = { objects: 0, bytes: 0 };
  for await (const bytes of pipelined(keysOf(from), copiedObjectsAtOnce, copy)) {
    copied = { objects: copied.objects + 1, bytes: copied.bytes + bytes };
    onProgress(copied);
  }
  if (copied.objects === 0)
    throw new ObError('OBS_ARCHIVE_NO_TENANT', { dest: from.name, wanted: 'any tenant' });
  // The id comes last, so that no site takes a partial copy for its archive. A location that a site has set
  // up keeps the id which that site knows.
  const id = await readableId(from);
  if (id !== undefined) await createArchiveId(to, id);
  return copied;
}

/** A copy of the leases would go on granting one that was revoked in the original. */
const uncopiedPrefixes = [archiveIdKey, 'probe/', leasesPrefix];

/** Also leaves out the keys that no archive has, such as the placeholders of folders. */
async function* keysOf(store: ObjectStore): AsyncGenerator<string> {
  for await (const page of listPages(store, ''))
    yield* page.filter(key => isKey(key) && !uncopiedPrefixes.some(prefix => key.startsWith(prefix)));
}
