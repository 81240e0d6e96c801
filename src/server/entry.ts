/** The server functions that the command line may call. Heavy modules are loaded on first use. */
import { flushCompileCache } from 'node:module';
import type { ArchiveAudit } from '../archive/verify.ts';
import { drawClusterSecret } from '../cluster/cluster-secret.ts';
import { nodeClock } from '../platform/clock.ts';
import { nodeRandom } from '../platform/random.ts';
import type { RunningServer, StartOptions } from './compose.ts';
import type { DumpRecord } from './dump.ts';

export { publicLocation } from '../archive/store/location.ts';
export { clusterProblems, nextSteps, rebuildStep } from '../ops/cluster-steps.ts';
export { restoreSourceItem } from '../standby/restore-source.ts';
export { readConfig, sampleConfig } from './config/server-config.ts';

/** A secret for `cluster.secretFile`. */
export const clusterSecret = (): string => drawClusterSecret(nodeRandom);

// Imported lazily: `obstandby status` must not wait for SQLite and the S3 client.

/**
 * Starts a server in this process. Returns null if it is stopped before it is ready. Throws OBS_SERVER_*,
 * OBS_LOG_* or OBS_TENANT_*.
 */
export async function startServer(options: StartOptions): Promise<RunningServer | null> {
  const { lockEarly } = await import('./directory/directory-lock.ts');
  const lock = lockEarly(options.config.dataDirectory, nodeClock);
  try {
    const server = await import('./compose.ts');
    // Node would write the cache only on a clean exit. The write blocks, so it precedes every lease.
    flushCompileCache();
    return await server.startServer({ ...options, lock });
  } catch (error) {
    lock?.close();
    throw error;
  }
}

/** Makes a new data directory a cluster of one server. Throws OBS_SERVER_DIRECTORY_*, OBS_CLUSTER_*. */
export async function createCluster(config: StartOptions['config']): Promise<void> {
  return (await import('./directory/one-server-cluster.ts')).createCluster(config);
}

/** The records of a file that obstandby wrote. Throws OBS_DUMP_UNREADABLE, OBS_DUMP_UNKNOWN_FORMAT. */
export async function* dumpFile(
  path: string,
  options: { readonly bodies: boolean; readonly keyFile?: string | undefined },
): AsyncGenerator<DumpRecord> {
  yield* (await import('./dump.ts')).dumpFile(path, options);
}

/** Verifies an archive without a server. Throws OBS_ARCHIVE_*; damage is reported in the result. */
export async function verifyLocation(
  location: string,
  onProgress: (line: string) => void,
): Promise<ArchiveAudit> {
  await using archive = await (await import('./archive-location.ts')).ArchiveLocation.open(location);
  return await archive.verify(archive.tenant === null ? {} : { name: archive.tenant }, onProgress);
}
