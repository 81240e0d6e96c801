/**
 * Chooses the segments to merge; an archiver with a one-second lag target writes many small ones. Adjacent segments of one
 * piece are merged, smallest sizes first, so that each byte is rewritten only a few times. An unreadable segment is left in
 * place and does not block other merges. Pure.
 */
import { assert } from '../../base/assert.ts';
import { samePosition } from '../../codec/clog.ts';
import type { ArchiveState, SegmentRecord } from '../../codec/manifest.ts';
import { compactedBytesMax, compactionRunMin } from '../limits.ts';

export interface Merge {
  /** neighbours, ascending */
  readonly segments: readonly SegmentRecord[];
}

const sizeLimits = [compactedBytesMax / 256, compactedBytesMax / 16, compactedBytesMax];

export class Compaction {
  /** keys of the runs in which a segment is damaged or missing, and what was said of it */
  #damaged: ReadonlyMap<string, string> = new Map();

  /** Why some are left unmerged; empty when none is. */
  get damage(): string {
    const [message = ''] = this.#damaged.values();
    return message;
  }

  /**
   * The next merge worth doing, or undefined. Pieces that are closed merge whatever is left of them.
   * @param sendableBytes what the media take in one request
   */
  next(state: ArchiveState, sendableBytes: number): Merge | undefined {
    if (this.#damaged.size > 0) {
      const named = new Set(state.segments.map(({ key }) => key));
      this.#damaged = new Map([...this.#damaged].filter(([key]) => named.has(key)));
    }
    return nextMerge(state, sendableBytes, this.#damaged);
  }

  /** The media answer, and have not what the manifests name: another try would fail as well. */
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
      // an endless row of tiny ones is merged in bounded steps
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
