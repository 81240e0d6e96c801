/** The server, incompressible tenant and measurements that the archive and restore benchmarks share. */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { open } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { assert } from '../../base/assert.ts';
import { ObError } from '../../base/errors.ts';
import type { LocalSite } from '../local-site.ts';
import { type BenchContext, secondsOf } from './bench.ts';
import { residentMiB } from './machine.ts';
import { benchTenant, query, rootPassword, startSite } from './primary-site.ts';

export const mebibyte = 1_048_576;
export const rowsPerMiB = 32;
export const createRows = 'CREATE TABLE blobs (id INTEGER PRIMARY KEY, v LONGBLOB)';
export const insertMiB = (sizeMiB: number): string =>
  `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${sizeMiB * rowsPerMiB}) INSERT INTO blobs (v) SELECT randomblob(${mebibyte / rowsPerMiB}) FROM n`;

export const runProgram = promisify(execFile);

/** The size that is measured, and the smaller one that its memory is compared with. */
export const sizesMiB = ({ long, small }: BenchContext): { full: number; base: number } =>
  small ? { full: 16, base: 8 } : { full: long ? 1_024 : 256, base: 100 };

export const startLargeSite = (name: string, directory: string): Promise<LocalSite> =>
  startSite(name, directory, process.env, { log: { diskBytesMax: 4_096 * mebibyte } });

/**
 * Leaves the rows as a backlog for a stopped archive at `location`. Without an archive their log would be
 * recycled, and `archive start` would also take a base backup.
 */
export async function fillTenant(site: LocalSite, sizeMiB: number, location: string): Promise<void> {
  const name = benchTenant;
  await site.api.call('tenant-create', { name, rootPassword });
  await site.api.call('archive-dest', { name, dest: `LOCATION=${location}` });
  await archiveLog(site);
  await site.api.call('archive-stop', { name });
  await query(site, [createRows, ...Array.from({ length: sizeMiB / 4 }, () => insertMiB(4))]);
}

export async function archiveLog({ api }: LocalSite): Promise<void> {
  const name = benchTenant;
  const { log } = await api.call('tenant-show', { name });
  assert(log.beginLsn === 0, 'the whole log is there to be archived');
  await api.call('archive-start', { name });
  for (;;) {
    const { archive } = await api.call('tenant-show', { name });
    if ((archive?.archivedLsn ?? 0) >= log.endLsn) return;
    if (archive?.fault !== undefined)
      throw new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest: archive.dest, why: archive.comment });
    await sleep(20);
  }
}

/** Also samples the memory of the server process. */
export async function measure(
  site: LocalSite,
  work: () => Promise<unknown>,
): Promise<{ seconds: number; peakMiB: number }> {
  let peakMiB = residentMiB(site);
  const timer = setInterval(() => {
    peakMiB = Math.max(peakMiB, residentMiB(site));
  }, 20);
  try {
    return { seconds: await secondsOf(work), peakMiB };
  } finally {
    clearInterval(timer);
  }
}

export async function writeRandomFile(path: string, sizeMiB: number): Promise<void> {
  const file = await open(path, 'w');
  for (let written = 0; written < sizeMiB; written += 1) await file.write(randomBytes(mebibyte));
  await file.sync();
  await file.close();
}
