/**
 * Finds what can be restored from a tenant's archive that lacks objects, as a copy does whose source was lost
 * while objects were still arriving. The result is a chain head that names only log which is there, so the
 * ordinary reader restores from it. Segments and backup pieces are looked for, but not read.
 *
 * Must never write to the chain, or pass a prefix off as the whole archive.
 */
import { isObError, ObError } from '../base/errors.ts';
import type { LogPosition } from '../base/log-access.ts';
import { momentText } from '../base/moment.ts';
import { type Lsn, lsn, type Scn } from '../base/scalars.ts';
import type { ArchiveState, Manifest, SegmentRecord } from '../codec/manifest.ts';
import { chooseBackup, listBaseBackups } from './backup/base-backup.ts';
import { type ArchiveHead, stretchesOf } from './chain/archive-head.ts';
import { type ChainHead, cutOff, headEpochOf, milestoneOf } from './chain/chain-core.ts';
import { ManifestChain } from './chain/manifest-chain.ts';
import { readableEnd } from './chain/readable-end.ts';
import { missingPieces, missingSegments, type TenantObjects } from './inspection.ts';
import { TenantLayout } from './layout.ts';
import { manifestMilestone } from './limits.ts';
import { ArchiveReader, type ArchiveReaderOptions } from './restore-reader.ts';
import { isCold, orCold } from './store/cold-storage.ts';
import { QuietMarkers } from './watermark/quiet-markers.ts';

export interface Salvage {
  /** Missing log is a gap in this state, and it ends where the newest possible restore ends. */
  readonly head: ChainHead;
  /**
   * `none`: only the hint shows later manifests, as in any copy that was made while the archive was in use.
   * `past`: only earlier times are lost. `merged`: the end can be restored, but only through `head`, which
   * has the parts of a missing merged segment, or does without manifests in cold storage. `end`: the end
   * cannot be restored.
   */
  readonly loss: 'none' | 'past' | 'merged' | 'end';
  /** Names the object that is to blame. */
  readonly cause: ObError;
  /** The cause, how far a restore reaches, and what is beyond that. */
  readonly text: string;
}

export interface RestorableArchive {
  readonly reader: ArchiveReader;
  readonly head: ArchiveHead;
  readonly salvage: Salvage | null;
}

/** Opens as much of an archive as is whole. `until` is as for `currentHead`. */
export async function openSalvaged(
  options: Pick<ArchiveReaderOptions, 'store' | 'clock' | 'identity'>,
  until: Scn | null,
): Promise<RestorableArchive> {
  let known: ChainHead | null = null;
  const live = new ArchiveReader({ ...options, onHead: head => void (known = head) });
  const tenant = await live.open();
  const current = await live.currentHead(until).catch((error: unknown) => {
    // `findSalvage` meets the same damage, and reports it.
    if (isCold(error) || (isObError(error) && error.kind === 'corrupt')) return null;
    throw error;
  });
  const salvage = await findSalvage({ store: options.store, tenant }, known);
  if (salvage === null) return { reader: live, head: current ?? (await live.currentHead(until)), salvage };
  const reader = new ArchiveReader({ ...options, identity: tenant, known: salvage.head, isPinned: true });
  return { reader, head: await reader.currentHead(until), salvage };
}

/**
 * Opens an archive for a restore up to `until`, or to its end. If a missing object prevents that, it throws
 * the error of that object, whose detail `restorableScn` is the latest bound that works.
 */
