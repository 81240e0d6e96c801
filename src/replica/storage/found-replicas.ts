/** Finds the replicas in a server's data directory when it starts. */
import { join } from 'node:path';
import { pipelined } from '../../archive/store/pipeline.ts';
import { isObError } from '../../base/errors.ts';
import { sysTenantId, type TenantId, tenantId } from '../../base/scalars.ts';
import type { StoredTenant } from '../../sys/sys-store.ts';
import type { TenantHost } from '../host.ts';
import { startFileReadsMax } from '../limits.ts';
import { type ReplicaFile, readReplicaFile, writeReplicaFile } from './replica-file.ts';

interface Registry {
  /** True if a command is working on the replica, or has already opened it. */
  isTaken(id: TenantId): boolean;
  erase(id: TenantId): Promise<void>;
}

/**
 * Reads the replica files. Incomplete ones are completed from this server's own tables. A replica that a
 * crash left partly created or partly removed is erased.
 */
export async function findReplicas(host: TenantHost, registry: Registry): Promise<ReplicaFile[]> {
  const { cluster, disk, dataDirectory, logger, store } = host;
  const old = new Map((cluster === null ? await store.tenants() : []).map(row => [row.id, row]));
  const read = async (entry: string): Promise<ReplicaFile | null> => {
    if (!/^\d+$/.test(entry) || Number(entry) === sysTenantId) return null;
    const id = tenantId(Number(entry));
    if (registry.isTaken(id)) return null;
    const row = old.get(id);
    try {
      const file = await readReplicaFile(disk, dataDirectory, id, { isOneOfMany: true });
      const isLeft = file === null ? row !== undefined && row.status !== 'NORMAL' : file.state !== 'HERE';
      if (isLeft) await registry.erase(id);
      else if (file !== null) return file;
      else if (row !== undefined) return await complete(host, row);
      else logger.error({ directory: entry }, 'ignoring a tenant directory without replica.json');
    } catch (error) {
      if (!isObError(error) || error.kind !== 'corrupt') throw error;
      logger.error({ directory: entry, ...error.toJSON() }, 'replica failed to open');
    }
    return null;
  };
  const entries = await disk.list(join(dataDirectory, 'tenants'));
  const files: ReplicaFile[] = [];
  for await (const file of pipelined(entries, startFileReadsMax, read)) if (file !== null) files.push(file);
  return files;
}

async function complete(host: TenantHost, tenant: StoredTenant): Promise<ReplicaFile> {
  const { disk, dataDirectory, self, settings } = host;
  const file: ReplicaFile = {
    replicaId: 0,
    tenant,
    blockBytes: settings.blockBytes,
    priority: 0,
    birth: { members: [self], learners: [] },
    state: 'HERE',
    hasLog: true,
  };
  await writeReplicaFile(disk, dataDirectory, file);
  return file;
}
