/**
 * Parses and prints an archive location, as used in LOG_ARCHIVE_DEST and LOG_RESTORE_SOURCE:
 *
 *     file:///absolute/directory[?create=true][&mode=0770]
 *     s3://bucket/prefix?endpoint=http://host:port&region=us-east-1[&access_id=…&access_key=…][&create=true]
 *
 * `host=` is OceanBase's name for the endpoint. Keys may instead come from AWS_ACCESS_KEY_ID and
 * AWS_SECRET_ACCESS_KEY, but only for the endpoint in AWS_ENDPOINT_URL_S3: a tenant's administrator can
 * specify any other endpoint and would receive them. `tenant=` selects one of several tenants in an archive,
 * by name, or by incarnation if several had that name. `as_of=` reads a versioned bucket as it was at a time.
 * The printed form never includes keys.
 */
import { ObError } from '../../base/errors.ts';
import { locationForms, locationUri, placeOf } from '../../base/location.ts';
import { momentText, parseMoment } from '../../base/moment.ts';

interface S3Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken: string | null;
}

/**
 * `read` checks only that the location exists, and works with read-only credentials.
 * `existing` needs a location that was written to before. An empty one is refused, because it may be the
 * mount point of a missing mount. It writes nothing, so a full or read-only archive passes.
 * `write` also tests all that an archiver or a claim needs.
 * `begin` tests the same at a location that is new to the tenant, and may create what is missing.
 */
export type StoreAccess = 'read' | 'existing' | 'write' | 'begin';

export type StoreLocation =
  | {
      readonly kind: 'file';
      readonly directory: string;
      /** The path with its percent escapes undecoded, if it has any. An existing archive may be there. */
      readonly undecodedDirectory?: string;
      /** The permissions of new directories. Files get the same without the execute bits. */
      readonly mode?: number;
      readonly keyFile?: string;
      readonly create: boolean;
      readonly tenant: string | null;
    }
  | {
      readonly kind: 's3';
      readonly bucket: string;
      /** The prefix has no leading or trailing slash, and may be empty. */
      readonly prefix: string;
      readonly endpoint: string | null;
      /** If null, the region of the AWS profile is used. */
      readonly region: string | null;
      /** By default, path style is used only if an endpoint is given. */
      readonly pathStyle?: boolean;
      /** The time, in microseconds, of the bucket's past state to read. */
      readonly asOf?: number;
      readonly keyFile?: string;
      /** If null, the SDK looks for credentials on this machine (instance role, shared file). */
      readonly credentials: S3Credentials | null;
      readonly create: boolean;
      readonly tenant: string | null;
    };

const fileKeys = new Set(['create', 'tenant', 'key_file', 'mode']);
const publicKeys = new Set([
  ...fileKeys,
  'endpoint',
  'host',
  'region',
  's3_region',
  'path_style',
  'delete_mode',
  'as_of',
]);
const s3Keys = new Set([...publicKeys, 'access_id', 'access_key'].filter(key => key !== 'mode'));

