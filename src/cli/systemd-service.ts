/**
 * `--systemd` of `init` and `join`: repeats the command as the service's user in the unit's state directory,
 * then installs and starts the shipped unit. After a failure, the command can be repeated.
 *
 * Must never take over a unit that was installed by hand, or write a file in the state directory as root.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { isObError, messageOf, ObError, reviveError } from '../base/errors.ts';
import { checkedArchive, readConfig } from '../server/config/server-config.ts';
import { authorityVariables } from '../server/security/authorities.ts';
import { usageError } from './exit-codes.ts';
import { defaultFiles } from './options/program-options.ts';
import type { Output } from './output.ts';

/** The command that writes the configuration. */
export interface SetUp {
  readonly program: keyof typeof services;
  readonly command: 'init' | 'join';
  /** As the command line has parsed them. */
  readonly options: object;
  readonly invitation?: string;
}

export interface Machine {
  /** The prefix of every path. */
  readonly root: string;
  readonly searchPath: string;
  readonly isAdministrator: boolean;
}

const services = {
  server: { unit: 'obstandby', words: 'server' },
  proxy: { unit: 'obstandby-proxy', words: 'proxy run' },
  observer: { unit: 'obstandby-observer', words: 'observer' },
} as const;
const user = 'obstandby';
/** While a program joins, its log goes to the operator's terminal. */
const quiet = { OBSTANDBY_LOG_LEVEL: 'warn', OBSTANDBY_OBSERVER_LOG_LEVEL: 'warn' };

/** The unit's `ProtectHome`, `PrivateTmp` and `PrivateDevices` hide these, whatever `ReadWritePaths` says. */
const hiddenPaths = /^\/(home|root|run\/user|tmp|var\/tmp|dev)(?=\/|$)/;

function hidingSetting(hiddenPath: string): string {
  if (hiddenPath === '/dev') return 'PrivateDevices';
  return hiddenPath.endsWith('/tmp') ? 'PrivateTmp' : 'ProtectHome';
}

const thisMachine: Machine = {
  root: '/',
  // Where systemd looks for the programs of a unit.
  searchPath: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
  isAdministrator: process.getuid?.() === 0,
};

/** Returns the service's directory. Throws OBS_CLI_SERVICE, and the errors of the command. */
export function installService(output: Output, setUp: SetUp, machine: Machine = thisMachine): string {
  const service = new Service(setUp.program, machine);
  const words = wordsOf(setUp);
  try {
    service.prepare();
    const exists = existsSync(service.config);
    if (exists) output.note(`${service.config} exists, so it counts instead of the options.`);
    if (!exists || setUp.command === 'join') service.runAsUser(words, setUp.invitation);
    service.install(output);
  } catch (error) {
    throw isObError(error) ? error : service.failure(messageOf(error), 'correct that', error);
  }
  const { unit, config } = service;
  output.result(
    { ok: true, unit, config },
    `The service ${unit} is running, and starts at boot. Its configuration is ${config}, and its log: journalctl --unit ${unit}`,
  );
  return dirname(config);
}

function wordsOf({ command, options }: SetUp): string[] {
  const flags = Object.entries(options).flatMap(([name, value]) => {
    const flag = `--${name.replaceAll(/[A-Z]/g, letter => `-${letter.toLowerCase()}`)}`;
    if (['systemd', 'json', 'exit', 'invitationFile'].includes(name)) return [];
    // The unit can write only its state directory, and the command runs there.
    if (name === 'config' || name === 'data') throw usageError(`specify only one of --systemd and ${flag}`);
    if (name === 'caFile') return [`${flag}=${resolve(String(value))}`];
    if (value === false) return [flag.replace('--', '--no-')];
    return value === true ? [flag] : [`${flag}=${String(value)}`];
  });
  return [command, ...flags, '--json', ...(command === 'join' ? ['--exit'] : [])];
}

/** The variables with which this command reaches a store: its credentials, the HTTP proxy and the CAs. */
function storeVariables(): [string, string][] {
  const own = Object.entries(process.env).filter(([name]) => /^(AWS_\w+|(https?|no)_proxy)$/i.test(name));
  return Object.entries({ ...Object.fromEntries(own), ...authorityVariables() }).flatMap(([name, value]) =>
    // The service runs in another directory.
    value ? [[name, isPathVariable(name) ? resolve(value) : value]] : [],
  );
}

const isPathVariable = (name: string): boolean => /_(FILE|CERTS|BUNDLE)$/.test(name);

/** In double quotes, systemd reads a backslash as an escape. */
const quoted = (text: string): string => `"${text.replaceAll(/["\\]/g, '\\$&')}"`;

class Service {
  readonly unit: string;
  readonly config: string;
  readonly #program: SetUp['program'];
  readonly #machine: Machine;
  readonly #unitFile: string;
  readonly #dropIn: string;

  constructor(program: SetUp['program'], machine: Machine) {
    this.#program = program;
    this.#machine = machine;
    this.unit = services[program].unit;
    this.config = join(machine.root, 'var/lib', this.unit, defaultFiles[program]);
    this.#unitFile = join(machine.root, 'etc/systemd/system', `${this.unit}.service`);
    this.#dropIn = `${this.#unitFile}.d/installed.conf`;
  }

  failure(why: string, next: string, cause?: unknown): ObError {
    return new ObError('OBS_CLI_SERVICE', { unit: this.unit, why, next }, cause);
  }

