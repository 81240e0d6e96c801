/** Finds a folder's databases and dumps, and names their tenants. A name depends only on the file's path. */
import { closeSync, type Dirent, existsSync, openSync, readdirSync, readSync, statSync } from 'node:fs';
import { join, parse } from 'node:path';
import { constants, gunzipSync } from 'node:zlib';
import { matchesGlob } from '../../api/tenant-batch.ts';
import { ObError } from '../../base/errors.ts';
import { sqliteTokens } from '../../base/sqlite-script.ts';
import { isTenantName } from '../../base/tenant-name.ts';
import { codeOf } from '../../platform/disk.ts';

export interface FolderFile {
  readonly name: string;
  readonly file: string;
  /** The path below the folder. */
  readonly relative: string;
  /** Why no tenant can be created for it. */
  readonly refusal?: ObError | undefined;
}

const databaseExtension = /\.(db3?|sqlite3?)(\.(gz|bz2|xz|zst|zip))?$/i;
const scriptExtension = /\.(sql|dump)(\.(gz|bz2|xz|zst|zip))?$/i;
const bundleExtension = /\.(zip|7z|tgz|tar(\.\w+)?)$/i;
/** The start of a database, and that of a dump by the sqlite3 shell or by Python. */
const isSourceStart = (start: string): boolean =>
  start.startsWith('SQLite format 3\0') ||
  /^(PRAGMA foreign_keys=OFF;\s+)?BEGIN TRANSACTION;/.test(
    start.slice(sqliteTokens(start).next().value?.start),
  );
const startBytes = 1_024;
const filesMax = 100_000;

export function tenantNameOf(path: string): string {
  const { dir, name } = parse(path.replace(/\.gz$/i, ''));
  return join(dir, name).replaceAll(/[^\w-]/g, '_');
}

/** The first bytes, unpacked if they are gzip's. */
function startOf(path: string): string {
  const fd = openSync(path, 'r');
  try {
    const buffer = Buffer.alloc(startBytes);
    const start = buffer.subarray(0, readSync(fd, buffer));
    const isGzip = start.toString('hex', 0, 2) === '1f8b';
    return new TextDecoder().decode(
      isGzip ? gunzipSync(start, { finishFlush: constants.Z_SYNC_FLUSH }) : start,
    );
  } finally {
    closeSync(fd);
  }
}

/** A script is SQL that may not be a dump. A file that cannot be read is a source, so that it is reported. */
function kindOf(path: string): 'source' | 'script' | 'bundle' | 'other' {
  try {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats?.isFile() === false) return 'other';
    if (databaseExtension.test(path) || (stats !== undefined && isSourceStart(startOf(path))))
      return 'source';
    if (scriptExtension.test(path)) return 'script';
    return bundleExtension.test(path) ? 'bundle' : 'other';
  } catch {
    return 'source';
  }
}

const scriptRefusal = (path: string): ObError =>
  new ObError('OBS_ADOPT_SOURCE', {
    path,
    why: 'it does not begin like a dump, and may be a migration or another script',
    nextStep: "Leave it out with --exclude '*.sql', or adopt it with obstandby tenant create --from-sqlite.",
  });

const bundleRefusal = (path: string): ObError =>
  new ObError('OBS_ADOPT_SOURCE', {
    path,
    why: 'it is an archive of files, which may be databases',
    nextStep: 'Unpack it, or leave it out with --exclude.',
  });

/** The databases and dumps directly in a directory. Of two files with one name, the first gets it. */
export function filesIn(directory: string, prefix: string): FolderFile[] {
  const taken = new Set<string>();
  return readdirSync(directory)
    .sort()
    .map(relative => ({ name: prefix + tenantNameOf(relative), file: join(directory, relative), relative }))
    .filter(({ file }) => statSync(file, { throwIfNoEntry: false })?.isFile() === true)
    .filter(({ file }) => ['source', 'script'].includes(kindOf(file)))
    .map(each => {
      const isTaken = taken.has(each.name);
      taken.add(each.name);
      return isTaken
        ? { ...each, refusal: new ObError('OBS_SERVER_TENANT_EXISTS', { tenant: each.name }) }
        : each;
    });
}

/** The databases, dumps and scripts in a folder and its subfolders. Throws OBS_ADOPT_SOURCE. */
export function filesBelow(
  folder: string,
  prefix: string,
  excluded: readonly string[],
  scripts: 'adopted' | 'refused' = 'refused',
): FolderFile[] {
  const found: FolderFile[] = [];
  const add = (relative: string, refusal?: ObError): void => {
    const name = prefix + tenantNameOf(relative.normalize()).replace(/^[_-]+/, '');
    const invalid = isTenantName(name)
      ? undefined
      : new ObError('OBS_ADOPT_NAME', { tenant: name, why: 'is not valid' });
    found.push({ name, file: join(folder, relative), relative, refusal: refusal ?? invalid });
    if (found.length > filesMax)
      throw new ObError('OBS_ADOPT_SOURCE', { path: folder, why: `it has more than ${filesMax} databases` });
  };
  const folders = [''];
  for (const parent of folders) {
    for (const entry of entriesIn(join(folder, parent), refusal => add(parent, refusal))) {
      const relative = join(parent, entry.name);
      if (isIgnored(entry.name) || excluded.some(pattern => matchesGlob(pattern, relative))) continue;
      const path = join(folder, relative);
      const kind = kindOf(path);
      if (entry.isDirectory()) folders.push(relative);
      else if (kind === 'script' && scripts === 'refused') add(relative, scriptRefusal(path));
      else if (kind === 'bundle') add(relative, bundleRefusal(path));
      else if (kind !== 'other') add(relative);
    }
  }
  if (found.length === 0)
    throw new ObError('OBS_ADOPT_SOURCE', {
      path: folder,
      why: 'it has no database',
      nextStep: 'Name a folder that has SQLite databases or dumps.',
    });
  const byName = Map.groupBy(
    found.filter(({ refusal }) => refusal === undefined),
    ({ name }) => name,
  );
  return found
    .toSorted((one, other) => (one.relative < other.relative ? -1 : 1))
    .map(each => {
      const other = byName.get(each.name)?.find(({ file }) => file !== each.file);
      if (other === undefined || each.refusal !== undefined) return each;
      const why = `is also that of ${other.relative}`;
      return { ...each, refusal: new ObError('OBS_ADOPT_NAME', { tenant: each.name, why }) };
    });
}

/** Ignores hidden entries, and those that belong to SQLite, Litestream or the file system. */
const isIgnored = (name: string): boolean => /^\.|-(wal|shm|journal|litestream)$|^lost\+found$/.test(name);

/** A server's data directory counts as empty: its databases are tenants already. */
function entriesIn(directory: string, refuse: (refusal: ObError) => void): Dirent[] {
  if (['site.json', 'http.token'].every(name => existsSync(join(directory, name)))) return [];
  try {
    return readdirSync(directory, { withFileTypes: true });
  } catch (error) {
    refuse(
      new ObError('OBS_ADOPT_SOURCE', { path: directory, why: `cannot list it: ${codeOf(error)}` }, error),
    );
    return [];
  }
}
