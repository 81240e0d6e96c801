/** Lists and audits the base backups of an archive. */
import { isObError, type ObError } from '../../base/errors.ts';
import type { Lsn, Scn } from '../../base/scalars.ts';
import type { BackupRecord } from '../../codec/backup.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import type { ArchivedTenant } from '../archive-format.ts';
import { headOf } from '../chain/archive-head.ts';
import { backupIds, isArchived, listBaseBackups, readBackupFile, readRecord } from './base-backup.ts';
import type { ChainHead } from '../chain/chain-core.ts';
import type { InspectedArchive } from '../inspection.ts';
import { TenantLayout } from '../layout.ts';
import { ManifestChain } from '../chain/manifest-chain.ts';
import { isCold, objectExists, unlessCold } from '../store/cold-storage.ts';
import { QuietMarkers } from '../watermark/quiet-markers.ts';
import { adoptionScanBytes } from '../limits.ts';
import { firstRestorableScn } from './restore-base.ts';
import { ArchiveReader } from '../restore-reader.ts';

export interface BackupCatalog {
  /** The site that writes to this archive. */
  readonly owner: string | null;
  /** The backups, in order of completion. */
  readonly backups: readonly { readonly record: BackupRecord; readonly restorable: boolean }[];
  readonly ranges: readonly { readonly fromScn: Scn; readonly toScn: Scn }[];
}

export interface BackupAudit {
  readonly backups: number;
  /** Where the log of the newest intact backup begins; null if there is none. */
  readonly newestStart: Lsn | null;
  /** One error for each backup that is in cold storage. */
  readonly cold: readonly ObError[];
  readonly problems: readonly string[];
}

export const loadChain = (store: ObjectStore, tenant: ArchivedTenant): Promise<ChainHead> =>
  new ManifestChain(store, new TenantLayout(tenant.incarnation), tenant).load();

/** A purge has retired it, and the archiver is about to delete it. */
const isRetired = ({ state }: ChainHead, { incarnation }: ArchivedTenant, backupId: string): boolean => {
  const record = new TenantLayout(incarnation).backupRecord(backupId);
  return state.retired.some(({ key }) => key === record);
};

/**
 * Reads only the manifests and the backup records; it does not check that the other objects exist. It covers
 * the `listed` backups, by default all. Damaged records are ignored; `auditBackups` reports them.
 * A `pinned` head stands in for the chain.
 */
export async function readCatalog(
  { store, tenant, clock }: InspectedArchive,
  listed?: readonly BackupRecord[],
  pinned?: ChainHead,
): Promise<BackupCatalog> {
  const evidence = await new QuietMarkers(store, tenant.incarnation).evidence();
  const chain = pinned ?? (await loadChain(store, tenant));
  const { begin, end, earlier, epochs, owner, checkpointScn } = headOf(tenant, chain.state, evidence);
  const stretches =
    begin === null || end === null ? [] : [...earlier, { begin, end: { ...end, scn: checkpointScn } }];
  const reader = new ArchiveReader({
    store,
    clock,
    identity: tenant,
    known: chain,
    isPinned: pinned !== undefined,
  });
  const backups = [];
  for (const record of listed ?? (await listBaseBackups(store, tenant.incarnation, () => {}))) {
    const { backupId, start, minimum } = record;
    if (isRetired(chain, tenant, backupId)) continue;
    const stretch = stretches.find(each => each.begin.lsn <= start.lsn && minimum.lsn <= each.end.lsn);
    // Only the checksum tells on which side of a failover a backup was taken.
    const mayBeCut = epochs.some(({ cut }) => cut !== null && cut.lsn < minimum.lsn);
    const restorable =
      stretch !== undefined && (!mayBeCut || (await unlessCold(isArchived(reader, minimum), false)));
    backups.push({ record, restorable, stretch });
  }
  const ranges = [];
  for (const stretch of stretches) {
    const starts = backups.flatMap(each =>
      each.restorable && each.stretch === stretch ? [each.record.minimum.scn] : [],
    );
    // Log that is complete from its first byte needs no backup. If there is one, it spares a long search.
    const scanTo = starts.length > 0 ? Math.min(stretch.end.lsn, adoptionScanBytes) : stretch.end.lsn;
    const first =
      stretch.begin.lsn === 0
        ? await unlessCold(firstRestorableScn(store, reader, scanTo), undefined)
        : undefined;
    const fromScn = first ?? starts.sort((one, other) => one - other)[0];
    if (fromScn !== undefined) ranges.push({ fromScn, toScn: stretch.end.scn });
  }
  backups.sort((one, other) => one.record.wall - other.record.wall);
  return { owner: owner?.siteId ?? null, backups, ranges };
}

/** The backups that were completed from `since` on, oldest first. Reads back only to the first older one. */
export async function recentBackups(
  { store, tenant }: InspectedArchive,
  since: number,
): Promise<BackupRecord[]> {
  const ids: string[] = [];
  for await (const id of backupIds(store, tenant.incarnation)) ids.push(id);
  const recent: BackupRecord[] = [];
  // Backups that start at the same checkpoint are listed in random order.
  let lowestId = '';
  for (const id of ids.toReversed()) {
    if (id < lowestId) break;
    const record = await readRecord(store, tenant.incarnation, id).catch((error: unknown) => {
      // `auditBackups` reports a damaged record.
      if (isCold(error) || isObError(error, 'OBS_ARCHIVE_CORRUPT')) return undefined;
      throw error;
    });
    if (record === undefined) continue;
    if (record.wall >= since) recent.unshift(record);
    else lowestId = new TenantLayout(tenant.incarnation).backupId(record.start.scn, '');
  }
  return recent;
}

/** Reads every backup and checks its hashes. Throws only when the store does not answer. */
export async function auditBackups(
  store: ObjectStore,
  tenant: ArchivedTenant,
  onProgress: (line: string) => void,
): Promise<BackupAudit> {
  const problems: string[] = [];
  const cold: ObError[] = [];
  let backups = 0;
  let newestStart: Lsn | null = null;
  for await (const id of backupIds(store, tenant.incarnation)) {
    try {
      const record = await readRecord(store, tenant.incarnation, id);
      if (record === undefined) continue;
      for await (const { position } of readBackupFile(store, record))
        onProgress(`base backup ${id}: ${position} of ${record.fileBytes} bytes`);
      backups += 1;
      newestStart = record.start.lsn;
    } catch (error) {
      if (isCold(error)) {
        cold.push(error);
        continue;
      }
      if (!isObError(error) || (error.kind !== 'corrupt' && error.kind !== 'invalid')) throw error;
      // The archiver deletes the record of a purged backup first.
      const key = new TenantLayout(tenant.incarnation).backupRecord(id);
      if (await objectExists(store, key)) problems.push(`base backup ${id}: ${error.message}`);
    }
  }
  return { backups, newestStart, cold, problems };
}
