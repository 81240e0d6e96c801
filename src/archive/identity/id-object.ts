/**
 * The object that identifies an archive. It holds a UUID as one line of text. It is created once and never
 * changes, so a copy of an archive has the same id, and an empty mount point has none.
 */
import { isObError, ObError } from '../../base/errors.ts';

export const archiveIdKey = 'archive-id';

/** A second object has the id in its name, which a bucket shows even in a cold storage class. */
export const idNamePrefix = `${archiveIdKey}.`;

export const isCold = (error: unknown): boolean => isObError(error, 'OBS_ARCHIVE_COLD_STORAGE');

/** Stands for the id in an object that holds no UUID. No site stores it. */
export const damagedId = 'damaged';

export const encodeArchiveId = (id: string): Uint8Array => new TextEncoder().encode(`${id}\n`);

/** Undefined if there is no object. */
export function decodeArchiveId(bytes: Uint8Array | undefined): string | undefined {
  if (bytes === undefined) return undefined;
  return /^([\w-]{8,64})\s*$/.exec(new TextDecoder().decode(bytes))?.[1] ?? damagedId;
}

const nextStep =
  'Check that the right file system is mounted, or the right store is reached; archiving then resumes. If the ' +
  'archive is lost for good, use the location as it is now: obstandby archive accept URI';

/** The location lacks the archive. */
export const absentArchive = (dest: string): ObError =>
  new ObError('OBS_ARCHIVE_NO_DESTINATION', { dest, isWrongArchive: true, nextStep });

export const otherArchive = (dest: string, why: string): ObError =>
  new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest, why, isWrongArchive: true, nextStep });

export const damagedArchiveId = (dest: string): ObError =>
  otherArchive(dest, `its object ${archiveIdKey} is damaged`);

/** The store responded, but it does not hold the archive that the site knows there. */
export const isWrongArchive = (error: unknown): error is ObError =>
  isObError(error) && error.details['isWrongArchive'] === true;

/** Throws OBS_ARCHIVE_NO_DESTINATION if there is no id, and OBS_ARCHIVE_UNAVAILABLE for another one (H9). */
export function mustHaveId(dest: string, expected: string, stored: Uint8Array | undefined): void {
  const found = decodeArchiveId(stored);
  if (found === undefined) throw absentArchive(dest);
  if (found === damagedId) throw damagedArchiveId(dest);
  if (found !== expected)
    throw otherArchive(
      dest,
      `the location holds another archive, with the id ${found} instead of ${expected}`,
    );
}
