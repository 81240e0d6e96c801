/**
 * The disk port for all durable data outside SQLite: clog blocks, meta images and journals. It is
 * asynchronous, so a stalled disk is visible to the caller and does not freeze the process.
 *
 * A failed durable write poisons its file: the owner must stop the process (error kind `disk`) and never
 * retry. The kernel may still return those bytes to the next process with their pages marked clean, so a sync
 * there proves nothing; only rewriting them does. The code that opens a file written in place must therefore
 * rewrite the range that the last write may have covered. A replaced file needs no rewrite, because it was
 * renamed only after its sync.
 *
 * Clients can temporarily exhaust the file descriptors. That is not a disk failure: a call that needs a
 * descriptor waits for one, as it would for a stalled disk.
 */
import * as fs from 'node:fs';
import { constants } from 'node:fs';
import { constants as osConstants } from 'node:os';
import { dirname } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { setTimeout as pause } from 'node:timers/promises';
import { descriptorRetryMs, writeFragmentsMax } from '../base/limits.ts';

export interface DiskFile {
  readonly path: string;
  /** Reads at `position`, possibly into `into`. Returns fewer than `length` bytes only at the file's end. */
  read(position: number, length: number, into?: Uint8Array): Promise<Uint8Array>;
  /** Resolves when the bytes are on stable storage. At most one at a time. */
  writeDurable(position: number, parts: readonly Uint8Array[]): Promise<void>;
  /** Ordinary write; durable only after `sync`. */
  write(position: number, bytes: Uint8Array): Promise<void>;
  sync(): Promise<void>;
  truncate(length: number): Promise<void>;
  size(): Promise<number>;
  close(): Promise<void>;
}

export interface Disk {
  /**
   * Opens a file. With `create`, a missing file is created with mode 0600, and the directory entry is durable
   * when this resolves.
   */
  open(path: string, options: { create: boolean }): Promise<DiskFile>;
  /**
   * `isOneOfMany`: a starting server reads such a small file for each replica. It is read in this thread,
   * since four round trips to the thread pool would take most of the time.
   */
  readFile(path: string, options?: { readonly isOneOfMany: boolean }): Promise<Uint8Array | undefined>;
  /**
   * Writes a temporary file, fsyncs and renames it, then fsyncs the directory. A crash leaves the old or the
   * new content, never a mixture.
   */
  replaceFile(path: string, bytes: Uint8Array): Promise<void>;
  /** Names in a directory, sorted; empty if there is no such directory. */
  list(directory: string): Promise<string[]>;
  /** Durable removal of a file; no error if it is gone. */
  remove(path: string): Promise<void>;
  /** Durable rename inside one directory. */
  rename(from: string, to: string): Promise<void>;
  /** A durable `mkdir -p` with mode 0700. */
  makeDirectory(path: string): Promise<void>;
  removeDirectory(path: string): Promise<void>;
  freeBytes(path: string): Promise<number>;
  /**
   * A file's size, and when it was last written in milliseconds since 1970. A disk need not know them. Opens
   * no descriptor, whose closing would drop SQLite's locks.
   */
  stat?(path: string): Promise<{ readonly bytes: number; readonly modifiedMs: number }>;
}

