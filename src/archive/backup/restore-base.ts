/** Finds the base of a restore: the newest backup that can be read whole, or none if the log is complete from its first byte. */
import { isObError, type ObError } from '../../base/errors.ts';
import type { Scn } from '../../base/scalars.ts';
import type { BackupRecord } from '../../codec/backup.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import type { ArchiveHead } from '../chain/archive-head.ts';
import { chooseBackup, listBaseBackups } from './base-backup.ts';
import type { ArchiveReader } from '../restore-reader.ts';

export interface RestoreBaseOptions {
  readonly store: ObjectStore;
  readonly reader: ArchiveReader;
  readonly head: ArchiveHead;
  readonly until: Scn | null;
  /** copies the backup's file; null: the restore starts from an empty database. Called again after damage. */
  readonly restore: (backup: BackupRecord | null) => Promise<void>;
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
  let backups = await listBaseBackups(store, head.tenant.incarnation, skip);
  for (;;) {
    const backup = await chooseBackup(store, reader, head, until, backups).catch((error: unknown) => {
      throw isObError(error, 'OBS_ARCHIVE_NO_BACKUP') ? (damage[0] ?? error) : error;
    });
    try {
      await options.restore(backup);
      return backup;
    } catch (error) {
      if (backup === null || !isObError(error) || error.kind !== 'corrupt') throw error;
      skip(backup.backupId, error);
      backups = backups.filter(other => other !== backup);
    }
  }
}