export async function openForRestore(
  options: Parameters<typeof openSalvaged>[0],
  until: Scn | null,
): Promise<RestorableArchive> {
  const opened = await openSalvaged(options, until);
  const { reader, head, salvage } = opened;
  if (salvage !== null && isCold(salvage.cause) && until !== null && until <= head.checkpointScn) {
    // The archive probably covers that time, in the part that cannot be read.
    await chooseBackup(options.store, reader, head, until).catch((error: unknown) => {
      throw isObError(error, 'OBS_ARCHIVE_NOT_ENOUGH_LOG') ? salvage.cause : error;
    });
  }
  if (salvage?.loss !== 'end' || (until !== null && until <= head.checkpointScn)) return opened;
  const { cause } = salvage;
  if (head.end === null) throw cause;
  const restorableScn = head.checkpointScn;
  const nextStep = `The archive is whole up to ${momentText(restorableScn)}. Put the object back, or use --until-scn ${restorableScn}.`;
  throw new ObError(cause.code, { ...cause.details, restorableScn, nextStep }, cause);
}

/** Returns null if no manifest or segment that the newest state needs is missing. */
export async function findSalvage(
  archive: TenantObjects,
  known: ChainHead | null = null,
): Promise<Salvage | null> {
  const { store, tenant } = archive;
  const chain = new ManifestChain(store, new TenantLayout(tenant.incarnation), tenant);
  // Hints and markers are written after their manifests, so they are read before them.
  const hint = await chain.readHint();
  const whole = await orCold(wholeChain(archive, chain, known));
  if (isObError(whole)) return withoutColdManifests(archive, chain, whole);
  const { head, broken, beyond } = whole;
  const missing = await missingSegments(archive, head, lsn(0));
  const missingError = (segment: SegmentRecord | undefined): ObError | undefined =>
    segment && new ObError('OBS_ARCHIVE_OBJECT_MISSING', { dest: store.name, key: segment.key });
  const lastCause = broken ?? missingError(missing.at(-1));
  if (lastCause === undefined) {
    const { number } = head.state;
    if (hint <= number) return null;
    const text = `archive ${store.name} ends at manifest ${number}, but manifest ${hint} was written, so it may lack later commits`;
    return { head, loss: 'none', cause: chain.missing(number + 1), text };
  }

  const present = await presentSegments(archive, chain, head, missing);
  const range = await newestRange(archive, { ...head.state, segments: present });
  const end = range?.end ?? null;
  const segments = present.filter(segment => segment.end.lsn <= (end?.lsn ?? 0));
  const salvaged = { ...head, state: { ...head.state, segments, end } };
  if (broken === undefined && range !== null && range.end.lsn === head.state.end?.lsn) {
    const loss = missing.some(segment => segment.end.lsn > range.from) ? 'merged' : 'past';
    const text = `${lastCause.message}; the end of the archive can be restored without it`;
    return { head: salvaged, loss, cause: lastCause, text };
  }
  const cause = missingError(missing.find(segment => segment.end.lsn > (end?.lsn ?? 0))) ?? lastCause;
  const text = `${cause.message}; ${describeReach(end, [head.state.end, ...beyond])}`;
  return { head: salvaged, loss: 'end', cause, text };
}

/** Throws `cause` unless the readable manifests name all log after a base backup. */
async function withoutColdManifests(
  archive: TenantObjects,
  chain: ManifestChain,
  cause: ObError,
): Promise<Salvage> {
  const head = await readableEnd(chain);
  const range = await newestRange(archive, head.state);
  if (range === null || range.end.lsn !== head.state.end?.lsn) throw cause;
  const text = `${cause.message}; the end of the archive can be restored without it`;
  return { head, loss: 'merged', cause, text };
}

function describeReach(end: LogPosition | null, later: readonly (LogPosition | null)[]): string {
  if (end === null) return 'nothing can be restored without it';
  const last = later.reduce<LogPosition>((one, other) => (other && other.lsn > one.lsn ? other : one), end);
  const rest =
    last === end
      ? 'any later log'
      : `at least ${last.lsn - end.lsn} bytes of later log, up to ${momentText(last.scn)},`;
  return `the archive is whole up to ${momentText(end.scn)} (SCN ${end.scn}), and ${rest} cannot be restored`;
}

