/**
 * Checks that the objects a restore needs exist, without reading them (`verify.ts` reads them). One LIST
 * covers up to a thousand objects. A listing may be stale, so an object that it lacks is looked up before it
 * counts as missing.
 */
import { isObError, ObError } from '../base/errors.ts';
import { type Lsn, lsn, type Scn, scn, wallMicros } from '../base/scalars.ts';
import type { BackupRecord } from '../codec/backup.ts';
import type { Clock } from '../platform/clock.ts';
import type { ObjectStore } from '../platform/object-store.ts';
import type { ArchivedTenant } from './archive-format.ts';
import { type ArchiveHead, headOf } from './chain/archive-head.ts';
import { chooseBackup, isArchived, listBaseBackups } from './backup/base-backup.ts';
import { firstRestorableScn } from './backup/restore-base.ts';
import type { ChainHead } from './chain/chain-core.ts';
import {
  type BackupObjects,
  type Inspection,
  type InspectionScope,
  missingSegment,
  type RestoreBase,
} from './archiver/integrity-core.ts';
import { TenantLayout } from './layout.ts';
import { adoptionScanBytes, listedKeysMaxDefault } from './limits.ts';
import { isCold, objectExists, orCold } from './store/cold-storage.ts';
import { listPages } from './store/listing.ts';
import { ManifestChain } from './chain/manifest-chain.ts';
import { ArchiveReader } from './restore-reader.ts';

export interface TenantObjects {
  readonly store: ObjectStore;
  readonly tenant: ArchivedTenant;
}

export interface InspectedArchive extends TenantObjects {
  readonly clock: Clock;
}

/** `stale`: the chain no longer ends with `head`. Throws what the store throws. */
export async function inspectArchive(
  archive: InspectedArchive,
  head: ChainHead,
  { scope, from }: { readonly scope: InspectionScope; readonly from: Lsn },
): Promise<Omit<Inspection, 'history'> | 'stale'> {
  const { store, tenant } = archive;
  const layout = new TenantLayout(tenant.incarnation);
  const { state } = head;
  const manifests = neededManifests(layout, head);
  // A full inspection reads the newest manifest, so it need not look for it.
  const absent = await missingKeys(store, scope === 'full' ? manifests.slice(0, -1) : manifests);
  if (absent.has(layout.manifest(state.number))) return 'stale';
  if (scope === 'full' && !(await new ManifestChain(store, layout, tenant).holds(head))) return 'stale';
  // Only S3 has storage classes. The new full state that repairs a hole also supersedes cold manifests.
  const mayBeCold = scope === 'full' && store.traits?.isBilled === true && head.fullAt > 0;
  const isBaseCold = mayBeCold && isCold(await orCold(store.getRange(layout.manifest(head.fullAt), 0, 1)));
  return {
    hasManifestHole: absent.size > 0 || isBaseCold,
    missing: await missingSegments(archive, head, from, absent.size === 0 ? head.fullAt : undefined),
    base: scope === 'full' ? await restoreBase(archive, head) : null,
  };
}

/**
 * The cheap check of an idle tenant, usually one request: whether its directory has what a restore needs, and
 * no manifest or base backup that the archiver does not know. If not, an inspection must follow.
 */
export async function auditArchive(
  { store, tenant }: InspectedArchive,
  head: ChainHead,
  backups: BackupObjects,
): Promise<{ readonly isAsExpected: boolean; readonly hasLoss: boolean; readonly requests: number }> {
  const layout = new TenantLayout(tenant.incarnation);
  const segments = keysOf(head.state.segments);
  const unseen = new Set([layout.format, ...neededManifests(layout, head), ...segments, ...backups.keys]);
  const inline = new Map(
    head.state.segments.map(({ inManifest, key }) => [inManifest && layout.manifest(inManifest), key]),
  );
  const next = layout.manifest(head.state.number + 1);
  let [requests, records, hasNext] = [0, 0, false];
  for await (const page of listPages(store, layout.directory)) {
    requests += 1;
    for (const key of [...page, ...page.flatMap(each => inline.get(each) ?? [])]) unseen.delete(key);
    records += page.filter(key => key.startsWith(layout.backups) && key.endsWith('/record')).length;
    hasNext ||= page.some(
      key => key >= next && key.length === next.length && key.startsWith(layout.manifests),
    );
  }
  // Another site that extends the chain may also have purged it.
  const hasLoss = unseen.size > 0 && !hasNext;
  return { isAsExpected: unseen.size === 0 && records === backups.records && !hasNext, hasLoss, requests };
}

