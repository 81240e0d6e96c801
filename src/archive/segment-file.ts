/**
 * Converts between log and segment objects. Compresses and names a segment for upload. On download it
 * verifies the name, hash, header, identity, every group and the checksum chain, so that no altered,
 * truncated or unrelated byte reaches a standby.
 */
import { createHash, subtle } from 'node:crypto';
import { must } from '../base/assert.ts';
import { freeBuffer } from '../base/buffer-pool.ts';
import { ObError } from '../base/errors.ts';
import type { LogChunk, LogPosition } from '../base/log-access.ts';
import { type LogStreamId, type Lsn, lsn, type RoleEpoch, scn } from '../base/scalars.ts';
import { decodeGroup, samePosition } from '../codec/clog.ts';
import type { SegmentRecord } from '../codec/manifest.ts';
import { decodeSegment, encodeSegment } from '../codec/segment.ts';
import { compress, decompress, isCompressible } from './compression.ts';

const threadedHashBytesMin = 1_048_576;

export const sha256 = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');

/** Hashes a large object on the thread pool, so that it blocks neither the event loop nor other objects. */
export const sha256InThread = async (bytes: Uint8Array): Promise<string> =>
  bytes.length < threadedHashBytesMin
    ? sha256(bytes)
    : Buffer.from(await subtle.digest('SHA-256', bytes as Uint8Array<ArrayBuffer>)).toString('hex');

export interface ArchivedLog {
  readonly incarnation: string;
  readonly stream: LogStreamId;
}

export interface PackedSegment {
  readonly bytes: Uint8Array;
  readonly sha256: string;
}

/** Overwrites `into`, if given, which may already hold the chunk after the space for a header. */
export async function packSegment(
  log: ArchivedLog,
  epoch: RoleEpoch,
  chunk: LogChunk,
  into?: Uint8Array,
): Promise<PackedSegment> {
  const packed = isCompressible(chunk.bytes) ? await compress(chunk.bytes) : chunk.bytes;
  const helps = packed.length < chunk.bytes.length;
  const header = {
    stream: log.stream,
    incarnation: log.incarnation,
    epoch,
    start: chunk.start,
    end: chunk.end,
    compression: helps ? ('zstd' as const) : ('none' as const),
    rawBytes: chunk.bytes.length,
  };
  const bytes = encodeSegment(header, helps ? packed : chunk.bytes, into);
  if (packed !== chunk.bytes) freeBuffer(packed);
  return { bytes, sha256: await sha256InThread(bytes) };
}

/**
 * The groups of an object that a manifest names, up to the record's end. Throws OBS_ARCHIVE_CORRUPT,
 * OBS_ARCHIVE_FOREIGN, OBS_ARCHIVE_FORMAT_NEWER.
 */
export async function unpackSegment(
  dest: string,
  log: ArchivedLog,
  record: SegmentRecord,
  bytes: Uint8Array,
): Promise<IndexedChunk> {
  const corrupt = (why: string) => new ObError('OBS_ARCHIVE_CORRUPT', { dest, key: record.key, why });
  if ((await sha256InThread(bytes)) !== record.sha256)
    throw corrupt(`hash mismatch (${bytes.length} of ${record.storedBytes} bytes)`);
  const decoded = decodeSegment(bytes);
  if (decoded.kind === 'newer')
    throw new ObError('OBS_ARCHIVE_FORMAT_NEWER', { dest, key: record.key, version: decoded.version });
  if (decoded.kind === 'problem') throw corrupt(decoded.why);
  const { header, body } = decoded;
  if (header.incarnation !== log.incarnation || header.stream !== log.stream) {
    throw new ObError('OBS_ARCHIVE_FOREIGN', {
      dest,
      found: `log stream ${header.stream} of tenant incarnation ${header.incarnation}`,
      wanted: `log stream ${log.stream} of tenant incarnation ${log.incarnation}`,
    });
  }
  if (!samePosition(header.start, record.start) || header.end.lsn < record.end.lsn)
    throw corrupt('its LSN range does not match its name');
  const raw = header.compression === 'zstd' ? await decompress(body, header.rawBytes, corrupt) : body;
  if (raw.length !== header.rawBytes) throw corrupt('its length does not match its header');
  const indexing = indexChunk(record.start, raw, record.end.lsn);
  if (indexing.kind === 'problem') throw corrupt(indexing.why);
  if (!samePosition(indexing.chunk.end, record.end))
    throw corrupt('its last group does not end at the recorded position');
  return indexing.chunk;
}

