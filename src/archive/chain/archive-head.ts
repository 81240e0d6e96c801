/** Summarizes an archive's manifest chain: its end, its owner and its readable ranges of history. */
import type { LogPosition } from '../../base/log-access.ts';
import { type Lsn, lsn, type RoleEpoch, type Scn, type WallMicros } from '../../base/scalars.ts';
import type {
  ArchiveState,
  ClaimRecord,
  EpochRecord,
  RoundRecord,
  SealRecord,
  SegmentRecord,
} from '../../codec/manifest.ts';
import type { ArchivedTenant } from '../archive-format.ts';
import { headEpochOf, ownerOf } from './chain-core.ts';
import { completeScn, type QuietEvidence } from '../watermark/core.ts';

/** Log that can be read from its first byte to its last. */
interface ArchivedStretch {
  readonly begin: LogPosition;
  readonly end: LogPosition;
}

export interface ArchiveHead {
  readonly tenant: ArchivedTenant;
  readonly manifestNumber: number;
  /** When the newest manifest was written, by its writer's clock. */
  readonly wall: WallMicros;
  /** The role epoch that owns the archive; 0 before the first claim. */
  readonly epoch: RoleEpoch;
  readonly owner: ClaimRecord | null;
  /** Every claim, oldest first. */
  readonly epochs: readonly EpochRecord[];
  readonly sealed: SealRecord | null;
  /** The oldest byte that can be read without a gap up to `end`; null when nothing is archived. */
  readonly begin: LogPosition | null;
  readonly end: LogPosition | null;
  /** The ranges before `begin`, oldest first. A gap follows each. */
  readonly earlier: readonly ArchivedStretch[];
  /** The archive is complete up to this SCN: that of `end`, or a later one read from idle markers. */
  readonly checkpointScn: Scn;
  readonly rounds: readonly RoundRecord[];
}

export function headOf(
  tenant: ArchivedTenant,
  state: ArchiveState,
  evidence: readonly QuietEvidence[] = [],
): ArchiveHead {
  const owner = ownerOf(state);
  const stretches = stretchesOf(state);
  return {
    tenant,
    manifestNumber: state.number,
    wall: state.wall,
    epoch: headEpochOf(state),
    owner,
    epochs: state.epochs,
    sealed: owner?.sealed ?? null,
    begin: stretches.at(-1)?.begin ?? null,
    end: state.end,
    earlier: stretches.slice(0, -1),
    checkpointScn: completeScn(state, evidence),
    rounds: state.rounds,
  };
}

/** Returns the ranges, oldest first. The last reaches the archive's end, and is empty just after a gap. */
export function stretchesOf({ segments, end }: ArchiveState): ArchivedStretch[] {
  if (end === null) return [];
  const stretches: ArchivedStretch[] = [];
  let begin: LogPosition | null = null;
  for (const [index, segment] of segments.entries()) {
    begin ??= segment.start;
    if (segments[index + 1]?.start.lsn === segment.end.lsn) continue;
    stretches.push({ begin, end: segment.end });
    begin = null;
  }
  if (stretches.at(-1)?.end.lsn !== end.lsn) stretches.push({ begin: end, end });
  return stretches;
}

export type Place =
  | { readonly kind: 'segment'; readonly segment: SegmentRecord; readonly next: SegmentRecord | null }
  /** Nothing is archived from here on yet. */
  | { readonly kind: 'end' }
  | { readonly kind: 'gap'; readonly next: Lsn }
  /** The position is beyond the archived end. */
  | { readonly kind: 'ahead' };

export function locate(state: ArchiveState, from: Lsn): Place {
  const { segments, end } = state;
  if (end === null || from === end.lsn) return { kind: end === null && from > 0 ? 'ahead' : 'end' };
  if (from > end.lsn) return { kind: 'ahead' };
  let low = 0;
  let high = segments.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((segments[middle]?.end.lsn ?? lsn(0)) <= from) low = middle + 1;
    else high = middle;
  }
  const segment = segments[low];
  if (segment === undefined) return { kind: 'gap', next: end.lsn };
  if (segment.start.lsn > from) return { kind: 'gap', next: segment.start.lsn };
  return { kind: 'segment', segment, next: segments[low + 1] ?? null };
}

/** Returns the lowest position at which an epoch newer than `known` truncated older history, or null. */
export function cutSince(state: ArchiveState, known: RoleEpoch): LogPosition | null {
  let lowest: LogPosition | null = null;
  for (const { epoch, cut } of state.epochs) {
    if (epoch > known && cut !== null && (lowest === null || cut.lsn < lowest.lsn)) lowest = cut;
  }
  return lowest;
}
