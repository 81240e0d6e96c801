/** Copies a local tenant for `tenant export`, from its replica or, for a past time, from its archive. */
import { type FileHandle, open, rm } from 'node:fs/promises';
import { isObError, ObError } from '../../base/errors.ts';
import { admitPollMs, archiveSealMs } from '../../base/limits.ts';
import { momentText } from '../../base/moment.ts';
import { type Scn, scn, scnUnlimited } from '../../base/scalars.ts';
import { sleep } from '../../platform/clock.ts';
import { codeOf } from '../../platform/disk.ts';
import { FailureLog } from '../../platform/failure-log.ts';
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

/**
 * An archive ends before the present by its lag, by the age of an idle tenant's watermark, or because it has
 * returned to an older copy. A primary has that log, so it completes the archive before it refuses a time.
 */
export async function copyPast(
  host: TenantHost,
  tenant: UserTenant,
  until: Scn,
  path: string,
): Promise<string | null> {
  try {
    return await copyArchived(host, tenant, until, path);
  } catch (error) {
    if (!isObError(error, 'OBS_ARCHIVE_NOT_ENOUGH_LOG') || until <= Number(error.details['to'])) throw error;
    const failures = new FailureLog(host, tenant.record.name);
    const archived = await failures.attempt('complete its archive', archiveUpTo(host, tenant, until));
    if (archived === undefined) throw error;
    return copyArchived(host, tenant, archived, path);
  }
}

/** Returns an archived SCN with the same state as `until`, or undefined if this replica cannot tell one. */
async function archiveUpTo(host: TenantHost, tenant: UserTenant, until: Scn): Promise<Scn | undefined> {
  const { replica, log, leadership } = tenant;
  if (leadership?.role.view().row.role !== 'PRIMARY' || until > Math.max(log.closedScn(), host.clock.wall()))
    return undefined;
  // A tenant that the export has woken starts its archiver when it has opened.
  await replica.admit();
  const isClosed = (): boolean => host.siteLease.isHeld && log.closedScn() >= until;
  if (
    leadership.archive.fault !== null ||
    !(await replica.waits.until(exportCatchUpMs, isClosed, admitPollMs))
  )
    return undefined;
  const { end } = log.state();
  // The inspection follows the closed SCN, so it finds the claim of a site that has taken over by then.
  await leadership.archive.inspectAndFlushTo(end.lsn, archiveSealMs);
  return scn(Math.min(until, end.scn));
}

async function copyArchived(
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
      { path },
      (backup, { code }) => host.logger.warn({ backup, code }, 'export skipped a damaged backup'),
    );
    return warning;
  } finally {
    await store.close();
  }
}
