/**
 * Rejects an archive that overlaps the server's data directory: an object name could collide with a future
 * log or database file.
 */
import { realpath } from 'node:fs/promises';
import { basename, dirname, join, sep } from 'node:path';
import { ObError } from '../../base/errors.ts';
import { codeOf } from '../../platform/disk.ts';

/** Throws OBS_ARCHIVE_IN_DATA_DIRECTORY where one lies in the other, whatever links lead there. */
export async function mustBeApart(directory: string, dataDirectory: string): Promise<void> {
  const [archive, data] = [await realPlace(directory), await realPlace(dataDirectory)];
  if (isWithin(archive, data) || isWithin(data, archive))
    throw new ObError('OBS_ARCHIVE_IN_DATA_DIRECTORY', { dest: `file://${directory}` });
}

const isWithin = (path: string, directory: string): boolean =>
  `${path}${sep}`.startsWith(directory === sep ? sep : `${directory}${sep}`);

/** Where a path leads, or would if it were made: links are followed as far as there is anything. */
async function realPlace(path: string): Promise<string> {
  try {
    return await realpath(path);
  } catch (error) {
    if (codeOf(error) !== 'ENOENT' || dirname(path) === path) throw error;
    return join(await realPlace(dirname(path)), basename(path));
  }
}
