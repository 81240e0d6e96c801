/**
 * Creates the files of a primary tenant from an uploaded SQLite database. The upload becomes the database
 * file. Its pages are also written to the log as redo, so that the log is the tenant's whole history, as
 * replicas and archives expect.
 *
 * A small database is instead logged by an empty tenant that already has all its replicas.
 */
import { type FileHandle, open } from 'node:fs/promises';
import { freeBuffer } from '../../base/buffer-pool.ts';
import { ObError } from '../../base/errors.ts';
import { tenantOpenMs } from '../../base/limits.ts';
import type { Lsn } from '../../base/scalars.ts';
import { encodeCheckpointFile } from '../../codec/checkpoint-record.ts';
import { RedoEncoder } from '../../codec/redo.ts';
import { type WordBuffer, wordBuffer } from '../../codec/word-buffer.ts';
import type { LogStream } from '../../logstream/log-stream.ts';
import type { StoredTenant } from '../../sys/sys-store.ts';
import type { TenantHost } from '../host.ts';
import { ReplicaWaits } from '../replica-waits.ts';
import { transferChunkBytes } from '../limits.ts';
import { openUserLog } from '../storage/replica-log.ts';
import type { CopyCourse } from '../creation/standby-creation.ts';
import { tenantPaths } from '../storage/tenant-paths.ts';
import type { UserTenant } from '../user-tenant.ts';

interface Geometry {
  readonly pageBytes: number;
  readonly databasePages: number;
}

const headerBytes = 100;

/** All adoptions share it, so nothing may be awaited between `begin` and `finish`. */
let encoder: RedoEncoder | undefined;

/** Moves the file at `upload` into place, and returns its page size. Throws OBS_ADOPT_UPLOAD. */
export async function createFromUpload(
  host: TenantHost,
  tenant: StoredTenant,
  upload: string,
  course: CopyCourse,
): Promise<number> {
  const { clock, disk } = host;
  const paths = tenantPaths(host.dataDirectory, tenant.id);
  await using file = await open(upload, 'r+');
  const { buffer: header } = await file.read(Buffer.alloc(headerBytes), 0, headerBytes, 0);
  const geometry = geometryOf(header, (await file.stat()).size);
  await disk.makeDirectory(paths.database);
  const log = await openUserLog(host, tenant);
  try {
    const waits = new ReplicaWaits(clock);
    log.onStateChanged(() => waits.changed());
    await waits.until(tenantOpenMs, () => log.holdsLease());
    await Promise.all([logPages(file, geometry, log, course), file.sync()]);
    const checkpoint = { ...geometry, position: log.state().end, incarnation: tenant.incarnation };
    await disk.replaceFile(`${paths.database}/checkpoint`, encodeCheckpointFile(checkpoint));
    await disk.rename(upload, paths.databaseFile);
  } finally {
    await log.close();
  }
  return geometry.pageBytes;
}

/**
 * Gives a new, writable tenant the pages of `database`, unless it has them. They are one entry, which the
 * leader applies as its followers do.
 */
export async function loadPages(tenant: UserTenant, database: Buffer): Promise<void> {
  const { log, engine, local } = tenant;
  if (engine.state().databasePages > 1) return;
  const { pageBytes } = geometryOf(database, database.length);
  const buffer = wordBuffer(database.length);
  buffer.bytes.set(database);
  await local.demote();
  await log.committed(appendPages(log, buffer, { pageBytes, after: 0, count: database.length / pageBytes }));
  await local.promote();
}

/** `start` has at least the file's header. Throws OBS_ADOPT_UPLOAD. */
export function geometryOf(start: Buffer, fileBytes: number): Geometry {
  const header = Buffer.concat([start], headerBytes);
  const stored = header.readUInt16BE(16);
  const pageBytes = stored === 1 ? 65_536 : stored;
  const databasePages = header.readUInt32BE(28);
  const isWal = header.toString('latin1', 0, 16) === 'SQLite format 3\0' && header[18] === 2;
  const isPageSize = pageBytes >= 512 && (pageBytes & (pageBytes - 1)) === 0;
  if (!isWal || !isPageSize || fileBytes !== pageBytes * databasePages)
    throw new ObError('OBS_ADOPT_UPLOAD', { why: 'it is not a complete SQLite database in WAL mode' });
  return { pageBytes, databasePages };
}

/** Appends the buffer's pages as one entry. They follow page `after`, and end the database. */
function appendPages(
  log: LogStream,
  buffer: WordBuffer,
  { pageBytes, after, count }: Record<'pageBytes' | 'after' | 'count', number>,
): Lsn {
  encoder ??= new RedoEncoder();
  encoder.begin(pageBytes);
  for (let index = 0; index < count; index += 1)
    encoder.wholePage(after + index + 1, buffer, index * pageBytes);
  const body = encoder.finish(0, after + count);
  const { endLsn } = log.append({ kind: 'redo', body });
  // The log has copied them.
  for (const part of body) freeBuffer(part);
  return endLsn;
}

async function logPages(
  file: FileHandle,
  { pageBytes, databasePages }: Geometry,
  log: LogStream,
  { progress, signal }: CopyCourse,
): Promise<void> {
  // Full-size buffers for small files would cause a major garbage collection every few tenants.
  const chunkBytes = Math.min(transferChunkBytes, databasePages * pageBytes);
  const buffer = wordBuffer(chunkBytes);
  let committing = Promise.resolve();
  for (let done = 0; done < databasePages;) {
    signal.throwIfAborted();
    const { bytesRead } = await file.read(buffer.bytes, 0, chunkBytes, done * pageBytes);
    const count = bytesRead / pageBytes;
    const endLsn = appendPages(log, buffer, { pageBytes, after: done, count });
    done += count;
    const previous = committing;
    // The file has these pages, so a database that is larger than the log's quota can recycle them.
    committing = log.committed(endLsn).then(() => log.advanceBase(endLsn));
    // It is awaited after the next chunk, unless that fails first.
    committing.catch(() => {});
    await (done === databasePages ? Promise.all([previous, committing]) : previous);
    const state = done === databasePages ? 'done' : 'running';
    progress({ step: 'write the log', site: '', state, detail: `${done} of ${databasePages} pages`, ms: 0 });
  }
}
