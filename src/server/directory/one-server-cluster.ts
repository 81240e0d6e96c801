/**
 * Makes a data directory the only member of a new cluster. The directory records that, and the configuration
 * does not: a first server that loses its disk must wait for the others, and not form a second cluster.
 */
import { must } from '../../base/assert.ts';
import { nodeDisk } from '../../platform/disk.ts';
import { nodeRandom } from '../../platform/random.ts';
import type { ServerConfig } from '../config/schema.ts';
import { clusterIdentity } from './cluster-identity.ts';
import { type DataDirectory, openDataDirectory } from './data-directory.ts';

export function becomeCluster(
  directory: DataDirectory,
  address: string,
  { zone, region }: ServerConfig,
): Promise<void> {
  const { nodeId, siteId: clusterId, secretKey } = directory;
  const servers = [{ nodeId, address, zone, region }];
  return directory.join(
    { clusterId, nodeId, servers, sysNodes: [nodeId], firstSysNodes: [nodeId] },
    secretKey,
  );
}

/** For a server that has not started. Throws OBS_SERVER_DIRECTORY_*, OBS_CLUSTER_*. */
export async function createCluster(config: ServerConfig): Promise<void> {
  const directory = await openDataDirectory(config.dataDirectory, nodeDisk, nodeRandom, Date.now());
  try {
    const { address } = must(clusterIdentity(config, directory), 'a cluster secret');
    if (directory.cluster === null) await becomeCluster(directory, address, config);
  } finally {
    directory.release();
  }
}