/** Operating system files. Durable writes use an O_DSYNC descriptor, so each takes one thread pool call. */
export const nodeDisk: Disk = {
  async open(path, { create }) {
    if (create) {
      // One descriptor at a time: calls that hold one while they wait for another could wait for each other.
      const made = await openFile(path, constants.O_RDWR | constants.O_CREAT);
      await done(callback => fs.close(made, callback));
      // Sync for an existing file too, since its creator may have stopped before this step.
      await syncDirectory(dirname(path));
    }
    return new NodeFile(path, await openFile(path, durableFlags));
  },
  async readFile(path, options) {
    const read: (path: string) => Promise<Uint8Array> =
      options?.isOneOfMany === true ? readInNextTurn : fs.promises.readFile;
    try {
      return await withDescriptor(() => read(path));
    } catch (error) {
      if (codeOf(error) === 'ENOENT') return undefined;
      throw error;
    }
  },
  async replaceFile(path, bytes) {
    const temporary = `${path}.tmp`;
    const handle = await withDescriptor(() => fs.promises.open(temporary, 'w', 0o600));
    try {
      await handle.writeFile(bytes).then(() => handle.sync());
    } catch (error) {
      // On a full disk what was written of it is room for others.
      await handle.truncate().catch(() => {});
      throw error;
    } finally {
      await handle.close();
    }
    await fs.promises.rename(temporary, path);
    await syncDirectory(dirname(path));
  },
  async list(directory) {
    try {
      return (await withDescriptor(() => fs.promises.readdir(directory))).sort();
    } catch (error) {
      if (codeOf(error) === 'ENOENT') return [];
      throw error;
    }
  },
  async remove(path) {
    try {
      await fs.promises.unlink(path);
    } catch (error) {
      if (codeOf(error) === 'ENOENT') return;
      throw error;
    }
    await syncDirectory(dirname(path));
  },
  async rename(from, to) {
    await fs.promises.rename(from, to);
    await syncDirectory(dirname(to));
  },
  async makeDirectory(path) {
    const first = await fs.promises.mkdir(path, { recursive: true, mode: 0o700 });
    if (first === undefined) return;
    // Every parent that got a new entry, from the deepest up to the one that was there.
    let created = path;
    await syncDirectory(dirname(created));
    while (created !== first && dirname(created) !== created) {
      created = dirname(created);
      await syncDirectory(dirname(created));
    }
  },
  async removeDirectory(path) {
    await withDescriptor(() => fs.promises.rm(path, { recursive: true, force: true }));
    await syncDirectory(dirname(path));
  },
  async freeBytes(path) {
    const { bavail, bsize } = await fs.promises.statfs(path);
    return bavail * bsize;
  },
  async stat(path) {
    const { size, mtimeMs } = await fs.promises.stat(path);
    return { bytes: size, modifiedMs: Math.round(mtimeMs) };
  },
};

const durableFlags = constants.O_RDWR | constants.O_DSYNC;
const smallReadBytes = 131_072;

/** On macOS, O_DSYNC leaves data in the drive's cache. Node's `fdatasync` flushes it with F_FULLFSYNC. */
export const needsFlushAfterWrite = (): boolean => process.platform === 'darwin';

/** These errors have no names in libuv, so Node gives them codes such as "Unknown system error -116". */
const unnamedCodes: ReadonlyMap<unknown, string> = new Map([
  [-osConstants.errno.EDQUOT, 'EDQUOT'],
  [-osConstants.errno.ESTALE, 'ESTALE'],
]);

/** The system's error code of a failed file operation, or undefined. */
export function codeOf(error: unknown): string | undefined {
  if (!(error instanceof Error)) return undefined;
  const { code, errno } = error as NodeJS.ErrnoException;
  return unnamedCodes.get(errno) ?? (typeof code === 'string' ? code : undefined);
}

/** Nothing was damaged, and there may be room later. */
export const isNoRoom = (error: unknown): boolean => ['ENOSPC', 'EDQUOT'].includes(codeOf(error) ?? '');

/** Whether a call, or the one that caused its error, found no free file descriptor. */
export const lacksDescriptor = (error: unknown): boolean =>
  ['EMFILE', 'ENFILE'].includes(codeOf(error) ?? '') ||
  (error instanceof Error && lacksDescriptor(error.cause));

class NodeFile implements DiskFile {
  readonly path: string;
  readonly #durable: number;
  /** The descriptor for ordinary writes, opened on first use. */
  #plain: number | undefined;

  constructor(path: string, descriptor: number) {
    this.path = path;
    this.#durable = descriptor;
  }

  /** Large buffers cause major garbage collections, and most block files are much smaller than one read. */
  async read(position: number, length: number, into?: Uint8Array): Promise<Uint8Array> {
    if (into !== undefined && into.length >= length) return this.#read(position, into.subarray(0, length));
    const leftBytes = length > smallReadBytes ? (await this.size()) - position : length;
    return this.#read(position, new Uint8Array(Math.max(0, Math.min(length, leftBytes))));
  }

