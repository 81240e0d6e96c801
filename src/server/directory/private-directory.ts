/** Rules for the data directory of a server or an arbiter, which may be the root of a fresh volume. */
import { accessSync, chmodSync, constants, mkdirSync, readdirSync, statSync } from 'node:fs';
import { isObError, ObError } from '../../base/errors.ts';
import { codeOf } from '../../platform/disk.ts';

/** Created by the file system itself. */
const volumeEntries: ReadonlySet<string> = new Set(['lost+found', '.snapshot', '.snapshots', '.zfs']);

/** Marks the data directory of `obstandby dev`, which writes it before the first start. */
export const devTokensName = 'dev.tokens';

export const entriesOf = (path: string): string[] =>
  readdirSync(path).filter(name => !volumeEntries.has(name));

/**
 * Sets mode 0700. A volume that belongs to another user keeps its mode, and only the files in it are private.
 * That is refused if everyone could replace those files.
 */
export function makePrivate(path: string): void {
  try {
    chmodSync(path, 0o700);
  } catch (error) {
    if (codeOf(error) !== 'EPERM') throw error;
    if ((statSync(path).mode & 0o002) !== 0)
      throw new Error('it belongs to another user and is writable by everyone', { cause: error });
  }
}

/** Creates the directory if it is missing, and checks that this process can use it. */
export function makeDirectory(path: string): void {
  mkdirSync(path, { recursive: true, mode: 0o700 });
  accessSync(path, constants.R_OK | constants.W_OK | constants.X_OK);
}

/** A catalogued error is returned unchanged. */
export const unwritable = (path: string, cause: unknown): ObError =>
  isObError(cause)
    ? cause
    : new ObError('OBS_SERVER_DIRECTORY_UNWRITABLE', { path, why: codeOf(cause) ?? String(cause) }, cause);
