/** Moves SQLite files between this machine and a server: adoption and export. */
import { createWriteStream, existsSync, mkdtempSync, rmSync } from 'node:fs';
import { open, rename } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import type { OperationInput } from '../api/operations.ts';
import type { Progress } from '../api/tenant-types.ts';
import { isObError, ObError } from '../base/errors.ts';
import { uploadChunkBytesMax } from '../base/limits.ts';
import type { ApiClient } from '../client/api-client.ts';
import { finishExport, prepareAdoption, readArchive } from '../server/sqlite-files.ts';

type Adoption = Omit<OperationInput<'tenant-adopt'>, 'upload'>;

const printWarning = (text: string): void => void process.stderr.write(`warning: ${text}\n`);

/** The directory is deleted at the end, also after Ctrl-C. */
async function inTemporaryDirectory<Result>(
  parent: string,
  use: (path: string) => Promise<Result>,
): Promise<Result> {
  const directory = mkdtempSync(join(parent, '.obstandby-'));
  const remove = (): void => rmSync(directory, { recursive: true, force: true });
  const interrupted = (signal: NodeJS.Signals): void => {
    remove();
    process.kill(process.pid, signal);
  };
  process.once('SIGINT', interrupted).once('SIGTERM', interrupted);
  try {
    return await use(join(directory, 'copy.db'));
  } finally {
    process.off('SIGINT', interrupted).off('SIGTERM', interrupted);
    remove();
  }
}

/** Creates a tenant from a database or a dump. Prints and returns warnings. Throws OBS_ADOPT_*. */
export function adopt(
  api: ApiClient,
  source: string,
  { dialect, ...tenant }: Adoption & { readonly dialect: 'mysql' | 'sqlite' },
  progress: Progress,
): Promise<string[]> {
  const report = (step: string, isDone: boolean, detail: string): void =>
    progress({ step, site: '', state: isDone ? 'done' : 'running', detail, ms: 0 });
  return inTemporaryDirectory(tmpdir(), async path => {
    report('copy and check', false, source);
    const warnings = await prepareAdoption(source, path, dialect);
    report('copy and check', true, source);
    for (const warning of warnings) printWarning(`${source}: ${warning}`);
    await using file = await open(path);
    const { size } = await file.stat();
    const upload = await api.beginUpload(size);
    const buffer = new Uint8Array(uploadChunkBytesMax);
    for (let sent = 0; sent < size; ) {
      const { bytesRead } = await file.read(buffer, 0, buffer.length, sent);
      await api.uploadChunk(upload.id, sent, buffer.subarray(0, bytesRead));
      sent += bytesRead;
      report('upload', sent === size, `${sent} of ${size} bytes`);
    }
    await api.call('tenant-adopt', { ...tenant, upload }, progress);
    return warnings;
  });
}

/** Writes a tenant of a server, or of the archive at a location, to a new file. The file appears only when it is complete. Prints and returns warnings. */
export async function exportTenant(
  source: ApiClient | string,
  name: string,
  untilScn: number | undefined,
  to: string,
): Promise<string[]> {
  const warnings: string[] = [];
  const warn = (text: string): void => {
    warnings.push(text);
    printWarning(text);
  };
  try {
    const taken = [to, `${to}-wal`, `${to}-journal`].find(path => existsSync(path));
    if (taken !== undefined) throw new Error(`${taken} already exists`);
    await inTemporaryDirectory(dirname(to), async path => {
      if (typeof source === 'string') await readArchive(source, name, untilScn, path, warn);
      else
        await pipeline(await source.download(name, untilScn, warn), createWriteStream(path, { mode: 0o600 }));
      finishExport(path);
      await using file = await open(path, 'r+');
      await file.sync();
      await rename(path, to);
    });
    return warnings;
  } catch (error) {
    if (isObError(error)) throw error;
    throw new ObError('OBS_EXPORT_FAILED', { path: to, why: (error as Error).message }, error);
  }
}
