/**
 * Base backups: a hot copy of the tenant's database file in compressed, immutable chunks, and a record that
 * is written last and commits the backup.
 *
 * A restore needs the file and the archived log from `start` to at least `minimum`; before `minimum` the copy
 * is not consistent. A backup that fails deletes its chunks; a purge finds those of a crashed one.
 * Correctness does not depend on LIST: a stale listing only hides a very recent backup.
 */
import { assert } from '../../base/assert.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { backupPieceBytes, backupPiecesMax } from '../../base/limits.ts';
import type { LogPosition, LogReader } from '../../base/log-access.ts';
import { momentText } from '../../base/moment.ts';
import { type Lsn, lsn, type Scn } from '../../base/scalars.ts';
import { type BackupPiece, type BackupRecord, decodeBackup, encodeBackup } from '../../codec/backup.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import { type ArchiveAccess, checkFormat } from '../archive-format.ts';
import type { ArchiveHead } from '../chain/archive-head.ts';
import { compress, decompress } from '../compression.ts';
import { TenantLayout } from '../layout.ts';
import { listedBackupKeysMax, piecesInFlightMax } from '../limits.ts';
import { orCold } from '../store/cold-storage.ts';
import { joinBytes } from '../store/object-key.ts';
import { pipelined } from '../store/pipeline.ts';
import type { ArchiveReader } from '../restore-reader.ts';
import { sha256InThread } from '../segment-file.ts';

export interface SnapshotSource {
  readonly startLsn: Lsn;
  readonly startScn: Scn;
  readonly startChecksum: number;
  readonly pageBytes: number;
  /** Returns the next chunk of the file, in ascending order, or undefined at its end. */
  next(): Promise<{ readonly position: number; readonly bytes: Uint8Array } | undefined>;
  /** Call this after `next` has reached the end. */
  finish(): { readonly minimumLsn: Lsn; readonly fileBytes: number };
}

export interface BackupOptions extends ArchiveAccess {
  readonly snapshot: SnapshotSource;
  readonly log: LogReader;
  /** The size of the log's block files. */
  readonly blockBytes: number;
  /** Resolves once the log is archived up to `position`, so that every listed backup can be restored. */
  readonly archivedTo: (position: LogPosition) => Promise<void>;
  readonly onProgress?: (doneBytes: number) => void;
}

export async function writeBaseBackup(options: BackupOptions): Promise<BackupRecord> {
  const { store, tenant, snapshot, random } = options;
  const layout = new TenantLayout(tenant.incarnation);
  await checkFormat(store, tenant);
  const backupId = layout.backupId(snapshot.startScn, random.uuid());
  const stored: string[] = [];
  const record = await storePieces(options, backupId, stored).catch(async (error: unknown) => {
    // If the store is what failed, the pieces are left to a purge.
    if (!isObError(error, 'OBS_ARCHIVE_UNAVAILABLE')) await deleteAll(store, stored).catch(() => {});
    throw error;
  });
  const outcome = await store.putIfAbsent(layout.backupRecord(backupId), encodeBackup(record));
  assert(outcome === 'created', 'a backup id is used once');
  return record;
}

async function deleteAll(store: ObjectStore, keys: readonly string[]): Promise<void> {
  for (const key of keys) await store.delete(key);
}

/** Adds each key to `stored`, and returns the record that would commit the backup. */
async function storePieces(
  options: BackupOptions,
  backupId: string,
  stored: string[],
): Promise<BackupRecord> {
  const { store, tenant, snapshot, clock } = options;
  const layout = new TenantLayout(tenant.incarnation);
  const pieces: BackupPiece[] = [];
  let count = 0;
  const uploads = pipelined(piecesOf(snapshot), piecesInFlightMax, async ({ position, bytes }) => {
    const index = count++;
    assert(index < backupPiecesMax, 'a base backup is bounded');
    const packed = await compress(bytes);
    const sha256 = await sha256InThread(packed);
    const key = layout.backupPiece(backupId, index, sha256);
    await store.put(key, packed, sha256);
    stored.push(key);
    return { key, sha256, position, rawBytes: bytes.length, storedBytes: packed.length };
  });
  for await (const piece of uploads) {
    pieces.push(piece);
    options.onProgress?.(piece.position + piece.rawBytes);
  }
  const { minimumLsn: changedTo, fileBytes } = snapshot.finish();
  // In a tenant that has long been idle, the last change precedes the start.
  const minimumLsn = lsn(Math.max(changedTo, snapshot.startLsn));
  const minimum = await positionAt(options.log, minimumLsn);
  await options.archivedTo(minimum);
  return {
    backupId,
    incarnation: tenant.incarnation,
    tenantName: tenant.name,
    siteId: options.siteId,
    wall: clock.wall(),
    pageBytes: snapshot.pageBytes,
    fileBytes,
    blockBytes: options.blockBytes,
    proposalHistory: options.log.state().proposalHistory.filter(era => era.startLsn <= snapshot.startLsn),
    start: { lsn: snapshot.startLsn, scn: snapshot.startScn, checksum: snapshot.startChecksum },
    minimum,
    pieces,
  };
}

