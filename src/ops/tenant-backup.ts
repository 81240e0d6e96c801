/** Takes a base backup on the leader of a primary or standby, or finds an existing one that suffices. */
import type { BackupOutcome, BackupReuse } from '../api/cluster/job-types.ts';
import type { Progress } from '../api/tenant-types.ts';
import { loadChain, readCatalog, recentBackups } from '../archive/backup/catalog.ts';
import { writeBaseBackup } from '../archive/backup/base-backup.ts';
import { type ChainHead, ownerOf } from '../archive/chain/chain-core.ts';
import { type InspectedArchive, mustBeRestorable } from '../archive/inspection.ts';
import { ArchiveReader } from '../archive/restore-reader.ts';
import { isObError, isSurvivable, ObError } from '../base/errors.ts';
import { archiveSealMs } from '../base/limits.ts';
import { lsn, wallMicros } from '../base/scalars.ts';
import { SerialQueue } from '../base/serial-queue.ts';
import type { BackupRecord } from '../codec/backup.ts';
import { changeSearchBytes } from '../replica/cold/limits.ts';
import type { TenantHost } from '../replica/host.ts';
import { mustKeepEncryption } from '../replica/leader/encryption-guard.ts';
import { lastChangeScn } from '../replica/leader/log-suffix.ts';
import { withHostStore } from '../replica/sites/host-store.ts';
import { userLogStream } from '../replica/storage/replica-log.ts';
import type { UserTenant } from '../replica/user-tenant.ts';
import type { UnscheduledBackup } from './jobs/assignment.ts';
import { idleTenantMs } from './jobs/limits.ts';

interface BackupRequest {
  readonly location: string;
  readonly reuse: BackupReuse | undefined;
  readonly progress: Progress;
  /** Called for a new or failed backup that no job has asked for. */
  readonly onBackup: (backup: UnscheduledBackup) => void;
}

interface ReadArchive extends InspectedArchive {
  /** The chain's head, if this backup has read it. */
  readonly head: ChainHead | null;
}

/**
 * A caller may retry while its first request is still running. Requests that allow reuse run one at a time
 * for each tenant, so that the retry finds the first request's backup instead of taking another.
 */
const turns = new WeakMap<UserTenant, SerialQueue>();

export function backUpTenant(
  host: TenantHost,
  userTenant: UserTenant,
  request: BackupRequest,
): Promise<BackupOutcome> {
  const run = async (): Promise<BackupOutcome> => {
    const { archive } = userTenant;
    const backup = (): Promise<BackupOutcome> => recorded(host, userTenant, request);
    return archive.dest?.location === request.location ? archive.whileBackingUp(backup) : backup();
  };
  if (request.reuse === undefined) return run();
  const queue = turns.get(userTenant) ?? new SerialQueue();
  turns.set(userTenant, queue);
  return queue.run(run);
}

/**
 * A new archive can restore a tenant from its log alone only while that log is whole. Otherwise this takes a
 * base backup. After a failure the archive keeps running, and `status` asks for the backup.
 */
export async function backUpIfRecycled(
  host: TenantHost,
  userTenant: UserTenant,
  { location, onBackup }: Pick<BackupRequest, 'location' | 'onBackup'>,
): Promise<void> {
  const { beginLsn } = userTenant.log.state();
  if (beginLsn === 0 || userTenant.role.view().row.role !== 'PRIMARY') return;
  const reuse = { since: wallMicros(0), standbySince: null };
  try {
    // Recycled log may have left a gap in the archive. Until the archiver has recorded that gap, a backup
    // from before it looks restorable and would be reused. So the archiver must first pass the start of the
    // log.
    await userTenant.archive.flushTo(lsn(beginLsn + 1), archiveSealMs);
    // It has inspected the archive by now. After a role change, it has found the former primary's backup.
    const { backupTime = null, fault } = userTenant.archive;
    if (backupTime !== null && fault === null) return;
    await backUpTenant(host, userTenant, { location, reuse, onBackup, progress: () => {} });
  } catch (error) {
    if (!isSurvivable(error)) throw error;
    host.logger.warn(
      { tenant: userTenant.record.name, ...error.toJSON() },
      'failed to take the first base backup',
    );
  }
}

