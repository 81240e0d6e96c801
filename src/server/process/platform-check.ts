/** Refuses a system where SQLite's binary does not load, before that can be mistaken for a damaged file. */
import Database from 'better-sqlite3';
import { ObError } from '../../base/errors.ts';

/** Throws OBS_SERVER_PLATFORM. */
export function requireSupportedPlatform(): void {
  const platform = `${process.platform} ${process.arch}`;
  if (process.platform === 'win32')
    throw new ObError('OBS_SERVER_PLATFORM', { platform, why: 'it needs a POSIX file system' });
  try {
    new Database(':memory:').close();
  } catch (error) {
    const why = `the SQLite binary does not load: ${(error as Error).message.split('\n')[0]}`;
    throw new ObError('OBS_SERVER_PLATFORM', { platform, why }, error);
  }
}
