/** Copies a local tenant for `tenant export`, from its replica or, for a past time, from its archive. */
import { type FileHandle, open, rm } from 'node:fs/promises';
import { ObError } from '../../base/errors.ts';
import { admitPollMs } from '../../base/limits.ts';
import { momentText } from '../../base/moment.ts';
import { type Scn, scnUnlimited } from '../../base/scalars.ts';
import { sleep } from '../../platform/clock.ts';
import { codeOf } from '../../platform/disk.ts';
import type { TenantHost } from '../host.ts';
import { openHostStore } from '../sites/host-store.ts';
import { exportCatchUpMs } from '../limits.ts';
import type { UserTenant } from '../user-tenant.ts';
import { copyApplied, copyArchive } from './database-copy.ts';
import type { Staging } from './staging.ts';

export interface ExportedFile {
  /** The file is already unlinked, so closing it frees its space. */
  readonly file: FileHandle;
  readonly warning: string | null;
}

export async function openExport(
  host: TenantHost,
  staging: Staging,
  tenant: UserTenant,
  until: Scn | null,
): Promise<ExportedFile> {
  const { databasePages, pageBytes } = tenant.engine.state();
  return staging.withExportPath(databasePages * pageBytes, path => openCopy(host, tenant, until, path));
}

/** Waits until the replica shows every commit from before the call. Returns a warning on timeout. */
export async function catchUp(
  { clock, siteLease }: TenantHost,
  { replica, leadership }: UserTenant,
): Promise<string | null> {
  if (replica.engine.leads && !siteLease.isHeld)
    return 'this site has no lease, so the other site may be primary, with commits that the export lacks';
  const [asOf, deadline] = [clock.wall(), clock.now() + exportCatchUpMs];
  const isRestoredCopy =
    leadership?.pull.source === null && leadership.role.view().row.recoveryUntilScn !== scnUnlimited;
  for (;;) {
    // No more log will come.
    if (isRestoredCopy && replica.engine.state().appliedLsn === replica.log.state().end.lsn) return null;
    const readable = replica.scns.probe();
    if (readable >= asOf || (replica.engine.leads && replica.log.holdsLease())) return null;
    if (clock.now() >= deadline) {
      const age = `${Math.round((clock.wall() - readable) / 1_000_000)} s old`;
      return `this replica is behind or cut off, so the export may be ${age}: it may lack commits after ${momentText(readable)}`;
    }
    replica.apply.hurry();
    await sleep(clock, admitPollMs);
  }
}

async function openCopy(
  host: TenantHost,
  tenant: UserTenant,
  until: Scn | null,
  path: string,
): Promise<ExportedFile> {
  try {
    const warning = await (until === null ? catchUp(host, tenant) : copyPast(host, tenant, until, path));
    if (until === null) await copyApplied(tenant, { path });
    return { warning, file: await open(path) };
  } catch (error) {
    const why = error instanceof ObError ? undefined : codeOf(error);
    throw why === undefined ? error : new ObError('OBS_EXPORT_FAILED', { path, why }, error);
  } finally {
    await rm(path, { force: true });
  }
}

export async function copyPast(
  host: TenantHost,
  tenant: UserTenant,
  until: Scn,
  path: string,
): Promise<string | null> {
  const { id, name, incarnation } = tenant.record;
  const { archiveDest, restoreSource } =
    tenant.leadership === null
      ? await host.store.startState(id)
      : { archiveDest: tenant.archive.dest, restoreSource: tenant.pull.source };
  const location = archiveDest?.location ?? restoreSource?.location ?? null;
  if (location === null) throw new ObError('OBS_ARCHIVE_NOT_CONFIGURED', { tenant: name });
  const store = await openHostStore(host, location, 'read');
  try {
    const { warning } = await copyArchive(
      { store, clock: host.clock, identity: { incarnation } },
      until,
      path,
      (backup, { code }) => host.logger.warn({ backup, code }, 'export skipped a damaged backup'),
    );
    return warning;
  } finally {
    await store.close();
  }
}
