/**
 * The file system calls of a directory archive. A request takes up to a dozen, and handing one to the thread
 * pool costs more than a local file system needs for it. So they can run directly on this thread.
 *
 * Must never run a flush, a large transfer or a call to a remote file system directly: all other requests
 * would wait for it.
 */
import fs, { type Stats } from 'node:fs';
import { link, open, rename, stat, statfs, unlink } from 'node:fs/promises';
import { promisify } from 'node:util';
import { directBytesMax } from '../limits.ts';
import { absent } from './errno.ts';

export interface OpenFile {
  stat(): Promise<Stats>;
  read(into: Uint8Array, at: number, length: number, position: number): Promise<{ bytesRead: number }>;
  write(bytes: Uint8Array, at: number): Promise<{ bytesWritten: number }>;
  sync(): Promise<void>;
  close(): Promise<void>;
}

export interface FileCalls {
  open(path: string, flags: string, mode?: number): Promise<OpenFile>;
  stat(path: string): Promise<Stats>;
  statfs(path: string): Promise<{ type: number }>;
  link(from: string, to: string): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  unlink(path: string): Promise<void>;
}

/** Linux's `statfs` types of ext4, XFS, Btrfs, ZFS, F2FS and tmpfs. Any other may be remote. */
const localTypes: ReadonlySet<number> = new Set([
  0xef53, 0x58465342, 0x9123683e, 0x2fc12fc1, 0xf2f52010, 0x01021994,
]);

export const isLocal = async (calls: FileCalls, path: string): Promise<boolean> =>
  localTypes.has((await calls.statfs(path).catch(absent))?.type ?? 0);

export const pooledCalls: FileCalls = { open, stat, statfs, link, rename, unlink };

const [read, write, fsync] = [promisify(fs.read), promisify(fs.write), promisify(fs.fsync)];

const directFile = (file: number): OpenFile => ({
  stat: async () => fs.fstatSync(file),
  read: async (into, at, length, position) =>
    length > directBytesMax
      ? read(file, into, at, length, position)
      : { bytesRead: fs.readSync(file, into, at, length, position) },
  write: async (bytes, at) =>
    bytes.length > directBytesMax ? write(file, bytes, at) : { bytesWritten: fs.writeSync(file, bytes, at) },
  sync: () => fsync(file),
  close: async () => fs.closeSync(file),
});

const directCalls: FileCalls = {
  open: async (path, flags, mode) => {
    // Opening a pipe or a device may block, and a link may lead to another file system.
    const found = fs.lstatSync(path, { throwIfNoEntry: false });
    const mayBlock = found !== undefined && !found.isFile() && !found.isDirectory();
    return mayBlock ? open(path, flags, mode) : directFile(fs.openSync(path, flags, mode));
  },
  stat: async path => fs.statSync(path),
  statfs: async path => fs.statfsSync(path),
  link: async (from, to) => fs.linkSync(from, to),
  rename: async (from, to) => fs.renameSync(from, to),
  unlink: async path => fs.unlinkSync(path),
};

/**
 * Returns a function that chooses the calls for one request. Something may be mounted over a local directory,
 * so it asks each time, through the thread pool. On NFS that is a round trip, so there it asks only once.
 */
export function callChooser(root: string): () => Promise<FileCalls> {
  let isRemote = false;
  return async () => {
    const found = isRemote ? undefined : await statfs(root).catch(absent);
    if (found === undefined) return pooledCalls;
    isRemote = !localTypes.has(found.type);
    return isRemote ? pooledCalls : directCalls;
  };
}
