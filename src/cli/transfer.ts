/** Moves SQLite files between this machine and a server: adoption and export. */
import { hash } from 'node:crypto';
import {
  createReadStream,
  createWriteStream,
  existsSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  statSync,
} from 'node:fs';
import { open, rename } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import type { OperationInput } from '../api/operations.ts';
import type { Progress } from '../api/tenant-types.ts';
import { isObError, messageOf, ObError } from '../base/errors.ts';
import { uploadChunkBytesMax } from '../base/limits.ts';
import { bytesText } from '../base/quantities.ts';
import type { ApiClient } from '../client/api-client.ts';
import { ArchiveLocation } from '../server/archive-location.ts';
import { copyForAdoption, finishExport, needsKeyChoice, prepareCopy } from '../server/sqlite/sqlite-files.ts';
import { plainSource } from './adoption-source.ts';
import type { ForeignKeyChoice } from './options/foreign-keys.ts';
import { printNote } from './output.ts';

type Adoption = Omit<OperationInput<'tenant-adopt'>, 'upload' | 'origin' | 'foreignKeys'> & {
  readonly dialect?: 'mysql' | 'sqlite' | undefined;
  readonly foreignKeys?: ForeignKeyChoice;
};

const printWarning = (text: string): void => printNote(`warning: ${text}`);

const temporaryDirectories = new Set<string>();

function removeTemporaryDirectories(): void {
  for (const directory of temporaryDirectories) rmSync(directory, { recursive: true, force: true });
}

process.on('exit', removeTemporaryDirectories);

function interrupted(signal: NodeJS.Signals): void {
  removeTemporaryDirectories();
  process.kill(process.pid, signal);
}

const newDirectoryIn = (parent: string): string => mkdtempSync(join(parent, '.obstandby-'));

function adoptionDirectory(): string {
  try {
    return newDirectoryIn(tmpdir());
  } catch (error) {
    throw new ObError('OBS_ADOPT_TEMPORARY_DIRECTORY', { path: tmpdir(), why: messageOf(error) }, error);
  }
}

/** The directory is deleted at the end, also after Ctrl-C. */
async function inTemporaryDirectory<Result>(
  directory: string,
  use: (path: string) => Promise<Result>,
): Promise<Result> {
  if (temporaryDirectories.size === 0) process.once('SIGINT', interrupted).once('SIGTERM', interrupted);
  temporaryDirectories.add(directory);
  try {
    return await use(join(directory, 'copy.db'));
  } finally {
    temporaryDirectories.delete(directory);
    if (temporaryDirectories.size === 0) process.off('SIGINT', interrupted).off('SIGTERM', interrupted);
    rmSync(directory, { recursive: true, force: true });
  }
}

/** The path counts too, because the new databases of two customers may have the same content. */
const originFrom = (digest: string, relative: string, { name, dialect = 'sqlite' }: Adoption): string =>
  hash('sha256', JSON.stringify([digest, relative, name, dialect]));

/** Writes the database that `source` holds to `path`, and returns its digest. Throws OBS_ADOPT_*. */
async function copyFrom(source: string, path: string): Promise<string> {
  const plain = await plainSource(source, `${path}.source`);
  try {
    return await copyForAdoption(plain, path);
  } catch (error) {
    if (plain === source || !isObError(error)) throw error;
    throw new ObError(error.code, { ...error.details, path: source }, error);
  } finally {
    if (plain !== source) rmSync(plain);
  }
}

/** An empty file is a valid database, but an empty dump is what a failed `sqlite3 .dump` leaves. */
function refuseEmptyDump(source: string): void {
  if (!/\.sql$/i.test(source) || !statSync(source).isFile() || statSync(source).size > 0) return;
  const nextStep = 'No tenant was created. Check the command that wrote the dump.';
  throw new ObError('OBS_ADOPT_SOURCE', { path: source, why: 'it is empty', nextStep });
}

/** The origin with which `adopt` would mark the tenant now. Throws OBS_ADOPT_*. */
export const originOf = async (source: string, relative: string, tenant: Adoption): Promise<string> =>
  inTemporaryDirectory(adoptionDirectory(), async path =>
    originFrom(await copyFrom(source, path), relative, tenant),
  );

/**
 * Creates a tenant from a database or a dump, whose path within the folder is `relative`. Prints and returns
 * warnings. Throws OBS_ADOPT_*.
 */
