/** `obstandby archive verify --from`: verifies an archive without a server, so it also works after all servers are lost. */
import { findTenant } from '../archive/archive-format.ts';
import { openObjectStore } from '../archive/store/open.ts';
import { parseStoreLocation } from '../archive/store/location.ts';
import { type ArchiveAudit, verifyArchive } from '../archive/verify.ts';
import { nodeClock } from '../platform/clock.ts';
import { nodeRandom } from '../platform/random.ts';

/** Reads the archive of the tenant that the location names, or of the only one. Throws OBS_ARCHIVE_*. */
export async function verifyLocation(
  location: string,
  onProgress: (line: string) => void,
): Promise<ArchiveAudit> {
  const variables = process.env;
  const name = parseStoreLocation(location, variables).tenant;
  const store = await openObjectStore(location, {
    clock: nodeClock,
    random: nodeRandom,
    variables,
    dataDirectory: null,
    access: 'read',
  });
  try {
    return await verifyArchive(store, await findTenant(store, name === null ? {} : { name }), onProgress);
  } finally {
    await store.close();
  }
}
