/**
 * Checks at startup, before anything is opened, that the data directory, the configuration and the cluster
 * secret match. A standalone server (no cluster.secretFile) has no cluster identity.
 */
import { addressText } from '../../base/address.ts';
import { ObError } from '../../base/errors.ts';
import { readClusterSecret } from '../../cluster/cluster-secret.ts';
import type { ServerConfig } from '../config/schema.ts';
import type { DataDirectory } from './data-directory.ts';

export interface ClusterIdentity {
  readonly secret: string;
  /** The address at which the other servers reach this one. It also names the server. */
  readonly address: string;
}

/**
 * Returns null for a standalone server. Throws OBS_CLUSTER_SECRET_FILE, OBS_CLUSTER_DIRECTORY_*,
 * OBS_CLUSTER_ZONE_MISMATCH.
 */
export function clusterIdentity(
  { cluster: settings, zone }: Pick<ServerConfig, 'cluster' | 'zone'>,
  { path, nodeId, cluster }: Pick<DataDirectory, 'path' | 'nodeId' | 'cluster'>,
): ClusterIdentity | null {
  if (settings.secretFile === null) {
    if (cluster === null) return null;
    throw new ObError('OBS_CLUSTER_DIRECTORY_OTHER_MODE', { path, cluster: cluster.clusterId });
  }
  const secret = readClusterSecret(settings.secretFile);
  const address = settings.advertise ?? addressText(settings);
  const self = cluster?.servers.find(server => server.nodeId === nodeId);
  if (self === undefined) return { secret, address };
  if (self.address !== address) {
    const why = `it was created for ${self.address}, but this server is configured as ${address}`;
    throw new ObError('OBS_CLUSTER_DIRECTORY_OTHER_NODE', { path, why });
  }
  if (self.zone !== zone)
    throw new ObError('OBS_CLUSTER_ZONE_MISMATCH', { address, configured: zone, zone: self.zone });
  return { secret, address };
}
