/**
 * `obstandby join`: accepts an invitation, writes a configuration if there is none, and runs the program.
 * After a crash the same command finishes the work; after success it only starts the program, and does not
 * need the inviting site.
 */
import { existsSync, rmSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { addressText, isLocalHost, isWildcardHost, netAddress } from '../../base/address.ts';
import { durationText } from '../../base/duration.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { countText } from '../../base/quantities.ts';
import type { ServerConfig } from '../../server/config/schema.ts';
import { checkPlaintext, clientPorts } from '../../server/config/plaintext.ts';
import { checkedArchive } from '../../server/config/server-config.ts';
import { createCluster, readConfig } from '../../server/entry.ts';
import type * as invited from '../../server/joining/invited.ts';
import { readObserverConfig } from '../../server/observer/config.ts';
import { proxyConfigText } from '../../server/proxy/entry.ts';
import type { CliCommand } from '../cli-command.ts';
import { nullOnObError } from '../command.ts';
import { usageError } from '../exit-codes.ts';
import { existingConfig, type FileOptions, programOf, unusedOptions } from '../options/join-configuration.ts';
import { defaultFiles, processEnvironment } from '../options/program-options.ts';
import {
  caFileOf,
  connectTarget,
  readSecretFile,
  readSecretInput,
  secretVariable,
  trustAuthorities,
} from '../options/target.ts';
import { durationMs } from '../options/times.ts';
import { type Output, printNote } from '../output.ts';
import { archiveKeyFile, clusterSecretFile, defaultKeep, portsFrom, writeFirstFiles } from './init.ts';
import { localSettings, runProxyCommand } from './proxy.ts';
import { serve } from './server.ts';

interface JoinOptions extends FileOptions {
  readonly invitationFile?: string;
  readonly config?: string;
  readonly match: string;
  readonly wait: string;
  readonly add?: boolean;
  readonly exit?: boolean;
  readonly systemd?: boolean;
}

interface Joining {
  readonly output: Output;
  readonly options: JoinOptions;
  readonly text: string;
  readonly invitation: invited.Invitation;
  readonly steps: typeof invited;
  readonly machine: invited.InvitedMachine;
  /** Null if the environment is the whole configuration. */
  readonly path: string | null;
  /** The same path, if the file has to be written first. */
  readonly newFile: string | null;
}

const retryMs = 500;

export function addJoin(program: CliCommand): void {
  program
    .command('join')
    .argument('[directory]', 'where the configuration is, or is to be written (default: this one)')
    .option(
      '--invitation-file <file>',
      'default: $OBSTANDBY_INVITATION, $OBSTANDBY_INVITATION_FILE or standard input',
    )
    .option('-c, --config <file>', 'an existing configuration file')
    .option('--match <pattern>', 'for a site: follow only the tenants that match', '*')
    .option('--wait <time>', 'how long to retry while the inviting site is unavailable', '30s')
    .option(
      '--host <address>',
      "this machine's address (default: the one that leads to the inviting site; for a proxy 127.0.0.1)",
    )
    .option(
      '--port <port>',
      "port for MySQL clients (default: 2881; for a proxy 2883), or an observer's port (2889)",
    )
    .option('--libsql', 'for a site or a server: also serve libSQL clients, at --port plus 9 (2890)')
    .option('--no-libsql', 'for a proxy: do not serve libSQL clients on loopback, at --port plus 8 (2891)')
    .option(
      '--ca-file <file>',
      'for a proxy: PEM CA certificates of sites that have their own (default: $OBSTANDBY_CA_FILE)',
    )
    .option('--data <dir>', 'data directory (default: data, beside the configuration)')
    .option('--archive <uri>', "for a site: its archive once it is primary (default: the inviting site's)")
    .option(
      '--keep <duration>',
      `for a site: how far back a tenant can be restored (default: as at the inviting site, or ${defaultKeep})`,
    )
    .option('--cluster', 'for a site: start as a cluster of one, which can invite servers')
    .option('--add', "for a proxy: add the inviting pair to the proxy's configuration, and exit")
    .option('--exit', 'stop when the machine has joined, for a supervisor to start the program')
    .option('--systemd', 'as root: join in /var/lib, and install and start a systemd service')
    .option('--json', 'print one line of JSON when ready, and one when joined')
    .description('Accept an invitation, and run the standby site, server, proxy or observer that it is for')
    .addHelpText(
      'after',
      '\n--host, --port, --libsql, --ca-file, --data, --archive, --keep and --cluster count only while there is no configuration.',
    )
    .examples(
      'join',
      'join oslo --invitation-file oslo.invitation --port 3881',
      'join app --add --invitation-file paris.invitation',
    )
    .run(async (given, directory: string | undefined, options: JoinOptions) => {
      // `--systemd` runs this with `--exit --json`, and its operator must still see the warnings.
      const output = options.exit === true ? { ...given, note: printNote } : given;
      if (directory?.startsWith('obinv_') === true)
        throw usageError(
          'other users can read arguments; revoke this invitation, and pass the next in a file or on standard input',
        );
      if (directory !== undefined && options.config !== undefined)
        throw usageError('specify only one of a directory and --config');
      durationMs(options.wait);
      const steps = await import('../../server/joining/invited.ts');
      const text = (await readInvitation(output, options)).replaceAll(/\s/g, '');
      const invitation = steps.parseInvitation(text);
      if (options.add === true && invitation.kind !== 'proxy')
        throw usageError('--add needs an invitation from obstandby invite proxy');
      if (options.add === true && options.systemd === true)
        throw usageError(
          'for the service, run: sudo -u obstandby obstandby join /var/lib/obstandby-proxy --add',
        );
      if (invitation.kind === 'tenant')
        throw usageError(
          `this invitation is for a tenant; pass it to obstandby tenant move ${invitation.invitee}`,
        );
      // A reader runs the same program as any site. Only its credential differs.
      const kind = invitation.kind === 'reader' ? 'site' : invitation.kind;
      if (options.systemd === true) {
        if (directory !== undefined) throw usageError('specify only one of a directory and --systemd');
        const { installService } = await import('../systemd-service.ts');
        const own = programOf(kind);
        installService(output, { program: own, command: 'join', options, invitation: text });
        return 0;
      }
      const found = directory === undefined ? existingConfig(options, kind) : undefined;
      const path = found === undefined ? join(directory ?? '', defaultFiles[programOf(kind)]) : found;
      const newFile = found === undefined && path !== null && !existsSync(path) ? path : null;
      for (const note of unusedOptions(options, kind, newFile !== null)) output.note(note);
      const machine = new steps.InvitedMachine(invitation);
      const accept = { site: joinAsSite, server: joinAsServer, proxy: joinAsProxy, observer: joinAsObserver }[
        kind
      ];
      return (options.add === true ? addToProxy : accept)({
        output,
        options,
        text,
        invitation,
        steps,
        machine,
        path,
        newFile,
      });
    });
}

async function readInvitation(output: Output, { invitationFile }: JoinOptions): Promise<string> {
  if (invitationFile !== undefined && invitationFile !== '-')
    return readSecretFile('--invitation-file', invitationFile);
  const given = invitationFile === undefined ? secretVariable('OBSTANDBY_INVITATION') : undefined;
  if (given) return given;
  if (process.stdin.isTTY) {
    output.note('Paste the invitation:');
    const lines = createInterface({ input: process.stdin });
    const { value } = await lines[Symbol.asyncIterator]().next();
    lines.close();
    return String(value);
  }
  const piped = await readSecretInput('--invitation-file', '-');
  if (piped.trim() !== '') return piped;
  throw usageError(
    'pass the invitation on standard input, with --invitation-file or in $OBSTANDBY_INVITATION; to restart what has joined already, use obstandby server or obstandby proxy run',
  );
}

/** The site for which this machine's address was chosen, unless the operator chose it. */
const routeTo = ({ options, invitation }: Joining): string | undefined =>
  options.host === undefined ? invitation.addresses.split(';')[0] : undefined;

async function joinAsSite(joining: Joining): Promise<number> {
  const { output, options, text, invitation, steps, machine, path, newFile } = joining;
  let written: readonly string[] = [];
  if (newFile !== null) {
    const { retentionMs } = await withRetries(joining, () => machine.check());
    const own = {
      keep: options.keep ?? (retentionMs > 0 ? durationText(retentionMs) : defaultKeep),
      name: invitation.invitee,
      host: options.host ?? machine.host,
      routeTo: routeTo(joining),
      port: options.port ?? '2881',
      sharedKeyFile: machine.inviterKeyFile === undefined ? undefined : archiveKeyFile,
    };
    written = writeFirstFiles(dirname(newFile), { ...options, ...own }).files;
  }
  const config = await checkedConfig(joining, written);
  const target = { data: config.dataDirectory };
  const isRunning = (await (async () => connectTarget(target).about())().catch(nullOnObError)) !== null;
  const server = isRunning ? undefined : await serve(output, { configPath: path, config });
  if (server === null) return 0;
  try {
    const accepted = join(config.dataDirectory, 'invitation.accepted');
    if (isRunning || (await steps.readText(accepted)) !== invitation.id) {
      const request = { secret: text, pattern: options.match };
      const follow = withRetries(joining, () => connectTarget(target).call('standby-follow', request));
      const followed = await Promise.race([follow, ...(server === undefined ? [] : [server.ended])]);
      if (typeof followed === 'number') return followed;
      // A server that was already running may belong to another user, who could not read a rewritten file.
      await steps.inheritNotifyUrl(config, isRunning ? null : path);
      await steps.writePrivate(accepted, invitation.id);
      output.result(
        { ok: true, joined: true, ...followed },
        `Following ${followed.site} over TLS. It has ${countText(followed.tenants.length, 'matching tenant')}; to watch their standbys: obstandby status`,
      );
    }
  } catch (error) {
    await server?.stop();
    throw error;
  }
  return server === undefined ? 0 : untilEnd(joining, server);
}

async function joinAsServer(joining: Joining): Promise<number> {
  const { output, options, invitation, steps, machine, path, newFile } = joining;
  if (newFile !== null) {
    const ports = portsFrom(options.port ?? '2881');
    const secretFile = clusterSecretFile;
    const settings = await withRetries(joining, () =>
      machine.fetchSecrets(join(dirname(newFile), secretFile), resolve(dirname(newFile), archiveKeyFile)),
    );
    const dataDirectory = options.data === undefined ? 'data' : resolve(options.data);
    const own = {
      host: options.host ?? machine.host,
      ports,
      dataDirectory,
      secretFile,
      libsql: options.libsql === true,
    };
    await steps.writePrivate(newFile, steps.memberConfigText(invitation, own, settings));
  }
  const config = await checkedConfig(joining, newFile === null ? [] : [newFile]);
  const { secretFile, advertise } = config.cluster;
  if (secretFile === null) {
    const why = 'this configuration is that of a standalone site, without cluster.secretFile';
    throw new ObError('OBS_INVITATION_WRONG_KIND', { kind: 'server', why });
  }
  const isMember = await machine.isMember(config);
  if (!isMember && newFile === null)
    await withRetries(joining, () => machine.fetchSecrets(secretFile, config.archive.sharedKeyFile, config));
  const address = advertise ?? addressText(config.cluster);
  let refusal: unknown = null;
  let isWaiting = true;
  const ask = async (): Promise<void> =>
    isWaiting ? machine.askToBeAdded(secretFile, address, config) : undefined;
  const server = await serve(output, { configPath: path, config }, giveUp => {
    withRetries(joining, ask).catch((error: unknown) => {
      refusal = error;
      giveUp();
    });
  }).finally(() => {
    isWaiting = false;
  });
  if (server === null) return refusal === null ? 0 : Promise.reject(refusal);
  await steps.dropClaim(secretFile);
  if (!isMember) {
    output.result(
      { ok: true, joined: true, site: invitation.site, zone: config.zone },
      `Joined ${invitation.site} in ${config.zone}. Once there are three zones, give the tenants their replicas: obstandby cluster replicate`,
    );
  }
  return untilEnd(joining, server);
}

async function joinAsProxy(joining: Joining): Promise<undefined> {
  const { output, options, invitation, steps, machine, path, newFile } = joining;
  if (newFile !== null) {
    const { host = '127.0.0.1', port = '2883', libsql = true } = options;
    const settings = localSettings(output, { host, port: portsFrom(port).sql, libsql });
    const caFile =
      options.caFile ?? (process.env['OBSTANDBY_PROXY_SERVERS_TLS_CA_FILE'] || caFileOf({}) || undefined);
    if (caFile !== undefined) trustAuthorities({ caFile });
    const { sites, names, plain, usesCertificates } = await withRetries(joining, () =>
      machine.fetchSites(newFile),
    );
    const servers = {
      ...(usesCertificates && { tls: true }),
      ...(caFile !== undefined && { tlsCaFile: resolve(caFile) }),
    };
    await steps.writePrivate(
      newFile,
      proxyConfigText({
        name: invitation.invitee,
        sites,
        ...settings,
        ...(Object.keys(servers).length > 0 && { servers }),
      }),
    );
    if (plain.length > 0)
      output.note(
        `SQL to ${plain.join(', ')} is not encrypted. Upgrade its servers and invite the proxy again, or give them certificates and set servers.tls.`,
      );
    await steps.dropClaim(newFile);
    output.result(
      { ok: true, joined: true, sites: names, unencrypted: plain },
      `Wrote ${newFile} for ${names.join(', ')}. The file contains secrets. Later, obstandby proxy run in its directory starts this proxy too.`,
    );
  } else
    output.note(
      'The proxy already has a configuration, so the invitation is not used. To serve its pair too, repeat the command with --add.',
    );
  if (options.exit === true) return undefined;
  return runProxyCommand(output, path === null ? {} : { config: path });
}

async function addToProxy(joining: Joining): Promise<undefined> {
  const { output, invitation, steps, machine, path, newFile } = joining;
  if (path === null || newFile !== null)
    throw usageError("--add needs a proxy's configuration file; name its directory, or use --config");
  const pair = steps.pairNameOf(invitation);
  // Each pair gets a claim of its own.
  const claimed = `${path}.${invitation.id}`;
  if (await steps.hasPair(path, pair))
    output.result({ ok: true, joined: true, sites: [] }, `${path} already has the sites of this invitation.`);
  else {
    const { sites, names } = await withRetries(joining, () => machine.fetchSites(claimed, true));
    await steps.mustHaveNewNames(path, sites, names);
    const renewed = await steps.addPair(path, pair, sites);
    output.result(
      { ok: true, joined: true, sites: names, renewed },
      renewed
        ? `Renewed ${names.join(', ')} in ${path}. Restart the proxy, and then revoke its earlier token there.`
        : `Added ${names.join(', ')} to ${path}. A running proxy serves their tenants within seconds, unless it is in a fleet: it then serves only the clusters that the fleet assigns to it.`,
    );
  }
  await steps.dropClaim(claimed);
}

async function joinAsObserver(joining: Joining): Promise<number> {
  const { output, options, invitation, steps, machine, path, newFile } = joining;
  if (newFile !== null) {
    const { sql: port } = portsFrom(options.port ?? '2889');
    await withRetries(joining, () => machine.check());
    const dataDirectory = options.data === undefined ? 'data' : resolve(options.data);
    const listen = { host: options.host ?? machine.host, port, routeTo: routeTo(joining) };
    await steps.writePrivate(
      newFile,
      steps.observerConfigText({ dataDirectory, listen, http: { port: port + 3 } }),
    );
  }
  const config = readObserverConfig(path, processEnvironment);
  const { startObserver } = await import('../../server/observer/compose.ts');
  const { announcement, ended, stop } = await startObserver(config).catch((error: unknown) => {
    if (newFile !== null) rmSync(newFile);
    throw error;
  });
  const { address, httpAddress, secretFile } = announcement;
  output.result(
    { ok: true, ready: true, ...announcement },
    `ready: sites on ${address}, status on ${httpAddress}`,
  );
  try {
    const accepted = join(config.dataDirectory, 'invitation.accepted');
    if ((await steps.readText(accepted)) !== invitation.id) {
      const bound = netAddress(address);
      const host = options.host ?? bound.host;
      if (isWildcardHost(host))
        throw usageError('specify with --host the address at which both sites reach the observer');
      await withRetries(joining, () => machine.announceObserver(addressText({ ...bound, host }), secretFile));
      await steps.writePrivate(accepted, invitation.id);
      if (options.host === undefined && !isLocalHost(host))
        output.note(
          `The sites will connect to ${host}. If that address can change, join with --host and a host name instead.`,
        );
      output.result(
        { ok: true, joined: true, site: invitation.site },
        `Joined ${invitation.site}. To use this observer, run there: obstandby auto-failover enable --others leave --plan`,
      );
    }
  } catch (error) {
    await stop();
    throw error;
  }
  return untilEnd(joining, { ended, stop });
}

async function untilEnd(
  { options }: Joining,
  program: { readonly ended: Promise<number>; readonly stop: () => Promise<unknown> },
): Promise<number> {
  if (options.exit !== true) return program.ended;
  await program.stop();
  return 0;
}

/** Removes the new files if their ports are in use, so the command can be repeated with another `--port`. */
async function checkedConfig(
  { output, options, invitation, steps, machine, path }: Joining,
  written: readonly string[],
): Promise<ServerConfig> {
  try {
    const config = readConfig(path, processEnvironment);
    checkedArchive(config);
    checkPlaintext(clientPorts(config));
    if (written.length > 0) {
      await steps.checkPorts(config);
      if (['site', 'reader'].includes(invitation.kind) && options.cluster === true)
        await createCluster(config);
      const [theirs, own] = [machine.inviterKeyFile, config.archive.sharedKeyFile];
      if (theirs !== undefined && theirs !== own && !existsSync(theirs))
        output.note(`Warning: this server cannot use the archive until ${theirs} is a link to ${own}.`);
      if (options.exit !== true)
        output.note(
          `Wrote ${written.join(' and ')}. Later, obstandby server in that directory starts this server too.`,
        );
    }
    return config;
  } catch (error) {
    for (const file of written) rmSync(file);
    throw error;
  }
}

async function withRetries<Result>(
  { output, options }: Joining,
  step: () => Promise<Result>,
): Promise<Result> {
  const deadline = performance.now() + durationMs(options.wait);
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await step();
    } catch (error) {
      const isTransient = isObError(error) && ['unavailable', 'not-leader', 'unknown'].includes(error.kind);
      if (!isTransient || performance.now() > deadline) throw error;
      if (attempt === 1) output.note(`${error.message}; retrying for ${options.wait}`);
    }
    await sleep(retryMs);
  }
}
