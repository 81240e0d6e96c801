/**
 * Copies one committed state of a database that its application may have open. Must never change the source
 * or create a file beside it: an application cannot write while the `-wal` or `-shm` file belongs to another
 * user.
 */
import {
  chmodSync,
  closeSync,
  copyFileSync,
  existsSync,
  openSync,
  readSync,
  realpathSync,
  rmSync,
  statSync,
} from 'node:fs';
import { copyFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import Database from 'better-sqlite3';
import { ObError } from '../../base/errors.ts';
import { codeOf } from '../../platform/disk.ts';

/** Copies the source in one step, because a commit between two steps would restart the copy. */
const allPages = 0x7f_ff_ff_ff;
/** This exceeds a tick of the kernel's file times, so a write after the pause changes the file's time. */
const fileTimeTickMs = 25;
const copyAttemptsMax = 20;

/** Null if the file is not a SQLite database. */
export function headerOf(path: string): Buffer | null {
  const fd = openSync(path, 'r');
  try {
    const header = Buffer.alloc(100);
    readSync(fd, header);
    return header.toString('latin1', 0, 16) === 'SQLite format 3\0' ? header : null;
  } finally {
    closeSync(fd);
  }
}

export const isInWalMode = (header: Buffer | null): boolean => header?.[18] === 2;

/** The copy may have its own `-wal` file. Throws OBS_ADOPT_HOT_JOURNAL, and SQLite and system errors. */
export async function copySource(given: string, path: string): Promise<void> {
  const source = realpathSync(given);
  const header = headerOf(source);
  const pageBytes = header?.readUInt16BE(16) === 1 ? 65_536 : header?.readUInt16BE(16);
  if (pageBytes !== undefined && statSync(source).size % pageBytes > 0)
    throw new Error('the file is truncated');
  if (!isInWalMode(header) || existsSync(`${source}-journal`)) return backUp(source, path);

  // Even a read-only connection creates the side files of a database in WAL mode, so files that do not change
  // are copied directly.
  const versions = (): string => stampOf([source, `${source}-wal`], 'mtimeNs');
  const sideFiles = (): string => stampOf([`${source}-wal`, `${source}-shm`], 'birthtimeNs');
  for (let attempt = 0; attempt < copyAttemptsMax; attempt += 1) {
    const [version, sides] = [versions(), sideFiles()];
    await sleep(fileTimeTickMs);
    if (versions() === version && (await copyFiles(source, path)) && versions() === version) return;
    for (const suffix of ['', '-wal']) rmSync(path + suffix, { force: true });
    // The application keeps the database open, so a connection shares its side files.
    if (!sides.includes('missing') && sideFiles() === sides) return backUp(source, path);
  }
  // The application opens the database for each write. SQLite gives the side files to the owner only for that
  // user and for root.
  if ([0, statSync(source).uid].includes(process.geteuid?.() ?? 0)) return backUp(source, path);
  throw new Error(
    "it changes during every copy; stop its application, or run the command as the file's owner",
  );
}

const stampOf = (paths: readonly string[], time: 'mtimeNs' | 'birthtimeNs'): string =>
  paths
    .map(path => statSync(path, { bigint: true, throwIfNoEntry: false }))
    .map(stats => (stats === undefined ? 'missing' : `${stats.ino} ${stats[time]}`))
    .join();

/** False if the application deleted the `-wal` file meanwhile. */
async function copyFiles(source: string, path: string): Promise<boolean> {
  for (const suffix of existsSync(`${source}-wal`) ? ['', '-wal'] : ['']) {
    try {
      await copyFile(source + suffix, path + suffix);
    } catch (error) {
      if (suffix !== '' && codeOf(error) === 'ENOENT') return false;
      throw error;
    }
    chmodSync(path + suffix, 0o600);
  }
  return true;
}

async function backUp(source: string, path: string): Promise<void> {
  const database = new Database(source, { readonly: true, fileMustExist: true });
  try {
    // Waits for a writer's lock, and reports a truncated file.
    database.exec('BEGIN; SELECT count(*) FROM sqlite_schema');
    if (database.pragma('journal_mode', { simple: true }) === 'wal' || statSync(source).size === 0)
      await database.backup(path, { progress: () => allPages });
    else {
      // The read lock keeps writers out of the file. Closing any descriptor of it ends the lock, so nothing
      // may run meanwhile.
      copyFileSync(source, path);
      chmodSync(path, 0o600);
    }
  } catch (error) {
    // SQLite takes a journal that it may not read for hot, and then cannot open the file.
    const isHot = /^SQLITE_(READONLY_ROLLBACK|CANTOPEN)$/.test((error as { code?: string }).code ?? '');
    if (!isHot || !existsSync(`${source}-journal`)) throw error;
    throw new ObError('OBS_ADOPT_HOT_JOURNAL', { path: source }, error);
  } finally {
    database.close();
  }
}
