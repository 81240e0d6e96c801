/**
 * Applies archive retention: finds the newest base backup from which the whole window can be restored, and
 * retires older backups and the log before it.
 *
 * This file only updates the chain. The archiver deletes retired objects later and in order, so readers have
 * time to finish, no referenced object is ever missing, and a crash leaks nothing. The purge writes under the
 * epoch that owns the archive, concurrently with its archiver; the writer that loses a manifest number
 * rereads the chain and retries.
 *
 * A full store has no room for that manifest, so there the purge deletes first, and does not wait.
 */
import { isObError, ObError, unlessFailed } from '../base/errors.ts';
import { type Lsn, type Scn, scn } from '../base/scalars.ts';
import type { BackupRecord } from '../codec/backup.ts';
import type { ArchiveState, EpochRecord } from '../codec/manifest.ts';
import type { ObjectStore } from '../platform/object-store.ts';
import type { ArchiveAccess } from './archive-format.ts';
import { backupIds, chooseBackup, listBaseBackups, readBackupFile } from './backup/base-backup.ts';
import { type ChainHead, inlineRange, ownerOf, removableBelow } from './chain/chain-core.ts';
import { deleteRetired, orFull } from './deletion.ts';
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
  /** The store has just refused a test write for lack of space, so no archiver may be running. */
  readonly isFull?: boolean;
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
  /** The archive was full, so the objects were deleted at once. */
  readonly wasFull?: true;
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
 * OBS_ARCHIVE_PURGE_REFUSED, OBS_ARCHIVE_PURGE_UNRECORDED, and what the store throws.
 */
export async function purgeArchive(options: PurgeOptions): Promise<PurgeOutcome> {
  const { store, tenant, neededFrom } = options;
  // A backup whose record is damaged or in cold storage counts as abandoned.
  let cold: ObError | undefined;
  const all = await listBaseBackups(
    store,
    tenant.incarnation,
    () => {},
    error => void (cold = error),
  );
  const base = await firstBackup(options, all);
  // The backup that starts the window is probably the one that cannot be read.
  if (base === null && cold !== undefined) throw cold;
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
  const gone = options.isFull === true ? 'full' : await orFull(retire(options, head, below, keys));
  const segments = gone === 'full' ? await purgeFullStore(options, below, keys) : gone;
  return {
    keptBackup: base.backupId,
    restorableFrom: base.minimum.scn,
    backups: old.map(({ backupId }) => backupId),
    backupBytes: sumOf(old.flatMap(({ pieces }) => pieces)),
    segments: segments.length,
    segmentBytes: sumOf(segments),
    abandonedPieces: abandoned.length,
    ...(store.traits?.keepsVersions === true ? { keepsVersions: true } : {}),
    ...(gone === 'full' ? { wasFull: true } : {}),
  };
}

/**
 * Deletes until the manifest fits, and then the rest. The chain names no backup, so those go first. Log goes
 * before its manifest only if that is not enough, oldest first, and none of it is needed for the window.
 */
async function purgeFullStore(
  options: PurgeOptions,
  below: Lsn,
  backupKeys: readonly string[],
): Promise<ArchiveState['segments']> {
  const { store, tenant } = options;
  const layout = new TenantLayout(tenant.incarnation);
  const chain = new ManifestChain(store, layout, tenant);
  const head = await chain.load();
  mustOwn(options, head.state);
  const retiredKeys = ({ state }: ChainHead): string[] => state.retired.map(({ key }) => key);
  const inline = inlineCopies(head, below).map(number => layout.manifest(number));
  for (const keys of [[...retiredKeys(head), ...backupKeys], ...logSteps(head.state, below), inline]) {
    await orFull(deleteRetired(options, head, keys));
    const gone = await orFull(retire(options, head, below, backupKeys));
    if (gone === 'full') continue;
    const newest = await chain.load(head);
    // The archiver repeats this and records it, also for what needs a write and does not fit yet.
    await orFull(deleteRetired(options, newest, retiredKeys(newest)));
    return gone;
  }
  throw new ObError('OBS_ARCHIVE_PURGE_UNRECORDED', { dest: store.name, below });
}

/** The objects of the log up to `below`, oldest first, in batches that double in size. */
function logSteps({ segments, forked }: ArchiveState, below: Lsn): string[][] {
  const all = [...segments, ...forked];
  // A claim may have cut a segment, whose object then has two records.
  const kept = new Set(all.filter(({ end }) => end.lsn > below).map(({ key }) => key));
  const keys = all.map(({ key }) => key).filter(key => !kept.has(key));
  const steps: string[][] = [];
  while (keys.length > 0) steps.push(keys.splice(0, 2 ** steps.length));
  return steps;
}

function mustOwn({ store: { name: dest }, siteId }: PurgeOptions, state: ArchiveState): EpochRecord {
  const owner = ownerOf(state);
  if (owner?.siteId !== siteId) throw new ObError('OBS_ARCHIVE_FENCED', { dest, epoch: owner?.epoch ?? 0 });
  const { sealed } = owner;
  if (sealed === null) return owner;
  throw new ObError('OBS_ARCHIVE_SEALED', { dest, lsn: sealed.lsn, switchoverId: sealed.switchoverId });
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
  options: PurgeOptions,
  known: ChainHead,
  below: Lsn,
  keys: readonly string[],
): Promise<ArchiveState['segments']> {
  const { store, tenant, siteId, planOnly, clock, random } = options;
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
    const { epoch } = mustOwn(options, state);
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
