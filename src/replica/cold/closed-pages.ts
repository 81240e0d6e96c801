/**
 * Reads the database of a cold replica against its page checksums. Call only within
 * `TenantRegistry.whileCold`: closing a descriptor of an open database would drop the worker's locks.
 */
import { join } from 'node:path';
import { type CheckpointRecord, decodeCheckpointFile } from '../../codec/checkpoint-record.ts';
import { checksumsPath } from '../../tenant/database-path.ts';
import { ChecksumFile } from '../../tenant/pages/checksum-file.ts';
import { pageChecksum } from '../../tenant/pages/page-checksums.ts';
import type { ReplicaHost } from '../host.ts';
import { copyRedoBytes } from '../limits.ts';
import type { ReplicaFile } from '../storage/replica-file.ts';
import { tenantPaths } from '../storage/tenant-paths.ts';

type FileHost = Pick<ReplicaHost, 'disk' | 'dataDirectory'>;

/** Undefined if the record is missing, damaged, or another tenant's. */
export async function closedCheckpointOf(
  { disk, dataDirectory }: FileHost,
  { tenant }: ReplicaFile,
): Promise<CheckpointRecord | undefined> {
  const bytes = await disk.readFile(join(tenantPaths(dataDirectory, tenant.id).database, 'checkpoint'));
  const stored = bytes && decodeCheckpointFile(bytes);
  const isOwn = stored?.kind === 'checkpoint' && stored.record.incarnation === tenant.incarnation;
  return isOwn ? stored.record : undefined;
}

/**
 * Passes the pages to `take`, a run at a time. Returns false if a page fails its checksum or has none, or if
 * `signal` has ended the read.
 */
export async function readCheckedPages(
  { disk, dataDirectory }: FileHost,
  { tenant }: ReplicaFile,
  { position, databasePages, pageBytes }: CheckpointRecord,
  reader: { readonly signal: AbortSignal; readonly take: (pages: Uint8Array) => Promise<void> },
): Promise<boolean> {
  const { directory, databaseFile } = tenantPaths(dataDirectory, tenant.id);
  const { table } = new ChecksumFile(
    checksumsPath(directory),
    tenant.incarnation,
    position.lsn,
    position.lsn,
  );
  const size = databasePages * pageBytes;
  const buffer = new Uint8Array(Math.min(size, copyRedoBytes));
  const source = await disk.open(databaseFile, { create: false });
  try {
    for (let offset = 0; offset < size; offset += buffer.length) {
      const length = Math.min(buffer.length, size - offset);
      const pages = await source.read(offset, length, buffer);
      if (pages.length < length || reader.signal.aborted) return false;
      for (let at = 0; at < length; at += pageBytes)
        if (pageChecksum(pages.subarray(at, at + pageBytes)) !== table.get((offset + at) / pageBytes + 1))
          return false;
      await reader.take(pages);
    }
    return true;
  } finally {
    await source.close();
  }
}