/**
 * Lists the complete backups that LIST shows, oldest first. Skips records in cold storage, and corrupt ones
 * if given `onDamaged`.
 */
export async function listBaseBackups(
  store: ObjectStore,
  incarnation: string,
  onDamaged?: (backupId: string, error: ObError) => void,
  onCold?: (error: ObError) => void,
): Promise<readonly BackupRecord[]> {
  const records: BackupRecord[] = [];
  for await (const id of backupIds(store, incarnation)) {
    try {
      const record = await orCold(readRecord(store, incarnation, id));
      if (isObError(record)) onCold?.(record);
      else if (record !== undefined) records.push(record);
    } catch (error) {
      if (onDamaged === undefined || !isObError(error, 'OBS_ARCHIVE_CORRUPT')) throw error;
      onDamaged(id, error);
    }
  }
  return records;
}

export async function* backupIds(store: ObjectStore, incarnation: string): AsyncGenerator<string> {
  const layout = new TenantLayout(incarnation);
  let after = '';
  for (;;) {
    const keys = await store.list(layout.backups, { after, max: listedBackupKeysMax });
    const ids = [...new Set(keys.map(key => key.slice(layout.backups.length).split('/')[0] ?? ''))];
    yield* ids;
    if (keys.length < listedBackupKeysMax) return;
    // Skips the remaining pieces of the last one, which may be many.
    after = `${layout.backups}${ids.at(-1)}/zzzz`;
  }
}

/** The file's bytes in ascending order, each piece checked. */
export async function* readBackupFile(
  store: ObjectStore,
  record: BackupRecord,
): AsyncGenerator<{ readonly position: number; readonly bytes: Uint8Array }> {
  let position = 0;
  for await (const piece of pipelined(record.pieces, piecesInFlightMax, each => readPiece(store, each))) {
    if (piece.position !== position) break;
    position += piece.bytes.length;
    yield piece;
  }
  if (position !== record.fileBytes)
    throw new ObError('OBS_ARCHIVE_CORRUPT', {
      dest: store.name,
      key: record.backupId,
      why: `its pieces hold ${position} of ${record.fileBytes} bytes`,
    });
}

async function readPiece(
  store: ObjectStore,
  { key, sha256, position, rawBytes }: BackupPiece,
): Promise<{ readonly position: number; readonly bytes: Uint8Array }> {
  const corrupt = (why: string) => new ObError('OBS_ARCHIVE_CORRUPT', { dest: store.name, key, why });
  const stored = await store.get(key);
  if (stored === undefined) throw new ObError('OBS_ARCHIVE_OBJECT_MISSING', { dest: store.name, key });
  if ((await sha256InThread(stored)) !== sha256) throw corrupt('hash mismatch');
  const bytes = await decompress(stored, rawBytes, corrupt);
  if (bytes.length !== rawBytes) throw corrupt('length mismatch');
  return { position, bytes };
}

export type RestorePlan =
  /** `backup` is null if the log is complete, so that replay begins with an empty database. */
  | { readonly kind: 'plan'; readonly backup: BackupRecord | null }
  /** The range that can be restored instead, starting at `backup`. `from` is null if there is none. */
  | {
      readonly kind: 'impossible';
      readonly backup: BackupRecord | null;
      readonly from: Scn | null;
      readonly to: Scn | null;
    };

type ArchivedRange = Pick<ArchiveHead, 'begin' | 'end'>;
type RestorableArchive = Pick<ArchiveHead, 'begin' | 'end' | 'earlier' | 'checkpointScn' | 'tenant'>;

/** Returns the range of log that leads to `until` or the archived end. A later gap does not affect it. */
function rangeOf(
  { begin, end, earlier, checkpointScn }: Omit<RestorableArchive, 'tenant'>,
  until: Scn | null,
) {
  // An idle tenant's archive is complete beyond its last entry.
  const last: ArchivedRange = { begin, end: end && { ...end, scn: checkpointScn } };
  if (until === null || begin === null || begin.scn <= until) return last;
  return earlier.findLast(stretch => stretch.begin.scn <= until) ?? last;
}

/**
 * Chooses, by positions alone, the newest backup from which log without a gap reaches `until` or the end. A
 * target older than all backups needs none if the log is complete from its first byte.
 */
