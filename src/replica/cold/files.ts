/**
 * Tells whether a cold replica's files have been removed, replaced or written since it closed, without
 * reading them. A disk that changes bytes by itself is found by the scrub, or by the next wake.
 */
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import type { TenantId } from '../../base/scalars.ts';
import { codeOf } from '../../platform/disk.ts';
import type { ReplicaHost } from '../host.ts';
import { tenantPaths } from '../storage/tenant-paths.ts';

/**
 * A checksum of the names, sizes and modification times of the database and log files. Undefined if they are
 * missing or unreadable, which opening the replica then reports.
 */
export async function fingerprintOf(
  { disk, dataDirectory }: Pick<ReplicaHost, 'disk' | 'dataDirectory'>,
  id: TenantId,
): Promise<number | undefined> {
  const { database, databaseFile, log } = tenantPaths(dataDirectory, id);
  const describe = async (directory: string): Promise<unknown[]> => {
    // SQLite's side files hold nothing of a closed replica, and any reader may create them.
    const names = (await disk.list(directory)).filter(name => !/-(wal|shm)$/.test(name));
    return Promise.all(names.map(async name => [name, await disk.stat?.(join(directory, name))]));
  };
  try {
    const found = await Promise.all([describe(log), describe(database), disk.stat?.(databaseFile)]);
    return found[0].length === 0 ? undefined : crc32(JSON.stringify(found));
  } catch (error) {
    if (codeOf(error) === undefined) throw error;
    return undefined;
  }
}
