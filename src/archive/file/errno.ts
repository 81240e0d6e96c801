/** Maps operating system errors on archive storage to catalogued errors. None is fatal to the process. */
import { messageOf, ObError } from '../../base/errors.ts';
import { codeOf } from '../../platform/disk.ts';

/** For `catch`: a path that does not exist gives undefined. */
export const absent = (error: unknown): undefined => {
  if (codeOf(error) === 'ENOENT' || codeOf(error) === 'ENOTDIR') return undefined;
  throw error;
};

export function fileStoreError(dest: string, error: unknown): ObError {
  if (error instanceof ObError) return error;
  const why = messageOf(error);
  switch (codeOf(error)) {
    case 'ENOSPC':
    case 'EDQUOT':
      return new ObError('OBS_ARCHIVE_FULL', { dest, why }, error);
    case 'EACCES':
    case 'EPERM':
    case 'EROFS':
      return new ObError('OBS_ARCHIVE_DENIED', { dest, why }, error);
    default:
      return new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest, why }, error);
  }
}

/**
 * A full or read-only file system supports the calls that an archive needs, so it gets other advice. The code
 * is the same, because scripts match on it.
 */
export function preflightError(failed: Record<'dest' | 'call' | 'path', string>, error: unknown): ObError {
  if (error instanceof ObError) return error;
  const { code, hint } = fileStoreError(failed.dest, error);
  if (code === 'OBS_ARCHIVE_FULL') {
    const full = { why: `it has no space left: ${messageOf(error)}`, nextStep: hint, isFull: true };
    return new ObError('OBS_ARCHIVE_PREFLIGHT_FAILED', { ...failed, ...full }, error);
  }
  const isProtected = codeOf(error) === 'EROFS' || codeOf(error) === 'EACCES';
  const nextStep = "Mount the file system read-write, and give the server's user access to the directory.";
  const details = { ...failed, why: messageOf(error), ...(isProtected && { nextStep }) };
  return new ObError('OBS_ARCHIVE_PREFLIGHT_FAILED', details, error);
}
