/**
 * Writes one consistent state of a tenant to a new SQLite file: a hot copy or a base backup, and the redo
 * after it. The file still has the server's own tables.
 *
 * Must never open the tenant's own database file: closing it would drop the worker's POSIX locks.
 */
import { open, writeFile } from 'node:fs/promises';
import { readBackupFile } from '../../archive/backup/base-backup.ts';
import { type RestoreBaseOptions, restoreBase } from '../../archive/backup/restore-base.ts';
import type { ArchiveHead } from '../../archive/chain/archive-head.ts';
import { openForRestore } from '../../archive/salvage.ts';
import type { WantedTenant } from '../../archive/archive-format.ts';
import { ObError } from '../../base/errors.ts';
import type { LogChunk, LogPosition, LogReader } from '../../base/log-access.ts';
import { lsn, type Scn, scn } from '../../base/scalars.ts';
import { isProblem } from '../../codec/clog.ts';
import { EntryAssembler } from '../../codec/entry-assembler.ts';
import { decodeRedo } from '../../codec/redo.ts';
import type { Clock } from '../../platform/clock.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import type { TenantEngine } from '../../tenant/engine.ts';
import { RawRedo } from '../../tenant/pages/raw-redo.ts';
import { copyRedoBytes, transferChunkBytes } from '../limits.ts';

/** The log to apply to a copy. */
interface Redo {
  readonly start: LogPosition;
  /** The size of the file at `start`. */
  readonly databasePages: number;
  readonly endLsn: number;
  readonly until: Scn | null;
  read(from: LogPosition): Promise<LogChunk | undefined>;
}

export interface CopyTarget {
  readonly path: string;
  readonly signal?: AbortSignal;
}

interface ArchiveCopyTarget extends CopyTarget {
  /** Throws if there is no room for a base backup of this size. */
  readonly mustFit?: (fileBytes: number) => Promise<void>;
}

interface Checkpoint {
  readonly position: LogPosition;
  readonly databasePages: number;
}

interface RunningReplica {
  readonly engine: TenantEngine;
  readonly log: LogReader;
}

export const emptyDatabase: Checkpoint = {
  position: { lsn: lsn(0), scn: scn(0), checksum: 0 },
  databasePages: 0,
};

/** Copies what readers of this replica see, while it keeps serving. */
export function copyApplied(replica: RunningReplica, target: CopyTarget): Promise<void> {
  const { engine, log } = replica;
  return withHotCopy(engine, target, async (checkpoint, minimumLsn) => {
    await redoFromLog(target, log, checkpoint, Math.max(minimumLsn, engine.state().appliedLsn));
  });
}

/** Copies everything that this replica has committed, applied or not. */
export function copyCommitted(replica: RunningReplica, target: CopyTarget): Promise<Checkpoint> {
  const { engine, log } = replica;
  return withHotCopy(engine, target, async checkpoint => {
    // Only committed changes reach the database file, so no copied page is newer than this.
    const { end } = log.state();
    return { position: end, databasePages: await redoFromLog(target, log, checkpoint, end.lsn) };
  });
}

/** Copies the state at an earlier LSN. Throws a RangeError if the database file has passed it. */
export function copyAt({ engine, log }: RunningReplica, target: CopyTarget, endLsn: number): Promise<void> {
  return withHotCopy(engine, target, async (checkpoint, minimumLsn) => {
    if (minimumLsn > endLsn) throw new RangeError(`the database file has changes after LSN ${endLsn}`);
    await redoFromLog(target, log, checkpoint, endLsn);
  });
}

/** The log from the checkpoint on is retained while `complete` runs. */
async function withHotCopy<Value>(
  engine: TenantEngine,
  { path, signal }: CopyTarget,
  complete: (checkpoint: Checkpoint, minimumLsn: number) => Promise<Value>,
): Promise<Value> {
  const snapshot = await engine.snapshot();
  try {
    await writeFile(path, bytesOf(piecesOf(() => snapshot.next())), { mode: 0o600, signal });
    const position = { lsn: snapshot.startLsn, scn: snapshot.startScn, checksum: snapshot.startChecksum };
    return await complete({ position, databasePages: snapshot.startPages }, snapshot.finish().minimumLsn);
  } finally {
    await snapshot.close();
  }
}