const neededManifests = (layout: TenantLayout, { state, fullAt }: ChainHead): string[] =>
  Array.from({ length: state.number - fullAt + 1 }, (_, index) => layout.manifest(fullAt + index));

/** Throws OBS_ARCHIVE_NOT_RESTORABLE unless a restore from `backup` would reach the archived end now. */
export async function mustBeRestorable(
  archive: InspectedArchive,
  backup: BackupRecord,
  current?: ChainHead,
): Promise<void> {
  const { store, tenant } = archive;
  const head =
    current ?? (await new ManifestChain(store, new TenantLayout(tenant.incarnation), tenant).load());
  const { begin, end } = headOf(tenant, head.state);
  const refuse = (why: string) =>
    new ObError('OBS_ARCHIVE_NOT_RESTORABLE', { dest: store.name, backup: backup.backupId, why });
  if (begin === null || end === null || begin.lsn > backup.start.lsn || end.lsn < backup.minimum.lsn)
    throw refuse(`the archive lacks log between LSN ${backup.start.lsn} and ${backup.minimum.lsn}`);
  const [segment] = await missingSegments(archive, head, lsn(backup.start.lsn + 1));
  if (segment !== undefined) throw refuse(missingSegment(segment).message);
  const [piece] = await missingPieces(store, backup);
  if (piece !== undefined) throw refuse(`${piece} is missing`);
}

/** Chooses as a restore does. */
async function restoreBase(
  { store, tenant, clock }: InspectedArchive,
  head: ChainHead,
): Promise<RestoreBase> {
  const archived = headOf(tenant, head.state);
  if (archived.begin === null) return { from: lsn(0) };
  const cold: ObError[] = [];
  try {
    const reader = new ArchiveReader({ store, clock, identity: tenant, known: head });
    const listed = await listBaseBackups(store, tenant.incarnation, undefined, error => cold.push(error));
    const backup = await chooseBackup(store, reader, archived, null, listed);
    const objects = {
      records: listed.length + cold.length,
      keys: backup?.pieces.map(({ key }) => key) ?? [],
    };
    const logStart = await completeLogStart(store, reader, archived);
    if (backup === null) return { from: lsn(0), objects, earliestScn: logStart ?? null };
    // Backups of an idle tenant start at the same checkpoint, and are then listed in random order.
    const times = listed.filter(({ start }) => start.scn === backup.start.scn).map(({ wall }) => wall);
    const [piece] = await missingPieces(store, backup);
    if (piece !== undefined) return { why: `${piece} of the newest base backup is missing` };
    const retired = new Set(keysOf(head.state.retired));
    const layout = new TenantLayout(tenant.incarnation);
    const kept = listed.filter(({ backupId }) => !retired.has(layout.backupRecord(backupId)));
    const earliestScn = logStart ?? (await earliestBackup(reader, archived, kept, backup));
    const purgeScn = purgeScnOf(head, kept.slice(0, kept.indexOf(backup) + 1));
    return {
      from: backup.start.lsn,
      backupTime: wallMicros(Math.max(...times)),
      objects,
      earliestScn,
      purgeScn,
    };
  } catch (error) {
    if (isObError(error, 'OBS_ARCHIVE_NO_BACKUP'))
      return {
        why:
          cold.at(-1)?.message ??
          `the archive lacks log before LSN ${archived.begin.lsn} and has no base backup after it`,
      };
    if (isUnreadable(error)) return { why: error.message };
    throw error;
  }
}