/** A job records its own runs. It reuses only the backups since its run was queued. */
async function recorded(
  host: TenantHost,
  userTenant: UserTenant,
  request: BackupRequest,
): Promise<BackupOutcome> {
  const { reuse, onBackup } = request;
  if ((reuse?.since ?? 0) !== 0) return backUp(host, userTenant, request);
  const run = { tenant: userTenant.record.name, isManual: reuse === undefined, startTime: host.clock.wall() };
  try {
    const outcome = await backUp(host, userTenant, request);
    if (outcome.reusedFrom === undefined)
      onBackup({ ...run, backupId: outcome.backupId, endTime: host.clock.wall() });
    return outcome;
  } catch (error) {
    if (!isSurvivable(error)) throw error;
    const { code, message, hint } = error;
    onBackup({ ...run, error: { code, message, hint }, endTime: host.clock.wall() });
    throw error;
  }
}

async function backUp(
  host: TenantHost,
  userTenant: UserTenant,
  request: BackupRequest,
): Promise<BackupOutcome> {
  const { location, reuse, progress } = request;
  const { name, incarnation } = userTenant.record;
  const { row } = userTenant.role.view();
  mustKeepEncryption(userTenant, row, location);
  const isOwnDest = userTenant.archive.dest?.location === location;
  const isShared = isOwnDest && row.role !== 'PRIMARY';
  // Check before copying: a later failure would waste the copy and leave its pieces behind.
  const isArchiving = isOwnDest && !isShared;
  if (isArchiving) {
    await userTenant.archive.running();
    await userTenant.archive.inspectAndFlushTo(lsn(0), archiveSealMs);
  }
  // The archiver has tested writes to its own destination.
  const access = isArchiving ? 'read' : isOwnDest ? 'write' : 'begin';
  return withHostStore(host, { location, access, isOneOff: !isOwnDest }, async store => {
    const archive = { store, tenant: { name, incarnation, stream: userLogStream }, clock: host.clock };
    const wanted = reuse && (await widened(host, userTenant, reuse));
    // List the backups before reading the manifest chain. A chain that was read first might lack the log of a
    // backup that finished in between, and that backup would not look restorable.
    const recent = wanted
      ? await recentBackups(archive, Math.min(wanted.since, wanted.standbySince ?? Infinity))
      : [];
    const head = isShared ? await headOfOtherSite(archive, host.siteId) : null;
    if (isShared && head === null)
      throw new ObError('OBS_ARCHIVE_NOT_RUNNING', { tenant: name, why: 'only the primary archives' });
    const found = wanted && (await reusable({ ...archive, head }, host.siteId, wanted, recent));
    // A backup starts at the last checkpoint. A restore downloads all log after that point, and retention can
    // delete only log before it. A new checkpoint therefore shortens restores and lets retention free more.
    if (found === undefined) await userTenant.engine.checkpoint();
    const record = found ?? (await write(host, userTenant, { ...archive, head }, progress));
    if (isOwnDest) userTenant.leadership?.archive.noteBackup(record.wall);
    const outcome = { backupId: record.backupId, startLsn: record.start.lsn, minimumScn: record.minimum.scn };
    if (found === undefined) return outcome;
    return { ...outcome, reusedFrom: found.siteId === host.siteId ? 'this-site' : 'other-site' };
  });
}

/**
 * For a scheduled run, any backup after an idle tenant's last change is enough. The job cannot see that
 * change in the status of a tenant that is awake, whose log may end with a role change.
 */
