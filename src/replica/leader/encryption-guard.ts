/**
 * Keeps the rows of an encrypted tenant out of every archive and backup without a key (H11). It relies only
 * on what the tenant's leader knows: a source reports its archive ahead of the log that follows a change, and
 * the site's catalogue may learn of it later or never.
 */
import { encryptedName, isEncrypted } from '../../archive/store/location.ts';
import { ObError } from '../../base/errors.ts';
import type { RoleRow } from '../../role/row.ts';
import { isOfOwnHistory, type LeaderServices } from './leader-services.ts';
import { archiveBefore } from './next-step.ts';

type Archives = Pick<LeaderServices, 'archive' | 'pull'>;

/** The archive, without credentials, by which the tenant counts as encrypted. Null if it does not. */
export function encryptedArchiveOf({ archive: { dest }, pull }: Archives, row: RoleRow): string | null {
  // Either may be outdated: an archive reports nothing, and a network source leaves the location as it is.
  const followed = encryptedName(pull.reportedArchive) ?? encryptedName(pull.archive);
  if (!isOfOwnHistory(row)) return followed;
  const { location = null, unencryptedIn } = dest ?? {};
  // An operator's order lasts until another site has been primary, which may have encrypted it again.
  const isUnencrypted =
    unencryptedIn !== undefined &&
    !row.openings.some(({ site, epoch }) => site !== row.site && epoch > unencryptedIn);
  return encryptedName(location) ?? (isUnencrypted ? null : encryptedName(archiveBefore(row, followed)));
}

/** Throws OBS_ARCHIVE_KEY_REQUIRED if the tenant is encrypted, and the location has no key. */
export function mustKeepEncryption(leader: Archives, row: RoleRow, location: string): void {
  const archive = isEncrypted(location) ? null : encryptedArchiveOf(leader, row);
  if (archive !== null) throw new ObError('OBS_ARCHIVE_KEY_REQUIRED', { tenant: row.tenant, archive });
}
