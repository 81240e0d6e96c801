/**
 * Selects the server that a command calls: a local one, by its configuration or data directory, or any server
 * by URL. The token comes from a file or the environment, never from an argument, because other users can
 * read arguments. A server's certificate is always verified.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { z } from 'zod';
import { isObError, ObError } from '../../base/errors.ts';
import { decodeTextFile, whyUnreadable } from '../../base/text-file.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { connectApi } from '../../client/http-request.ts';
import { noEnvironment } from '../../server/config/file.ts';
import { readConfig } from '../../server/config/server-config.ts';
import { readValue } from '../../server/config/variables.ts';
import { readAuthorities } from '../../server/security/authorities.ts';
import { usageError } from '../exit-codes.ts';
import { findServerConfig } from './program-options.ts';

export interface TargetOptions {
  readonly config?: string | undefined;
  readonly data?: string | undefined;
  readonly server?: string | undefined;
  readonly tokenFile?: string | undefined;
  readonly caFile?: string | undefined;
}

/** A file that a stopped server has left may have only the address. */
const runningServer = z.object({
  httpAddress: z.string(),
  httpUrl: z.string().optional(),
  httpCaFile: z.string().optional(),
  sqlCertFile: z.string().optional(),
});

/**
 * `hasSqlTls` means that the command also opens a TLS connection to a SQL port. Throws OBS_CLI_NO_SERVER,
 * OBS_CLI_NOT_RUNNING, OBS_CLI_USAGE, OBS_CONFIG_*.
 */
export function connectTarget(options: TargetOptions, hasSqlTls = false): ApiClient {
  const caFile = caFileOf(options);
  const givenToken =
    options.tokenFile === undefined ? undefined : readSecretFile('--token-file', options.tokenFile);
  const { url, token, httpCaFile, sqlCertFile } =
    options.server === undefined
      ? localServer(options, givenToken)
      : remoteServer(options.server, givenToken ?? secretVariable('OBSTANDBY_TOKEN'), caFile !== undefined);
  if (!/^[ -~]+$/.test(token.trim())) throw usageError('a token must be one line of ASCII text');
  if (hasSqlTls || /^https:/i.test(url))
    trustAuthorities(options, httpCaFile, hasSqlTls ? sqlCertFile : undefined);
  else if (options.caFile !== undefined) throw usageError(`--ca-file was given, but ${url} does not use TLS`);
  return connectApi({ url, token: token.trim() }, options.server === undefined);
}

interface Target {
  readonly url: string;
  readonly token: string;
  readonly httpCaFile?: string | undefined;
  readonly sqlCertFile?: string | undefined;
}

function remoteServer(server: string, token: string | undefined, hasCa: boolean): Target {
  if (token === undefined) throw new ObError('OBS_CLI_NO_SERVER');
  const url = server.includes('://') ? server : `${hasCa ? 'https' : 'http'}://${server}`;
  return { url: url.replace(/\/$/, ''), token };
}

function localServer(options: TargetOptions, token: string | undefined): Target {
  const dataDirectory = options.data ?? dataDirectoryOf(options);
  try {
    const { httpAddress, httpUrl, httpCaFile, sqlCertFile } = runningServer.parse(
      JSON.parse(readFileSync(join(dataDirectory, 'server.json'), 'utf8')),
    );
    return {
      url: httpUrl ?? `http://${httpAddress}`,
      token: token ?? readFileSync(join(dataDirectory, 'http.token'), 'utf8'),
      httpCaFile,
      sqlCertFile,
    };
  } catch (error) {
    throw new ObError('OBS_CLI_NOT_RUNNING', { path: dataDirectory }, error);
  }
}

function dataDirectoryOf({ config }: TargetOptions): string {
  const path = findServerConfig({ config });
  if (path === undefined) throw new ObError('OBS_CLI_NO_SERVER');
  const { dataDirectory } = readConfig(path);
  // The variable may be left over from work with another server, which must not get this command.
  const own = config === undefined ? null : ownDataDirectory(config);
  if (own !== null && own !== dataDirectory && existsSync(join(own, 'server.json')))
    throw usageError(
      `${config} and OBSTANDBY_DATA_DIRECTORY name different servers; choose one with --data DIR`,
    );
  return dataDirectory;
}

/** Null if the file is incomplete without the environment. */
function ownDataDirectory(path: string): string | null {
  try {
    return readConfig(path, noEnvironment).dataDirectory;
  } catch (error) {
    if (isObError(error, 'OBS_CONFIG_INVALID')) return null;
    throw error;
  }
}

/** The variable, or else the contents of the file that its `_FILE` form names. Throws OBS_CLI_USAGE. */
export function secretVariable(name: string): string | undefined {
  const { [name]: value, [`${name}_FILE`]: path = '' } = process.env;
  // Node decodes the environment itself, and puts U+FFFD in place of invalid bytes.
  if (value?.includes('\uFFFD')) throw usageError(`${name}: its value is not UTF-8 text`);
  if (path === '') return value;
  if (value) throw usageError(`${name}, ${name}_FILE: set only one of them`);
  try {
    return readValue(path);
  } catch (error) {
    throw usageError(`${name}_FILE: ${(error as Error).message}`);
  }
}

/** The message leaves out the path, in case it is the secret itself. */
export function readSecretFile(option: string, path: string): string {
  try {
    return decodeTextFile(readFileSync(path));
  } catch (error) {
    throw usageError(`cannot read the file of ${option}: ${whyUnreadable(error)}`);
  }
}

/** Like `readSecretFile`, but `-` is standard input. */
export async function readSecretInput(option: string, path: string): Promise<string> {
  if (path !== '-') return readSecretFile(option, path);
  try {
    return decodeTextFile(await buffer(process.stdin));
  } catch (error) {
    throw usageError(`cannot read standard input: ${whyUnreadable(error)}`);
  }
}

export const caFileOf = (options: TargetOptions): string | undefined =>
  options.caFile ?? (process.env['OBSTANDBY_CA_FILE'] || undefined);

/** The user's CA file replaces the default certificates; a local server's files are added to them. */
export function trustAuthorities(
  options: TargetOptions,
  ...serverFiles: readonly (string | undefined)[]
): void {
  const given = caFileOf(options);
  const paths = given === undefined ? serverFiles.filter(path => path !== undefined) : [given];
  if (paths.length === 0) return;
  try {
    const own = paths.flatMap(path => readAuthorities(path));
    setDefaultCACertificates([...(given === undefined ? getCACertificates() : []), ...own]);
  } catch (error) {
    throw usageError(`cannot read PEM certificates from ${paths.join(' or ')}`, error);
  }
}