/** Throws OBS_ARCHIVE_URI_INVALID; the error text shows the location without its keys. */
export function parseStoreLocation(
  text: string,
  variables: Readonly<Record<string, string | undefined>>,
): StoreLocation {
  const invalid = (why: string): ObError =>
    new ObError('OBS_ARCHIVE_URI_INVALID', { location: publicLocation(text), why });
  const split = /^(file|s3):\/\/([^?]*)(?:\?(.*))?$/s.exec(locationUri(text) ?? '');
  if (split === null) throw invalid(`it must be ${locationForms}`);
  const [, scheme = '', rest = '', query = ''] = split;
  const parameters = parseQuery(query);
  const known = scheme === 'file' ? fileKeys : s3Keys;
  const unknown = [...parameters.keys()].filter(name => !known.has(name));
  if (unknown.length > 0) throw invalid(`unknown parameter ${unknown.join(', ')}`);
  const create = /^(true|yes|1)$/i.test(parameters.get('create') ?? '');
  const tenant = parameters.get('tenant') ?? null;
  const keyFile = parameters.get('key_file');
  if (keyFile?.startsWith('/') === false) throw invalid('key_file must be an absolute path');
  const encryption = keyFile === undefined ? {} : { keyFile };
  if (scheme === 'file')
    return { kind: 'file', ...directoryOf(rest, parameters, invalid), ...encryption, create, tenant };
  const [bucket = '', ...parts] = rest.split('/');
  if (!/^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/.test(bucket))
    throw invalid('the bucket name must be 3 to 63 characters from a-z, 0-9, dot and hyphen');
  const prefix = parts.filter(part => part !== '').join('/');
  if (prefix !== '' && !/^[A-Za-z0-9._=/-]+$/.test(prefix))
    throw invalid('the prefix may contain only A-Z, a-z, 0-9 and . _ = - /');
  const environment = awsVariables(variables);
  const ownEndpoint = endpointOf(environment['AWS_ENDPOINT_URL_S3'] ?? environment['AWS_ENDPOINT_URL']);
  const endpoint = endpointOf(parameters.get('endpoint') ?? parameters.get('host')) ?? ownEndpoint;
  if (endpoint !== null && !URL.canParse(endpoint)) throw invalid('the endpoint is not a URL');
  if (endpoint !== null && new URL(endpoint).username !== '')
    throw invalid('the endpoint must not contain a user name');
  const region = parameters.get('region') ?? parameters.get('s3_region');
  // It becomes a part of AWS's host name, and must not make another host of it.
  if (region !== undefined && !/^[A-Za-z0-9-]+$/.test(region))
    throw invalid('the region may contain only a-z, 0-9 and hyphen');
  const pathStyle = parameters.get('path_style')?.toLowerCase();
  if (pathStyle !== undefined && !/^(true|false)$/.test(pathStyle))
    throw invalid('path_style must be true or false');
  const credentials = credentialsOf(parameters, invalid);
  if (credentials === null && !isSameUrl(endpoint, ownEndpoint))
    throw invalid('set AWS_ENDPOINT_URL to this endpoint at the server, or add access_id and access_key');
  return {
    kind: 's3',
    bucket,
    prefix,
    endpoint,
    region: region ?? environment['AWS_REGION'] ?? environment['AWS_DEFAULT_REGION'] ?? null,
    ...(pathStyle === undefined ? {} : { pathStyle: pathStyle === 'true' }),
    ...asOf(parameters.get('as_of'), invalid),
    ...encryption,
    credentials: credentials ?? ownCredentials(environment),
    create,
    tenant,
  };
}

/** An empty variable counts as unset: Compose and Kubernetes leave one for a value that was not given. */
const awsVariables = (
  variables: Readonly<Record<string, string | undefined>>,
): Record<string, string | undefined> =>
  Object.fromEntries(Object.entries(variables).filter(([name, value]) => name.startsWith('AWS_') && value));

function asOf(text: string | undefined, invalid: (why: string) => ObError): { asOf?: number } {
  if (text === undefined) return {};
  const moment = parseMoment(text);
  if (moment?.hasZone !== true)
    throw invalid('as_of must be a time with a zone, such as 2026-12-18T15:13:00Z');
  return { asOf: moment.micros };
}

function directoryOf(
  path: string,
  parameters: ReadonlyMap<string, string>,
  invalid: (why: string) => ObError,
): { directory: string; undecodedDirectory?: string; mode?: number } {
  const trimmed = (text: string): string => `/${text.replaceAll(/^\/+|\/+$/g, '')}`;
  const [directory, undecodedDirectory] = [trimmed(decode(path)), trimmed(path)];
  if (directory === '/') throw invalid('the directory must be an absolute path other than /');
  if (directory.split('/').includes('..') || directory.includes('\0'))
    throw invalid('the directory must not contain .. or a NUL character');
  const mode = parameters.get('mode');
  if (mode !== undefined && !/^0?2?7[057][05]$/.test(mode))
    throw invalid('mode must be the octal permissions of a directory, such as 0750, 0770 or 2770');
  return {
    directory,
    ...(undecodedDirectory === directory ? {} : { undecodedDirectory }),
    ...(mode === undefined ? {} : { mode: Number.parseInt(mode, 8) }),
  };
}

/** For people: without keys. */
export function printStoreLocation(location: StoreLocation): string {
  if (location.kind === 'file') return `file://${location.directory}`;
  const { bucket, prefix, endpoint, asOf: time } = location;
  const query = [
    endpoint === null ? [] : `endpoint=${endpoint}`,
    time === undefined ? [] : `as_of=${momentText(time)}`,
  ]
    .flat()
    .join('&');
  return `s3://${bucket}${prefix === '' ? '' : `/${prefix}`}${query === '' ? '' : `?${query}`}`;
}

/**
 * Any text of a location, for people: without user info, and with those parameters only that are known to be
 * no secret. What was never a valid location may hold a key under any name.
 */
