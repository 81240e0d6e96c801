/**
 * Cleans the database that the HTTP API hands out, like the copy of a template. Its table of users stays,
 * with no rows, because an adoption recognizes a tenant's file by it.
 */
import { createWriteStream } from 'node:fs';
import { open, rm } from 'node:fs/promises';
import { pipeline } from 'node:stream/promises';
import { messageOf, ObError } from '../../base/errors.ts';
import type { ExportedFile } from '../../replica/transfer/export.ts';
import type { Staging } from '../../replica/transfer/staging.ts';
import { finishCopy } from './template-copy.ts';

const nextStep =
  'Check the server\'s free disk space. To save a damaged tenant with all its pages and password hashes, send "raw": true.';

/** Closes the file of `raw`. Throws OBS_EXPORT_FAILED. */
export async function cleanDownload(staging: Staging, raw: ExportedFile): Promise<ExportedFile> {
  await using source = raw.file;
  const { size } = await source.stat();
  // The rewrite needs room for a second copy.
  return await staging.withExportPath(2 * size, async path => {
    try {
      await pipeline(source.createReadStream(), createWriteStream(path, { mode: 0o600 }));
      await finishCopy({ path, users: [] }, size);
      return { file: await open(path), warning: raw.warning };
    } catch (error) {
      const why = `its deleted rows could not be removed: ${messageOf(error)}`;
      throw new ObError('OBS_EXPORT_FAILED', { path, why, nextStep }, error);
    } finally {
      for (const suffix of ['', '-wal', '-shm']) await rm(path + suffix, { force: true });
    }
  });
}
