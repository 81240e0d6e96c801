/** Finds a folder's databases and names their tenants. A name depends only on the file's path. */
import { type Dirent, existsSync, readdirSync, statSync } from 'node:fs';
import { join, parse } from 'node:path';
import { matchesGlob } from '../../api/tenant-batch.ts';
import { ObError } from '../../base/errors.ts';
import { isTenantName } from '../../base/tenant-name.ts';
import { codeOf } from '../../platform/disk.ts';
import { headerOf } from './sqlite-source.ts';

export interface FolderFile {
  readonly name: string;
  readonly file: string;
  /** The path below the folder. */
  readonly relative: string;
  /** Why no tenant can be created for it. */
  readonly refusal?: ObError | undefined;
}

const databaseExtension = /\.(db3?|sqlite3?)$/i;
const filesMax = 100_000;

export const tenantNameOf = (path: string): string =>
  join(parse(path).dir, parse(path).name).replaceAll(/[^\w-]/g, '_');

/** A file that cannot be read counts, so that its error is reported. */
function isDatabase(path: string): boolean {
  try {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats === undefined) return databaseExtension.test(path);
    return stats.isFile() && (databaseExtension.test(path) || headerOf(path) !== null);
  } catch {
    return true;
  }
}

/** The databases and dumps directly in a directory. Of two files with one name, the first gets it. */
export function filesIn(directory: string, prefix: string): FolderFile[] {
  const taken = new Set<string>();
  return readdirSync(directory)
    .sort()
    .map(relative => ({ name: prefix + tenantNameOf(relative), file: join(directory, relative), relative }))
    .filter(({ file }) => statSync(file, { throwIfNoEntry: false })?.isFile() === true)
    .filter(({ file }) => /\.sql$/i.test(file) || isDatabase(file))
    .map(each => {
      const isTaken = taken.has(each.name);
      taken.add(each.name);
      return isTaken
        ? { ...each, refusal: new ObError('OBS_SERVER_TENANT_EXISTS', { tenant: each.name }) }
        : each;
    });
}

/** The databases in a folder and its subfolders, for `adopt`. Throws OBS_ADOPT_SOURCE. */
export function filesBelow(folder: string, prefix: string, excluded: readonly string[]): FolderFile[] {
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
      if (entry.isDirectory()) folders.push(relative);
      else if (isDatabase(join(folder, relative))) add(relative);
    }
  }
  const byName = Map.groupBy(found, ({ name }) => name);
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
