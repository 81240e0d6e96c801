/**
 * The site of `obstandby dev`: its directory, configuration, tenants and tokens.
 *
 * Must never open the directory of another server, or take a setting from the environment, which may be that
 * of a production site.
 */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdtempSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { batchParallelDefault } from '../../api/tenant-batch.ts';
import { must } from '../../base/assert.ts';
import { ObError } from '../../base/errors.ts';
import { shellWord } from '../../base/shell-word.ts';
import { TaskLimiter } from '../../base/task-limiter.ts';
import { parseTenantToken } from '../../base/tenant-token.ts';
import type { ApiClient } from '../../client/api-client.ts';
import type { RunningServer } from '../../server/compose.ts';
import type { ServerConfig } from '../../server/config/schema.ts';
import { parseConfig } from '../../server/config/server-config.ts';
import { devTokensName, entriesOf, unwritable } from '../../server/directory/private-directory.ts';
import { onFile, readText, writePrivate } from '../../server/joining/private-file.ts';
import { type FolderFile, filesBelow, tenantNameOf } from '../../server/sqlite/sqlite-folder.ts';
import { type CommandContext, passwordFrom } from '../command.ts';
import { portsFrom } from '../commands/init.ts';
import { usageError } from '../exit-codes.ts';
import { ForeignKeyChoice, type ForeignKeys } from '../options/foreign-keys.ts';
import { connectTarget } from '../options/target.ts';
import { type Output, table } from '../output.ts';
import type { Lines } from '../text/printable.ts';

export interface DevOptions {
  readonly data?: string;
  readonly port?: string;
  readonly exclude?: readonly string[];
  readonly foreignKeys?: ForeignKeys;
}

interface DevTenant {
  readonly name: string;
  readonly token: string;
  /** The login of MySQL clients. */
  readonly user: string;
}

interface DevSite {
  readonly libsqlUrl: string;
  /** Only if there is one tenant. */
  readonly token: string | undefined;
  readonly sqlAddress: string;
  readonly dashboardUrl: string;
  readonly dataDirectory: string;
  readonly tenants: readonly DevTenant[];
}

const emptyTenant = 'dev';

/** Throws OBS_ADOPT_SOURCE. */
export function devFiles(source: string, { exclude = [] }: DevOptions): FolderFile[] {
  const stats = statSync(source, { throwIfNoEntry: false });
  if (stats === undefined) throw usageError(`${source} does not exist`);
  if (stats.isDirectory()) return filesBelow(source, '', exclude, 'adopted');
  return [{ name: tenantNameOf(basename(source)), file: source, relative: basename(source) }];
}

/** Checks the options at once, before there is a directory. */
export function devConfig({ port }: DevOptions): (dataDirectory: string) => ServerConfig {
  const ports = port === undefined ? undefined : portsFrom(port);
  const at = (port = 0): object => ({ host: '127.0.0.1', port });
  const listeners = { sql: at(ports?.sql), libsql: at(ports?.libsql), http: at(ports?.http), peer: at() };
  return dataDirectory =>
    parseConfig(JSON.stringify({ clusterName: 'dev', dataDirectory, logLevel: 'error', ...listeners }), '/');
}

/** Returns the data directory, which has the file of tokens from now on. Throws OBS_CLI_USAGE. */
export async function devDirectory(given: string | undefined): Promise<string> {
  const directory = given === undefined ? temporaryDirectory() : resolve(given);
  const path = join(directory, devTokensName);
  if (existsSync(path)) return directory;
  if (existsSync(directory) && (await onFile(directory, async () => entriesOf(directory))).length > 0)
    throw usageError(`${given} is not empty, and obstandby dev did not make it; give --data a new directory`);
  await writePrivate(path, '');
  return directory;
}

function temporaryDirectory(): string {
  try {
    return mkdtempSync(join(resolve(tmpdir()), 'obstandby-dev-'));
  } catch (error) {
    throw unwritable(tmpdir(), error);
  }
}

