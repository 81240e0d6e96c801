/**
 * Selects the server that a command calls: a local one, by its configuration or data directory, or any server by URL.
 * The token comes from a file or the environment, never from an argument, because other users can read arguments.
 * A server's certificate is always verified.
 */
import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { z } from 'zod';
import { ObError } from '../base/errors.ts';
import { decodeTextFile } from '../base/text-file.ts';
import { ApiClient } from '../client/api-client.ts';
import { readConfig } from '../server/config/server-config.ts';

export interface TargetOptions {
  readonly config?: string | undefined;
  readonly data?: string | undefined;
  readonly server?: string | undefined;
  readonly tokenFile?: string | undefined;
  readonly caFile?: string | undefined;
}

/** A server of an earlier release announces only its address. */
const runningServer = z.object({
  httpAddress: z.string(),
  httpUrl: z.string().optional(),
  httpCaFile: z.string().optional(),
});

/** Throws OBS_CLI_NO_SERVER, OBS_CLI_NOT_RUNNING, OBS_CLI_USAGE, OBS_CONFIG_*. */
export function connectTarget(options: TargetOptions): ApiClient {
  const caFile = options.caFile ?? process.env['OBSTANDBY_CA_FILE'];
  const givenToken = options.tokenFile === undefined ? undefined : readToken(options.tokenFile);
  const { url, token, httpCaFile } =
    options.server === undefined
      ? localServer(options, givenToken)
      : remoteServer(options.server, givenToken ?? process.env['OBSTANDBY_TOKEN'], caFile !== undefined);
  if (!/^[ -~]+$/.test(token.trim())) throw usage('a token must be one line of ASCII text');
  if (!/^https:/i.test(url)) {
    if (options.caFile !== undefined) throw usage(`--ca-file was given, but ${url} does not use TLS`);
  } else if (caFile !== undefined) setDefaultCACertificates(readAuthorities(caFile));
  else if (httpCaFile !== undefined)
    setDefaultCACertificates([...getCACertificates(), ...readAuthorities(httpCaFile)]);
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

const usage = (what: string, cause?: unknown): ObError => new ObError('OBS_CLI_USAGE', { what }, cause);

/** The message leaves out the path, in case it is the token itself. */
function readToken(path: string): string {
  try {
    return decodeTextFile(readFileSync(path));
  } catch (error) {
    throw usage(`cannot read the file of --token-file: ${(error as NodeJS.ErrnoException).code}`);
  }
}

function readAuthorities(path: string): string[] {
  const problem = `cannot read PEM certificates from ${path}`;
  try {
    const blocks = readFileSync(path, 'utf8').match(
      /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g,
    );
    if (blocks !== null) return blocks.map(block => new X509Certificate(block).toString());
  } catch (error) {
    throw usage(problem, error);
  }
  throw usage(problem);
}
