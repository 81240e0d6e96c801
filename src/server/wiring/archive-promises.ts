/** Connects the keeper of the archive promises to the cluster's releases and to the archive. */
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import { allServersSupport } from '../../cluster/topology.ts';
import { PromiseKeeper } from '../../ops/site/promise-keeper.ts';
import type { TenantHost } from '../../replica/host.ts';
import { openHostStore, withHostStore } from '../../replica/sites/host-store.ts';
import type { ArchivePromiseTable } from '../../sys/archive-promise-table.ts';

export function leadPromises(
  { host, node }: { readonly host: TenantHost; readonly node: ClusterNode },
  table: ArchivePromiseTable,
  onSharedAgain: () => void,
): PromiseKeeper {
  return new PromiseKeeper({
    ...host,
    table,
    onSharedAgain,
    isEnabled: () => (node.topology === null ? null : allServersSupport(node.topology, 'archivePromise')),
    knownId: location => host.archiveIds.known(location),
    withStore: (location, access, use) => withHostStore(host, { location, access }, use),
    openStore: location => openHostStore(host, location, 'existing'),
  });
}