export function planRestore(
  backups: readonly BackupRecord[],
  { begin, end }: ArchivedRange,
  until: Scn | null,
): RestorePlan {
  if (begin === null || end === null) return { kind: 'impossible', backup: null, from: null, to: null };
  const usable = backups.filter(({ start, minimum }) => start.lsn >= begin.lsn && minimum.lsn <= end.lsn);
  const needsNone = begin.lsn === 0;
  const target = until ?? end.scn;
  if (target <= end.scn) {
    const backup = usable.filter(({ minimum }) => minimum.scn <= target).at(-1);
    if (backup !== undefined) return { kind: 'plan', backup };
    if (needsNone) return { kind: 'plan', backup: null };
  }
  if (needsNone) return { kind: 'impossible', backup: null, from: begin.scn, to: end.scn };
  const [earliest] = usable.toSorted((one, other) => one.minimum.scn - other.minimum.scn);
  return { kind: 'impossible', backup: earliest ?? null, from: earliest?.minimum.scn ?? null, to: end.scn };
}

/**
 * Chooses a backup with `planRestore`. A failover may truncate log that backups depend on. Their records
 * remain, and once the new log passes their positions, only checksums show that they belong to another
 * history. Throws OBS_ARCHIVE_NOT_ENOUGH_LOG, OBS_ARCHIVE_NO_BACKUP.
 */
export async function chooseBackup(
  store: ObjectStore,
  reader: ArchiveReader,
  archived: RestorableArchive,
  until: Scn | null,
  listed?: readonly BackupRecord[],
): Promise<BackupRecord | null> {
  const range = rangeOf(archived, until);
  let backups = listed ?? (await listBaseBackups(store, archived.tenant.incarnation));
  for (;;) {
    const { backup, ...plan } = planRestore(backups, range, until);
    if (backup !== null && !(await isArchived(reader, backup.minimum))) {
      backups = backups.filter(other => other !== backup);
      continue;
    }
    // Without a backup, the range starts with the tenant's first commit.
    const needsFirst = backup === null && until !== null && range.begin?.lsn === 0;
    const first = needsFirst ? (await reader.read(lsn(0), 1))?.end.scn : undefined;
    if (plan.kind === 'plan' && (until === null || until >= (first ?? 0))) return backup;
    const from = first ?? (plan.kind === 'plan' ? null : plan.from);
    const to = range.end?.scn ?? null;
    const dest = store.name;
    if (from === null || to === null) throw new ObError('OBS_ARCHIVE_NO_BACKUP', { dest });
    throw outsideRange(dest, until, from, to);
  }
}

export const outsideRange = (dest: string, until: Scn | null, from: Scn, to: Scn): ObError =>
  new ObError('OBS_ARCHIVE_NOT_ENOUGH_LOG', {
    dest,
    until: until ?? 'the end',
    from,
    to,
    untilTime: momentText(until ?? to),
    fromTime: momentText(from),
    toTime: momentText(to),
  });

/** Whether the archive's history contains the position. Uses the reader's last head if that covers it. */
export async function isArchived(reader: ArchiveReader, position: LogPosition): Promise<boolean> {
  try {
    if (!(await reader.endsAt(position))) await reader.confirm(position);
    return true;
  } catch (error) {
    if (isObError(error, 'OBS_ARCHIVE_DIVERGED')) return false;
    throw error;
  }
}

/** Undefined for a backup that is not complete. */
export async function readRecord(
  store: ObjectStore,
  incarnation: string,
  backupId: string,
): Promise<BackupRecord | undefined> {
  const dest = store.name;
  const key = new TenantLayout(incarnation).backupRecord(backupId);
  const bytes = await store.get(key);
  if (bytes === undefined) return undefined;
  const decoded = decodeBackup(bytes);
  if (decoded.kind === 'newer')
    throw new ObError('OBS_ARCHIVE_FORMAT_NEWER', { dest, key, version: decoded.version });
  if (decoded.kind === 'problem') throw new ObError('OBS_ARCHIVE_CORRUPT', { dest, key, why: decoded.why });
  const { record } = decoded;
  if (record.incarnation !== incarnation || record.backupId !== backupId)
    throw new ObError('OBS_ARCHIVE_FOREIGN', { dest, found: `backup ${record.backupId}`, wanted: backupId });
  return record;
}

/** Joins snapshot chunks into objects of a bounded, useful size. */
async function* piecesOf(
  snapshot: SnapshotSource,
): AsyncGenerator<{ readonly position: number; readonly bytes: Uint8Array }> {
  let parts: Uint8Array[] = [];
  let start = 0;
  let size = 0;
  for (;;) {
    const piece = await snapshot.next();
    if (piece !== undefined) {
      assert(piece.position === start + size, 'a snapshot comes in order');
      parts.push(piece.bytes);
      size += piece.bytes.length;
    }
    if (size > 0 && (piece === undefined || size >= backupPieceBytes)) {
      yield { position: start, bytes: joinBytes(parts) };
      start += size;
      parts = [];
      size = 0;
    }
    if (piece === undefined) return;
  }
}

async function positionAt(log: LogReader, at: Lsn): Promise<LogPosition> {
  const { end } = log.state();
  if (end.lsn === at) return end;
  const chunk = await log.read(at, 1);
  assert(chunk.start.lsn === at, 'a position is a group boundary');
  return chunk.start;
}