/** Checked groups with their boundaries, so that a part can be cut out without decoding again. */
export class IndexedChunk {
  readonly bytes: Uint8Array;
  readonly start: LogPosition;
  readonly end: LogPosition;
  /** The end offset of each group, ascending, and the SCN and checksum at each. */
  readonly #ends: readonly number[];
  readonly #scns: readonly number[];
  readonly #checksums: readonly number[];

  constructor(
    start: LogPosition,
    bytes: Uint8Array,
    index: { ends: readonly number[]; scns: readonly number[]; checksums: readonly number[] },
  ) {
    this.start = start;
    this.bytes = bytes;
    this.#ends = index.ends;
    this.#scns = index.scns;
    this.#checksums = index.checksums;
    this.end = this.#position(index.ends.length - 1);
  }

  /** Returns whole groups up to `bytesMax`, but at least one; undefined if `from` is not a boundary. */
  cut(from: Lsn, bytesMax: number): LogChunk | undefined {
    const offset = from - this.start.lsn;
    const first = offset === 0 ? -1 : this.#find(offset);
    if (first === undefined || first === this.#ends.length - 1) return undefined;
    let last = first + 1;
    while (last + 1 < this.#ends.length && must(this.#ends[last + 1], 'a group end') - offset <= bytesMax)
      last += 1;
    const end = this.#position(last);
    return {
      start: first < 0 ? this.start : this.#position(first),
      end,
      bytes: this.bytes.subarray(offset, end.lsn - this.start.lsn),
    };
  }

  /** Index of the group that ends at `offset`. */
  #find(offset: number): number | undefined {
    let low = 0;
    let high = this.#ends.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (must(this.#ends[middle], 'a group end') < offset) low = middle + 1;
      else high = middle;
    }
    return this.#ends[low] === offset ? low : undefined;
  }

  #position(index: number): LogPosition {
    if (index < 0) return this.start;
    return {
      lsn: lsn(this.start.lsn + must(this.#ends[index], 'a group end')),
      scn: scn(must(this.#scns[index], 'an SCN')),
      checksum: must(this.#checksums[index], 'a checksum'),
    };
  }
}

export type ChunkIndexing =
  | { readonly kind: 'chunk'; readonly chunk: IndexedChunk }
  | { readonly kind: 'problem'; readonly why: string };

/**
 * Verifies groups and records their boundaries. Stops at `until`, at the end of the bytes, or before the
 * first group that matches `stopBefore`.
 */
export function indexChunk(
  start: LogPosition,
  bytes: Uint8Array,
  until: Lsn | null,
  stopBefore?: (groupScn: number) => boolean,
): ChunkIndexing {
  const length = until === null ? bytes.length : until - start.lsn;
  const ends: number[] = [];
  const scns: number[] = [];
  const checksums: number[] = [];
  let at = start;
  let offset = 0;
  while (offset < length) {
    const group = decodeGroup(bytes, offset, at);
    if (group.kind === 'problem') return { kind: 'problem', why: `${group.what} at LSN ${group.lsn}` };
    if (ends.length > 0 && stopBefore?.(group.header.maxScn) === true) break;
    at = group.end;
    offset = at.lsn - start.lsn;
    ends.push(offset);
    scns.push(at.scn);
    checksums.push(at.checksum);
  }
  if (offset > length) return { kind: 'problem', why: `no group ends at LSN ${until}` };
  return {
    kind: 'chunk',
    chunk: new IndexedChunk(start, bytes.subarray(0, offset), { ends, scns, checksums }),
  };
}
