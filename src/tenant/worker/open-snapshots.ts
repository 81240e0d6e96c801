/**
 * The hot snapshots that are being read from one database, in its worker. Every chunk is verified before it
 * is sent.
 */
import { ObError } from '../../base/errors.ts';
import { type Lsn, lsn } from '../../base/scalars.ts';
import type { CheckpointMeta } from '../pages/checkpoint-meta.ts';
import type { Checkpointer } from '../pages/checkpointer.ts';
import type { DatabaseFiles } from '../pages/database-files.ts';
import type { PageChecksums } from '../pages/page-checksums.ts';
import { SnapshotSource } from '../pages/snapshot-source.ts';
import type { SnapshotEnd, SnapshotPiece, WorkerOperations } from '../worker-messages.ts';

export class OpenSnapshots {
  readonly #tenant: string;
  readonly #sources = new Map<number, SnapshotSource>();
  #next = 1;

  constructor(tenant: string) {
    this.#tenant = tenant;
  }

  get isEmpty(): boolean {
    return this.#sources.size === 0;
  }

  open(
    files: DatabaseFiles,
    checkpointer: Checkpointer,
    meta: CheckpointMeta,
    from: number,
  ): WorkerOperations['openSnapshot']['answer'] {
    const source = new SnapshotSource(files, checkpointer, meta);
    source.seek(from);
    const snapshot = this.#next++;
    this.#sources.set(snapshot, source);
    const { position: start, databasePages: startPages } = source.start;
    return { snapshot, start, startPages, pageBytes: files.pageBytes };
  }

  /** Returns the next chunk or, at the end, the minimum redo LSN. The file was at `openedLsn` when opened. */
  read(snapshot: number, checksums: PageChecksums, openedLsn: Lsn): SnapshotPiece | SnapshotEnd {
    const source = this.#sources.get(snapshot);
    if (source === undefined) {
      throw new ObError('OBS_TENANT_NOT_OPEN', {
        tenant: this.#tenant,
        state: 'no longer serving this snapshot because it was reopened',
      });
    }
    const piece = source.next();
    if (piece !== undefined) {
      checksums.verifyFile(piece.position, piece.bytes);
      return { kind: 'piece', ...piece };
    }
    const { minimumLsn, fileBytes } = source.finish();
    checksums.verifyFile(fileBytes, new Uint8Array(0));
    return { kind: 'end', minimumLsn: lsn(Math.max(minimumLsn, openedLsn)), fileBytes };
  }

  close(snapshot: number): void {
    this.#sources.delete(snapshot);
  }

  clear(): void {
    this.#sources.clear();
  }
}
