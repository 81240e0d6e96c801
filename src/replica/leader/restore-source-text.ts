/** Converts LOG_RESTORE_SOURCE from the operator's text to the form stored in the sys tenant. */
import { checkLocation } from '../../archive/store/open.ts';
import { storePreflightMs, storePreflightRequestMs } from '../../base/limits.ts';
import { namesDelay, parseRestoreSource } from '../../standby/restore-source.ts';
import type { StoredRestoreSource } from '../../sys/sys-store.ts';
import type { TenantHost } from '../host.ts';

/**
 * Returns null for a blank text. The delay of the source `before` stays unless the text names another DELAY,
 * because delayed log may be log that must never be applied. Throws OBS_STANDBY_SOURCE_INVALID,
 * OBS_ARCHIVE_URI_INVALID, OBS_ARCHIVE_IN_DATA_DIRECTORY.
 */
export async function storedSource(
  text: string,
  { clock, variables, dataDirectory }: Pick<TenantHost, 'clock' | 'variables' | 'dataDirectory'>,
  before: StoredRestoreSource | null,
): Promise<StoredRestoreSource | null> {
  const source = parseRestoreSource(text);
  const delayMs = source !== null && namesDelay(text) ? source.delayMs : (before?.delayMs ?? 0);
  if (source === null) return delayMs === 0 ? null : { service: null, location: null, delayMs };
  const { service, location } = source;
  // The archive is opened only when log is needed, so check it now, while the operator sees the error.
  if (location !== null) {
    const timing = { requestMs: storePreflightRequestMs, operationMs: storePreflightMs };
    await checkLocation(location, { clock, variables, dataDirectory, timing });
  }
  if (service === null) return { service: null, location, delayMs };
  const { addresses, tenant, user, password } = service;
  return {
    service: { addresses, tenant, credential: { kind: 'password', user, password } },
    location,
    delayMs,
  };
}
