/**
 * The `cluster.json` file in a data directory: the server's cluster, its identity, and the addresses at which
 * it finds the other servers at startup. The file is always replaced as a whole. The server list follows the
 * root service and may be stale; only `cluster recover` changes the server's own identity.
 */
import { z } from 'zod';
import { ObError } from '../base/errors.ts';
import type { NodeId } from '../base/scalars.ts';
import { parseJson } from '../codec/json-bytes.ts';
import type { Disk } from '../platform/disk.ts';
import { addressShape, nodeShape } from '../rpc/node-body.ts';
import { type ArbitrationSettings, arbitrationSettingsSchema } from './arbitration.ts';

const formatVersion = 1;

export const clusterServerSchema = z.object({
  nodeId: nodeShape,
  /** The host:port at which the other servers reach it. */
  address: addressShape,
  zone: z.string().min(1).max(64),
  region: z.string().min(1).max(64),
});

/** A server as every other one knows it. */
export type ClusterServer = Readonly<z.output<typeof clusterServerSchema>>;

const schema = z.object({
  format: z.literal('obstandby-cluster'),
  version: z.literal(formatVersion),
  clusterId: z.uuid(),
  nodeId: nodeShape,
  servers: z.array(clusterServerSchema).min(1),
  sysNodes: z.array(nodeShape).min(1),
  firstSysNodes: z.array(nodeShape),
  arbitration: arbitrationSettingsSchema.nullable().default(null),
  formerNodes: z.array(nodeShape).optional(),
  replacedBy: z.string().optional(),
});

const versionSchema = z.object({ format: z.literal('obstandby-cluster'), version: z.int() });

export interface ClusterFile {
  readonly clusterId: string;
  readonly nodeId: NodeId;
  readonly servers: readonly ClusterServer[];
  /** The last known locations of the sys tenant's replicas. */
  readonly sysNodes: readonly NodeId[];
  /** Their locations at bootstrap. Empty on a server added later, which creates no sys replica on its own. */
  readonly firstSysNodes: readonly NodeId[];
  /** The last known arbitration settings, if any were received. */
  readonly arbitration?: ArbitrationSettings | null;
  /** The ids that this server had before each `cluster recover`. */
  readonly formerNodes?: readonly NodeId[];
  /** The address of the server that recovered the cluster without this one. */
  readonly replacedBy?: string;
}

/** Null when there is none. Throws OBS_CLUSTER_FILE_DAMAGED, OBS_SERVER_FORMAT_NEWER. */
export async function readClusterFile(disk: Disk, path: string): Promise<ClusterFile | null> {
  const bytes = await disk.readFile(path);
  if (bytes === undefined) return null;
  const value = parseJson(bytes);
  const version = versionSchema.safeParse(value);
  if (version.success && version.data.version > formatVersion)
    throw new ObError('OBS_SERVER_FORMAT_NEWER', { path, found: version.data.version, known: formatVersion });
  const parsed = schema.safeParse(value);
  if (!parsed.success)
    throw new ObError('OBS_CLUSTER_FILE_DAMAGED', {
      path,
      why: 'its contents do not have the expected format',
    });
  const {
    clusterId,
    nodeId: self,
    servers,
    sysNodes,
    firstSysNodes,
    arbitration,
    formerNodes,
    replacedBy,
  } = parsed.data;
  if (!servers.some(server => server.nodeId === self))
    throw new ObError('OBS_CLUSTER_FILE_DAMAGED', {
      path,
      why: 'this server is missing from its server list',
    });
  return {
    clusterId,
    nodeId: self,
    servers,
    sysNodes,
    firstSysNodes,
    ...(arbitration === null ? {} : { arbitration }),
    ...(formerNodes && { formerNodes }),
    ...(replacedBy && { replacedBy }),
  };
}

export async function writeClusterFile(disk: Disk, path: string, file: ClusterFile): Promise<void> {
  const text = JSON.stringify({ format: 'obstandby-cluster', version: formatVersion, ...file });
  await disk.replaceFile(path, Buffer.from(`${text}\n`));
}
