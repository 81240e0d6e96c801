/** `obstandby init`: writes one server's configuration and secrets. Must never overwrite a file. */
import { randomBytes } from 'node:crypto';
import { lstatSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { parseDuration } from '../../base/duration.ts';
import { shellWord } from '../../base/shell-word.ts';
import { type FirstSettings, firstConfigText } from '../../server/config/first-config.ts';
import { archiveUri, checkedArchive, parseConfig } from '../../server/config/server-config.ts';
import { clusterSecret, createCluster, publicLocation, readConfig } from '../../server/entry.ts';
import type { CliCommand } from '../cli-command.ts';
import { usageError } from '../exit-codes.ts';
import type { Output } from '../output.ts';
import { defaultFiles } from '../options/program-options.ts';

interface InitOptions {
  readonly name?: string;
  readonly data?: string;
  readonly archive?: string;
  readonly keep: string;
  readonly libsql?: boolean;
  readonly cluster?: boolean;
  readonly encrypt?: boolean;
  readonly systemd?: boolean;
  readonly host: string;
  readonly port: string;
}

export const defaultKeep = '14d';
const passwordFile = 'sys.password';
const passwordBytes = 24;
export const clusterSecretFile = 'cluster.secret';
export const archiveKeyFile = 'archive.key';
const keyBytes = 32;

const keyAdvice = (directory: string): string =>
  `Keep a copy of ${join(directory, archiveKeyFile)} elsewhere. Without it nothing can be restored.`;

export function addInit(program: CliCommand): void {
  program
    .command('init')
    .argument('[directory]', 'where to write the files; it is created if needed', '.')
    .option('--name <name>', "name of this site (default: the directory's name)")
    .option('--data <dir>', 'data directory (default: data, beside the configuration)')
    .option(
      '--archive <uri>',
      'where every tenant is archived and backed up: a directory or s3://bucket/prefix',
    )
    .option('--encrypt', 'encrypt the archive with a new key, which invited servers and sites receive')
    .option('--cluster', 'start as a cluster of one, which can invite servers; --host cannot change later')
    .option('--keep <duration>', 'how far back a tenant can be restored', defaultKeep)
    .option('--host <address>', 'address at which other sites and servers reach this machine', '127.0.0.1')
    .option('--port <port>', 'port for MySQL clients; the other ports keep their distance from it', '2881')
    .option('--libsql', 'also serve libSQL clients, at --port plus 9 (2890)')
    .option(
      '--systemd',
      'as root: write the files to /var/lib/obstandby, and install and start a systemd service',
    )
    .option('--json', 'print the result as one line of JSON')
    .description('Write a production configuration for one server')
    .examples('init --archive s3://backups/rome', 'init oslo --archive /mnt/archive --host 10.0.2.1')
    .run(async (output, directory: string, options: InitOptions) => {
      if (options.systemd !== true) return init(output, directory, options);
      if (directory !== '.') throw usageError('specify only one of a directory and --systemd');
      const { installService } = await import('../systemd-service.ts');
      const home = installService(output, { program: 'server', command: 'init', options });
      if (options.encrypt === true) output.note(keyAdvice(home));
    });
}

/** The ports of a server, for the text of `--port`. */
export function portsFrom(text: string): FirstSettings['ports'] {
  const sql = /^\d{1,5}$/.test(text) ? Number(text) : 0;
  if (sql < 1 || sql > 65_526) throw usageError('--port must be from 1 to 65526');
  return { sql, peer: sql + 1, cluster: sql + 4, http: sql + 5, libsql: sql + 9 };
}

/** Returns the paths of the configuration, the password and any other secrets, and the archive's location. */
export function writeFirstFiles(
  directory: string,
  options: InitOptions & Pick<FirstSettings, 'routeTo' | 'sharedKeyFile'>,
): { readonly files: readonly [string, string, ...string[]]; readonly location: string | null } {
  const { name, data, archive = null, keep, host, cluster = false, encrypt = false } = options;
  const ports = portsFrom(options.port);
  if (parseDuration(keep) === null) throw usageError('--keep must be a duration such as 14d');
  const text = firstConfigText({
    clusterName:
      name ??
      (basename(resolve(directory))
        .replaceAll(/[^\w.-]/g, '_')
        .slice(0, 64) ||
        'obstandby'),
    dataDirectory: data === undefined ? 'data' : resolve(data),
    sysPasswordFile: passwordFile,
    archive: encrypt
      ? encryptedLocation(archiveUri(resolve(directory), archive), resolve(directory, archiveKeyFile))
      : archive,
    sharedKeyFile: encrypt ? archiveKeyFile : options.sharedKeyFile,
    clusterSecretFile: cluster ? clusterSecretFile : undefined,
    keep,
    libsql: options.libsql === true,
    host,
    routeTo: cluster ? undefined : options.routeTo,
    ports,
  });
  const parsed = parseConfig(text, resolve(directory));
  const { location } = parsed.archive;
  const store = checkedArchive(parsed);
  if (store?.kind === 'file' && overlap(store.directory, parsed.dataDirectory))
    throw usageError('the archive and the data directory must not contain each other');
  const [config, password] = [join(directory, defaultFiles.server), join(directory, passwordFile)];
  const secrets = new Map<string, string>();
  if (cluster) secrets.set(join(directory, clusterSecretFile), `${clusterSecret()}\n`);
  if (encrypt) secrets.set(join(directory, archiveKeyFile), `${randomBytes(keyBytes).toString('hex')}\n`);
  createAll(
    [directory, ...(store?.kind === 'file' ? [store.directory] : [])],
    new Map([
      [config, text],
      [password, `${randomBytes(passwordBytes).toString('base64url')}\n`],
      ...secrets,
    ]),
  );
  return { files: [config, password, ...secrets.keys()], location };
}

/** The location with `key_file`, which only a URI can have. */
function encryptedLocation(location: string | null, keyFile: string): string {
  if (location === null) throw usageError('--encrypt requires --archive');
  if (/[?&]key_file=/.test(location)) throw usageError('specify only one of --encrypt and key_file=');
  const path = keyFile.split('/').map(encodeURIComponent).join('/');
  return `${location}${location.includes('?') ? '&' : '?'}key_file=${path}`;
}

async function init(output: Output, directory: string, options: InitOptions): Promise<void> {
  const { files, location } = writeFirstFiles(directory, options);
  const [config, password] = files;
  try {
    if (options.cluster === true) await createCluster(readConfig(config));
  } catch (error) {
    for (const file of files) rmSync(file);
    throw error;
  }
  if (options.encrypt === true) output.note(keyAdvice(directory));
  const isHere = resolve(directory) === process.cwd();
  const next = `${isHere ? '' : `cd ${shellWord(directory)} && `}obstandby server`;
  output.result(
    { ok: true, config, sysPasswordFile: password, archive: location && publicLocation(location), next },
    [
      `Wrote ${config}, and the password of root@sys to ${password}.`,
      location === null
        ? `There will be no backups until you set archive.location in ${config}.`
        : `Every tenant will be backed up to ${publicLocation(location)}, and can be restored for ${options.keep}.`,
      `Start the server: ${next}`,
      'Then, in that directory, adopt your databases: obstandby adopt FOLDER',
    ],
  );
}

const overlap = (one: string, other: string): boolean =>
  `${one}/`.startsWith(`${other}/`) || `${other}/`.startsWith(`${one}/`);

/** Creates all of the files or none. They are private, because a location may contain keys. */
function createAll(directories: readonly string[], files: ReadonlyMap<string, string>): void {
  const written: string[] = [];
  try {
    const taken = [...files.keys()].find(path => lstatSync(path, { throwIfNoEntry: false }) !== undefined);
    if (taken !== undefined) throw new Error(`${taken} exists; edit it, or choose another directory`);
    for (const directory of directories) mkdirSync(directory, { recursive: true });
    for (const [path, text] of files) {
      writeFileSync(path, text, { flag: 'wx', mode: 0o600 });
      written.push(path);
    }
  } catch (error) {
    for (const path of written) rmSync(path, { force: true });
    throw usageError(`no file was written: ${(error as Error).message}`, error);
  }
}