  #read(position: number, bytes: Uint8Array): Promise<Uint8Array> {
    const { length } = bytes;
    return new Promise((resolve, reject) => {
      const readOn = (offset: number): void => {
        fs.read(this.#durable, bytes, offset, length - offset, position + offset, (error, count) => {
          if (error !== null) reject(error);
          else if (count === 0 || offset + count === length) resolve(bytes.subarray(0, offset + count));
          else readOn(offset + count);
        });
      };
      readOn(0);
    });
  }

  writeDurable(position: number, parts: readonly Uint8Array[]): Promise<void> {
    const written = writeAll(this.#durable, position, parts);
    return needsFlushAfterWrite() ? written.then(() => flush(this.#durable)) : written;
  }

  async write(position: number, bytes: Uint8Array): Promise<void> {
    this.#plain ??= await openFile(this.path, constants.O_RDWR);
    await writeAll(this.#plain, position, [bytes]);
  }

  /**
   * Flushes the file whichever descriptor wrote it. Linux tells each descriptor once of a flush that failed:
   * by the one of the durable writes this would take the error of a write that is under way, which would then
   * be called durable.
   */
  sync(): Promise<void> {
    return flush(this.#plain ?? this.#durable);
  }

  async truncate(length: number): Promise<void> {
    await done(callback => fs.ftruncate(this.#durable, length, callback));
    await this.sync();
  }

  size(): Promise<number> {
    return new Promise((resolve, reject) =>
      fs.fstat(this.#durable, (error, stats) => (error === null ? resolve(stats.size) : reject(error))),
    );
  }

  async close(): Promise<void> {
    if (this.#plain !== undefined) await done(callback => fs.close(this.#plain ?? -1, callback));
    await done(callback => fs.close(this.#durable, callback));
  }
}

const done = (start: (callback: (error: Error | null) => void) => void): Promise<void> =>
  new Promise((resolve, reject) => start(error => (error === null ? resolve() : reject(error))));

const readInNextTurn = (path: string): Promise<Uint8Array> =>
  setImmediate().then(() => fs.readFileSync(path));

const flush = (descriptor: number): Promise<void> => done(callback => fs.fdatasync(descriptor, callback));

const openFile = (path: string, flags: number): Promise<number> =>
  withDescriptor(
    () =>
      new Promise((resolve, reject) =>
        fs.open(path, flags, 0o600, (error, descriptor) =>
          error === null ? resolve(descriptor) : reject(error),
        ),
      ),
  );

/** The number of calls waiting for a descriptor. */
let waiting = 0;

/** Retries `call` until a descriptor is available. It must repeat any work done before it needed one. */
export async function withDescriptor<T>(call: () => T | Promise<T>): Promise<T> {
  const attempt = async (): Promise<{ readonly result: T } | undefined> => {
    try {
      return { result: await call() };
    } catch (error) {
      if (!lacksDescriptor(error)) throw error;
      return undefined;
    }
  };
  let done = await attempt();
  if (done !== undefined) return done.result;
  if (waiting === 0)
    process.emitWarning('out of file descriptors: file operations are waiting for a free one');
  waiting += 1;
  try {
    while (done === undefined) {
      await pause(descriptorRetryMs);
      done = await attempt();
    }
    return done.result;
  } finally {
    waiting -= 1;
  }
}

/** Positioned gather write; goes on after a short one. */
function writeAll(descriptor: number, position: number, parts: readonly Uint8Array[]): Promise<void> {
  const total = parts.reduce((sum, part) => sum + part.length, 0);
  const fragments = parts.length > writeFragmentsMax ? [Buffer.concat(parts)] : parts;
  return new Promise((resolve, reject) => {
    const writeOn = (rest: readonly Uint8Array[], at: number): void => {
      fs.writev(descriptor, rest, at, (error, count) => {
        if (error !== null) reject(error);
        else if (at + count === position + total) resolve();
        else if (count === 0) reject(new Error(`a write to descriptor ${descriptor} made no progress`));
        else writeOn(skip(rest, count), at + count);
      });
    };
    if (total === 0) resolve();
    else writeOn(fragments, position);
  });
}

function skip(parts: readonly Uint8Array[], bytes: number): readonly Uint8Array[] {
  let left = bytes;
  const rest: Uint8Array[] = [];
  for (const part of parts) {
    if (left >= part.length) left -= part.length;
    else {
      rest.push(left === 0 ? part : part.subarray(left));
      left = 0;
    }
  }
  return rest;
}

async function syncDirectory(path: string): Promise<void> {
  const handle = await withDescriptor(() => fs.promises.open(path, 'r'));
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}
