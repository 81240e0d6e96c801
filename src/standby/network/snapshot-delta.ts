/**
 * Lets a snapshot leave out the pages that the receiver already has. Before it asks for the snapshot, the
 * receiver sends a hash of each page of its file. The result is byte for byte the file of a full snapshot,
 * whatever the receiver started with.
 */
import { hash } from 'node:crypto';
import { z } from 'zod';
import { isObError, ObError } from '../../base/errors.ts';
import { snapshotPieceBytesMax } from '../../base/limits.ts';
import type { DiskFile } from '../../platform/disk.ts';
import { deltaBatchPages, deltaPagesMax } from '../limits.ts';
import type { PeerConnection } from './peer-connection.ts';
import type { SnapshotPiece } from './snapshot-download.ts';

export const pageHashesOp = 'page-hashes';

const hashBytes = 8;
const batchSchema = z.object({ hashes: z.base64() });

const hashOf = (page: Uint8Array): Buffer => hash('sha256', page, 'buffer').subarray(0, hashBytes);

export const pageHashes = (bytes: Uint8Array, pageBytes: number): Buffer[] =>
  Array.from({ length: Math.ceil(bytes.length / pageBytes) }, (_, index) =>
    hashOf(bytes.subarray(index * pageBytes, (index + 1) * pageBytes)),
  );

/** Sends the hashes of `file` and returns their wire size. A source that refuses them sends every page. */
export async function offerPages(connection: PeerConnection, file: DiskFile): Promise<number> {
  const { pageBytes } = connection.peer;
  const end = Math.min(await file.size(), deltaPagesMax * pageBytes);
  let sentBytes = 0;
  let batch: Buffer[] = [];
  for (let position = 0; position < end; position += snapshotPieceBytesMax) {
    batch.push(...pageHashes(await file.read(position, snapshotPieceBytesMax), pageBytes));
    if (batch.length < deltaBatchPages && position + snapshotPieceBytesMax < end) continue;
    const hashes = Buffer.concat(batch).toString('base64');
    batch = [];
    sentBytes += hashes.length;
    try {
      await connection.control(pageHashesOp, { hashes });
    } catch (error) {
      if (!isObError(error) || !connection.open) throw error;
      break;
    }
  }
  return sentBytes;
}

/** The sender's record of the receiver's pages. */
export class KnownPages {
  #hashes = Buffer.alloc(0);

  /** Appends the hashes of the next pages. `body` is unchecked JSON. */
  add(body: unknown): void {
    const batch = batchSchema.safeParse(body);
    if (!batch.success || this.#hashes.length >= deltaPagesMax * hashBytes)
      throw new ObError('OBS_PEER_BAD_REQUEST', { what: 'malformed or too many page hashes' });
    this.#hashes = Buffer.concat([this.#hashes, Buffer.from(batch.data.hashes, 'base64')]);
  }

  /** Returns the pages of `piece` that the receiver lacks, then an empty chunk that reports progress. */
  missing(piece: SnapshotPiece, pageBytes: number): SnapshotPiece[] {
    const { position, bytes } = piece;
    if ((position / pageBytes) * hashBytes >= this.#hashes.length) return [piece];
    const pieces: SnapshotPiece[] = [];
    for (let at = 0; at < bytes.length; at += pageBytes) {
      const page = bytes.subarray(at, at + pageBytes);
      const offset = ((position + at) / pageBytes) * hashBytes;
      if (!hashOf(page).equals(this.#hashes.subarray(offset, offset + hashBytes)))
        pieces.push({ position: position + at, bytes: page });
    }
    return [...pieces, { position: position + bytes.length, bytes: new Uint8Array(0) }];
  }
}