export function publicLocation(text: string): string {
  const uri = locationUri(text) ?? text.trim();
  const isDirectory = uri.startsWith('file:///');
  const [, scheme = '', rest = '', query = ''] =
    (isDirectory ? /^(file:\/\/)([^?]*)(.*)$/s : /^(\w+:\/\/)?([^?&]*)(.*)$/s).exec(uri) ?? [];
  // A key may contain slashes, so everything before the last @ is user info. A directory has no user info,
  // and its name may contain an @.
  const place = isDirectory ? rest : rest.slice(rest.lastIndexOf('@') + 1);
  const shown = query
    .split(/[?&]/)
    .filter(pair => publicKeys.has(pair.replace(/=.*$/s, '')))
    // An endpoint is a URL, which may have its own user info. A key file must stay, whatever its name.
    .filter(pair => !decode(pair).includes('@') || decode(pair).startsWith('key_file=/'));
  return `${scheme}${place}${shown.length === 0 ? '' : `?${shown.join('&')}`}`;
}

/** The bucket and prefix, or the directory, whatever the credentials and options. */
export const archivePlace = (text: string): string => publicLocation(text).replace(/\/*(\?.*)?$/s, '');

/** The value of one parameter of a location, or undefined. */
export const locationParameter = (location: string, name: string): string | undefined =>
  parseQuery(locationUri(location)?.split(/\?(.*)/s)[1] ?? '').get(name);

export const isEncrypted = (location: string): boolean =>
  locationParameter(location, 'key_file') !== undefined;

/** The archive without credentials or a choice of tenant, if the location has a key. Otherwise null. */
export const encryptedName = (location: string | null): string | null =>
  location !== null && isEncrypted(location) ? withoutTenant(publicLocation(location)) : null;

/** Whether two locations have the same place and key file, whatever their credentials. */
export const isSameArchive = (one: string, other: string): boolean =>
  one === other ||
  (placeOf(one) === placeOf(other) &&
    locationParameter(one, 'key_file') === locationParameter(other, 'key_file'));

/** The location without the parameter that selects one of its tenants. */
export function withoutTenant(location: string): string {
  const [place = '', query] = location.split(/\?(.*)/s);
  const others = query?.split('&').filter(each => !each.startsWith('tenant=')) ?? [];
  return others.length === 0 ? place : `${place}?${others.join('&')}`;
}

/** For people who have to give the location again: it has a word in the place of each key. */
export function locationToRepeat(text: string): string {
  const shown = publicLocation(text);
  if (!/[?&]access_key=/.test(text)) return shown;
  return `${shown}${shown.includes('?') ? '&' : '?'}access_id=ID&access_key=KEY`;
}

function parseQuery(query: string): Map<string, string> {
  const parameters = new Map<string, string>();
  for (const pair of query.split('&')) {
    if (pair === '') continue;
    const at = pair.indexOf('=');
    const name = at < 0 ? pair : pair.slice(0, at);
    // A plus sign is part of a key here, not a space.
    parameters.set(name, decode(at < 0 ? '' : pair.slice(at + 1)));
  }
  return parameters;
}

const decode = (value: string): string => {
  try {
    return decodeURIComponent(value);
  } catch {
    return value;
  }
};

function endpointOf(given: string | undefined): string | null {
  if (given === undefined || given === '') return null;
  return /^https?:\/\//.test(given) ? given : `https://${given}`;
}

const isSameUrl = (one: string | null, other: string | null): boolean =>
  one === other || (one !== null && other !== null && URL.parse(one)?.href === URL.parse(other)?.href);

function credentialsOf(
  parameters: ReadonlyMap<string, string>,
  invalid: (why: string) => ObError,
): S3Credentials | null {
  const [id, key] = [parameters.get('access_id'), parameters.get('access_key')];
  if ((id === undefined) !== (key === undefined))
    throw invalid('access_id and access_key must be given together');
  if (id === undefined || key === undefined) return null;
  return { accessKeyId: id, secretAccessKey: key, sessionToken: null };
}

function ownCredentials(environment: Readonly<Record<string, string | undefined>>): S3Credentials | null {
  const [envId, envKey] = [environment['AWS_ACCESS_KEY_ID'], environment['AWS_SECRET_ACCESS_KEY']];
  if (envId === undefined || envKey === undefined) return null;
  return {
    accessKeyId: envId,
    secretAccessKey: envKey,
    sessionToken: environment['AWS_SESSION_TOKEN'] ?? null,
  };
}
