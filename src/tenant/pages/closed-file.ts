/**
 * Guards a database that is closed while its tenant is idle. Nothing captures a commit that another program
 * makes in that time, so it must not be served: it is discarded if it is still in the WAL, and counts as
 * damage if it reached the file.
 */
import fs from 'node:fs';
import { reopenCheckBytes } from '../limits.ts';
import { fileFailed } from './database-files.ts';
import { verifyClosedFile } from './page-checksums.ts';
import type { PageTable } from './page-table.ts';
import { refuseForeignHolders, resetSideFiles } from './recovery-guard.ts';

/** Changes whenever the file is written or replaced. */
export function fileVersion(path: string): string {
  const stat = statOf(path);
  return stat === undefined ? '' : `${stat.ino} ${stat.size} ${stat.mtimeNs}`;
}

/**
 * Checks a database that was closed with an empty WAL, when its file had `version`. Verifies the first and
 * last pages, or all of them if the file has changed. Throws OBS_TENANT_PAGE_DAMAGED, OBS_TENANT_FILE_IN_USE.
 */
export function checkBeforeReopening(
  path: string,
  version: string,
  pageBytes: number,
  checksums: PageTable,
): void {
  if ((statOf(`${path}-wal`)?.size ?? 0n) > 0n) {
    refuseForeignHolders(path);
    resetSideFiles(path);
  }
  const { highest } = checksums;
  const count = fileVersion(path) === version ? Math.min(highest, reopenCheckBytes / pageBytes) : highest;
  verifyClosedFile(path, pageBytes, checksums, [...firstPages(count), highest]);
}

export const firstPages = (length: number): number[] => Array.from({ length }, (_, index) => index + 1);

function statOf(path: string): fs.BigIntStats | undefined {
  try {
    return fs.statSync(path, { bigint: true, throwIfNoEntry: false });
  } catch (error) {
    throw fileFailed('stat', path, error);
  }
}
