/**
 * Reads and validates the server's configuration file. All errors are reported at once, each with its key; no
 * value is guessed.
 */
import { dirname, resolve } from 'node:path';
import { parseStoreLocation, type StoreLocation } from '../../archive/store/location.ts';
import { addressText, parseAddress } from '../../base/address.ts';
import { isObError } from '../../base/errors.ts';
import { locationForms, locationUri } from '../../base/location.ts';
import { degradedTakeoverMs, palfSettingsDefault, takeoverMsMax } from '../../palf/settings.ts';
import {
  type Environment,
  invalidConfig,
  noEnvironment,
  parseSettings,
  readSource,
  sampleText,
} from './file.ts';
import { libsqlProblems } from './libsql-section.ts';
import { configKeys, configSchema, retiredKeys, type ServerConfig } from './schema.ts';
import { configPath, optionalPath, tlsProblems, withTlsPaths } from './values.ts';
import { readValue } from './variables.ts';

/** Parses YAML text. Relative paths are relative to `baseDirectory`. Throws OBS_CONFIG_INVALID. */
export function parseConfig(
  source: string,
  baseDirectory: string,
  environment = noEnvironment,
): ServerConfig {
  const config = parseSettings(
    source,
    { program: 'server', schema: configSchema, retired: retiredKeys, complete, relations },
    environment,
  );
  return {
    ...config,
    dataDirectory: configPath(baseDirectory, config.dataDirectory),
    sysPasswordFile: optionalPath(baseDirectory, config.sysPasswordFile),
    archive: {
      ...config.archive,
      location: archiveUri(baseDirectory, config.archive.location),
      sharedKeyFile: optionalPath(baseDirectory, config.archive.sharedKeyFile),
    },
    sql: withTlsPaths(baseDirectory, config.sql),
    libsql: withTlsPaths(baseDirectory, config.libsql),
    peer: withTlsPaths(baseDirectory, config.peer),
    http: withTlsPaths(baseDirectory, config.http),
    cluster: {
      ...withTlsPaths(baseDirectory, config.cluster),
      secretFile: optionalPath(baseDirectory, config.cluster.secretFile),
    },
  };
}

/** An explicit time for cooling applies to every tenant, unless a warm set is asked for too. */
function complete(config: ServerConfig, explicit: ReadonlySet<string>): ServerConfig {
  const coolsByTime = explicit.has('tenant.coolAfterMs') && !explicit.has('tenant.warmMax');
  return { ...config, explicit, tenant: { ...config.tenant, ...(coolsByTime && { warmMax: 0 }) } };
}

/** With a null path, reads only the environment. Throws OBS_CONFIG_UNREADABLE or OBS_CONFIG_INVALID. */
export const readConfig = (
  path: string | null,
  environment: Environment = { variables: process.env },
): ServerConfig =>
  path === null
    ? parseConfig('', process.cwd(), environment)
    : parseConfig(readSource(path), dirname(resolve(path)), environment);

export function archiveUri(baseDirectory: string, location: string | null): string | null {
  if (location === null) return null;
  return (
    locationUri(/^(\.\.?|~)\//.test(location) ? configPath(baseDirectory, location) : location) ?? location
  );
}

/** Empty without a file. Throws OBS_CONFIG_INVALID. */
export function firstSysPassword({ sysPasswordFile: path }: ServerConfig): string {
  try {
    const password = path === null ? '' : readValue(path);
    if (/[\r\n]/.test(password)) throw new Error('the file must have one line');
    return password;
  } catch (error) {
    const why = (error as Error).message;
    throw invalidConfig([`sysPasswordFile: ${why} (a site that exists does not need this key)`]);
  }
}

/**
 * Returns null if no location is set. This is separate from reading the configuration, because commands lack
 * the server's AWS variables. Throws OBS_CONFIG_INVALID.
 */
export function checkedArchive({ archive: { location } }: ServerConfig): StoreLocation | null {
  try {
    return location === null ? null : parseStoreLocation(location, process.env);
  } catch (error) {
    if (!isObError(error)) throw error;
    throw invalidConfig([`archive.location: ${error.message}`]);
  }
}

/** Relations between keys, which no single key can state. */
function relations(config: ServerConfig): string[] {
  const problems: string[] = [];
  for (const section of ['sql', 'peer', 'cluster', 'http'] as const)
    problems.push(...tlsProblems(section, config[section]));
  if (config.log.diskBytesMax < 4 * config.log.blockBytes) {
    problems.push('log.diskBytesMax: must be at least four times log.blockBytes');
  }
  const listeners = [
    config.sql,
    config.peer,
    config.http,
    ...(config.cluster.secretFile === null ? [] : [config.cluster]),
  ];
  const ports = listeners.map(({ port }) => port).filter(port => port !== 0);
  if (new Set(ports).size !== ports.length)
    problems.push('sql.port, peer.port, http.port, cluster.port: must differ');
  if (config.cluster.secretFile !== null && config.cluster.port === 0)
    problems.push('cluster.port: must not be 0, because the port is part of the server identity');
  problems.push(...libsqlProblems(config.libsql, listeners));
  problems.push(...clusterAddressProblems(config.cluster));
  problems.push(...peerAddressProblems(config));
  problems.push(...palfProblems(config.palf));
  if (
    config.archive.location !== null &&
    locationUri(archiveUri('/base', config.archive.location) ?? '') === null
  )
    problems.push(`archive.location: must be ./directory, ${locationForms}`);
  // A bare number is milliseconds, so `14` would delete all but the newest backup.
  for (const key of ['retentionMs', 'eventRetentionMs'] as const)
    if (config.jobs[key] > 0 && config.jobs[key] < 3_600_000)
      problems.push(`jobs.${key}: must be 0 or at least 1h; give it a unit, as in 14d`);
  return problems;
}

/** Other sites store the advertised address. A cluster member can fall back on its cluster host name. */
function peerAddressProblems({ peer: { advertise, host }, cluster }: ServerConfig): string[] {
  if (advertise !== null || cluster.secretFile !== null || !isEverywhere(host)) return [];
  return [`peer.advertise: required, because remote sites cannot connect to peer.host ${host}`];
}

const isEverywhere = (host: string): boolean => host === '0.0.0.0' || host === '::';

/** The other servers connect to the address that names a server, and store it permanently. */
function clusterAddressProblems({ secretFile, advertise, host, port }: ServerConfig['cluster']): string[] {
  if (secretFile === null || advertise !== null || port === 0) return [];
  if (isEverywhere(host))
    return [`cluster.advertise: required, because other servers cannot connect to cluster.host ${host}`];
  if (parseAddress(addressText({ host, port })) !== undefined) return [];
  return [`cluster.host: '${host}' is not a host name or address that other servers can connect to`];
}

/** Checks that the consensus timing replaces a dead leader in the guaranteed time, even in the worst case. */
function palfProblems(palf: ServerConfig['palf']): string[] {
  const problems: string[] = [];
  if (palf.renewMs * 3 > palf.leaseMs)
    problems.push(
      'palf.renewMs: must be at most a third of palf.leaseMs, so that the lease survives two lost renewals',
    );
  const settings = { ...palfSettingsDefault, ...palf };
  const worstMs = degradedTakeoverMs(settings);
  if (worstMs >= takeoverMsMax)
    problems.push(
      `palf: replacing a failed leader could take ${worstMs} ms; reduce leaseMs or canvassMs to stay below ${takeoverMsMax} ms`,
    );
  return problems;
}

/** The sample file: every key with its description, range and default. */
export const sampleConfig = (): string => sampleText('obstandby server', configKeys());
