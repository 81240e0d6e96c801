/**
 * Applies archive retention: finds the newest base backup from which the whole window can be restored, and
 * retires older backups and the log before it.
 *
 * This file only updates the chain. The archiver deletes retired objects later and in order, so readers have
 * time to finish, no referenced object is ever missing, and a crash leaks nothing. The purge writes under the
 * epoch that owns the archive, concurrently with its archiver; the writer that loses a manifest number
 * rereads the chain and retries.
 */
import { isObError, ObError, unlessFailed } from '../base/errors.ts';
import { type Lsn, type Scn, scn } from '../base/scalars.ts';
import type { BackupRecord } from '../codec/backup.ts';
import type { ArchiveState } from '../codec/manifest.ts';
import type { ObjectStore } from '../platform/object-store.ts';
import type { ArchiveAccess } from './archive-format.ts';
import { backupIds, chooseBackup, listBaseBackups, readBackupFile } from './backup/base-backup.ts';
import { type ChainHead, inlineRange, ownerOf, removableBelow } from './chain/chain-core.ts';
import { TenantLayout } from './layout.ts';
import { listAll } from './store/listing.ts';
import { manifestRaceMax } from './limits.ts';
import { ManifestChain } from './chain/manifest-chain.ts';
import { keptAfterPurge } from './chain/pruning-core.ts';
import { ArchiveReader } from './restore-reader.ts';

export interface PurgeOptions extends ArchiveAccess {
  /** Every time from this SCN on that is restorable now remains restorable. */
  readonly windowStart: Scn;
  /** The oldest log that a known reader still needs, if any. */
  readonly neededFrom: Lsn | null;
  readonly planOnly: boolean;
}

export interface PurgeOutcome {
  /** The backup that starts the window. Null if none is old enough, in which case everything is kept. */
  readonly keptBackup: string | null;
  /** The oldest time that can be restored after the purge, if there is a `keptBackup`. */
  readonly restorableFrom: Scn | null;
  readonly backups: readonly string[];
  readonly backupBytes: number;
  readonly segments: number;
  readonly segmentBytes: number;
  /** The number of objects from backups that were never completed. */
  readonly abandonedPieces?: number;
  /** The bucket keeps deleted objects as old versions, so the purge alone frees no space. */
  readonly keepsVersions?: true;
}

const nothing: PurgeOutcome = {
  keptBackup: null,
  restorableFrom: null,
  backups: [],
  backupBytes: 0,
  segments: 0,
  segmentBytes: 0,
};

/**
 * Throws OBS_ARCHIVE_FENCED, OBS_ARCHIVE_SEALED where the archive is not this site's to write,
 * OBS_ARCHIVE_PURGE_REFUSED, and what the store throws.
 */
export async function purgeArchive(options: PurgeOptions): Promise<PurgeOutcome> {
  const { store, tenant, neededFrom } = options;
  // A backup with a damaged record counts as abandoned.
  const all = await listBaseBackups(store, tenant.incarnation, () => {});
  const base = await firstBackup(options, all);
  if (base === null) return nothing;
  const layout = new TenantLayout(tenant.incarnation);
  const head = await new ManifestChain(store, layout, tenant).load();
  const { state } = head;
  const retired = new Set(state.retired.map(({ key }) => key));
  // In this order a restore takes the last that it can: those before this one are of no use in the window.
  // They may start at the same checkpoint.
  const first = all.findIndex(({ backupId }) => backupId === base.backupId);
  const old = all
    .slice(0, Math.max(0, first))
    .filter(({ backupId }) => !retired.has(layout.backupRecord(backupId)));
  // The record goes first: without it there is no backup, whatever is left of its pieces.
  const keys = old.flatMap(({ backupId, pieces }) => [
    layout.backupRecord(backupId),
    ...pieces.map(({ key }) => key),
  ]);
  const abandoned = (await abandonedPieces(options, all, base)).filter(key => !retired.has(key));
  keys.push(...abandoned);
  const below = neededFrom !== null && neededFrom < base.start.lsn ? neededFrom : base.start.lsn;
  const deletes = keys.length > 0 || state.segments.some(({ end }) => end.lsn <= below);
  if (deletes && !options.planOnly) await mustBeIntact(store, base);
  const gone = await retire(options, head, below, keys);
  return {
    keptBackup: base.backupId,
    restorableFrom: base.minimum.scn,
    backups: old.map(({ backupId }) => backupId),
    backupBytes: sumOf(old.flatMap(({ pieces }) => pieces)),
    segments: gone.length,
    segmentBytes: sumOf(gone),
    abandonedPieces: abandoned.length,
    ...(store.traits?.keepsVersions === true ? { keepsVersions: true } : {}),
  };
}

