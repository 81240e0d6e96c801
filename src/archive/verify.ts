/**
 * Audits an archive using only the store: folds the chain from a full state before its oldest log, compares
 * each later full state, and reads every segment and base backup.
 *
 * For a caller that has the log, this proves H1 to H4: an unbroken checksum chain, no gap within a round, no
 * write by an older epoch after a claim, and every referenced object present and unaltered. The archive may
 * be written concurrently, so a missing object is an error only if the newest manifest still references it.
 */
import { isDeepStrictEqual } from 'node:util';
import { isObError, ObError } from '../base/errors.ts';
import type { LogPosition } from '../base/log-access.ts';
import { samePosition } from '../codec/clog.ts';
import type { ArchiveState, SegmentRecord } from '../codec/manifest.ts';
import type { ObjectStore } from '../platform/object-store.ts';
import type { ArchivedTenant } from './archive-format.ts';
import { type ArchiveHead, headOf } from './chain/archive-head.ts';
import { auditBackups } from './backup/catalog.ts';
import { applyManifest, type ChainHead } from './chain/chain-core.ts';
import { TenantLayout } from './layout.ts';
import { manifestWalkMin } from './limits.ts';
import { emptyChain, ManifestChain } from './chain/manifest-chain.ts';
import { readableEnd } from './chain/readable-end.ts';
import { findSalvage, type Salvage } from './salvage.ts';
import { SegmentShelf } from './segment-shelf.ts';
import { isCold, objectExists, unlessCold } from './store/cold-storage.ts';

/** A gap between rounds: log that was recycled before it was archived, or written with archiving off. */
interface ArchiveHole {
  readonly from: LogPosition;
  readonly to: LogPosition;
}

export interface ArchiveAudit {
  readonly head: ArchiveHead;
  /** The number of manifests read. Older ones have been deleted, or describe only purged log. */
  readonly manifests: number;
  readonly segments: number;
  readonly logBytes: number;
  readonly holes: readonly ArchiveHole[];
  /** The number of intact base backups. Absent in a stored audit that did not read them. */
  readonly backups?: number;
  /** How many manifests, segments and backups are in cold storage, if any are. */
  readonly unread?: number;
  /** Empty when the archive is sound. Cold storage is a problem only if the end needs such an object. */
  readonly problems: readonly string[];
}

/** Reads the whole archive. Throws only when the store does not answer. */
export async function verifyArchive(
  store: ObjectStore,
  tenant: ArchivedTenant,
  onProgress: (line: string) => void = () => {},
): Promise<ArchiveAudit> {
  const layout = new TenantLayout(tenant.incarnation);
  const chain = new ManifestChain(store, layout, tenant);
  const { head, manifests, coldManifests, problems } = await auditChain(chain);
  onProgress(`${manifests} manifests`);
  const shelf = new SegmentShelf(store, layout, tenant);
  const { state, cold: coldLog, problems: damaged } = await auditSegments(chain, shelf, head, onProgress);
  const {
    backups,
    newestStart,
    cold: coldBackups,
    problems: broken,
  } = await auditBackups(store, tenant, onProgress);
  const found = [...problems, ...damaged, ...broken];
  const coldNeeded = coldLog.find(({ end }) => end > (newestStart ?? 0))?.error;
  const lacksBase = newestStart === null && (state.segments[0]?.start.lsn ?? 0) > 0;
  const needed = coldNeeded ?? (lacksBase ? coldBackups.at(-1) : undefined);
  if (needed !== undefined) found.push(`${needed.message}; a restore of the end needs it`);
  const unread = coldManifests + coldLog.length + coldBackups.length;
  if (state.number > 0 && !(await objectExists(store, layout.format)))
    found.push(`${layout.format} is missing`);
  const flag = await chain.lostFlag(head);
  if (flag !== undefined)
    found.push(`${flag} is missing, and fencing needs it: store any text under that name`);
  const salvage = await orDamage(() => findSalvage({ store, tenant }, problems.length === 0 ? head : null));
  return {
    head: headOf(tenant, state),
    manifests,
    segments: state.segments.length,
    logBytes: state.segments.reduce((sum, { start, end }) => sum + end.lsn - start.lsn, 0),
    holes: holesIn(state.segments),
    backups,
    ...(unread > 0 && { unread }),
    problems: withSalvage(found, salvage),
  };
}

/** The first problem is the one that limits a restore, and says how far a restore reaches. */
function withSalvage(problems: readonly string[], salvage: Salvage | ObError | null): readonly string[] {
  if (salvage === null || (!isObError(salvage) && salvage.loss === 'none')) return problems;
  const { cause, text } = isObError(salvage) ? { cause: salvage, text: salvage.message } : salvage;
  return [text, ...problems.filter(problem => problem !== cause.message)];
}

interface ChainAudit {
  readonly head: ChainHead;
  readonly manifests: number;
  readonly coldManifests: number;
  readonly problems: readonly string[];
}

