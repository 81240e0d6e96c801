/** `obstandby proxy`: configures and runs a proxy. The fleet commands are in `proxy-fleet.ts`. */
import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { chmodSync, chownSync, existsSync, rmSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { InvalidArgumentError } from 'commander';
import { fleetJoinPath, joinResponseSchema } from '../../api/proxy/fleet-protocol.ts';
import { isOpenHost } from '../../base/address.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { askConfigServer } from '../../client/route-request.ts';
import { describeSite } from '../../client/site-description.ts';
import {
  checkProxyFiles,
  type ProxySite,
  proxyConfigText,
  readProxyConfig,
  runProxy,
  sampleProxyConfig,
} from '../../server/proxy/entry.ts';
import type { CliCommand } from '../cli-command.ts';
import { passwordFrom } from '../command.ts';
import { usageError } from '../exit-codes.ts';
import type { Output } from '../output.ts';
import {
  configToRun,
  libsqlText,
  type ProgramOptions,
  withProgramOptions,
} from '../options/program-options.ts';
import { connectTarget } from '../options/target.ts';
import { addProxyFleet } from './proxy-fleet.ts';

const defaultPort = 2883;
const defaultHttpPort = 2884;
/** From port 2883 to 2891. */
const libsqlDistance = 8;
const joinMs = 60_000;

interface FileOptions {
  readonly caFile?: string;
  readonly host: string;
  readonly port: number;
  readonly httpPort?: number;
  readonly libsql?: boolean | undefined;
  readonly versionsDir?: string;
  readonly out: string;
}

interface InitOptions extends FileOptions {
  readonly site: readonly string[];
  readonly tokenFile?: readonly string[];
}

interface JoinOptions extends FileOptions {
  readonly server: string;
  readonly tokenFile: string;
}

const append = (value: string, earlier: readonly string[] = []): string[] => [...earlier, value];

function portNumber(text: string): number {
  if (/^\d{1,5}$/.test(text) && Number(text) <= 65_535) return Number(text);
  throw new InvalidArgumentError('It must be a port from 0 to 65535.');
}

const withFileOptions = (command: CliCommand): CliCommand =>
  command
    .option('--ca-file <file>', 'PEM CA certificates to verify the servers')
    .option('--host <address>', 'listen address for MySQL clients', '127.0.0.1')
    .option('--port <port>', 'port for MySQL clients', portNumber, defaultPort)
    .option(
      '--http-port <port>',
      'port for /health and /metrics (default: 2884, or any free port if --port is not 2883)',
      portNumber,
    )
    .option('--libsql', 'also serve libSQL clients, on loopback at --port plus 8 (2891)')
    .option('--versions-dir <dir>', 'directory of the versions that proxy upgrade may select')
    .option('--out <file>', 'configuration file to create', 'proxy.yaml')
    .option('--json', 'print the result as one line of JSON');

export function addProxy(program: CliCommand): void {
  const proxy = program
    .command('proxy')
    .description('Give applications one address that follows every leader and role change');
  const initCommand = proxy
    .command('init')
    .requiredOption(
      '--site <file-or-url>',
      "a server's configuration file or API URL; repeat for each site",
      append,
    )
    .option(
      '--token-file <file>',
      'admin token of a site given by URL; repeat in the same order (default: $OBSTANDBY_TOKEN)',
      append,
    );
  withFileOptions(initCommand)
    .description('Create a read token at each site and write the configuration of a proxy')
    .examples('proxy init --site rome-1.yaml --site oslo.yaml --out proxy.yaml')
    .run(init);
  withProgramOptions(proxy.command('run'), 'proxy')
    .option('--json', 'print one line of JSON when ready')
    .description('Run a proxy in the foreground')
    .addHelpText(
      'after',
      '\nExample:\n  obstandby proxy run --config proxy.yaml\n  mysql -h 127.0.0.1 -P 2883 -u root@orders -p',
    )
    .run(runProxyCommand);
  addProxyFleet(proxy);
  // It is for fleets only, so the help lists it with their commands.
  const joinCommand = proxy
    .command('join')
    .requiredOption('--server <url>', 'API address of a server of the site that manages the fleet')
    .requiredOption('--token-file <file>', 'file that contains the join token from proxy add');
  withFileOptions(joinCommand)
    .description('Exchange a join token for the configuration of a proxy in a fleet')
    .examples('proxy join --server http://rome-1:2886 --token-file join.token --out proxy.yaml')
    .run(join);
}

export async function runProxyCommand(output: Output, options: ProgramOptions): Promise<undefined> {
  const config = await configToRun(output, options, 'proxy', sampleProxyConfig, async (path, environment) => {
    const read = readProxyConfig(path, environment);
    if (options.check === true) await checkProxyFiles(read);
    return read;
  });
  if (config === undefined) return;
  await runProxy(config, addresses =>
    output.result(
      { ok: true, ready: true, ...addresses, pid: process.pid },
      `ready: SQL on ${addresses.sqlAddress}, metrics on ${addresses.httpAddress}${libsqlText(addresses)}`,
    ),
  );
}

export function localSettings(
  output: Output,
  options: Omit<FileOptions, 'out'>,
): Omit<Parameters<typeof proxyConfigText>[0], 'sites'> {
  const { host, port, libsql = false, caFile, versionsDir } = options;
  const httpPort = options.httpPort ?? (port === defaultPort ? defaultHttpPort : 0);
  if (port !== 0 && port === httpPort) throw usageError('--port and --http-port must differ');
  const libsqlPort = port === 0 ? 0 : port + libsqlDistance;
  if (libsql && libsqlPort > 65_535) throw usageError('--port is too high for --libsql');
  if (isOpenHost(host))
    output.note(
      `To listen on ${host}, the proxy needs sql.tlsCertFile and sql.tlsKeyFile in its configuration, or sql.allowPlaintext: true.`,
    );
  return {
    sql: { host, port },
    // Tokens must not cross a network without TLS, so --host does not open this port.
    ...(libsql ? { libsql: { port: libsqlPort } } : {}),
    http: { port: httpPort },
    ...(caFile === undefined ? {} : { servers: { tlsCaFile: resolve(caFile) } }),
    ...(versionsDir === undefined ? {} : { versionsDirectory: resolve(versionsDir) }),
  };
}

async function join(output: Output, options: JoinOptions): Promise<undefined> {
  const { out, server, tokenFile, caFile } = options;
  const settings = localSettings(output, options);
  const { url } = connectTarget({ server, tokenFile, caFile });
  const body = { joinToken: passwordFrom({ passwordFile: tokenFile })?.trim() };
  // The token works once, so the file must be known to be writable first.
  create(out, '', 'wx');
  try {
    const request = { url, path: fleetJoinPath, token: null, body, signal: AbortSignal.timeout(joinMs) };
    const { fleet, name, siteId: id, token, key } = await askConfigServer(request, joinResponseSchema);
    const { urls } = await describeSite(url, token).catch(() => ({ urls: [url] }));
    create(out, proxyConfigText({ name, sites: [{ id, urls, token, key }], ...settings }), 'w');
    output.result({ ok: true, config: out, fleet, name }, [
      `Wrote ${out} for proxy ${name} of fleet ${fleet}. The file contains secrets.`,
      `Start the proxy: obstandby proxy run --config ${out}`,
    ]);
  } catch (error) {
    rmSync(out, { force: true });
    throw error;
  }
}

async function init(output: Output, options: InitOptions): Promise<undefined> {
  const { out, caFile } = options;
  const settings = localSettings(output, options);
  const tokenFiles = [...(options.tokenFile ?? [])];
  const tokenName = `proxy-${randomBytes(4).toString('hex')}`;
  const sites = new Map<string, ProxySite>();
  const names: string[] = [];
  const withToken: ApiClient[] = [];
  create(out, '', 'wx');
  try {
    for (const site of options.site) {
      const isUrl = !existsSync(site) && site.includes(':');
      const api = connectTarget(
        isUrl ? { server: site, tokenFile: tokenFiles.shift(), caFile } : { config: site },
      );
      const { siteId: id, key } = await api.call('proxy-key', {});
      if (sites.has(id)) continue;
      const { token } = await api.call('token-create', { name: tokenName, scope: 'read' });
      withToken.push(api);
      const { clusterName, urls } = await describeSite(api.url, token);
      sites.set(id, { id, urls, token, key });
      names.push(clusterName);
    }
    create(out, proxyConfigText({ sites: [...sites.values()], ...settings }), 'w');
  } catch (error) {
    rmSync(out, { force: true });
    await Promise.allSettled(withToken.map(api => api.call('token-revoke', { name: tokenName })));
    throw error;
  }
  output.result({ ok: true, config: out, sites: names, tokenName }, [
    `Wrote ${out} for ${names.join(', ')}, with the new read token ${tokenName}. The file contains secrets.`,
    `Start the proxy: obstandby proxy run --config ${out}`,
  ]);
}

/** The shipped systemd unit runs as `obstandby`, which could not read a private file of root. */
function shareWithService(path: string): void {
  if (process.getuid?.() !== 0) return;
  const { status, stdout } = spawnSync('getent', ['group', 'obstandby'], { encoding: 'utf8' });
  if (status !== 0) return;
  chownSync(path, 0, Number(stdout.split(':')[2]));
  chmodSync(path, 0o640);
}

function create(path: string, text: string, flag: 'w' | 'wx'): void {
  try {
    writeFileSync(path, text, { flag, mode: 0o600 });
    if (flag === 'wx') shareWithService(path);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw usageError(
      code === 'EEXIST'
        ? `${path} exists; remove it or choose another --out`
        : `cannot write ${path}: ${code}`,
      error,
    );
  }
}
