/**
 * Stores objects as files in a directory, such as an NFS mount. Writes are atomic: an object is written under
 * a temporary name, flushed, and linked or renamed into place, and then the directory is flushed. An
 * exclusive write uses link(2), which fails if the name exists, also on NFS; an overwrite uses rename. If NFS
 * retransmits a link whose reply was lost, the outcome is resolved by reading back. "No such object" is never
 * taken from the NFS client's cache (`fresh-lookup.ts`).
 *
 * New objects are private, unless a mode is given or the directory has the setgid bit. Then its group gets
 * the same access to them.
 *
 * Runs in a child process, where a hung call does not affect the server (`media.ts`).
 */
import { chmod, link, mkdir, readdir, rmdir, stat, unlink } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { ObError } from '../../base/errors.ts';
import { codeOf } from '../../platform/disk.ts';
import { nodeRandom } from '../../platform/random.ts';
import { listedKeysMaxDefault, storeObjectBytesMax } from '../limits.ts';
import { sameBytes } from '../store/object-key.ts';
import type { StoreAccess } from '../store/location.ts';
import { mustBeApart } from './apart.ts';
import { absent, preflightError } from './errno.ts';
import { callChooser, type FileCalls, type OpenFile, pooledCalls } from './file-calls.ts';
import { FreshLookup } from './fresh-lookup.ts';

const staging = '.staging';
const privateMode = 0o700;
const setgid = 0o2000;
const knownDirectoriesMax = 1_024;
const stagingKeepMs = 86_400_000;

export class ObjectDirectory {
  readonly name: string;
  /** An absolute path. */
  readonly #directory: string;
  readonly #knownDirectories = new Set<string>();
  readonly #lookup: FreshLookup;
  readonly #chooseCalls: () => Promise<FileCalls>;
  readonly #givenMode: number | undefined;
  #inheritedMode: number | undefined;

  constructor(directory: string, mode?: number) {
    this.#givenMode = mode;
    this.#directory = directory;
    this.#lookup = new FreshLookup(directory);
    this.#chooseCalls = callChooser(directory);
    this.name = `file://${directory}`;
  }

  /** Throws OBS_ARCHIVE_IN_DATA_DIRECTORY. Creates nothing. */
  apart(dataDirectory: string): Promise<void> {
    return this.#probe('realpath', this.#directory, mustBeApart(this.#directory, dataDirectory));
  }

