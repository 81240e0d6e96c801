/**
 * Parses and prints LOG_RESTORE_SOURCE. `SERVICE=host:port;host:port USER=user@tenant PASSWORD=secret` pulls
 * over the network, and `LOCATION=uri` from an archive. With both, the archive is the fallback. '' means no
 * source. `DELAY=10m` delays apply for either kind of source and stays in effect until another DELAY is
 * given.
 *
 * The display form never includes the password or the keys in a location.
 */
import { publicLocation } from '../archive/store/location.ts';
import { addressText, type NetAddress, parseAddress, splitAddresses } from '../base/address.ts';
import { parseDuration } from '../base/duration.ts';
import { ObError } from '../base/errors.ts';
import { keyValueText, readKeyValues } from '../base/key-values.ts';
import { locationForms, locationUri } from '../base/location.ts';
import { restoreSourceAddressesMax, restoreSourceLengthMax } from './limits.ts';

interface ServiceSource {
  readonly addresses: readonly NetAddress[];
  readonly user: string;
  readonly tenant: string;
  readonly password: string;
}

export interface RestoreSource {
  readonly service: ServiceSource | null;
  /** The URI of an archive destination. */
  readonly location: string | null;
  readonly delayMs: number;
}

type Key = 'SERVICE' | 'USER' | 'PASSWORD' | 'LOCATION' | 'DELAY';
const keys: readonly Key[] = ['SERVICE', 'USER', 'PASSWORD', 'LOCATION', 'DELAY'];

/**
 * Parses the text, and returns null if it is blank. Throws OBS_STANDBY_SOURCE_INVALID, which lists every
 * mistake and never repeats the password.
 */
export function parseRestoreSource(text: string): RestoreSource | null {
  if (text.length > restoreSourceLengthMax) {
    throw invalid([`it is longer than ${restoreSourceLengthMax} characters`]);
  }
  const problems: string[] = [];
  const items = readKeyValues(text, keys, problems);
  if (items.size === 0 && problems.length === 0) return null;

  const serviceText = items.get('SERVICE');
  const userText = items.get('USER');
  const password = items.get('PASSWORD');
  const locationText = items.get('LOCATION');
  let service: ServiceSource | null = null;
  if (serviceText !== undefined) {
    const addresses = readAddresses(serviceText, problems);
    const { user, tenant } = readUser(userText, problems);
    if (password === undefined) problems.push("PASSWORD is missing (PASSWORD='' for an empty one)");
    service = { addresses, user, tenant, password: password ?? '' };
  } else {
    if (userText !== undefined) problems.push('USER requires SERVICE');
    if (password !== undefined) problems.push('PASSWORD requires SERVICE');
    if (locationText === undefined) problems.push('SERVICE or LOCATION is missing');
  }
  const location = locationUri(locationText ?? '');
  if (locationText !== undefined && location === null) problems.push(`LOCATION must be ${locationForms}`);
  const delayMs = readDelay(items.get('DELAY'), problems);
  if (problems.length > 0) throw invalid(problems);
  return { service, location, delayMs };
}

/** True if a valid text sets DELAY. */
export const namesDelay = (text: string): boolean => readKeyValues(text, keys, []).has('DELAY');

/** The display text, with the password shown as `******` and the location without credentials. */
export function restoreSourceText(source: RestoreSource | null): string {
  if (source === null) return '';
  const items: string[] = [];
  const { service, location, delayMs } = source;
  if (service !== null) {
    items.push(
      `SERVICE=${service.addresses.map(addressText).join(';')}`,
      restoreSourceItem('USER', `${service.user}@${service.tenant}`),
      restoreSourceItem('PASSWORD', '******'),
    );
  }
  if (location !== null) items.push(restoreSourceItem('LOCATION', publicLocation(location)));
  if (delayMs > 0) items.push(`DELAY=${delayMs}ms`);
  return items.join(' ');
}

export const restoreSourceItem: (key: Key, value: string) => string = keyValueText;

function readAddresses(text: string, problems: string[]): NetAddress[] {
  const addresses: NetAddress[] = [];
  const parts = splitAddresses(text);
  if (parts.length === 0) problems.push('SERVICE has no address');
  if (parts.length > restoreSourceAddressesMax) {
    problems.push(`SERVICE has more than ${restoreSourceAddressesMax} addresses`);
  }
  for (const [index, part] of parts.entries()) {
    const address = parseAddress(part);
    if (address === undefined) problems.push(`address ${index + 1} of SERVICE is not host:port`);
    else addresses.push(address);
  }
  return addresses;
}

function readUser(text: string | undefined, problems: string[]): { user: string; tenant: string } {
  if (text === undefined) {
    problems.push('USER is missing');
    return { user: '', tenant: '' };
  }
  const at = text.lastIndexOf('@');
  // OceanBase's clients write user@tenant#cluster; the addresses say which cluster it is.
  const tenant = at < 0 ? '' : (text.slice(at + 1).split('#')[0] ?? '');
  const user = at < 0 ? text : text.slice(0, at);
  if (user === '' || tenant === '') problems.push('USER is not user@tenant');
  return { user, tenant };
}

function readDelay(text: string | undefined, problems: string[]): number {
  if (text === undefined) return 0;
  const ms = parseDuration(text);
  if (ms === null) problems.push('DELAY must be a duration such as 30s, 10m or 1h30m');
  return ms ?? 0;
}

const invalid = (problems: readonly string[]): ObError =>
  new ObError('OBS_STANDBY_SOURCE_INVALID', { problems: problems.join('; ') });