/** Brings a file from its checkpoint to `endLsn`, and returns its size in pages. */
export const redoFromLog = (
  target: CopyTarget,
  log: Pick<LogReader, 'read'>,
  { position: start, databasePages }: Checkpoint,
  endLsn: number,
): Promise<number> =>
  redo(target, {
    start,
    databasePages,
    endLsn,
    until: null,
    read: from => log.read(from.lsn, copyRedoBytes),
  });

/** Copies the state at `until`, or at the end of the archive. Throws OBS_ARCHIVE_*. */
export async function copyArchive(
  archive: { readonly store: ObjectStore; readonly clock: Clock; readonly identity: WantedTenant },
  until: Scn | null,
  target: ArchiveCopyTarget,
  onDamaged: RestoreBaseOptions['onDamaged'],
): Promise<{ readonly head: ArchiveHead; readonly warning: string | null }> {
  const { store } = archive;
  const { path, signal, mustFit } = target;
  const { reader, head, salvage } = await openForRestore(archive, until);
  const backup = await restoreBase({
    store,
    reader,
    head,
    until,
    onDamaged,
    restore: async base => {
      await mustFit?.(base?.fileBytes ?? 0);
      await writeFile(path, base === null ? '' : bytesOf(readBackupFile(store, base)), {
        mode: 0o600,
        signal,
      });
    },
  });
  await redo(target, {
    start: backup?.start ?? emptyDatabase.position,
    databasePages: backup === null ? 0 : backup.fileBytes / backup.pageBytes,
    endLsn: head.end?.lsn ?? 0,
    until,
    read: from => reader.read(from, transferChunkBytes),
  });
  const warnings = [salvage?.text ?? [], (await reader.clockWarning(until)) ?? []].flat();
  return { head, warning: warnings.length === 0 ? null : warnings.join('; ') };
}

interface Piece {
  readonly bytes: Uint8Array;
}

async function* piecesOf(next: () => Promise<Piece | undefined>): AsyncGenerator<Piece> {
  for (let piece = await next(); piece !== undefined; piece = await next()) yield piece;
}

async function* bytesOf(pieces: AsyncIterable<Piece>): AsyncGenerator<Uint8Array> {
  for await (const { bytes } of pieces) yield bytes;
}

/** Returns the size of the file in pages. It exists and is durable when this resolves. */
export async function redo({ path, signal }: CopyTarget, log: Redo): Promise<number> {
  const { databasePages, endLsn, until } = log;
  const corrupt = (detail: string): ObError => new ObError('OBS_TENANT_REDO_CORRUPT', { path, detail });
  const assembler = new EntryAssembler(log.start);
  let file: RawRedo | undefined;
  try {
    while (assembler.position.lsn < endLsn && (until === null || assembler.position.scn < until)) {
      signal?.throwIfAborted();
      const chunk = await log.read(assembler.position);
      if (chunk === undefined || chunk.bytes.length === 0) throw corrupt(`the log ends before LSN ${endLsn}`);
      const entries = assembler.push(chunk.bytes);
      if (isProblem(entries)) throw corrupt(entries.what);
      const records = entries
        .filter(entry => entry.kind === 'redo' && entry.endLsn <= endLsn && entry.scn <= (until ?? entry.scn))
        .map(entry => {
          const record = decodeRedo(entry.body);
          if (record.kind === 'problem') throw corrupt(record.problem);
          return record;
        });
      if (records[0] === undefined) continue;
      file ??= new RawRedo(path, { pageBytes: records[0].pageBytes, databasePages });
      file.apply(records);
    }
    // `finish` flushes on this thread, which also renews leases: leave it nothing to write.
    const handle = await open(path, 'a', 0o600);
    try {
      await handle.datasync();
    } finally {
      await handle.close();
    }
  } catch (error) {
    file?.abandon();
    throw error;
  }
  return file?.finish().databasePages ?? databasePages;
}