const isUnreadable = (error: unknown): error is ObError =>
  isCold(error) || (isObError(error) && error.kind === 'corrupt');

/** A purge retires the backups and the log before the newest backup that predates its window. */
function purgeScnOf({ state }: ChainHead, backups: readonly BackupRecord[]): Scn | undefined {
  const firstEnd = state.segments[0]?.end.lsn ?? Number.POSITIVE_INFINITY;
  const scns = backups.flatMap(({ start, minimum }, at) =>
    at > 0 || firstEnd <= start.lsn ? minimum.scn : [],
  );
  return scns.length === 0 ? undefined : scn(Math.min(...scns));
}

/** Where `readCatalog`'s last range starts if it needs no backup. Missing segments are reported apart. */
async function completeLogStart(
  store: ObjectStore,
  reader: ArchiveReader,
  { begin, end }: ArchiveHead,
): Promise<Scn | undefined> {
  if (begin?.lsn !== 0 || end === null) return undefined;
  try {
    return await firstRestorableScn(store, reader, Math.min(end.lsn, adoptionScanBytes));
  } catch (error) {
    if (isUnreadable(error) || isObError(error, 'OBS_ARCHIVE_OBJECT_MISSING')) return undefined;
    throw error;
  }
}

/** Where that range starts otherwise. `newest` is known to be usable. */
async function earliestBackup(
  reader: ArchiveReader,
  { begin, epochs }: ArchiveHead,
  backups: readonly BackupRecord[],
  newest: BackupRecord,
): Promise<Scn> {
  for (const { start, minimum } of backups.toSorted((one, other) => one.minimum.scn - other.minimum.scn)) {
    if (minimum.scn >= newest.minimum.scn) break;
    if (begin === null || start.lsn < begin.lsn) continue;
    const mayBeCut = epochs.some(({ cut }) => cut !== null && cut.lsn < minimum.lsn);
    try {
      if (!mayBeCut || (await isArchived(reader, minimum))) return minimum.scn;
    } catch (error) {
      if (!isUnreadable(error)) throw error;
    }
  }
  return newest.minimum.scn;
}

/** The manifests from `checkedFrom` on are known to exist. */
export async function missingSegments(
  { store, tenant }: TenantObjects,
  { state }: ChainHead,
  from: Lsn,
  checkedFrom = Number.POSITIVE_INFINITY,
): Promise<Inspection['missing']> {
  const layout = new TenantLayout(tenant.incarnation);
  const wanted = state.segments.filter(
    ({ end, inManifest = 0 }) => end.lsn >= from && inManifest < checkedFrom,
  );
  const gone = await missingKeys(
    store,
    wanted.flatMap(({ inManifest }) => (inManifest ? layout.manifest(inManifest) : [])),
  );
  const segments = wanted.filter(({ inManifest }) => !inManifest || gone.has(layout.manifest(inManifest)));
  const missing = await missingKeys(store, keysOf(segments));
  return segments.filter(({ key }) => missing.has(key));
}

export const missingPieces = (store: ObjectStore, { pieces }: BackupRecord): Promise<ReadonlySet<string>> =>
  missingKeys(store, keysOf(pieces));

const keysOf = (objects: readonly { readonly key: string }[]): string[] => objects.map(({ key }) => key);

async function missingKeys(store: ObjectStore, keys: readonly string[]): Promise<ReadonlySet<string>> {
  const sorted = keys.toSorted();
  const [first = '', last = ''] = [sorted[0], sorted.at(-1)];
  const missing = new Set(sorted);
  let shared = 0;
  while (shared < first.length && first[shared] === last[shared]) shared += 1;
  // This value sorts just before the first key.
  let after = first.slice(0, -1);
  while (missing.size > 1 && after < last) {
    const page = await store.list(first.slice(0, shared), { after, max: listedKeysMaxDefault });
    for (const key of page) missing.delete(key);
    if (page.length < listedKeysMaxDefault) break;
    after = page.at(-1) ?? last;
  }
  for (const key of missing) if (await objectExists(store, key)) missing.delete(key);
  return missing;
}