/** Adopts the files that have no tenant yet, and gives every tenant a token. */
export async function setUpTenants(
  output: Output,
  dataDirectory: string,
  { sqlAddress, libsqlAddress }: RunningServer['addresses'],
  files: readonly FolderFile[],
  options: DevOptions,
): Promise<DevSite> {
  const api = connectTarget({ data: dataDirectory });
  if (files.length > 0) await adoptFiles({ api, output }, files, options);
  const listed = await api.call('tenant-list', {});
  const names = listed.flatMap(({ name, status }) => (status === 'NORMAL' ? name : [])).sort();
  if (names.length === 0) names.push(await createEmptyTenant(api));
  const tenants = await withTokens(api, join(dataDirectory, devTokensName), names);
  return {
    libsqlUrl: `http://${must(libsqlAddress, 'the libSQL port')}`,
    token: tenants.length === 1 ? tenants[0]?.token : undefined,
    sqlAddress,
    dashboardUrl: (await api.loginUrl()).url,
    dataDirectory,
    tenants,
  };
}

/** Tests must not run without a part of their data, so a refused file ends the command. */
async function adoptFiles(
  { api, output }: CommandContext,
  files: readonly FolderFile[],
  { foreignKeys }: DevOptions,
): Promise<void> {
  const { adoptEach } = await import('../batch/adoption.ts');
  const rules = { ifExists: 'skip', parallel: batchParallelDefault } as const;
  const settings = { rootPassword: passwordFrom({}) ?? '', foreignKeys: new ForeignKeyChoice(foreignKeys) };
  const { tenants } = await adoptEach({ api, output }, files, settings, rules);
  const [first, ...others] = tenants.filter(({ ok }) => !ok);
  for (const { file, detail } of others) output.note(`Refused ${file}: ${detail}`);
  if (first !== undefined)
    throw new ObError('OBS_CLI_DEV_FILE', {
      path: first.file,
      why: first.detail,
      nextStep: first.error?.hint,
    });
}

async function createEmptyTenant(api: ApiClient): Promise<string> {
  await api.call('tenant-create', {
    name: emptyTenant,
    rootPassword: passwordFrom({}) ?? '',
    dialect: 'sqlite',
  });
  return emptyTenant;
}

/**
 * The file has a token on each line. Their names are random, so a tenant that lists the name has that very
 * token, also after it was dropped and created again.
 */
async function withTokens(api: ApiClient, path: string, names: readonly string[]): Promise<DevTenant[]> {
  const lines = ((await readText(path)) ?? '').split('\n');
  const stored = new Map(lines.map(line => [parseTenantToken(line)?.tenant, line]));
  const tokenOf = async (tenant: string): Promise<string> => {
    const known = stored.get(tenant);
    if (known !== undefined) {
      const valid = await api.call('tenant-token-list', { tenant });
      if (valid.some(({ name }) => name === parseTenantToken(known)?.name)) return known;
    }
    const name = `dev-${randomBytes(4).toString('hex')}`;
    return (await api.call('tenant-token-create', { tenant, name })).token;
  };
  const turns = new TaskLimiter(batchParallelDefault);
  const tenants = await Promise.all(
    names.map(async name => ({ name, token: await turns.run(() => tokenOf(name)), user: `root@${name}` })),
  );
  await writePrivate(path, tenants.map(({ token }) => `${token}\n`).join(''));
  return tenants;
}

export function readyText(site: DevSite, { data }: DevOptions): Lines {
  const rows = site.tenants.map(({ name, user, token }) => [name, user, token]);
  return [
    `libSQL URL  ${site.libsqlUrl}`,
    `MySQL       ${site.sqlAddress}`,
    `Dashboard   ${site.dashboardUrl}`,
    `SQL shell   obstandby sql ${site.tenants[0]?.name} --data ${shellWord(site.dataDirectory)}`,
    '',
    table(['TENANT', 'MYSQL USER', 'LIBSQL TOKEN'], rows),
    '',
    `ready: Ctrl-C stops the server${data === undefined ? ' and deletes its data' : ''}`,
  ];
}
