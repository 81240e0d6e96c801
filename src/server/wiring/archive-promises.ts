/** Connects the keeper of the archive promises to the archive. */
import { PromiseKeeper } from '../../ops/site/archives/promise-keeper.ts';
import type { TenantHost } from '../../replica/host.ts';
import { openHostStore, withHostStore } from '../../replica/sites/host-store.ts';
import type { ArchivePromiseTable } from '../../sys/archive-promise-table.ts';

export function leadPromises(
  host: TenantHost,
  table: ArchivePromiseTable,
  onSharedAgain: () => void,
): PromiseKeeper {
  return new PromiseKeeper({
    ...host,
    table,
    onSharedAgain,
    knownId: location => host.archiveIds.known(location),
    withStore: (location, access, use) => withHostStore(host, { location, access }, use),
    openStore: location => openHostStore(host, location, 'existing'),
  });
}
