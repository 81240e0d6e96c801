/**
 * An online copy of the database file, read through the already open descriptor while writes and checkpoints
 * continue. The copy is fuzzy. It becomes consistent when the log is redone over it, from the durable
 * checkpoint at its start to at least the newest LSN copied into the file while it was being read.
 *
 * The log from `start` onwards must be retained (L7) until that redo is complete.
 */
import { must } from '../../base/assert.ts';
import { snapshotPieceBytesMax } from '../../base/limits.ts';
import type { Lsn } from '../../base/scalars.ts';
import type { CheckpointRecord } from '../../codec/checkpoint-record.ts';
import type { CheckpointMeta } from './checkpoint-meta.ts';
import type { Checkpointer } from './checkpointer.ts';
import type { DatabaseFiles } from './database-files.ts';

export class SnapshotSource {
  /** The checkpoint at which redo of the copy starts. */
  readonly start: CheckpointRecord;
  readonly #files: DatabaseFiles;
  readonly #checkpointer: Checkpointer;
  readonly #pieceBytes: number;
  #position = 0;
  #minimumLsn: Lsn | undefined;

  /** The database must have a checkpoint. `pieceBytes` is the chunk size, at most `snapshotPieceBytesMax`. */
  constructor(
    files: DatabaseFiles,
    checkpointer: Checkpointer,
    meta: CheckpointMeta,
    pieceBytes: number = snapshotPieceBytesMax,
  ) {
    this.#files = files;
    this.#checkpointer = checkpointer;
    this.#pieceBytes = pieceBytes;
    this.start = must(meta.record, 'a snapshot starts at a checkpoint');
  }

  /** Sets the file offset of the next chunk. */
  seek(position: number): void {
    this.#position = position;
  }

  /** Returns the next chunk in a buffer of its own, or undefined at the end of the file. */
  next(): { readonly position: number; readonly bytes: Uint8Array<ArrayBuffer> } | undefined {
    if (this.#minimumLsn !== undefined) return undefined;
    const position = this.#position;
    // Full-size buffers for small databases would cause major garbage collections.
    const leftBytes = Math.max(0, this.#files.databaseBytes() - position);
    const bytes = new Uint8Array(Math.min(this.#pieceBytes, leftBytes));
    const got = this.#files.readDatabase(bytes, 0, bytes.length, position);
    if (got === 0) {
      this.#minimumLsn = this.#checkpointer.handedLsn;
      return undefined;
    }
    this.#position += got;
    return { position, bytes: got === bytes.length ? bytes : bytes.slice(0, got) };
  }

  /** After `next` returned undefined: how far the log must be redone at least, and the length of the copy. */
  finish(): { readonly minimumLsn: Lsn; readonly fileBytes: number } {
    return {
      minimumLsn: must(this.#minimumLsn, 'the end of the file was reached'),
      fileBytes: this.#position,
    };
  }
}
