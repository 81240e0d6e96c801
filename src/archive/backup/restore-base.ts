/** Finds the base of a restore: the newest intact backup, or none if the log is complete from byte 0. */
import { isObError, ObError } from '../../base/errors.ts';
import { type Lsn, lsn, type Scn, scn } from '../../base/scalars.ts';
import type { BackupRecord } from '../../codec/backup.ts';
import { isProblem } from '../../codec/clog.ts';
import { EntryAssembler } from '../../codec/entry-assembler.ts';
import { decodeRedo } from '../../codec/redo.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import type { ArchiveHead } from '../chain/archive-head.ts';
import { chooseBackup, listBaseBackups, outsideRange } from './base-backup.ts';
import { adoptionScanBytes } from '../limits.ts';
import type { ArchiveReader } from '../restore-reader.ts';
import { isCold } from '../store/cold-storage.ts';

/** The earliest complete database that a base leads to. */
export interface FirstState {
  readonly lsn: Lsn;
  /** Null while the log has no commit. */
  readonly pageBytes: number | null;
}

export interface RestoreBaseOptions {
  readonly store: ObjectStore;
  readonly reader: ArchiveReader;
  readonly head: ArchiveHead;
  readonly until: Scn | null;
  /** Copies the backup's file, or starts an empty database for null. Is called again after damage. */
  readonly restore: (backup: BackupRecord | null, first: FirstState) => Promise<void>;
  readonly onDamaged: (backupId: string, error: ObError) => void;
}

/** Throws what `chooseBackup` throws, or the first damage if nothing can replace the damaged backup. */
export async function restoreBase(options: RestoreBaseOptions): Promise<BackupRecord | null> {
  const { store, reader, head, until } = options;
  const damage: ObError[] = [];
  const skip = (backupId: string, error: ObError): void => {
    options.onDamaged(backupId, error);
    damage.push(error);
  };
  let cold: ObError | undefined;
  let backups = await listBaseBackups(store, head.tenant.incarnation, skip, error => void (cold = error));
  for (;;) {
    const backup = await chooseBackup(store, reader, head, until, backups).catch(async (error: unknown) => {
      // The range in that error must not begin inside an adoption.
      if (isObError(error, 'OBS_ARCHIVE_NOT_ENOUGH_LOG') && head.begin?.lsn === 0)
        await firstStateOfLog(options);
      if (isObError(error, 'OBS_ARCHIVE_NO_BACKUP')) throw damage[0] ?? cold ?? error;
      // A backup in cold storage may cover an earlier time.
      const isEarly = isObError(error, 'OBS_ARCHIVE_NOT_ENOUGH_LOG') && (until ?? 0) <= head.checkpointScn;
      throw isEarly ? (cold ?? error) : error;
    });
    try {
      await options.restore(
        backup,
        backup === null
          ? await firstStateOfLog(options)
          : { lsn: backup.minimum.lsn, pageBytes: backup.pageBytes },
      );
      return backup;
    } catch (error) {
      if (backup === null || !isObError(error) || (error.kind !== 'corrupt' && !isCold(error))) throw error;
      skip(backup.backupId, error);
      backups = backups.filter(other => other !== backup);
    }
  }
}

/** Throws if the restore would stop before the log has a complete database. */
async function firstStateOfLog({ store, reader, head, until }: RestoreBaseOptions): Promise<FirstState> {
  const first = await scanLogStart(store, reader, head.end?.lsn ?? 0, adoptionScanBytes);
  if (first === undefined) throw new ObError('OBS_ARCHIVE_INSIDE_ADOPTION', { dest: store.name });
  if (first.lsn > 0 && until !== null && until < first.scn)
    throw outsideRange(store.name, until, first.scn, head.checkpointScn);
  return { lsn: first.lsn, pageBytes: first.pageBytes };
}

/**
 * The earliest SCN to which a log that is complete from its first byte can be restored. `status` and
 * `archive list` both begin there. Undefined if an adoption goes on at `end`.
 */
export async function firstRestorableScn(
  store: ObjectStore,
  reader: ArchiveReader,
  end: number,
): Promise<Scn | undefined> {
  const firstGroup = await reader.read(lsn(0), 1);
  // A read of a single group fetches no further segment ahead.
  const first = await scanLogStart(store, reader, end, 1);
  if (first === undefined) return undefined;
  return first.lsn > 0 ? first.scn : firstGroup?.end.scn;
}

/**
 * An adoption logs the file's pages in records that count no transaction, and then commits the tenant's
 * users. Any other tenant is complete from the start of its log. Undefined if the adoption goes on at `end`.
 */
async function scanLogStart(
  store: ObjectStore,
  reader: ArchiveReader,
  end: number,
  readBytes: number,
): Promise<(FirstState & { readonly scn: Scn }) | undefined> {
  const assembler = new EntryAssembler({ lsn: lsn(0), scn: scn(0), checksum: 0 });
  let isAdopted = false;
  while (assembler.position.lsn < end) {
    const chunk = await reader.read(assembler.position, readBytes);
    if (chunk === undefined) break;
    const entries = assembler.push(chunk.bytes);
    if (isProblem(entries))
      throw new ObError('OBS_ARCHIVE_CORRUPT', { dest: store.name, key: 'log', why: entries.what });
    for (const entry of entries.filter(({ kind }) => kind === 'redo')) {
      const redo = decodeRedo(entry.body);
      const pageBytes = redo.kind === 'redo' ? redo.pageBytes : null;
      if (redo.kind === 'redo' && redo.transactions === 0) isAdopted = true;
      else return { lsn: isAdopted ? entry.endLsn : lsn(0), scn: entry.scn, pageBytes };
    }
  }
  return isAdopted ? undefined : { lsn: lsn(0), scn: scn(0), pageBytes: null };
}
