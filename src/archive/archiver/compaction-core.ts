/**
 * Chooses the segments to merge; an archiver with a one-second lag target writes many small ones. Adjacent
 * segments of one piece are merged, smallest sizes first, so that each byte is rewritten only a few times. An
 * unreadable segment is left in place and does not block other merges. Pure.
 */
import { assert } from '../../base/assert.ts';
import { samePosition } from '../../codec/clog.ts';
import type { ArchiveState, SegmentRecord } from '../../codec/manifest.ts';
import { compactedBytesMax, compactionRunMin } from '../limits.ts';

export interface Merge {
  /** Adjacent segments, in ascending order. */
  readonly segments: readonly SegmentRecord[];
}

const sizeLimits = [compactedBytesMax / 256, compactedBytesMax / 16, compactedBytesMax];

export class Compaction {
  /** The error message for each key of a run that has an unreadable segment. Empty for cold storage. */
  #damaged: ReadonlyMap<string, string> = new Map();

  /** The reason why some segments are left unmerged; empty if none are. */
  get damage(): string {
    return [...this.#damaged.values()].find(message => message !== '') ?? '';
  }

  /**
   * Returns the next worthwhile merge, or undefined. In a closed piece, all remaining segments are merged.
   * @param sendableBytes the most that the store accepts in one request
   */
  next(state: ArchiveState, sendableBytes: number): Merge | undefined {
    if (this.#damaged.size > 0) {
      const named = new Set(state.segments.map(({ key }) => key));
      this.#damaged = new Map([...this.#damaged].filter(([key]) => named.has(key)));
    }
    return nextMerge(state, sendableBytes, this.#damaged);
  }

  /** Records that the store is reachable but lacks the intact segments, so that a retry would fail too. */
  failed({ segments }: Merge, message: string): void {
    this.#damaged = new Map([...this.#damaged, ...segments.map(({ key }) => [key, message] as const)]);
  }
}

function nextMerge(
  state: ArchiveState,
  sendableBytes: number,
  damaged: ReadonlyMap<string, string>,
): Merge | undefined {
  const bytesMax = Math.min(compactedBytesMax, sendableBytes);
  const active = state.rounds.at(-1);
  for (const limit of sizeLimits) {
    let run: SegmentRecord[] = [];
    let bytes = 0;
    for (const segment of state.segments) {
      const size = segment.end.lsn - segment.start.lsn;
      const last = run.at(-1);
      const joins =
        last !== undefined &&
        samePosition(last.end, segment.start) &&
        last.pieceId === segment.pieceId &&
        last.roundId === segment.roundId;
      const isLeft = size > limit || damaged.has(segment.key);
      if (isLeft || !joins || bytes + size > bytesMax) {
        if (isWorthIt(run, active)) return { segments: run };
        run = [];
        bytes = 0;
      }
      if (!isLeft) {
        run.push(segment);
        bytes += size;
      }
      // A long run of tiny segments is merged in bounded steps.
      if (run.length >= mergedSegmentsMax) return { segments: run };
    }
    if (isWorthIt(run, active)) return { segments: run };
  }
  return undefined;
}

const mergedSegmentsMax = compactionRunMin * 2;

function isWorthIt(
  run: readonly SegmentRecord[],
  active: { readonly roundId: number; readonly usedPieceId: number } | undefined,
): boolean {
  const first = run[0];
  if (first === undefined || run.length < 2) return false;
  assert(run.length <= mergedSegmentsMax, 'a merge is bounded');
  const closed = first.roundId !== active?.roundId || first.pieceId < active.usedPieceId;
  return closed || run.length >= compactionRunMin;
}