async function auditChain(chain: ManifestChain): Promise<ChainAudit> {
  for (;;) {
    const { oldest, newest } = await chain.span();
    const first = await orDamage(() => firstOfRetainedLog(chain, oldest, newest));
    // The fold reports the damage.
    const audit = await foldFrom(chain, isObError(first) ? oldest : first, newest);
    // The audit is repeated if old manifests were deleted before it could read them.
    if (audit.problems.length === 0 || (await chain.span()).oldest === oldest) return audit;
  }
}

/** The newest full state that precedes all log of the archive. A short chain is cheaper to read whole. */
async function firstOfRetainedLog(chain: ManifestChain, oldest: number, newest: number): Promise<number> {
  if (newest - oldest < 2 * manifestWalkMin) return oldest;
  const { segments, end } = (await chain.load()).state;
  const begin = (segments[0]?.start ?? end)?.lsn ?? 0;
  for (let number = newest; begin > 0 && number > oldest;) {
    const { state, fullAt } = (await chain.required(number)).manifest;
    if (state !== null && (state.end?.lsn ?? 0) <= begin) return number;
    number = Math.min(fullAt, number - 1);
  }
  return oldest;
}

async function foldFrom(chain: ManifestChain, oldest: number, newest: number): Promise<ChainAudit> {
  const problems: string[] = [];
  let head: ChainHead | null = oldest === 1 ? emptyChain : null;
  let hash: string | null = head?.hash ?? null;
  let manifests = 0;
  const cold: ObError[] = [];
  for (let number = oldest; number <= newest; number += 1) {
    const link = await orDamage(() => chain.required(number));
    if (isCold(link)) {
      // The fold begins again at the next full state.
      [head, hash] = [null, null];
      cold.push(link);
      continue;
    }
    if (link instanceof ObError) {
      problems.push(link.message);
      break;
    }
    manifests += 1;
    const { manifest } = link;
    if (hash !== null && manifest.previousHash !== hash)
      problems.push(`manifest ${number} does not follow ${number - 1}`);
    hash = link.hash;
    const step: ReturnType<typeof applyManifest> | null =
      head === null ? null : applyManifest(head.state, manifest);
    if (step?.kind === 'broken') {
      problems.push(`manifest ${number}: ${step.why}`);
      break;
    }
    const told: ArchiveState | null = manifest.state;
    if (told !== null && step !== null && !isDeepStrictEqual(told, step.state))
      problems.push(`the full state in manifest ${number} does not match the preceding manifests`);
    const state: ArchiveState | null = step?.state ?? told;
    if (state !== null) head = { state, hash, fullAt: manifest.fullAt, keptFrom: manifest.keptFrom };
  }
  if (head === null)
    problems.push(cold.at(-1)?.message ?? `no manifest from ${oldest} onwards has a full state`);
  if (cold.length > 0) head ??= await unlessCold(readableEnd(chain), null);
  return { head: head ?? emptyChain, manifests, coldManifests: cold.length, problems };
}

interface SegmentAudit {
  readonly state: ArchiveState;
  readonly cold: { readonly end: number; readonly error: ObError }[];
  readonly problems: readonly string[];
}

/** Merged and removed segments are looked for under the names that a newer manifest has for their log. */
async function auditSegments(
  chain: ManifestChain,
  shelf: SegmentShelf,
  from: ChainHead,
  onProgress: (line: string) => void,
): Promise<SegmentAudit> {
  const problems: string[] = [];
  const cold: SegmentAudit['cold'] = [];
  const audited = new Set<string>();
  let head: ChainHead | null = from;
  for (;;) {
    const { state }: ChainHead = head;
    head = null;
    for (const segment of state.segments) {
      if (audited.has(segment.key)) continue;
      const found = await orDamage(() => shelf.fetch(segment));
      if (isObError(found, 'OBS_ARCHIVE_OBJECT_MISSING')) head = await withoutSegment(chain, segment);
      if (head !== null) break;
      if (isCold(found)) cold.push({ end: segment.end.lsn, error: found });
      else if (found instanceof ObError) problems.push(found.message);
      audited.add(segment.key);
      if (audited.size % 100 === 0) onProgress(`${audited.size} of ${state.segments.length} segments`);
    }
    if (head === null) return { state, cold, problems };
  }
}

/** The newest head, if it does not name the segment any more. */
async function withoutSegment(chain: ManifestChain, { key }: SegmentRecord): Promise<ChainHead | null> {
  const head = await orDamage(() => chain.load());
  return head instanceof ObError || head.state.segments.some(named => named.key === key) ? null : head;
}

const holesIn = (segments: readonly SegmentRecord[]): ArchiveHole[] =>
  segments.flatMap((segment, index) => {
    const before = segments[index - 1];
    return before === undefined || samePosition(before.end, segment.start)
      ? []
      : [{ from: before.end, to: segment.start }];
  });

async function orDamage<T>(work: () => Promise<T>): Promise<T | ObError> {
  try {
    return await work();
  } catch (error) {
    if (error instanceof ObError && (error.kind === 'corrupt' || error.kind === 'invalid')) return error;
    throw error;
  }
}
