/**
 * Exports a cold primary from its closed database file, without waking it. A database that has closed holds
 * every commit, and no log is added while the cold record stands (Z1).
 *
 * Must never export a doubtful file. The caller then wakes the tenant, which checks and repairs it.
 */
import { open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { isSurvivable } from '../../base/errors.ts';
import type { TenantId } from '../../base/scalars.ts';
import { type CheckpointRecord, decodeCheckpointFile } from '../../codec/checkpoint-record.ts';
import { within } from '../../platform/clock.ts';
import { codeOf } from '../../platform/disk.ts';
import { checksumsPath } from '../../tenant/database-path.ts';
import { ChecksumFile } from '../../tenant/pages/checksum-file.ts';
import { pageChecksum } from '../../tenant/pages/page-checksums.ts';
import { fingerprintOf } from '../cold/files.ts';
import type { TenantHost } from '../host.ts';
import type { TenantRegistry } from '../lifecycle/tenant-registry.ts';
import { copyRedoBytes, exportCatchUpMs } from '../limits.ts';
import { tenantPaths } from '../storage/tenant-paths.ts';
import type { ExportedFile } from './export.ts';
import type { Staging } from './staging.ts';

export interface ColdExportOptions {
  readonly host: TenantHost;
  readonly registry: TenantRegistry;
  readonly staging: Staging;
  /** `ColdView.refresh` */
  readonly refresh: () => Promise<void>;
}

/** Resolves with undefined if the tenant must wake for its export. */
export async function openColdExport(
  options: ColdExportOptions,
  name: string,
): Promise<ExportedFile | undefined> {
  const { host, registry, staging, refresh } = options;
  const replica = registry.replica(name);
  if (replica?.kind !== 'cold') return undefined;
  const { id, file } = replica;
  try {
    // After this, the record is known to have stood when the export was requested.
    const isCurrent = await within(
      host.clock,
      exportCatchUpMs,
      refresh().then(() => true),
    );
    const fingerprint = replica.cold?.fingerprint;
    if (isCurrent !== true || fingerprint === undefined || !hasEveryCommit(host, id)) return undefined;
    return await registry.whileCold(id, async signal => {
      const bytes = await host.disk.readFile(
        join(tenantPaths(host.dataDirectory, id).database, 'checkpoint'),
      );
      const stored = bytes && decodeCheckpointFile(bytes);
      if (stored?.kind !== 'checkpoint' || stored.record.incarnation !== file.tenant.incarnation)
        return undefined;
      const { record } = stored;
      return staging.withExportPath(record.databasePages * record.pageBytes, async path => {
        try {
          const isIntact =
            (await copyChecked(host, id, record, { path, signal })) &&
            (await fingerprintOf(host, id)) === fingerprint;
          return isIntact ? { file: await open(path), warning: null } : undefined;
        } finally {
          await rm(path, { force: true });
        }
      });
    });
  } catch (error) {
    if (!isSurvivable(error) && codeOf(error) === undefined) throw error;
    host.logger.info({ tenant: name, err: error }, 'a cold tenant wakes for its export');
    return undefined;
  }
}

/** A standby, or a primary that may have been replaced, must ask the other site. */
function hasEveryCommit(host: TenantHost, id: TenantId): boolean {
  const standing = host.cold().standing(id);
  if (standing === null || standing.isUnconfirmed || !host.siteLease.isHeld) return false;
  const { role, asks, isPending, isDue, isDoubted, isUnlisted } = standing.entry;
  return role === 'PRIMARY' && asks === null && ![isPending, isDue, isDoubted, isUnlisted].includes(true);
}

/** Returns false if a page fails its checksum or has none, or if the replica is about to open. */
async function copyChecked(
  { dataDirectory }: TenantHost,
  id: TenantId,
  { position, databasePages, pageBytes, incarnation }: CheckpointRecord,
  target: { readonly path: string; readonly signal: AbortSignal },
): Promise<boolean> {
  const { directory, databaseFile } = tenantPaths(dataDirectory, id);
  const { table } = new ChecksumFile(checksumsPath(directory), incarnation, position.lsn, position.lsn);
  await using source = await open(databaseFile, 'r');
  await using copy = await open(target.path, 'w', 0o600);
  const size = databasePages * pageBytes;
  const buffer = Buffer.alloc(Math.min(size, copyRedoBytes));
  for (let offset = 0; offset < size; offset += buffer.length) {
    const chunk = buffer.subarray(0, size - offset);
    const { bytesRead } = await source.read(chunk, 0, chunk.length, offset);
    if (bytesRead < chunk.length || target.signal.aborted) return false;
    for (let at = 0; at < chunk.length; at += pageBytes)
      if (pageChecksum(chunk.subarray(at, at + pageBytes)) !== table.get((offset + at) / pageBytes + 1))
        return false;
    await copy.writeFile(chunk);
  }
  return true;
}
