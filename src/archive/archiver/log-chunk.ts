/**
 * Reads the next chunk of committed groups for the archiver, from the local log or, if this replica was
 * rebuilt without that range, from other replicas. Verifies the chunk, ends it at a piece boundary, and
 * detects whether it has only keep-alives. Must never read past the committed end (H1).
 */
import { assert, must } from '../../base/assert.ts';
import { BufferPool } from '../../base/buffer-pool.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { groupBytesMax } from '../../base/limits.ts';
import type { LogChunk, LogPosition, ReplicatedLog } from '../../base/log-access.ts';
import { type Lsn, lsn, type Scn } from '../../base/scalars.ts';
import { decodeGroupHeader, decodeGroups, isProblem, samePosition } from '../../codec/clog.ts';
import { decodeEntries } from '../../codec/clog-entry.ts';
import { segmentHeaderBytes } from '../../codec/segment.ts';
import type { PieceCut } from './language.ts';
import { pieceOf } from '../chain/chain-core.ts';
import { pooledBufferBytes, pooledBytesMin } from '../limits.ts';
import { joinBytes } from '../store/object-key.ts';
import { indexChunk } from '../segment-file.ts';

/** Chunks above this are not searched for changes: keep-alives are small. */
const keepAliveChunkBytesMax = 65_536;

export const chunkBuffers = new BufferPool(pooledBufferBytes);

export interface PooledChunk extends LogChunk {
  /** The buffer from `chunkBuffers` that holds the bytes, after the space for a segment header. */
  readonly pooled?: Uint8Array<ArrayBuffer> | undefined;
}

export type ChunkReading =
  | {
      readonly kind: 'chunk';
      readonly chunk: PooledChunk;
      readonly firstScn: Scn;
      readonly pieceId: number;
      readonly substantial: boolean;
    }
  | { readonly kind: 'empty' }
  | { readonly kind: 'recycled'; readonly begin: Lsn };

/** Throws OBS_ARCHIVE_DIVERGED if the log and the archive disagree about the position `continues`. */
export async function readNextChunk(
  log: ReplicatedLog,
  dest: string,
  wanted: { from: Lsn; continues: LogPosition | null; bytesMax: number; pieces: PieceCut },
): Promise<ChunkReading> {
  const size = Math.min(wanted.bytesMax, log.state().end.lsn - wanted.from);
  const pooled = size >= pooledBytesMin ? chunkBuffers.take() : undefined;
  const chunk = await readOn(log, wanted, pooled?.subarray(segmentHeaderBytes));
  if (chunk === 'recycled') return { kind: 'recycled', begin: log.state().beginLsn };
  const { stream } = log.state();
  const corrupt = (at: Lsn, what: string) => new ObError('OBS_LOG_CORRUPT', { stream, lsn: at, what });
  const diverged = () => new ObError('OBS_ARCHIVE_DIVERGED', { dest, lsn: wanted.from });
  if (wanted.continues !== null && !samePosition(chunk.start, wanted.continues)) throw diverged();
  if (chunk.bytes.length === 0) return { kind: 'empty' };
  assert(chunk.end.lsn <= log.state().end.lsn, 'H1: only committed log is archived');
  const first = decodeGroupHeader(chunk.bytes, 0, chunk.start.lsn);
  if (isProblem(first)) throw corrupt(first.lsn, first.what);
  const pieces = { ...wanted.pieces, startScn: wanted.pieces.startScn ?? first.maxScn };
  const pieceId = pieceOf(pieces, first.maxScn);
  const indexed = indexChunk(
    chunk.start,
    chunk.bytes,
    null,
    groupScn => pieceOf(pieces, groupScn) !== pieceId,
  );
  if (indexed.kind === 'problem') throw corrupt(chunk.start.lsn, indexed.why);
  const { bytes, start, end } = indexed.chunk;
  assert(end.lsn === lsn(start.lsn + bytes.length), 'a chunk is as long as its LSN range');
  return {
    kind: 'chunk',
    chunk: { start, end, bytes, pooled },
    firstScn: first.maxScn,
    pieceId,
    substantial: bytes.length > keepAliveChunkBytesMax || holdsChanges(start, bytes),
  };
}