  /** Makes the user and its directory. */
  prepare(): void {
    if (!this.#machine.isAdministrator) throw this.failure('that requires root', 'use sudo');
    if (!existsSync(join(this.#machine.root, 'run/systemd/system')))
      throw this.failure('this machine does not run systemd', 'leave out --systemd');
    if (existsSync(this.#unitFile) && !existsSync(this.#dropIn))
      throw this.failure(
        `${this.#unitFile} was installed by hand`,
        'use another machine or remove that service',
      );
    if (this.#run(['systemctl', 'is-active', '--quiet', this.unit]).status === 0)
      throw this.failure('it is already running', `run systemctl stop ${this.unit}`);
    if (this.#run(['id', user]).status !== 0)
      this.#mustRun([
        'useradd',
        '--system',
        '--user-group',
        '--home-dir=/var/lib/obstandby',
        '--shell=/usr/sbin/nologin',
        user,
      ]);
    this.#mustRun([
      'install',
      '--directory',
      `--owner=${user}`,
      `--group=${user}`,
      '--mode=700',
      dirname(this.config),
    ]);
  }

  /** Finds the program as the unit will, so that this also proves that the user can run it. */
  runAsUser(words: readonly string[], input = ''): void {
    const line = ['setpriv', `--reuid=${user}`, `--regid=${user}`, '--init-groups', 'obstandby', ...words];
    const { status, stdout } = spawnSync('env', line, {
      cwd: dirname(this.config),
      env: { PATH: this.#machine.searchPath, ...quiet, ...Object.fromEntries(storeVariables()) },
      input,
      stdio: ['pipe', 'pipe', 'inherit'],
      encoding: 'utf8',
    });
    if (status === 0) return;
    const reported = /^\{"ok":false,"error":.*/m.exec(stdout)?.[0];
    if (reported !== undefined)
      throw reviveError((JSON.parse(reported) as { error: Parameters<typeof reviveError>[0] }).error);
    throw this.failure(
      `obstandby ${words[0]} failed for the user ${user}`,
      'check the message above, make sure that Node and this release are installed in /usr or /usr/local',
    );
  }

  install(output: Output): void {
    const start = `/usr/bin/env obstandby ${services[this.#program].words} --config ${this.config}`;
    const lines = ['[Service]', 'ExecStart=', `ExecStart=${start}`];
    if (this.#program === 'server') lines.push(...this.#archiveAccess(output));
    const header = '# Written by obstandby --systemd. Make local changes with: systemctl edit';
    write(this.#dropIn, `${header} ${this.unit}\n${lines.join('\n')}\n`);
    write(
      this.#unitFile,
      readFileSync(new URL(`../../config/systemd/${this.unit}.service`, import.meta.url)),
    );
    this.#mustRun(['systemctl', 'daemon-reload']);
    this.#mustRun(['systemctl', 'enable', '--now', this.unit]);
  }

  /** Stores the variables for S3, and returns the unit's setting for a directory archive. */
  #archiveAccess(output: Output): string[] {
    const file = join(this.#machine.root, 'etc/obstandby/environment');
    const variables = storeVariables().map(([name, value]) => `${name}=${quoted(value)}\n`);
    if (variables.length > 0 && !existsSync(file)) write(file, variables.join(''), 0o600);
    if (variables.some(line => !readFileSync(file, 'utf8').includes(line)))
      output.note(`${file} exists, so it counts instead of this command's AWS, proxy and CA variables.`);
    for (const [name, path] of storeVariables())
      if (isPathVariable(name) && hiddenPaths.test(path))
        output.note(
          `The unit hides ${path}, which ${name} names. Copy it to /etc/obstandby, and change ${name} in ${file}. ` +
            `Then run: systemctl restart ${this.unit}`,
        );
    if (existsSync(file) && /^AWS_SESSION_TOKEN=/m.test(readFileSync(file, 'utf8')))
      output.note(
        `${file} has an AWS_SESSION_TOKEN. The service never renews it, so archiving stops when it expires. ` +
          `Put lasting keys in that file, or delete it to use an instance role. Then run: systemctl restart ${this.unit}`,
      );
    const config = readConfig(this.config, { variables: {} });
    // A location in S3 could not be checked without its credentials.
    const store = config.archive.location?.startsWith('file:') === true ? checkedArchive(config) : null;
    if (store?.kind !== 'file') return [];
    // The service's user can edit the configuration, and must not be able to add lines to the unit.
    if (/\p{Cc}/u.test(store.directory)) throw usageError('archive.location contains a control character');
    const [hidden] = hiddenPaths.exec(store.directory) ?? [];
    if (hidden !== undefined)
      output.note(
        `The unit hides ${hidden}, so the service cannot use the archive ${store.directory}. ` +
          `Run systemctl edit ${this.unit}, and set ${hidingSetting(hidden)}=no under [Service]. ` +
          `Or change archive.location in ${this.config} to a directory under /srv or /mnt. ` +
          `Then run: systemctl restart ${this.unit}`,
      );
    // With the dash, the service also starts while the directory is missing.
    return [`ReadWritePaths=${quoted(`-${store.directory.replaceAll('%', '%%')}`)}`];
  }

  #run(line: readonly string[]): { readonly status: number | null; readonly stderr: string } {
    return spawnSync('env', line, { env: { PATH: this.#machine.searchPath }, encoding: 'utf8' });
  }

  #mustRun(line: readonly string[]): void {
    const { status, stderr } = this.#run(line);
    if (status !== 0) throw this.failure(`${line.join(' ')} failed: ${stderr.trim()}`, 'correct that');
  }
}

function write(path: string, content: string | Buffer, mode = 0o644): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content, { mode });
}
