/**
 * Decides where a tenant is archived after it has come from another site. Pure. A tenant on its site's
 * default gets the default of the next site. Any other keeps its location.
 *
 * Must never choose a location without a key for a tenant whose last one had a key (H11).
 */
import type { TenantRecord } from '../../archive/catalogue/records.ts';
import { isEncrypted, isSameArchive, publicLocation } from '../../archive/store/location.ts';
import { placeOf } from '../../base/location.ts';
import { archiveOptionsText } from '../../sys/archive-dest.ts';
import type { StoredArchiveDest } from '../../sys/sys-store.ts';
import type { SiteState } from '../site/site-store.ts';

/** A tenant's destination at an earlier primary. */
export interface ArchiveSetting {
  readonly location: string;
  /** As in LOG_ARCHIVE_DEST. */
  readonly options: string;
  readonly isStopped: boolean;
  /**
   * `default`: it stands for a site's default, and is continued only for its key. `key`: it must not be
   * continued, so it only says that the tenant is encrypted. If absent, the sites' defaults decide.
   */
  readonly use?: 'default' | 'key';
}

export interface PlannedDestination extends Pick<ArchiveSetting, 'options' | 'isStopped'> {
  /** Null if the tenant needs a key, and this site has no location with one. */
  readonly location: string | null;
  /** It is the tenant's own location, which holds its history already. */
  readonly isOwn: boolean;
}

export type SiteArchives = Pick<SiteState, 'pairings' | 'defaultArchive'>;
export type RecordedDestination = Pick<
  TenantRecord,
  'archives' | 'archiveOptions' | 'idleDestination' | 'isUnencrypted'
>;

/** Null if the tenant has no destination. */
export function settingOf(record: RecordedDestination): ArchiveSetting | null {
  const { archives, archiveOptions: options = '', idleDestination } = record;
  const location = idleDestination === undefined ? (archives.at(-1) ?? null) : idleDestination;
  return location === null ? null : { location, options, isStopped: idleDestination !== undefined };
}

/** The fields of a record that describe a primary's destination, or the one that it is still owed. */
export function destinationFields(
  dest: StoredArchiveDest | null,
  owed: ArchiveSetting | undefined,
  hasArchives: boolean,
): Omit<RecordedDestination, 'archives'> {
  const setting = owed ?? (dest && { ...dest, options: archiveOptionsText(dest), isStopped: !dest.enabled });
  if (setting === null) return hasArchives ? { idleDestination: null } : {};
  return {
    ...(setting.options !== '' && { archiveOptions: setting.options }),
    ...(setting.isStopped && { idleDestination: publicLocation(setting.location) }),
    ...(dest?.unencryptedIn !== undefined && { isUnencrypted: true }),
  };
}

/** Where this site archives the tenants that it takes over from the pairing `origin`. */
export function defaultAfter(
  { defaultArchive, pairings }: SiteArchives,
  origin?: string | null,
): string | null {
  const pairing = pairings.find(({ site }) => site === origin);
  return defaultArchive ?? pairing?.archive ?? pairing?.reportedArchive ?? null;
}

function isSiteDefault(
  { defaultArchive, pairings }: SiteArchives,
  location: string,
  origin: string | null,
): boolean {
  // A site that is followed only through an archive reports no default, and may have another path to it.
  if (pairings.some(({ site, secret }) => site === origin && secret === null)) return true;
  const defaults = [defaultArchive, ...pairings.flatMap(each => [each.archive, each.reportedArchive])];
  return defaults.some(each => each !== null && isSameArchive(each, location));
}

/**
 * `setting` came from the pairing `origin`. `fallback` is the default that the tenant would get here. Returns
 * null if the tenant is not archived here.
 */
export function planDestination(
  site: SiteArchives,
  setting: ArchiveSetting | null,
  origin: string | null,
  fallback: string | null,
): PlannedDestination | null {
  const { options = '', isStopped = false } = setting ?? {};
  const at = (location: string | null, isOwn = false) => ({ location, isOwn, options, isStopped });
  if (setting !== null && setting.use === undefined && !isSiteDefault(site, setting.location, origin))
    return at(setting.location, true);
  if (fallback === null) return null;
  if (setting === null || !isEncrypted(setting.location) || isEncrypted(fallback)) return at(fallback);
  return setting.use === 'key' ? at(null) : at(setting.location, setting.use === undefined);
}

/** Whether a standby's destination would undo the primary's setting after a promotion. */
export function isOutdated(
  site: SiteArchives,
  dest: StoredArchiveDest,
  record: RecordedDestination,
  origin: string,
): boolean {
  const planned = planDestination(site, settingOf(record), origin, defaultAfter(site, origin));
  if (settingOf(record) === null || planned === null || planned.location === null) return false;
  // Only an operator's explicit order ends an encryption.
  if (isEncrypted(dest.location) && !isEncrypted(planned.location) && !record.isUnencrypted) return false;
  return (
    !isSameArchive(dest.location, planned.location) || dest.enabled === planned.isStopped || dest.deferred
  );
}

/** A record has no credentials. This adds those that one of the `known` locations has for the same place. */
export function withCredentials(location: string, known: readonly string[]): string {
  const credentialsOf = (text: string): string[] => text.match(/(?<=[?&])access_(id|key)=[^&]*/g) ?? [];
  const source = known.find(each => credentialsOf(each).length > 0 && placeOf(each) === placeOf(location));
  if (source === undefined || credentialsOf(location).length > 0) return location;
  return `${location}${location.includes('?') ? '&' : '?'}${credentialsOf(source).join('&')}`;
}