/** Exactly the log between two positions; undefined if no replica has it intact. */
export async function readLogRange(
  log: ReplicatedLog,
  start: LogPosition,
  end: LogPosition,
): Promise<LogChunk | undefined> {
  if (end.lsn > log.state().end.lsn) return undefined;
  const parts: Uint8Array[] = [];
  for (let at = start; at.lsn < end.lsn;) {
    const chunk = await readPart(log, at.lsn, at, end.lsn - at.lsn);
    if (chunk === undefined || chunk.bytes.length === 0 || !samePosition(chunk.start, at)) return undefined;
    parts.push(chunk.bytes);
    at = chunk.end;
  }
  const bytes = new Uint8Array(Buffer.concat(parts, end.lsn - start.lsn));
  const indexed = indexChunk(start, bytes, null);
  return indexed.kind !== 'problem' && samePosition(indexed.chunk.end, end)
    ? { start, end, bytes }
    : undefined;
}

/** Joins reads, which end at block boundaries, up to about the requested size. */
async function readOn(
  log: ReplicatedLog,
  { from, continues, bytesMax }: { from: Lsn; continues: LogPosition | null; bytesMax: number },
  into?: Uint8Array,
): Promise<LogChunk | 'recycled'> {
  const parts: LogChunk[] = [];
  let size = 0;
  let at = from;
  // Stop early, because reading a group that does not fit the remaining space would be wasted.
  while (size <= bytesMax - Math.min(groupBytesMax, bytesMax / 8)) {
    const chunk = await readPart(
      log,
      at,
      parts.at(-1)?.end ?? continues,
      bytesMax - size,
      into?.subarray(size),
    );
    if (parts.length > 0) {
      // A group that exceeds the remaining space is left for the next chunk.
      if (chunk === undefined || chunk.bytes.length === 0 || size + chunk.bytes.length > bytesMax) break;
      assert(
        samePosition(chunk.start, must(parts.at(-1), 'a chunk').end),
        'reads of a log follow each other',
      );
    } else if (chunk === undefined) {
      assert(log.state().beginLsn > from, 'what is recycled is below what is there');
      return 'recycled';
    }
    parts.push(chunk);
    // This copies nothing if the chunk was read into its place.
    into?.set(chunk.bytes, size);
    size += chunk.bytes.length;
    at = chunk.end.lsn;
    if (chunk.bytes.length === 0) break;
  }
  const [first, { end }] = [must(parts[0], 'a chunk'), must(parts.at(-1), 'a chunk')];
  if (into === undefined && parts.length === 1) return first;
  return {
    start: first.start,
    end,
    bytes: into?.subarray(0, size) ?? joinBytes(parts.map(({ bytes }) => bytes)),
  };
}

/** Reads local log or, if it is recycled, another replica's after `follows`. Undefined if none has it. */
async function readPart(
  log: ReplicatedLog,
  from: Lsn,
  follows: LogPosition | null,
  bytesMax: number,
  into?: Uint8Array,
): Promise<LogChunk | undefined> {
  try {
    return await log.read(from, bytesMax, into);
  } catch (error) {
    if (!isObError(error, 'OBS_LOG_RECYCLED')) throw error;
    return follows === null ? undefined : log.readElsewhere(follows);
  }
}

function holdsChanges(start: LogPosition, bytes: Uint8Array): boolean {
  const groups = decodeGroups(bytes, start);
  if (isProblem(groups)) return true;
  return groups.some(group => {
    const entries = decodeEntries(group);
    return isProblem(entries) || entries.some(({ kind }) => kind !== 'keep-alive');
  });
}