  /**
   * Checks each required file operation, and reports the call and path that failed. A missing directory is
   * created only with `create`.
   */
  async preflight(access: StoreAccess, create: boolean): Promise<void> {
    const [dest, directory] = [this.name, this.#directory];
    if (access === 'read') {
      await this.#probe('stat', directory, this.#requireDirectory(directory));
      return;
    }
    const unique = nodeRandom.uuid();
    const draft = join(directory, staging, `probe-${unique}`);
    const final = join(directory, staging, `probed-${unique}`);
    const bytes = new TextEncoder().encode(unique);
    const isNew = access === 'begin';
    this.#inheritedMode = undefined;
    if (isNew && create) await this.#probe('mkdir', directory, this.#makeRoot());
    await this.#probe('stat', directory, this.#requireDirectory(directory));
    this.#knownDirectories.clear();
    const folder = join(directory, staging);
    if (isNew) await this.#probe('mkdir', folder, this.#makeDirectory(folder));
    else await this.#probe('stat', folder, this.#requireDirectory(folder));
    if (access === 'existing') return;
    // The drafts of dead processes may be what fills the file system.
    await this.#probe('cleanup', folder, this.#sweepStaging());
    try {
      await this.#probe('write and fsync', draft, writeFlushed(draft, bytes, await this.#mode()));
      await this.#probe('link', final, link(draft, final));
      const second = await this.#probe('exclusive link', final, outcomeOfLink(link(draft, final)));
      if (second === 'created')
        throw new ObError('OBS_ARCHIVE_NO_CONDITIONAL_WRITES', {
          dest,
          why: 'link() replaced an existing file',
        });
      const back = await this.#probe('read', final, readWhole(final, 1_024));
      if (!sameBytes(back, bytes)) {
        const why = 'the bytes read differ from the bytes written';
        throw new ObError('OBS_ARCHIVE_PREFLIGHT_FAILED', { dest, call: 'read', path: final, why });
      }
      await this.#probe('fsync of the directory', folder, flushDirectory(folder));
    } catch (error) {
      // A failed removal must not hide the first error. The sweep removes what is left.
      await Promise.allSettled([removeFile(draft), removeFile(final)]);
      throw error;
    }
    for (const path of [draft, final]) await this.#probe('unlink', path, removeFile(path));
  }

  async get(key: string): Promise<Uint8Array | undefined> {
    const path = this.path(key);
    const calls = await this.#chooseCalls();
    return this.#lookup.find(path, () => readWhole(path, storeObjectBytesMax, calls), calls);
  }

  async getRange(key: string, start: number, length: number): Promise<Uint8Array | undefined> {
    const path = this.path(key);
    const calls = await this.#chooseCalls();
    return this.#lookup.find(path, () => readPart(path, start, length, calls), calls);
  }

  async putIfAbsent(key: string, bytes: Uint8Array): Promise<'created' | 'exists'> {
    const path = this.path(key);
    const outcome = await this.#place(path, bytes, (draft, calls) => outcomeOfLink(calls.link(draft, path)));
    if (outcome === 'created') return outcome;
    const there = await this.get(key);
    if (there === undefined || !sameBytes(there, bytes)) return 'exists';
    // We wrote this object before a crash or a lost response, so its directory entry may not be durable yet.
    await flushDirectory(dirname(path));
    return 'created';
  }

  async put(key: string, bytes: Uint8Array): Promise<void> {
    const path = this.path(key);
    await this.#place(path, bytes, async (draft, calls) => {
      await calls.rename(draft, path);
      return 'created';
    });
  }

  /** A key that names a directory removes that, as far as it is empty. */
  async delete(key: string): Promise<void> {
    const path = this.path(key);
    try {
      await this.#lookup.find(path, () => unlink(path).then(() => true));
    } catch (error) {
      if ((await stat(path).catch(absent))?.isDirectory() === false) throw error;
      await removeEmpty(path).catch(absent);
      this.#knownDirectories.clear();
    }
  }

  async list(prefix: string, options: { after?: string; max?: number }): Promise<string[]> {
    const max = options.max ?? listedKeysMaxDefault;
    const keys: string[] = [];
    const folder = prefix.slice(0, prefix.lastIndexOf('/') + 1);
    await this.#walk(folder, { prefix, after: options.after ?? '', max, keys });
    return keys;
  }

  path(key: string): string {
    return join(this.#directory, key);
  }

  async #place(
    path: string,
    bytes: Uint8Array,
    publish: (draft: string, calls: FileCalls) => Promise<'created' | 'exists'>,
  ): Promise<'created' | 'exists'> {
    const folder = join(this.#directory, staging);
    const calls = await this.#chooseCalls();
    await this.#requireDirectory(folder, calls);
    await this.#makeDirectory(dirname(path));
    const draft = join(folder, nodeRandom.uuid());
    try {
      await writeFlushed(draft, bytes, await this.#mode(), calls);
      const outcome = await publish(draft, calls);
      await flushDirectory(dirname(path), calls);
      return outcome;
    } catch (error) {
      this.#knownDirectories.clear();
      throw error;
    } finally {
      await removeFile(draft, calls);
    }
  }

  /**
   * A mount that went away must not be replaced by a directory of the disk below it. Where the mount point
   * itself is the archive, an empty directory is left of it: so writes ask for the staging directory, which
   * only the first preflight makes.
   */
  async #requireDirectory(directory: string, calls: FileCalls = pooledCalls): Promise<void> {
    const found = await this.#lookup.find(directory, () => calls.stat(directory), calls);
    if (found?.isDirectory() !== true) throw new ObError('OBS_ARCHIVE_NO_DESTINATION', { dest: this.name });
  }

  async #mode(): Promise<number> {
    if (this.#givenMode !== undefined) return this.#givenMode;
    this.#inheritedMode ??= sharedMode((await stat(this.#directory)).mode);
    return this.#inheritedMode;
  }

  async #makeRoot(): Promise<void> {
    let parent = dirname(this.#directory);
    while ((await stat(parent).catch(absent)) === undefined) parent = dirname(parent);
    const mode = this.#givenMode ?? sharedMode((await stat(parent)).mode);
    const first = await mkdir(this.#directory, { recursive: true, mode });
    // `mkdir` ignores the setgid bit.
    if (first !== undefined && (mode & setgid) !== 0) await chmod(this.#directory, mode);
  }

  /** Below the root only; the entries are durable when it resolves. */
  async #makeDirectory(path: string): Promise<void> {
    if (this.#knownDirectories.has(path)) return;
    await this.#makeBelowRoot(path);
    if (this.#knownDirectories.size >= knownDirectoriesMax) this.#knownDirectories.clear();
    this.#knownDirectories.add(path);
  }

  /** A recursive `mkdir` would also make the root again, if that has been unmounted or moved just now. */
  async #makeBelowRoot(path: string): Promise<void> {
    if (resolve(path) === resolve(this.#directory)) return;
    const make = async (): Promise<void> => {
      try {
        await mkdir(path, { mode: await this.#mode() });
      } catch (error) {
        if (codeOf(error) === 'EEXIST' && (await stat(path)).isDirectory()) return;
        throw error;
      }
      await flushDirectory(dirname(path));
    };
    await make().catch(async (error: unknown) => {
      if (codeOf(error) !== 'ENOENT') throw error;
      await this.#makeBelowRoot(dirname(path));
      await make();
    });
  }

  async #walk(
    folder: string,
    search: { prefix: string; after: string; max: number; keys: string[] },
  ): Promise<void> {
    // A directory's keys sort as its name followed by a slash.
    const folders = [folder];
    const pending: string[] = [];
    for (;;) {
      const next = folders.pop();
      if (next === undefined) break;
      const path = join(this.#directory, next);
      const entries = await this.#lookup.find(path, () => readdir(path, { withFileTypes: true }));
      const children = (entries ?? [])
        .filter(({ name }) => !name.startsWith('.'))
        .map(entry => `${next}${entry.name}${entry.isDirectory() ? '/' : ''}`);
      // They sort before everything else that is pending.
      for (const child of children.sort().reverse()) pending.push(child);
      while (search.keys.length < search.max) {
        const candidate = pending.pop();
        if (candidate === undefined) return;
        if (candidate.endsWith('/')) {
          const mayHold = candidate.startsWith(search.prefix) || search.prefix.startsWith(candidate);
          const passed = candidate < search.after && !search.after.startsWith(candidate);
          if (!mayHold || passed) continue;
          folders.push(candidate);
          break;
        }
        if (candidate.startsWith(search.prefix) && candidate > search.after) search.keys.push(candidate);
      }
      if (search.keys.length >= search.max) return;
    }
  }

  /** Deletes the old temporary files of processes that have died. */
  async #sweepStaging(): Promise<void> {
    const folder = join(this.#directory, staging);
    const oldest = Date.now() - stagingKeepMs;
    for (const name of await readdir(folder)) {
      const found = await stat(join(folder, name)).catch(absent);
      if (found !== undefined && found.mtimeMs < oldest) await removeFile(join(folder, name));
    }
  }

  async #probe<T>(call: string, path: string, work: Promise<T>): Promise<T> {
    try {
      return await work;
    } catch (error) {
      throw preflightError({ dest: this.name, call, path }, error);
    }
  }
}

/** The permissions that a directory passes on. Other users get none. */
const sharedMode = (mode: number): number => privateMode | ((mode & setgid) === 0 ? 0 : mode & 0o070);

const outcomeOfLink = async (linked: Promise<void>): Promise<'created' | 'exists'> => {
  try {
    await linked;
    return 'created';
  } catch (error) {
    if (codeOf(error) === 'EEXIST') return 'exists';
    throw error;
  }
};

const removeFile = async (path: string, calls: FileCalls = pooledCalls): Promise<void> => {
  await calls.unlink(path).catch(absent);
};

async function removeEmpty(directory: string): Promise<void> {
  for (const entry of await readdir(directory, { withFileTypes: true }))
    if (entry.isDirectory()) await removeEmpty(join(directory, entry.name));
  if ((await readdir(directory)).length === 0) await rmdir(directory);
}

async function writeFlushed(
  path: string,
  bytes: Uint8Array,
  directoryMode: number,
  calls: FileCalls = pooledCalls,
): Promise<void> {
  const file = await calls.open(path, 'wx', directoryMode & 0o666);
  try {
    // Not `writeFile`, which goes to the thread pool for every 512 KiB.
    for (let done = 0; done < bytes.length;) done += (await file.write(bytes, done)).bytesWritten;
    await file.sync();
  } finally {
    await file.close();
  }
}

async function withFile<T>(path: string, calls: FileCalls, use: (file: OpenFile) => Promise<T>): Promise<T> {
  const file = await calls.open(path, 'r');
  try {
    return await use(file);
  } finally {
    await file.close();
  }
}

const flushDirectory = (path: string, calls: FileCalls = pooledCalls): Promise<void> =>
  withFile(path, calls, directory => directory.sync());

const readWhole = (path: string, bytesMax: number, calls: FileCalls = pooledCalls): Promise<Uint8Array> =>
  withFile(path, calls, async file => {
    const { size } = await file.stat();
    if (size > bytesMax) throw new Error(`${path} has ${size} bytes, more than ${bytesMax}`);
    return readAt(file, 0, size);
  });

const readPart = (path: string, start: number, length: number, calls: FileCalls): Promise<Uint8Array> =>
  withFile(path, calls, async file => {
    const { size } = await file.stat();
    return readAt(file, start, Math.max(0, Math.min(length, size - start)));
  });

async function readAt(file: OpenFile, start: number, length: number): Promise<Uint8Array> {
  const bytes = new Uint8Array(length);
  let done = 0;
  while (done < length) {
    const { bytesRead } = await file.read(bytes, done, length - done, start + done);
    if (bytesRead === 0) break;
    done += bytesRead;
  }
  return bytes.subarray(0, done);
}