export async function adopt(
  api: ApiClient,
  source: string,
  adoption: Adoption,
  progress: Progress,
  relative = basename(source),
): Promise<string[]> {
  const { dialect, foreignKeys, ...tenant } = adoption;
  const report = (step: string, isDone: boolean, detail: string): void =>
    progress({ step, site: '', state: isDone ? 'done' : 'running', detail, ms: 0 });
  return inTemporaryDirectory(adoptionDirectory(), async path => {
    report('copy', false, source);
    const origin = originFrom(await copyFrom(source, path), relative, adoption);
    report('check', false, bytesText(statSync(path).size));
    refuseEmptyDump(source);
    const choice = await foreignKeys?.forFile(source, needsKeyChoice(source, path));
    const warnings = prepareCopy(source, path, dialect, choice);
    report('copy and check', true, source);
    for (const warning of warnings) printWarning(`${source}: ${warning}`);
    await using file = await open(path);
    const { size } = await file.stat();
    const upload = await api.beginUpload(size);
    const buffer = new Uint8Array(Math.min(size, uploadChunkBytesMax));
    for (let sent = 0; sent < size;) {
      const { bytesRead } = await file.read(buffer, 0, buffer.length, sent);
      await api.uploadChunk(upload.id, sent, buffer.subarray(0, bytesRead));
      sent += bytesRead;
      report('upload', sent === size, `${sent} of ${size} bytes`);
    }
    report('create the tenant', false, '');
    await api.call('tenant-adopt', { ...tenant, upload, origin }, progress);
    return warnings;
  });
}

/** Exports a tenant from a server or an archive location to a new file. Prints and returns warnings. */
export async function exportTenant(
  source: ApiClient | string,
  name: string,
  untilScn: number | undefined,
  to: string,
  isSalvage = false,
): Promise<string[]> {
  const warnings: string[] = [];
  const warn = (text: string): void => {
    warnings.push(text);
    printWarning(text);
  };
  const unfinished = await writeExport(to, isSalvage, async path => {
    if (typeof source !== 'string')
      return pipeline(await source.download(name, untilScn, warn), createWriteStream(path, { mode: 0o600 }));
    await using archive = await ArchiveLocation.open(source);
    await archive.copy({ name: archive.tenant ?? name }, untilScn ?? null, path, warn);
  });
  unfinished.forEach(warn);
  return warnings;
}

/** Exports to standard output, through a temporary file: only a complete export is sent. */
export async function streamExport(write: (path: string) => Promise<string[]>): Promise<void> {
  try {
    await inTemporaryDirectory(newDirectoryIn(tmpdir()), async path => {
      await write(path);
      await pipeline(createReadStream(path), process.stdout);
    });
  } catch (error) {
    if (isObError(error)) throw error;
    const nextStep = 'The output is incomplete. Check the program that reads it, and that TMPDIR has room.';
    throw new ObError(
      'OBS_EXPORT_FAILED',
      { path: 'standard output', why: messageOf(error), nextStep },
      error,
    );
  }
}

export function makeFolder(path: string): void {
  try {
    mkdirSync(path, { recursive: true, mode: 0o700 });
  } catch (error) {
    throw new ObError('OBS_EXPORT_FAILED', { path, why: (error as Error).message }, error);
  }
}

/**
 * Makes a plain database of the tenant that `copy` writes, and returns warnings. The file appears only when
 * it is complete. A salvage also keeps a file whose deleted rows could not be removed.
 */
export async function writeExport(
  to: string,
  isSalvage: boolean,
  copy: (path: string) => Promise<void>,
): Promise<string[]> {
  try {
    const taken = [to, `${to}-wal`, `${to}-journal`].find(path => existsSync(path));
    if (taken !== undefined) throw new Error(`${taken} already exists`);
    return await inTemporaryDirectory(newDirectoryIn(dirname(to)), async path => {
      await copy(path);
      const warnings = finishExport(path, isSalvage);
      await using file = await open(path, 'r+');
      await file.sync();
      await rename(path, to);
      return warnings;
    });
  } catch (error) {
    if (isObError(error)) throw error;
    throw new ObError('OBS_EXPORT_FAILED', { path: to, why: (error as Error).message }, error);
  }
}