/** Pieces of unrecorded backups started before `base`. The window needs none, even if one is running. */
async function abandonedPieces(
  { store, tenant }: PurgeOptions,
  complete: readonly BackupRecord[],
  base: BackupRecord,
): Promise<string[]> {
  const layout = new TenantLayout(tenant.incarnation);
  const keys: string[] = [];
  for await (const id of backupIds(store, tenant.incarnation)) {
    if (id >= layout.backupId(base.start.scn, '')) break;
    if (complete.some(({ backupId }) => backupId === id)) continue;
    // The record sorts last and goes first, if the backup has been completed since it was listed.
    keys.push(...(await listAll(store, `${layout.backups}${id}/`)).toReversed());
  }
  return keys;
}

/** The newest backup that was complete where the window begins, and is of the archive's own history. */
async function firstBackup(
  { store, tenant, clock, windowStart }: PurgeOptions,
  all: readonly BackupRecord[],
): Promise<BackupRecord | null> {
  const reader = new ArchiveReader({ store, clock, identity: { incarnation: tenant.incarnation } });
  const head = await reader.head();
  try {
    return await chooseBackup(store, reader, head, scn(Math.min(windowStart, head.checkpointScn)), all);
  } catch (error) {
    const isNone =
      isObError(error, 'OBS_ARCHIVE_NO_BACKUP') || isObError(error, 'OBS_ARCHIVE_NOT_ENOUGH_LOG');
    if (!isNone) throw error;
    return null;
  }
}

/** Reads the whole backup: after the purge, nothing older can stand in for it. */
async function mustBeIntact(store: ObjectStore, backup: BackupRecord): Promise<void> {
  const pieces = readBackupFile(store, backup);
  try {
    while ((await pieces.next()).done !== true);
  } catch (error) {
    if (!isObError(error) || error.kind !== 'corrupt') throw error;
    throw new ObError('OBS_ARCHIVE_PURGE_REFUSED', { backup: backup.backupId, why: error.message }, error);
  }
}

/** Retires `keys` and all log that ends at or before `below`. Returns the retired segments. */
async function retire(
  { store, tenant, siteId, planOnly, clock, random }: PurgeOptions,
  known: ChainHead,
  below: Lsn,
  keys: readonly string[],
): Promise<ArchiveState['segments']> {
  const dest = store.name;
  const layout = new TenantLayout(tenant.incarnation);
  const chain = new ManifestChain(store, layout, tenant);
  let head = await chain.reload(known);
  let attempted: ArchiveState['segments'] = [];
  for (let attempt = 0; attempt < manifestRaceMax; attempt += 1) {
    const { state } = head;
    const gone = state.segments.filter(({ end }) => end.lsn <= below);
    // An attempt can seem lost although it is in the chain, if the archiver wrote a guard right after it.
    if (gone.length > 0) attempted = gone;
    if (planOnly || (gone.length === 0 && keys.length === 0)) return attempted;
    const owner = ownerOf(state);
    if (owner?.siteId !== siteId) throw new ObError('OBS_ARCHIVE_FENCED', { dest, epoch: owner?.epoch ?? 0 });
    const { epoch, sealed } = owner;
    if (sealed !== null)
      throw new ObError('OBS_ARCHIVE_SEALED', { dest, lsn: sealed.lsn, switchoverId: sealed.switchoverId });
    // A head without a full state gets one next.
    const from =
      head.keptFrom === undefined ? head : { ...head, fullAt: 0, keptFrom: keptAfterPurge(head, below) };
    const manifests = new Set([...inlineCopies(head, below), ...(await chain.prunable(from))]);
    const next = await chain.append(from, {
      epoch,
      siteId,
      nonce: random.uuid(),
      wall: clock.wall(),
      records: [
        {
          kind: 'purged',
          below,
          keys: [...keys, ...[...manifests].map(number => layout.manifest(number))],
        },
      ],
    });
    if (next !== 'lost') {
      // Readers search longer from a hint whose manifest has been pruned, but they find the head.
      if (next.keptFrom !== undefined) await unlessFailed(chain.hint(next.state.number));
      return attempted;
    }
    head = await chain.load(head);
  }
  throw new ObError('OBS_ARCHIVE_UNAVAILABLE', {
    dest,
    why: `lost ${manifestRaceMax} races for the next manifest`,
  });
}

/** The manifests that hold purged log and are not about to be deleted. Retiring one removes that log. */
function inlineCopies(head: ChainHead, below: Lsn): number[] {
  const { segments, forked, number } = head.state;
  const all = [...segments, ...forked];
  const copies = new Set<number>();
  for (const segment of all.filter(({ end }) => end.lsn <= below)) {
    const { first, last } = inlineRange([segment]) ?? { first: 1, last: 0 };
    for (let at = Math.max(first, removableBelow(head)); at <= Math.min(last, number); at += 1)
      copies.add(at);
  }
  for (const { end, inManifest = 0 } of all) if (end.lsn > below) copies.delete(inManifest);
  return [...copies];
}

const sumOf = (objects: readonly { readonly storedBytes: number }[]): number =>
  objects.reduce((sum, { storedBytes }) => sum + storedBytes, 0);