/** The newest head that folds. `beyond` has the positions that the log is known to have reached after it. */
async function wholeChain(
  { store, tenant }: TenantObjects,
  chain: ManifestChain,
  known: ChainHead | null,
): Promise<{ head: ChainHead; broken: ObError | undefined; beyond: LogPosition[] }> {
  const evidence = await new QuietMarkers(store, tenant.incarnation).evidence();
  const { head, broken } = await chain.loadWhole(known);
  let { state } = head;
  const beyond = evidence.flatMap(({ marker: { epoch, end } }) =>
    epoch >= headEpochOf(state) && end.lsn > (state.end?.lsn ?? 0) ? end : [],
  );
  if (broken === undefined)
    return { head, broken: beyond.length > 0 ? chain.missing(state.number + 1) : undefined, beyond };
  for await (const manifest of chain.readableAfter(state.number)) {
    beyond.push(...segmentsOf(manifest).map(({ end }) => end));
    const [first] = manifest.records;
    // A later failover may have abandoned the end of the prefix.
    const step = cutOff(state, first?.kind === 'claim' ? first.cut : null);
    if (step.kind === 'state') state = step.state;
  }
  return { head: { ...head, state }, broken, beyond };
}

const segmentsOf = ({ records }: Manifest): SegmentRecord[] =>
  records.flatMap(record => {
    if (record.kind === 'segmentsMerged') return record.by;
    return record.kind === 'segmentsAdded' ? record.segments : [];
  });

/** The segments of `head` that exist. A missing merged one is replaced by what is left of its parts. */
async function presentSegments(
  archive: TenantObjects,
  chain: ManifestChain,
  head: ChainHead,
  missing: readonly SegmentRecord[],
): Promise<readonly SegmentRecord[]> {
  if (missing.length === 0) return head.state.segments;
  const records = new Map<string, SegmentRecord>();
  const merges = new Map<string, readonly string[]>();
  for await (const manifest of chain.readableAfter(milestoneOf(head.state.number) - manifestMilestone)) {
    for (const segment of [...(manifest.state?.segments ?? []), ...segmentsOf(manifest)])
      records.set(segment.key, segment);
    for (const record of manifest.records)
      if (record.kind === 'segmentsMerged' && !record.removed.includes(record.by.key))
        merges.set(record.by.key, record.removed);
  }
  const takeParts = (merged: SegmentRecord): SegmentRecord[] => {
    const parts = (merges.get(merged.key) ?? []).map(key => records.get(key));
    merges.delete(merged.key);
    return parts.flatMap((part, index) => {
      // A claim may have cut a part, so only its successor tells where it ends.
      const end = index === parts.length - 1 ? merged.end : parts[index + 1]?.start;
      if (part === undefined || end === undefined || part.start.lsn >= merged.end.lsn) return [];
      return { ...part, end: end.lsn < merged.end.lsn ? end : merged.end };
    });
  };
  let { segments } = head.state;
  for (let absent = new Set(missing); absent.size > 0;) {
    segments = segments.flatMap(segment => (absent.has(segment) ? takeParts(segment) : segment));
    absent = new Set(await missingSegments(archive, { ...head, state: { ...head.state, segments } }, lsn(0)));
  }
  return segments;
}

/** The newest log without a gap that begins at a base backup with all its pieces, or at the first byte. */
async function newestRange(
  { store, tenant }: TenantObjects,
  state: ArchiveState,
): Promise<{ readonly from: Lsn; readonly end: LogPosition } | null> {
  // The restore and the audit report damaged records.
  const backups = await listBaseBackups(store, tenant.incarnation, () => {});
  for (const { begin, end } of stretchesOf(state).toReversed()) {
    for (const backup of backups.toReversed()) {
      const { start, minimum } = backup;
      // A backup of an abandoned history may have LSNs in this range, but has older SCNs.
      const isInside = begin.lsn <= start.lsn && begin.scn <= minimum.scn && minimum.lsn <= end.lsn;
      if (isInside && (await missingPieces(store, backup)).size === 0) return { from: start.lsn, end };
    }
    if (begin.lsn === 0 && end.lsn > 0) return { from: begin.lsn, end };
  }
  return null;
}
