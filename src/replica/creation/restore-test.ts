/** Restores a tenant's archive into a scratch tenant, checks it with SQLite, and deletes it. */
import type { RestoreTestOutcome } from '../../api/cluster/job-types.ts';
import { chooseBackup } from '../../archive/backup/base-backup.ts';
import { ArchiveReader } from '../../archive/restore-reader.ts';
import { abortable } from '../../base/abortable.ts';
import { isSurvivable, messageOf, ObError } from '../../base/errors.ts';
import { routedVerbMs } from '../../base/limits.ts';
import type { StoredTenant } from '../../sys/sys-store.ts';
import type { TenantHost } from '../host.ts';
import { openHostStore } from '../sites/host-store.ts';
import { scratchReserveBytes } from '../limits.ts';
import { type ScratchTenant, ScratchWork } from './scratch-work.ts';
import { createFromArchive } from './standby-creation.ts';

export class RestoreTests {
  readonly scratch: ScratchWork;

  constructor(host: TenantHost) {
    this.scratch = new ScratchWork(host, 'scratch');
  }

  /** Throws OBS_JOB_RESTORE_TEST_FAILED, OBS_JOB_NO_SCRATCH_SPACE, and what a restore throws. */
  async run(tenant: StoredTenant, location: string): Promise<RestoreTestOutcome> {
    try {
      return await this.scratch.runTenant(scratch => restoreAndCheck(scratch, tenant, location));
    } catch (error) {
      throw isSurvivable(error) ? error : unusable(tenant, messageOf(error));
    }
  }
}

/** Returns the backup that the restore will use, after checking that the copy leaves room for the tenants. */
async function plan(
  { host, signal }: ScratchTenant,
  { name, incarnation }: StoredTenant,
  location: string,
): Promise<string | null> {
  const { clock, disk, dataDirectory } = host;
  const store = await openHostStore(host, location, 'read');
  try {
    const reader = new ArchiveReader({ store, clock, identity: { incarnation } });
    const head = await abortable(reader.head(), signal);
    const backup = await abortable(chooseBackup(store, reader, head, null), signal);
    // The log is stored once, and may grow the database by as much again.
    const logBytes = (head.end?.lsn ?? 0) - (backup?.start.lsn ?? 0);
    const neededBytes = (backup?.fileBytes ?? 0) + 2 * logBytes + scratchReserveBytes;
    const freeBytes = await disk.freeBytes(dataDirectory);
    if (freeBytes < neededBytes)
      throw new ObError('OBS_JOB_NO_SCRATCH_SPACE', { tenant: name, neededBytes, freeBytes });
    return backup?.backupId ?? null;
  } finally {
    await store.close();
  }
}

async function restoreAndCheck(
  scratch: ScratchTenant,
  tenant: StoredTenant,
  location: string,
): Promise<RestoreTestOutcome> {
  const { host, signal } = scratch;
  const backupId = await plan(scratch, tenant, location);
  const started = host.clock.now();
  const source = `${location}${location.includes('?') ? '&' : '?'}tenant=${tenant.incarnation}`;
  const copy = { id: tenant.id, name: `${tenant.name} (restore test)` };
  const course = { progress: () => {}, signal, strict: true };
  const files = await createFromArchive(host, copy, source, { kind: 'end' }, course);
  const { engine, firstValue } = await scratch.open({ ...copy, ...files }, 'follower');
  const restored = host.clock.now();
  const verdict = String((await firstValue('PRAGMA integrity_check', routedVerbMs)) ?? 'no result');
  if (verdict !== 'ok') throw unusable(tenant, `integrity_check: ${verdict}`);
  return {
    backupId,
    restoredScn: files.log.state().end.scn,
    databaseBytes: engine.state().databasePages * engine.state().pageBytes,
    restoreMs: Math.round(restored - started),
    checkMs: Math.round(host.clock.now() - restored),
  };
}

const unusable = ({ name }: StoredTenant, why: string): ObError =>
  new ObError('OBS_JOB_RESTORE_TEST_FAILED', { tenant: name, why });