async function widened(
  { clock }: TenantHost,
  { log, archive }: UserTenant,
  reuse: BackupReuse,
): Promise<BackupReuse> {
  if (reuse.standbySince === null || archive.fault !== null) return reuse;
  const changeScn = await lastChangeScn(log, changeSearchBytes);
  const isIdle = clock.wall() - changeScn >= idleTenantMs * 1_000;
  return isIdle ? { ...reuse, since: wallMicros(Math.min(reuse.since, changeScn + 1)) } : reuse;
}

/** Null unless another site archives this tenant there. */
async function headOfOtherSite(
  { store, clock, tenant }: InspectedArchive,
  siteId: string,
): Promise<ChainHead | null> {
  try {
    await new ArchiveReader({ store, clock, identity: tenant }).open();
    const head = await loadChain(store, tenant);
    return (ownerOf(head.state)?.siteId ?? siteId) === siteId ? null : head;
  } catch (error) {
    if (isObError(error, 'OBS_ARCHIVE_NO_TENANT')) return null;
    throw error;
  }
}

/**
 * Returns a restorable backup that makes a new one unnecessary: one taken after `since`, or a recent one of a
 * preferred site. The primary prefers any standby's backup. A standby prefers only those of standbys with a
 * lower site id, because two standbys could otherwise each rely on the other.
 */
async function reusable(
  archive: ReadArchive,
  siteId: string,
  { since }: BackupReuse,
  recent: readonly BackupRecord[],
): Promise<BackupRecord | undefined> {
  if (!recent.some(record => record.wall >= since || record.siteId !== siteId)) return undefined;
  const head = archive.head ?? (await loadChain(archive.store, archive.tenant));
  const { owner, backups } = await readCatalog(archive, recent, head);
  const isPreferred = (site: string): boolean => site !== owner && (siteId === owner || site < siteId);
  const found = backups.findLast(
    ({ record, restorable }) => restorable && (record.wall >= since || isPreferred(record.siteId)),
  )?.record;
  if (found === undefined) return undefined;
  try {
    await mustBeRestorable(archive, found, head);
    return found;
  } catch (error) {
    if (isObError(error, 'OBS_ARCHIVE_NOT_RESTORABLE')) return undefined;
    throw error;
  }
}

async function write(
  { clock, random, siteId }: TenantHost,
  userTenant: UserTenant,
  { store, tenant, head }: ReadArchive,
  progress: Progress,
): Promise<BackupRecord> {
  // If this server does not archive to that destination, it can only wait for the log to arrive there.
  const isArchived = userTenant.archive.status()?.dest === store.name;
  const elsewhere = isArchived ? null : new ArchiveReader({ store, clock, identity: tenant, known: head });
  const snapshot = await userTenant.engine.snapshot();
  const started = clock.now();
  const report = (state: 'running' | 'done', detail: string): void =>
    progress({ step: 'base backup', site: '', state, detail, ms: clock.now() - started });
  const hold = userTenant.log.hold('backup', snapshot.startLsn);
  try {
    const { startLsn, startScn, startChecksum } = snapshot;
    const start = { lsn: startLsn, scn: startScn, checksum: startChecksum };
    await (elsewhere?.reaches(start, archiveSealMs) ?? userTenant.archive.running());
    const record = await writeBaseBackup({
      store,
      tenant,
      siteId,
      snapshot,
      log: userTenant.log,
      blockBytes: userTenant.log.blockBytes,
      archivedTo: position =>
        elsewhere?.reaches(position, archiveSealMs) ??
        userTenant.archive.flushTo(position.lsn, archiveSealMs),
      clock,
      random,
      onProgress: bytes => report('running', `${bytes} bytes`),
    });
    if (isArchived) await userTenant.archive.inspectAndFlushTo(record.minimum.lsn, archiveSealMs);
    await mustBeRestorable({ store, tenant, clock }, record);
    report('done', record.backupId);
    return record;
  } finally {
    hold.release();
    await snapshot.close();
  }
}
