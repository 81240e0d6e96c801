/**
 * Confirms "no such file" with the file server. An NFS client caches a failed lookup for as long as it trusts
 * the attributes of the parent directory, 30 to 60 s by default. The end of a manifest chain is a failed
 * lookup, so a cached one hides log.
 *
 * Opening a directory makes the Linux client fetch its attributes (close-to-open consistency), and changed
 * attributes invalidate the lookups cached under it. That needs no write access. Any directory on the path
 * may be cached as missing, so they are opened from the top down. For clients that keep the failed lookup
 * anyway, the directory listing is a second source: a name that is listed is never reported as missing. A
 * local file system needs none of this.
 */
import { open, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { dirname, join, relative, sep } from 'node:path';
import { codeOf } from '../../platform/disk.ts';
import { nodeRandom } from '../../platform/random.ts';
import { absent } from './errno.ts';
import { type FileCalls, isLocal, pooledCalls } from './file-calls.ts';

const listingsMax = 16;
/** Directory timestamps are coarse: a change this soon after another may leave them as they are. */
const timestampTickMs = 50;

interface Listing {
  /** The directory's identity and timestamps. */
  readonly version: string;
  readonly versionSeenAt: number;
  /** Whether this was read late enough to include every change of this version. */
  readonly isFinal: boolean;
  readonly names: ReadonlySet<string>;
}

export class FreshLookup {
  readonly #root: string;
  readonly #listings = new Map<string, Listing>();

  constructor(root: string) {
    this.#root = root;
  }

  /** The result of `access`, or undefined if the server lacks `path`. Throws if the client cannot tell. */
  async find<T>(
    path: string,
    access: () => Promise<T>,
    calls: FileCalls = pooledCalls,
  ): Promise<T | undefined> {
    // ESTALE: another client replaced or deleted the file after it was opened.
    const attempt = (): Promise<T | undefined> =>
      access()
        .catch((error: unknown) => (codeOf(error) === 'ESTALE' ? access() : Promise.reject(error)))
        .catch(absent);
    const found = await attempt();
    // Objects are linked into place, so they are on the root's file system.
    if (found !== undefined || (await isLocal(calls, this.#root))) return found;
    if (!(await this.#isListed(path))) return attempt();
    const revalidated = await attempt();
    if (revalidated !== undefined) return revalidated;
    await touchDirectory(dirname(path));
    const last = await attempt();
    this.#listings.delete(dirname(path));
    if (last !== undefined || !(await this.#isListed(path))) return last;
    throw hidden(path);
  }

  /** Revalidates each directory down to `path`, and looks for it in the last one. */
  async #isListed(path: string): Promise<boolean> {
    const names = relative(this.#root, path).split(sep);
    let directory = this.#root;
    let version = await revalidate(directory);
    if (version === undefined) {
      // The parent is not part of the archive and may be unreadable.
      await revalidate(dirname(directory)).catch(() => {});
      version = await revalidate(directory);
    }
    for (const [index, name] of names.entries()) {
      if (version === undefined) return false;
      const parent = { directory, version };
      if (index === names.length - 1) return (await this.#list(directory, version)).has(name);
      directory = join(directory, name);
      version = await revalidate(directory);
      if (version === undefined && (await this.#list(parent.directory, parent.version)).has(name)) {
        await touchDirectory(parent.directory);
        version = await revalidate(directory);
        if (version === undefined && (await isDirectoryIn(parent.directory, name))) throw hidden(directory);
      }
    }
    return false;
  }

  /** Standbys poll several times a second, so an unchanged directory is not read again. */
  async #list(directory: string, version: string): Promise<ReadonlySet<string>> {
    const last = this.#listings.get(directory);
    const same = last?.version === version ? last : undefined;
    if (same?.isFinal === true) return same.names;
    const now = performance.now();
    const versionSeenAt = same?.versionSeenAt ?? now;
    const names = new Set(await readdir(directory).catch(absent));
    if (last === undefined && this.#listings.size >= listingsMax) this.#listings.clear();
    const isFinal = now - versionSeenAt >= timestampTickMs;
    this.#listings.set(directory, { version, versionSeenAt, isFinal, names });
    return names;
  }
}

const hidden = (path: string): Error =>
  new Error(`${path} is listed but cannot be opened; on NFS, mount with lookupcache=positive`);

async function isDirectoryIn(parent: string, name: string): Promise<boolean> {
  const entries = await readdir(parent, { withFileTypes: true });
  return entries.some(entry => entry.name === name && entry.isDirectory());
}

/** Returns the directory's version, or undefined if there is no such directory. */
async function revalidate(path: string): Promise<string | undefined> {
  const directory = await open(path, 'r').catch(absent);
  if (directory === undefined) return undefined;
  try {
    const found = await directory.stat({ bigint: true });
    return found.isDirectory() ? `${found.ino} ${found.mtimeNs} ${found.ctimeNs}` : undefined;
  } finally {
    await directory.close();
  }
}

/** The reply to a change carries the directory's current attributes. Does nothing on a read-only mount. */
async function touchDirectory(directory: string): Promise<void> {
  const draft = join(directory, `.refresh-${nodeRandom.uuid()}`);
  const renamed = `${draft}.done`;
  try {
    await writeFile(draft, '', { flag: 'wx', mode: 0o600 });
    await rename(draft, renamed);
    await rm(renamed);
  } catch {
    await rm(draft, { force: true }).catch(() => {});
  }
}
