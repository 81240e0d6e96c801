/**
 * Uploads and downloads the segments that a chain's records describe. Names are derived from content, so a
 * repeated or late write of a segment is harmless.
 */
import { must } from '../base/assert.ts';
import { ObError } from '../base/errors.ts';
import type { RoleEpoch } from '../base/scalars.ts';
import {
  type ArchiveState,
  type ManifestRecord,
  type SegmentRecord,
  splitManifest,
} from '../codec/manifest.ts';
import type { ObjectStore } from '../platform/object-store.ts';
import { type PooledChunk, chunkBuffers } from './archiver/log-chunk.ts';
import type { TenantLayout } from './layout.ts';
import { inlineBytesMax } from './limits.ts';
import { type ArchivedLog, packSegment, type IndexedChunk, sha256, unpackSegment } from './segment-file.ts';
import { unlessCold } from './store/cold-storage.ts';

const parallelReads = 8;

const isIntact = (record: SegmentRecord, bytes: Uint8Array | undefined): boolean =>
  bytes !== undefined && sha256(bytes) === record.sha256;

export class SegmentShelf {
  readonly #store: ObjectStore;
  readonly #layout: TenantLayout;
  readonly #log: ArchivedLog;
  readonly #inlineBytesMax: number;
  readonly #unwritten = new WeakMap<SegmentRecord, Uint8Array>();

  constructor(store: ObjectStore, layout: TenantLayout, log: ArchivedLog, inlineMax = inlineBytesMax) {
    this.#inlineBytesMax = inlineMax;
    this.#store = store;
    this.#layout = layout;
    this.#log = log;
  }

  /**
   * Uses up a pooled chunk: its bytes are overwritten, and its buffer is reused. With `inManifest`, a small
   * segment is only kept for `takeInline`.
   */
  async store(
    chunk: PooledChunk,
    where: { readonly roundId: number; readonly pieceId: number; readonly epoch: RoleEpoch },
    inManifest: number | null = null,
  ): Promise<SegmentRecord> {
    const packed = await packSegment(this.#log, where.epoch, chunk, chunk.pooled);
    const { start, end } = chunk;
    const key = this.#layout.segment({
      ...where,
      stream: this.#log.stream,
      start: start.lsn,
      end: end.lsn,
      sha256: packed.sha256,
    });
    const isInline = inManifest !== null && packed.bytes.length <= this.#inlineBytesMax;
    const stored = { key, sha256: packed.sha256, storedBytes: packed.bytes.length, ...where, start, end };
    const record = isInline ? { ...stored, inManifest } : stored;
    if (isInline) this.#unwritten.set(record, new Uint8Array(packed.bytes));
    else await this.#store.put(key, packed.bytes, packed.sha256);
    if (chunk.pooled !== undefined) chunkBuffers.give(chunk.pooled);
    return record;
  }

  /** Returns the segment that must be stored with the manifest of these records, if there is one. */
  takeInline(records: readonly ManifestRecord[]): Uint8Array | undefined {
    const segment = records.find(record => record.kind === 'segmentsAdded')?.segments[0];
    if (segment?.inManifest === undefined) return undefined;
    const bytes = must(this.#unwritten.get(segment), 'the bytes of an inline segment');
    this.#unwritten.delete(segment);
    return bytes;
  }

  /** Moves inline segments of manifests [from, end) to their own objects, so the manifests can be deleted. */
  async moveOut({ segments, forked }: ArchiveState, from: number, end: number): Promise<void> {
    for (const record of [...segments, ...forked]) {
      const { inManifest = 0 } = record;
      if (inManifest < from || inManifest >= end) continue;
      const inline = await this.#readInline(record);
      if (inline !== undefined && isIntact(record, inline))
        await this.#store.put(record.key, inline, record.sha256);
    }
  }

  /** A retired manifest stays in the chain, and loses only its log, unless it is in cold storage. */
  async removeInline(key: string): Promise<void> {
    const { manifest, inline } = splitManifest(
      (await unlessCold(this.#store.get(key), null)) ?? new Uint8Array(0),
    );
    if (inline.length > 0) await this.#store.put(key, manifest);
  }

  async #readInline({ inManifest }: SegmentRecord): Promise<Uint8Array | undefined> {
    const stored =
      inManifest === undefined ? undefined : await this.#store.get(this.#layout.manifest(inManifest));
    const inline = stored && splitManifest(stored).inline;
    return inline?.length === 0 ? undefined : inline;
  }

  /**
   * Returns the verified groups of a segment. Throws OBS_ARCHIVE_OBJECT_MISSING, OBS_ARCHIVE_CORRUPT,
   * OBS_ARCHIVE_FOREIGN.
   */
  async fetch(record: SegmentRecord): Promise<IndexedChunk> {
    const inline = await this.#readInline(record);
    const bytes = isIntact(record, inline) ? inline : ((await this.#store.get(record.key)) ?? inline);
    const dest = this.#store.name;
    if (bytes === undefined) throw new ObError('OBS_ARCHIVE_OBJECT_MISSING', { dest, key: record.key });
    return unpackSegment(dest, this.#log, record, bytes);
  }

  async merge(segments: readonly SegmentRecord[], epoch: RoleEpoch): Promise<SegmentRecord> {
    const [first, last] = [must(segments[0], 'a first segment'), must(segments.at(-1), 'a last segment')];
    const parts: Uint8Array[] = [];
    for (let at = 0; at < segments.length; at += parallelReads) {
      const chunks = await Promise.all(
        segments.slice(at, at + parallelReads).map(segment => this.fetch(segment)),
      );
      parts.push(...chunks.map(({ bytes }) => bytes));
    }
    const chunk = { start: first.start, end: last.end, bytes: new Uint8Array(Buffer.concat(parts)) };
    return this.store(chunk, { roundId: first.roundId, pieceId: first.pieceId, epoch });
  }
}
