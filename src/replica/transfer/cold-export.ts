/**
 * Exports a cold primary from its closed database file, without waking it. A database that has closed holds
 * every commit, and no log is added while the cold record stands (Z1).
 *
 * Must never export a doubtful file. The caller then wakes the tenant, which checks and repairs it.
 */
import { open, rm } from 'node:fs/promises';
import { isSurvivable } from '../../base/errors.ts';
import type { TenantId } from '../../base/scalars.ts';
import { within } from '../../platform/clock.ts';
import { codeOf } from '../../platform/disk.ts';
import { closedCheckpointOf, readCheckedPages } from '../cold/closed-pages.ts';
import { fingerprintOf } from '../cold/files.ts';
import type { TenantHost } from '../host.ts';
import type { TenantRegistry } from '../lifecycle/tenant-registry.ts';
import { exportCatchUpMs } from '../limits.ts';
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
    await host.siteLease.requireIfEnrolled();
    // After this, the record is known to have stood when the export was requested.
    const isCurrent = await within(
      host.clock,
      exportCatchUpMs,
      refresh().then(() => true),
    );
    const fingerprint = replica.cold?.fingerprint;
    if (isCurrent !== true || fingerprint === undefined || !hasEveryCommit(host, id)) return undefined;
    return await registry.whileCold(id, async signal => {
      const record = await closedCheckpointOf(host, file);
      if (record === undefined) return undefined;
      return staging.withExportPath(record.databasePages * record.pageBytes, async path => {
        try {
          await using copy = await open(path, 'w', 0o600);
          const isIntact =
            (await readCheckedPages(host, file, record, { signal, take: pages => copy.writeFile(pages) })) &&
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
