/**
 * The preconditions for rewriting a database file without SQLite: no process has it open, and there is no
 * SQLite side file that would be replayed into it.
 */
import fs from 'node:fs';
import { dirname } from 'node:path';
import { ObError } from '../../base/errors.ts';
import { lockListingKeepBytes, lockListingKeepMs } from '../limits.ts';
import { fileFailed } from './database-files.ts';

/**
 * Durably deletes `-wal`, `-shm` and `-journal`. No connection may have the database open. Nothing is lost,
 * because the database file is only a cache of the log.
 */
export function dropSideFiles(path: string): void {
  try {
    for (const suffix of ['-wal', '-shm', '-journal']) fs.rmSync(`${path}${suffix}`, { force: true });
  } catch (error) {
    throw fileFailed('remove', `${path}-*`, error);
  }
  syncDirectory(dirname(path));
}

/**
 * Drops the side files before a recovery. Returns whether another program may have copied the WAL into the
 * file since this one closed it: SQLite does so when its last connection closes, and then deletes the `-wal`,
 * which the engine never does. An empty `-wal` is left in place of the old one, so that the answer is the
 * same if this recovery fails.
 */
export function resetSideFiles(path: string): { readonly wasCheckpointedByAnother: boolean } {
  const hadWal = fs.existsSync(`${path}-wal`);
  dropSideFiles(path);
  try {
    if (hadWal) fs.writeFileSync(`${path}-wal`, '', { mode: 0o600 });
  } catch (error) {
    throw fileFailed('create', `${path}-wal`, error);
  }
  return { wasCheckpointedByAnother: !hadWal };
}

const ownPids = new Set([process.pid]);

/** Called in a worker process. The server's own connections are no other program's. */
export function excuseParent(): void {
  ownPids.add(process.ppid);
}

/** Processes other than this one and its server that hold a lock on the database or its `-shm`, ascending. */
export function foreignHolders(path: string, listing?: string): number[] {
  let locks = listing;
  const holders = new Set<number>();
  for (const file of [path, `${path}-shm`]) {
    const stat = fs.statSync(file, { throwIfNoEntry: false, bigint: true });
    if (stat === undefined) continue;
    locks ??= readLocks();
    for (const lock of locksOn(stat.ino, locks)) {
      if (ownPids.has(lock.pid)) continue;
      if (lock.device === deviceText(stat.dev) || hasOpen(lock.pid, file)) holders.add(lock.pid);
    }
  }
  return [...holders].toSorted((one, other) => one - other);
}

/** Throws OBS_TENANT_FILE_IN_USE, naming the processes, while another one has the database open. */
export function refuseForeignHolders(path: string): void {
  const listing = reusableListing(path);
  if (listing !== undefined && foreignHolders(path, listing).length === 0) return;
  const pids = foreignHolders(path);
  if (pids.length > 0) throw new ObError('OBS_TENANT_FILE_IN_USE', { path, pids: pids.join(', ') });
}

/** Makes the names in a directory durable. */
export function syncDirectory(directory: string): void {
  try {
    const fd = fs.openSync(directory, 'r');
    try {
      fs.fsyncSync(fd);
    } finally {
      fs.closeSync(fd);
    }
  } catch (error) {
    throw fileFailed('fsync', directory, error);
  }
}

interface FileLock {
  readonly pid: number;
  /** The device in the format of /proc/locks, such as `fd:01`. */
  readonly device: string;
}

/** The last listing of this thread, if it was long. */
let kept: { readonly text: string; readonly atMs: number } | undefined;

/**
 * Reading the locks blocks every file lock on the machine, for a quarter of a second if 2,000 databases are
 * open. So a long listing is reused for a database that no connection has begun to use since this process
 * started: SQLite's first connection creates or truncates the `-shm`. A connection in exclusive locking mode
 * has none, so if it is younger than the listing, it is noticed only once it has written to the `-wal`.
 */
function reusableListing(path: string): string | undefined {
  if (kept === undefined || performance.now() - kept.atMs > lockListingKeepMs) return undefined;
  const shared = fs.statSync(`${path}-shm`, { throwIfNoEntry: false });
  const startedMs = Date.now() - process.uptime() * 1_000;
  const wal = fs.statSync(`${path}-wal`, { throwIfNoEntry: false });
  if (wal !== undefined && wal.size > 0 && wal.mtimeMs >= startedMs) return undefined;
  return shared === undefined || shared.ctimeMs < startedMs ? kept.text : undefined;
}

/** The locks of this machine, two lines for each open database; none where the kernel does not list them. */
function readLocks(): string {
  try {
    const text = fs.readFileSync('/proc/locks', 'latin1');
    kept = text.length >= lockListingKeepBytes ? { text, atMs: performance.now() } : undefined;
    return text;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return '';
    throw fileFailed('read', '/proc/locks', error);
  }
}

/** The POSIX locks on an inode of any device. Only their lines are parsed. */
function locksOn(inode: bigint, text: string): FileLock[] {
  const locks: FileLock[] = [];
  const key = `:${inode} `;
  for (let at = text.indexOf(key); at >= 0; at = text.indexOf(key, at + 1)) {
    // A line looks like "12: POSIX  ADVISORY  READ 4711 fd:01:5767312 1073741826 1073742335".
    const start = text.slice(text.lastIndexOf('\n', at) + 1, at);
    const match = /(?:POSIX|OFDLCK)\s+\S+\s+\S+\s+(-?\d+)\s+(\w+:\w+)$/.exec(start);
    if (match !== null) locks.push({ pid: Number(match[1]), device: String(match[2]) });
  }
  return locks;
}

/** Linux's numbering of a device, as /proc/locks prints it. */
function deviceText(device: bigint): string {
  const major = ((device >> 8n) & 0xfffn) | ((device >> 32n) & ~0xfffn);
  const minor = (device & 0xffn) | ((device >> 12n) & ~0xffn);
  const hex = (value: bigint) => value.toString(16).padStart(2, '0');
  return `${hex(major)}:${hex(minor)}`;
}

/** For file systems whose locks carry another device number: asks the process itself. */
function hasOpen(pid: number, file: string): boolean {
  const wanted = fs.realpathSync(file);
  try {
    return fs.readdirSync(`/proc/${pid}/fd`).some(name => {
      try {
        return fs.readlinkSync(`/proc/${pid}/fd/${name}`) === wanted;
      } catch {
        // That descriptor was closed meanwhile.
        return false;
      }
    });
  } catch {
    // The process has ended, or belongs to another user, who cannot open a file of mode 0600.
    return false;
  }
}
