/**
 * A batch: chunks of log that are read sequentially, uploaded in parallel and listed in one manifest, which
 * also records where rounds end and start. Pure.
 *
 * A continuing round resumes exactly at the archived end (H2). A gap can occur only between rounds, and is
 * recorded. A round that a claim truncated into an earlier piece is not continued, because its piece ids must
 * only grow.
 */
import { must } from '../../base/assert.ts';
import type { LogPosition } from '../../base/log-access.ts';
import { type Lsn, lsn, type MonoMs, type Scn } from '../../base/scalars.ts';
import type { ArchiveState, ManifestRecord, RoundRecord, SegmentRecord } from '../../codec/manifest.ts';
import type { PieceCut, ReadChunk } from './language.ts';
import { openRoundOf, pieceOf } from '../chain/chain-core.ts';
import { batchRefillMs, batchSegmentsMax, segmentTargetBytes } from '../limits.ts';

export interface Batch {
  readonly since: MonoMs;
  readonly startsRound: boolean;
  /** The records that end the previous round, if one is open. */
  readonly opening: readonly ManifestRecord[];
  readonly roundId: number;
  readonly pieces: PieceCut;
  /** The start of the first chunk, and the position that the log must have there (null after a gap). */
  readonly from: Lsn;
  readonly continues: LogPosition | null;
  readonly chunks: readonly ReadChunk[];
  readonly stored: ReadonlyMap<number, SegmentRecord>;
  readonly reading: boolean;
}

export interface BatchPlan {
  readonly since: MonoMs;
  /** The log below this LSN was lost before it was archived. */
  readonly gapTo: Lsn | null;
  readonly forceRound: boolean;
  readonly pieceSwitchMicros: number;
}

export const gapComment = (from: Lsn, to: Lsn): string =>
  `log ${from} to ${to} was recycled before it was archived`;

/** The log after a claim's cut may belong to an earlier piece than the round has used by then. */
const isCutToEarlierPiece = (round: RoundRecord): boolean =>
  round.end !== null && pieceOf(round, round.end.scn) < round.usedPieceId;

export function openBatch(state: ArchiveState, plan: BatchPlan): Batch {
  const open = openRoundOf(state);
  const last = state.rounds.at(-1);
  const startsRound = open === null || plan.gapTo !== null || plan.forceRound || isCutToEarlierPiece(open);
  const end = state.end?.lsn ?? lsn(0);
  const comment = plan.gapTo === null ? 'ended by a new round' : gapComment(end, plan.gapTo);
  return {
    since: plan.since,
    startsRound,
    opening:
      open !== null && startsRound
        ? [{ kind: 'roundEnded', roundId: open.roundId, status: 'INTERRUPTED', comment }]
        : [],
    roundId: startsRound ? (last?.roundId ?? 0) + 1 : must(open, 'an open round').roundId,
    pieces: startsRound
      ? {
          startScn: null,
          basePieceId: (last?.usedPieceId ?? 0) + 1,
          pieceSwitchMicros: plan.pieceSwitchMicros,
        }
      : piecesOf(must(open, 'an open round')),
    from: plan.gapTo ?? end,
    continues: plan.gapTo === null ? state.end : null,
    chunks: [],
    stored: new Map(),
    reading: false,
  };
}

export const nextRead = (batch: Batch): { readonly from: Lsn; readonly continues: LogPosition | null } => {
  const last = batch.chunks.at(-1);
  return last === undefined
    ? { from: batch.from, continues: batch.continues }
    : { from: last.end.lsn, continues: last.end };
};

/**
 * Whether to read another chunk now. Refilling keeps a fast store busy, and is limited in time so that the
 * manifest is not delayed.
 */
export function takesChunk(batch: Batch, committed: Lsn, flightBytesMax: number, now: MonoMs): boolean {
  if (batch.reading || committed - nextRead(batch).from < segmentTargetBytes) return false;
  const isRefilled = now < batch.since + batchRefillMs && batch.chunks.length < batchSegmentsMax;
  return (batch.chunks.length - (isRefilled ? batch.stored.size : 0)) * segmentTargetBytes < flightBytesMax;
}

export const withChunk = (batch: Batch, chunk: ReadChunk): Batch => ({
  ...batch,
  chunks: [...batch.chunks, chunk],
  reading: false,
  pieces: { ...batch.pieces, startScn: batch.pieces.startScn ?? chunk.firstScn },
});

export function batchRecords(batch: Batch): readonly ManifestRecord[] {
  const first = must(batch.chunks[0], 'a chunk');
  const segments = batch.chunks.map(({ chunkId }) => must(batch.stored.get(chunkId), 'a stored segment'));
  const start = batch.startsRound ? [roundStarted(batch, first.start, first.firstScn)] : [];
  return [...batch.opening, ...start, { kind: 'segmentsAdded', segments }];
}

/** The records only add, merge or delete log. */
export const areRoutine = (records: readonly ManifestRecord[]): boolean =>
  records.length === 1 &&
  records.every(
    ({ kind }) => kind === 'segmentsAdded' || kind === 'segmentsMerged' || kind === 'objectsDeleted',
  );

/** What a manifest says to start a round at the archived end, when there is no log to start it with. */
export function emptyRoundRecords(
  state: ArchiveState,
  plan: BatchPlan,
  startScn: Scn,
): readonly ManifestRecord[] {
  const batch = openBatch(state, plan);
  return [...batch.opening, roundStarted(batch, must(state.end, 'an archived end'), startScn)];
}

const roundStarted = ({ roundId, pieces }: Batch, start: LogPosition, startScn: Scn): ManifestRecord => ({
  kind: 'roundStarted',
  roundId,
  start,
  startScn,
  basePieceId: pieces.basePieceId,
  pieceSwitchMicros: pieces.pieceSwitchMicros,
});

const piecesOf = ({ startScn, basePieceId, pieceSwitchMicros }: PieceCut): PieceCut => ({
  startScn,
  basePieceId,
  pieceSwitchMicros,
});
