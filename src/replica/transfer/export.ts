/** Copies a tenant of this server for `tenant export`: from its replica, or for a past time from its archive. */
import { type FileHandle, open, rm } from 'node:fs/promises';
import { ObError } from '../../base/errors.ts';
import type { Scn } from '../../base/scalars.ts';
import { codeOf } from '../../platform/disk.ts';
import type { TenantHost } from '../host.ts';
import { openHostStore } from '../host-store.ts';
import type { UserTenant } from '../user-tenant.ts';
import { copyApplied, copyArchive } from './database-copy.ts';
import type { Staging } from './staging.ts';

/** The file is already unlinked when this resolves, so closing it frees its space. */
export function openExport(
  host: TenantHost,
  staging: Staging,
  tenant: UserTenant,
  until: Scn | null,
): Promise<FileHandle> {
  const { databasePages, pageBytes } = tenant.engine.state();
  return staging.withExportPath(databasePages * pageBytes, path => openCopy(host, tenant, until, path));
}

async function openCopy(
  host: TenantHost,
  tenant: UserTenant,
  until: Scn | null,
  path: string,
): Promise<FileHandle> {
  try {
    if (until === null) {
      // A follower of a primary first catches up, so that the copy has every acknowledged commit.
      await tenant.replica.admit()?.catch(() => {});
      await copyApplied(tenant, { path });
    } else await copyPast(host, tenant, until, path);
    return await open(path);
  } catch (error) {
    const why = error instanceof ObError ? undefined : codeOf(error);
    throw why === undefined ? error : new ObError('OBS_EXPORT_FAILED', { path, why }, error);
  } finally {
    await rm(path, { force: true });
  }
}

async function copyPast(host: TenantHost, tenant: UserTenant, until: Scn, path: string): Promise<void> {
  const { name, incarnation } = tenant.record;
  const location = tenant.archive.dest?.location ?? tenant.pull.source?.location ?? null;
  if (location === null) throw new ObError('OBS_ARCHIVE_NOT_CONFIGURED', { tenant: name });
  const store = await openHostStore(host, location, 'read');
  try {
    await copyArchive(
      { store, clock: host.clock, identity: { incarnation } },
      until,
      path,
      (backup, { code }) => host.logger.warn({ backup, code }, 'export skipped a damaged backup'),
    );
  } finally {
    await store.close();
  }
}
