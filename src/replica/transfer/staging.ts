/**
 * The temporary files of adoptions and exports, in `transfers/` of the data directory. An upload arrives in
 * consecutive chunks and is deleted if its client stops sending. A restart deletes everything.
 */
import { appendFile, mkdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf, ObError } from '../../base/errors.ts';
import type { Timer } from '../../platform/clock.ts';
import { codeOf } from '../../platform/disk.ts';
import type { TenantHost } from '../host.ts';
import { exportReserveBytes, exportsMax, scratchReserveBytes, uploadIdleMs, uploadsMax } from '../limits.ts';

interface Upload {
  readonly path: string;
  bytes: number;
  received: number;
  expiry: Timer;
}

const failed = (why: string): ObError => new ObError('OBS_ADOPT_UPLOAD', { why });

export class Staging {
  readonly #host: TenantHost;
  readonly #directory: string;
  readonly #uploads = new Map<string, Upload>();
  readonly #exports = new Set<{ readonly bytes: number }>();

  constructor(host: TenantHost) {
    this.#host = host;
    this.#directory = join(host.dataDirectory, 'transfers');
  }

  async clear(): Promise<void> {
    for (const { expiry } of this.#uploads.values()) expiry.cancel();
    this.#uploads.clear();
    const { disk } = this.#host;
    if ((await disk.list(this.#directory)).length > 0) await disk.removeDirectory(this.#directory);
  }

  /** Gives `use` a path with room for `bytes`. The caller deletes the file. Throws OBS_EXPORT_FAILED. */
  async withExportPath<Result>(bytes: number, use: (path: string) => Promise<Result>): Promise<Result> {
    const refused = (why: string): ObError =>
      new ObError('OBS_EXPORT_FAILED', { path: this.#directory, why });
    if (this.#exports.size >= exportsMax) throw refused(`${exportsMax} exports are in progress`);
    const needed = bytes + exportReserveBytes + this.#promisedBytes();
    const running = { bytes };
    this.#exports.add(running);
    try {
      const free = await this.#host.disk.freeBytes(this.#host.dataDirectory);
      if (free < needed)
        throw refused(`the server needs ${needed} bytes of disk space, and ${free} are free`);
      return await use(await this.#newPath());
    } finally {
      this.#exports.delete(running);
    }
  }

  /** Returns the id of the upload, and the server that has it. Throws OBS_ADOPT_UPLOAD. */
  async beginUpload(bytes: number): Promise<{ readonly id: string; readonly node: string }> {
    const { disk, dataDirectory, random, self } = this.#host;
    if (this.#uploads.size >= uploadsMax) throw failed(`${uploadsMax} uploads are in progress`);
    // The pages are stored in the database file and in the log.
    const needed = 2 * bytes + scratchReserveBytes + this.#promisedBytes();
    const free = await disk.freeBytes(dataDirectory);
    if (free < needed) throw failed(`it needs ${needed} bytes of disk space, and ${free} are free`);
    const id = random.uuid();
    this.#uploads.set(id, { path: await this.#newPath(), bytes, received: 0, expiry: this.#expiry(id) });
    return { id, node: self };
  }

  /** Makes an upload of the file that `write` creates, which has about `bytes`. Throws OBS_SIGN_UP_BUSY. */
  async stage(bytes: number, write: (path: string) => Promise<void>): ReturnType<Staging['beginUpload']> {
    if (this.#uploads.size >= uploadsMax) throw new ObError('OBS_SIGN_UP_BUSY', { max: uploadsMax });
    const { id, node } = await this.beginUpload(bytes);
    const upload = this.#find(id);
    upload.expiry.cancel();
    try {
      await write(upload.path);
      upload.received = (await stat(upload.path)).size;
    } catch (error) {
      await this.#discard(id);
      throw error instanceof ObError ? error : failed(codeOf(error) ?? messageOf(error));
    }
    upload.bytes = upload.received;
    upload.expiry = this.#expiry(id);
    return { id, node };
  }

  /** Throws OBS_ADOPT_UPLOAD. */
  async append(id: string, offset: number, chunk: Uint8Array): Promise<void> {
    const upload = this.#find(id);
    upload.expiry.cancel();
    upload.expiry = this.#expiry(id);
    try {
      if (offset !== upload.received || offset + chunk.length > upload.bytes)
        throw new Error(`expected byte ${upload.received} of ${upload.bytes}`);
      await appendFile(upload.path, chunk);
      upload.received += chunk.length;
    } catch (error) {
      await this.#discard(id);
      throw failed(codeOf(error) ?? (error as Error).message);
    }
  }

  /** Throws OBS_ADOPT_UPLOAD. */
  bytesOf(id: string): number {
    return this.#find(id).bytes;
  }

  /** Gives a complete upload to `use`, and then deletes it. Throws OBS_ADOPT_UPLOAD. */
  async consume<Result>(id: string, use: (path: string) => Promise<Result>): Promise<Result> {
    const { path, bytes, received, expiry } = this.#find(id);
    expiry.cancel();
    this.#uploads.delete(id);
    try {
      if (received !== bytes) throw failed(`only ${received} of ${bytes} bytes arrived`);
      return await use(path);
    } finally {
      await rm(path, { force: true });
    }
  }

  /** The most that the transfers in progress may still write. */
  #promisedBytes(): number {
    let total = 0;
    for (const { bytes, received } of this.#uploads.values()) total += 2 * bytes - received;
    for (const { bytes } of this.#exports) total += bytes;
    return total;
  }

  async #newPath(): Promise<string> {
    await mkdir(this.#directory, { recursive: true, mode: 0o700 });
    return join(this.#directory, this.#host.random.uuid());
  }

  #find(id: string): Upload {
    const upload = this.#uploads.get(id);
    if (upload === undefined) throw failed('it has expired, or the server was restarted');
    return upload;
  }

  #expiry(id: string): Timer {
    // The next start deletes a file that cannot be deleted now.
    return this.#host.clock.after(uploadIdleMs, () => void this.#discard(id).catch(() => {}));
  }

  async #discard(id: string): Promise<void> {
    const upload = this.#uploads.get(id);
    if (upload === undefined) return;
    upload.expiry.cancel();
    this.#uploads.delete(id);
    await rm(upload.path, { force: true });
  }
}
