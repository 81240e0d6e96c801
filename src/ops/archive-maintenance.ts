/** Lists, verifies and purges a tenant's archive. Runs on the tenant's leader, alongside its archiver. */
import type { ArchiveListing } from '../api/cluster/job-types.ts';
import type { Progress } from '../api/tenant-types.ts';
import { readCatalog } from '../archive/backup/catalog.ts';
import { orFull } from '../archive/deletion.ts';
import { type PurgeOutcome, purgeArchive } from '../archive/purge.ts';
import type { StoreAccess } from '../archive/store/location.ts';
import { type ArchiveAudit, verifyArchive } from '../archive/verify.ts';
import { followerHoldMs } from '../base/limits.ts';
import { lsn, scn } from '../base/scalars.ts';
import { earliestWall } from '../platform/clock.ts';
import type { ObjectStore } from '../platform/object-store.ts';
import type { TenantHost } from '../replica/host.ts';
import { openHostStore } from '../replica/sites/host-store.ts';
import { userLogStream } from '../replica/storage/replica-log.ts';
import type { UserTenant } from '../replica/user-tenant.ts';
import { listedBackupsMax } from './jobs/limits.ts';
import { isObError } from '../base/errors.ts';

const archivedTenant = ({ record: { name, incarnation } }: UserTenant) => ({
  name,
  incarnation,
  stream: userLogStream,
});

async function withStore<T>(
  host: TenantHost,
  location: string,
  access: StoreAccess,
  work: (store: ObjectStore) => Promise<T>,
): Promise<T> {
  const store = await openHostStore(host, location, access);
  try {
    return await work(store);
  } finally {
    await store.close();
  }
}

export const showsDamage = (error: unknown): boolean =>
  isObError(error) && error.kind === 'corrupt' && error.code.startsWith('OBS_ARCHIVE_');

/** Tells the archiver if a reader finds damage, so that `status` does not wait for the next audit. */
export async function asEvidence<Result>(
  userTenant: UserTenant,
  reading: Promise<Result>,
  isDamaged: (result: Result) => boolean = () => false,
): Promise<Result> {
  try {
    const result = await reading;
    if (isDamaged(result)) userTenant.leadership?.archive.doubt();
    return result;
  } catch (error) {
    if (showsDamage(error)) userTenant.leadership?.archive.doubt();
    throw error;
  }
}

export function listTenantArchive(
  host: TenantHost,
  userTenant: UserTenant,
  location: string,
): Promise<ArchiveListing> {
  return withStore(host, location, 'read', async store => {
    const { backups, ranges } = await readCatalog({
      store,
      tenant: archivedTenant(userTenant),
      clock: host.clock,
    });
    return {
      dest: store.name,
      backups: backups.slice(-listedBackupsMax).map(({ record, restorable }) => ({
        backupId: record.backupId,
        time: record.wall,
        site: record.siteId,
        fileBytes: record.fileBytes,
        storedBytes: record.pieces.reduce((sum, { storedBytes }) => sum + storedBytes, 0),
        minimumScn: record.minimum.scn,
        restorable,
      })),
      omittedBackups: Math.max(0, backups.length - listedBackupsMax),
      ranges,
    };
  });
}

/** Reads the whole archive. Store errors are thrown; damage is reported in the result. */
export function verifyTenantArchive(
  host: TenantHost,
  userTenant: UserTenant,
  location: string,
  progress: Progress,
): Promise<ArchiveAudit> {
  const started = host.clock.now();
  const tell = (detail: string, state: 'running' | 'done'): void =>
    progress({ step: 'verify the archive', site: '', state, detail, ms: host.clock.now() - started });
  return withStore(host, location, 'read', async store => {
    const audit = await verifyArchive(store, archivedTenant(userTenant), line => tell(line, 'running'));
    tell(`${audit.segments} segments`, 'done');
    return audit;
  });
}

/** Throws what `purgeArchive` throws. */
export async function purgeTenantArchive(
  host: TenantHost,
  userTenant: UserTenant,
  location: string,
  { keepMs, planOnly }: { readonly keepMs: number; readonly planOnly: boolean },
): Promise<PurgeOutcome> {
  const { clock, random, siteId } = host;
  // A lagging standby may need the archive for log that was recycled here; while it reads the archive, it
  // only reports its position periodically. Standbys not seen recently are ignored, or they would block
  // purging forever.
  const heardSince = earliestWall(clock) - followerHoldMs * 1_000;
  const behind = host
    .followers(userTenant.record.incarnation)
    .filter(({ connected, ackedTime }) => connected || (ackedTime ?? 0) >= heardSince)
    .map(({ ackedLsn }) => ackedLsn);
  const isFull = !planOnly && (await orFull(withStore(host, location, 'write', async () => {}))) === 'full';
  const outcome = await withStore(host, location, planOnly ? 'read' : 'existing', store =>
    purgeArchive({
      store,
      tenant: archivedTenant(userTenant),
      siteId,
      windowStart: scn(Math.max(0, earliestWall(clock) - keepMs * 1_000)),
      neededFrom: behind.length === 0 ? null : lsn(Math.min(...behind)),
      planOnly,
      isFull,
      clock,
      random,
    }),
  );
  if (!planOnly) userTenant.leadership?.archive.notePurge();
  return outcome;
}
