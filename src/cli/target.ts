/**
 * Selects the server that a command calls: a local one, by its configuration or data directory, or any server by URL.
 * The token comes from a file or the environment, never from an argument, because other users can read arguments.
 * A server's certificate is always verified.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { z } from 'zod';
import { ObError } from '../base/errors.ts';
import { decodeTextFile } from '../base/text-file.ts';
import { ApiClient } from '../client/api-client.ts';
import { readAuthorities } from '../server/authorities.ts';
import { readConfig } from '../server/config/server-config.ts';
import { usageError } from './exit-codes.ts';

export interface TargetOptions {
  readonly config?: string | undefined;
  readonly data?: string | undefined;
  readonly server?: string | undefined;
  readonly tokenFile?: string | undefined;
  readonly caFile?: string | undefined;
}

/** A server of release 0.1.0 announces only its address. */
const runningServer = z.object({
  httpAddress: z.string(),
  httpUrl: z.string().optional(),
  httpCaFile: z.string().optional(),
});

/** `hasOtherTls`: the command also makes a TLS connection of its own. Throws OBS_CLI_NO_SERVER, OBS_CLI_NOT_RUNNING, OBS_CLI_USAGE, OBS_CONFIG_*. */
export function connectTarget(options: TargetOptions, hasOtherTls = false): ApiClient {
  const caFile = caFileOf(options);
  const givenToken = options.tokenFile === undefined ? undefined : readToken(options.tokenFile);
  const { url, token, httpCaFile } =
    options.server === undefined
      ? localServer(options, givenToken)
      : remoteServer(options.server, givenToken ?? process.env['OBSTANDBY_TOKEN'], caFile !== undefined);
  if (!/^[ -~]+$/.test(token.trim())) throw usageError('a token must be one line of ASCII text');
  if (hasOtherTls || /^https:/i.test(url)) trustAuthorities(options, httpCaFile);
  else if (options.caFile !== undefined) throw usageError(`--ca-file was given, but ${url} does not use TLS`);
  return new ApiClient({ url, token: token.trim() });
}

interface Target {
  readonly url: string;
  readonly token: string;
  readonly httpCaFile?: string | undefined;
}

function remoteServer(server: string, token: string | undefined, hasCa: boolean): Target {
  if (token === undefined) throw new ObError('OBS_CLI_NO_SERVER');
  const url = server.includes('://') ? server : `${hasCa ? 'https' : 'http'}://${server}`;
  return { url: url.replace(/\/$/, ''), token };
}

function localServer(options: TargetOptions, token: string | undefined): Target {
  const dataDirectory = options.data ?? dataDirectoryOf(options.config ?? process.env['OBSTANDBY_CONFIG']);
  try {
    const { httpAddress, httpUrl, httpCaFile } = runningServer.parse(
      JSON.parse(readFileSync(join(dataDirectory, 'server.json'), 'utf8')),
    );
    return {
      url: httpUrl ?? `http://${httpAddress}`,
      token: token ?? readFileSync(join(dataDirectory, 'http.token'), 'utf8'),
      httpCaFile,
    };
  } catch (error) {
    throw new ObError('OBS_CLI_NOT_RUNNING', { path: dataDirectory }, error);
  }
}

function dataDirectoryOf(configPath: string | undefined): string {
  if (configPath === undefined) throw new ObError('OBS_CLI_NO_SERVER');
  return readConfig(configPath).dataDirectory;
}

/** The message leaves out the path, in case it is the token itself. */
function readToken(path: string): string {
  try {
    return decodeTextFile(readFileSync(path));
  } catch (error) {
    throw usageError(`cannot read the file of --token-file: ${(error as NodeJS.ErrnoException).code}`);
  }
}

const caFileOf = (options: TargetOptions): string | undefined =>
  options.caFile ?? process.env['OBSTANDBY_CA_FILE'];

/** The user's CA file replaces the default certificates; a local server's file is added to them. */
export function trustAuthorities(options: TargetOptions, serverCaFile?: string): void {
  const given = caFileOf(options);
  const path = given ?? serverCaFile;
  if (path === undefined) return;
  try {
    setDefaultCACertificates([...(given === undefined ? getCACertificates() : []), ...readAuthorities(path)]);
  } catch (error) {
    throw usageError(`cannot read PEM certificates from ${path}`, error);
  }
}
