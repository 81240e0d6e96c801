/** Keeps other users of the machine from reading a secret that the shell redirects to a file. */
import { fchmodSync, fstatSync } from 'node:fs';
import { usageError } from './exit-codes.ts';

const standardOutput = 1;

/** Call before the secret is created, so that a refusal leaves none behind. Throws OBS_CLI_USAGE. */
export function makeOutputPrivate(): void {
  const stats = fstatSync(standardOutput);
  if (!stats.isFile() || (stats.mode & 0o077) === 0) return;
  try {
    fchmodSync(standardOutput, stats.mode & 0o700);
  } catch (error) {
    throw usageError(
      'standard output is a file that other users can read, and its mode cannot be changed; run chmod 600 on it, and repeat the command',
      error,
    );
  }
}
