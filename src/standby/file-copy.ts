/**
 * Copies a source's database into a local file. When the link fails, it logs in again and takes a new
 * snapshot, which leaves out the pages that the file already has. The result is thus always one snapshot,
 * even if another server has become leader.
 */
import { isSurvivable, ObError } from '../base/errors.ts';
import type { PeerDescription } from '../codec/peer-message.ts';
import { type Clock, sleep } from '../platform/clock.ts';
import type { DiskFile } from '../platform/disk.ts';
import type { Logger } from '../platform/logger.ts';
import { copyRetryMs } from './limits.ts';
import type { PeerConnection } from './network/peer-connection.ts';
import { offerPages } from './network/snapshot-delta.ts';
import type { SnapshotDownload } from './network/snapshot-download.ts';

export interface CopyProgress {
  /** The furthest position that any attempt has reached. */
  readonly fileBytes: number;
  readonly expectedBytes: number | null;
  /** Set while the copy waits to resume. */
  readonly interruption?: ObError;
}

export interface FileCopyOptions {
  /** Logs in to the source. The copy closes each connection. */
  readonly connect: () => Promise<PeerConnection>;
  /** How long an interrupted copy tries to get further. One that has received nothing fails at once. */
  readonly resumeMs: number;
  /** Aborting makes the copy fail soon. */
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly onProgress: (progress: CopyProgress) => void;
}

export interface CopiedFile {
  readonly source: PeerDescription;
  readonly download: SnapshotDownload;
  /** The size of the page hashes sent and of the pages received, before compression. */
  readonly transferredBytes: number;
}

/** A damaged frame is a protocol error. The source's own failures would only repeat. */
const isTransient = ({ kind, code }: ObError): boolean =>
  code === 'OBS_PEER_PROTOCOL' ||
  (['unavailable', 'not-leader', 'unknown'].includes(kind) &&
    code !== 'OBS_PEER_FAILED' &&
    code !== 'OBS_STANDBY_SNAPSHOT_BROKEN');

/** Resolves when `file` is durable. Throws connection errors, disk errors or OBS_STANDBY_SNAPSHOT_BROKEN. */
export async function copyDatabase(file: DiskFile, options: FileCopyOptions): Promise<CopiedFile> {
  const { signal, clock, logger, onProgress } = options;
  let progress: CopyProgress = { fileBytes: 0, expectedBytes: null };
  let transferredBytes = 0;
  let interruptedAt: number | null = null;

  const attempt = async (connection: PeerConnection): Promise<CopiedFile> => {
    const source = connection.peer;
    transferredBytes += await offerPages(connection, file);
    const download = await connection.snapshot();
    let copiedBytes = 0;
    for (let piece = await download.next(); piece !== undefined; piece = await download.next()) {
      if (piece.bytes.length > 0) await file.write(piece.position, piece.bytes);
      transferredBytes += piece.bytes.length;
      copiedBytes = Math.max(copiedBytes, piece.position + piece.bytes.length);
      if (copiedBytes > progress.fileBytes) interruptedAt = null;
      progress = {
        fileBytes: Math.max(copiedBytes, progress.fileBytes),
        expectedBytes: download.expectedBytes,
      };
      onProgress(progress);
    }
    const { fileBytes } = download.finish();
    if (copiedBytes !== fileBytes || fileBytes % download.pageBytes !== 0)
      throw new ObError('OBS_STANDBY_SNAPSHOT_BROKEN', {
        source: `${source.tenant} of ${source.site}`,
        what: `received ${copiedBytes} of ${fileBytes} bytes`,
      });
    if ((await file.size()) > fileBytes) await file.truncate(fileBytes);
    await file.sync();
    return { source, download, transferredBytes };
  };

  for (;;) {
    signal.throwIfAborted();
    try {
      return await withConnection(options, attempt);
    } catch (error) {
      if (signal.aborted || progress.fileBytes === 0 || !isSurvivable(error) || !isTransient(error))
        throw error;
      onProgress({ ...progress, interruption: error });
      if (interruptedAt === null) {
        interruptedAt = clock.now();
        logger.warn({ ...progress, code: error.code }, 'the copy was interrupted, and will resume');
      } else await sleep(clock, copyRetryMs);
      if (clock.now() - interruptedAt >= options.resumeMs) throw error;
    }
  }
}

async function withConnection<Result>(
  { connect, signal }: FileCopyOptions,
  work: (connection: PeerConnection) => Promise<Result>,
): Promise<Result> {
  const connection = await connect();
  const close = (): void => connection.close();
  signal.addEventListener('abort', close);
  try {
    signal.throwIfAborted();
    return await work(connection);
  } finally {
    signal.removeEventListener('abort', close);
    close();
  }
}
