/** `obstandby tenant create|alter|jobs|transfer-leader|list|open|checkpoint`: manages tenants. */
import { randomUUID } from 'node:crypto';
import { Option } from 'commander';
import { firstCursor } from '../../api/changed-tenants.ts';
import type { TenantPlacement } from '../../api/cluster/cluster-types.ts';
import type { OperationInput } from '../../api/operations.ts';
import { isWildcardHost, parseAddress } from '../../base/address.ts';
import { must } from '../../base/assert.ts';
import { tenantCollations } from '../../base/collations.ts';
import { isObError } from '../../base/errors.ts';
import { bytesText } from '../../base/quantities.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { withSelection } from '../batch/batch.ts';
import type { CliCommand } from '../cli-command.ts';
import {
  type CommandContext,
  type CommonOptions,
  nullOnObError,
  passwordFrom,
  withTarget,
} from '../command.ts';
import { onEachTenant } from '../batch/each-tenant.ts';
import { exitCodes, usageError } from '../exit-codes.ts';
import { table } from '../output.ts';
import { type ForeignKeys, foreignKeysOption } from '../options/foreign-keys.ts';
import { placementOf, withPlacement } from '../options/placement.ts';
import { readSecretFile } from '../options/target.ts';
import { type UntilOptions, untilReport, untilScnOf } from '../options/times.ts';
import { makeOutputPrivate } from '../private-output.ts';
import { restoreWarnings } from '../text/restore-warnings.ts';
import { addTenantData } from './tenant-data.ts';
import { addExport, adoptFiles } from './tenant-files.ts';
import { addTenantMigrations } from './tenant-migrations.ts';
import { addMove } from './tenant-move.ts';
import { addOpen } from './tenant-open.ts';
import { addRemoval, listDropped } from './tenant-removal.ts';
import type { Lines } from '../text/printable.ts';

interface CreateOptions extends CommonOptions, TenantPlacement, UntilOptions {
  readonly ifNotExists?: boolean;
  readonly pageBytes?: string;
  readonly template?: string;
  readonly secretFile?: string;
  readonly fromSqlite?: string;
  readonly dialect?: 'mysql' | 'sqlite';
  readonly foreignKeys?: ForeignKeys;
  readonly autoVacuum?: boolean;
  readonly collation?: string;
  readonly passwordFile?: string;
}

type AlterOptions = Omit<TenantPlacement, 'arbitration'> & { readonly arbitration?: string };

/** Says how to connect to the new tenant. The address is omitted if the leader is not known yet. */
async function readyText(api: ApiClient, name: string, hasPassword: boolean): Promise<Lines> {
  const info = await api.call('tenant-show', { name }).catch(nullOnObError);
  const leader = parseAddress(info?.placement?.leaderSql ?? '');
  const at =
    leader === undefined
      ? ''
      : `-h ${isWildcardHost(leader.host) ? '127.0.0.1' : leader.host} -P ${leader.port} `;
  const connect = `Tenant ${name} is ready. To connect: mysql ${at}-u root@${name}`;
  return hasPassword
    ? `${connect} -p`
    : [
        connect,
        `NEXT: root has no password, so only root and the owner of the data directory can log in, on the server's machine. To set one: ALTER USER root IDENTIFIED BY '…'`,
      ];
}

const exists = async (api: ApiClient, name: string): Promise<boolean> =>
  (await api.call('tenant-list', {})).some(each => each.name === name && each.status === 'NORMAL');

/** An existing tenant keeps its dialect. */
async function createEmpty(
  api: ApiClient,
  dialect: CreateOptions['dialect'],
  request: OperationInput<'tenant-create'>,
): Promise<void> {
  const { name } = request;
  if (dialect === undefined || (await exists(api, name))) {
    await api.call('tenant-create', request);
    return;
  }
  // Until 0.10: a server of 0.8.0 refuses the dialect, or ignores it if another server has passed it on.
  try {
    await api.call('tenant-create', { ...request, dialect });
    if ((await api.call('tenant-migrations', { name })).dialect === dialect) return;
  } catch (error) {
    if (!isObError(error, 'OBS_API_ARGUMENTS')) throw error;
    await api.call('tenant-create', request);
  }
  await api.call('tenant-sql', { name, sql: `SET GLOBAL ob_sql_dialect = '${dialect}'` });
}

async function signUp(
  { api, output }: CommandContext,
  name: string,
  template: string,
  options: CreateOptions,
): Promise<number> {
  const { secretFile } = options;
  const secret = secretFile === undefined ? randomUUID() : readSecretFile('--secret-file', secretFile).trim();
  const rootPassword = passwordFrom(options) || undefined;
  const untilScn = untilScnOf(options);
  const past = untilScn === undefined ? undefined : untilReport(untilScn);
  const warnings = restoreWarnings(output);
  makeOutputPrivate();
  const request = { name, template, secret, rootPassword, untilScn };
  const made = await api.call('tenant-sign-up', request, past && warnings.progress);
  const state = past === undefined ? '' : `, as ${template} was at ${past.text}`;
  output.note(`Tenant ${name} is ready${state}. Its token for libSQL clients:`);
  output.result(
    { ok: true, ...made, untilScn, untilTime: past?.untilTime, ...warnings.fields() },
    made.token,
  );
  return exitCodes.done;
}

async function listChanged({ api, output }: CommandContext, since: string): Promise<void> {
  const changed = await api.call('tenant-list-changed', { since });
  const { tenants, cursor, unknown } = changed;
  if (unknown.length > 0)
    output.note(
      `The cursor stays, because ${unknown[0]}${unknown.length > 1 ? ` and ${unknown.length - 1} more` : ''} cannot be judged now. If that lasts, see obstandby status ${unknown[0]}.`,
    );
  const rows = tenants.map(name => [name]);
  output.result(changed, [
    tenants.length === 0 ? 'No tenant has changed.' : table(['TENANT'], rows),
    `Next cursor: ${cursor}`,
  ]);
}

export function addTenant(program: CliCommand): void {
  const tenant = program.command('tenant').description('Create and manage tenants');

  withPlacement(withTarget(tenant.command('create')))
    .argument('[name]', 'with --from-sqlite: defaults to the file name, and is a prefix for a directory')
    .addOption(
      new Option(
        '--from-sqlite <path>',
        'adopt a SQLite database or a dump (plain or gzip; - is standard input), or every database of a directory',
      ).conflicts(['pageBytes', 'autoVacuum', 'collation']),
    )
    .addOption(
      new Option(
        '--dialect <name>',
        "SQL dialect of the tenant; choose sqlite for libSQL clients (default: mysql; with --from-sqlite, an exported tenant's own, or sqlite)",
      ).choices(['sqlite', 'mysql']),
    )
    .addOption(foreignKeysOption())
    .addOption(
      new Option(
        '--template <tenant>',
        'copy this tenant without its users and tokens, and print a token for the copy',
      ).conflicts([
        'fromSqlite',
        'dialect',
        'ifNotExists',
        'pageBytes',
        'autoVacuum',
        'collation',
        'locality',
        'primaryZone',
        'arbitration',
      ]),
    )
    .option(
      '--secret-file <file>',
      'with --template: a file with a random secret; repeating the command with it prints the same token',
    )
    .option(
      '--until-time <time>',
      'with --template: copy its state at this time, e.g. 2026-12-18T15:13:00Z; needs an archive',
    )
    .option('--until-scn <scn>', 'with --template: copy its state at this SCN; needs an archive')
    .option('--if-not-exists', 'succeed if the tenant already exists')
    .option('--page-bytes <n>', 'SQLite page size: a power of two from 512 to 65536')
    .option('--auto-vacuum', 'shrink the database file on each commit that frees pages')
    .addOption(
      new Option(
        '--collation <name>',
        'default collation of new tables (default: tenant.collation of the server)',
      ).choices(tenantCollations),
    )
    .option(
      '--password-file <file>',
      "file containing the password of the tenant's root user (default: $OBSTANDBY_PASSWORD)",
    )
    .option('--arbitration', 'use the arbitration service; requires exactly 2 or 4 full replicas')
    .description('Create a primary tenant, empty, from a SQLite database or from a template')
    .addHelpText(
      'after',
      "\nExamples:\n  OBSTANDBY_PASSWORD=s3cret obstandby tenant create orders --config site-a.yaml\n  obstandby tenant create acme --template starter > acme.token\n  obstandby tenant create staging --template acme --until-time 2026-12-18T15:13:00Z > staging.token\n  obstandby tenant create orders --locality 'F@zone1,F@zone2,F@zone3' --primary-zone zone1 --config server-1.yaml",
    )
    .hook('preAction', command => {
      const { fromSqlite, foreignKeys, template, secretFile, untilTime, untilScn } =
        command.opts<CreateOptions>();
      const ofTemplate = { '--secret-file': secretFile, '--until-time': untilTime, '--until-scn': untilScn };
      for (const [option, value] of Object.entries(ofTemplate))
        if (value !== undefined && template === undefined)
          command.error(`error: ${option} requires --template`);
      if (fromSqlite !== undefined) return;
      if (command.args.length === 0) command.error("error: missing required argument 'name'");
      if (foreignKeys !== undefined)
        command.error(
          'error: --foreign-keys requires --from-sqlite; for another tenant, use SET GLOBAL foreign_key_checks',
        );
    })
    .runOnServer(async ({ api, output }, given: string | undefined, options: CreateOptions) => {
      if (options.fromSqlite !== undefined)
        return adoptFiles({ api, output }, given, options.fromSqlite, options);
      const name = must(given, 'a name');
      if (options.template !== undefined) return signUp({ api, output }, name, options.template, options);
      const rootPassword = passwordFrom(options);
      await createEmpty(api, options.dialect, {
        name,
        ifNotExists: options.ifNotExists === true,
        ...(options.pageBytes === undefined ? {} : { pageBytes: Number(options.pageBytes) }),
        ...(options.autoVacuum === true ? { autoVacuum: true } : {}),
        ...(options.collation === undefined ? {} : { collation: options.collation }),
        ...(rootPassword === undefined ? {} : { rootPassword }),
        ...placementOf(options),
      });
      // An existing tenant keeps its users and passwords.
      const isProtected = options.ifNotExists === true || (rootPassword ?? '') !== '';
      output.result({ ok: true, tenant: name }, await readyText(api, name, isProtected));
      return exitCodes.done;
    });

  addExport(tenant);
  addTenantData(tenant);
  addTenantMigrations(tenant);

  withSelection(withTarget(tenant.command('alter')))
    .option(
      '--locality <text>',
      'replica placement, e.g. F@zone1,F@zone2,R@zone3; pass the previous value to cancel a change',
    )
    .option('--primary-zone <text>', 'preferred leader zones, e.g. zone1;zone2,zone3')
    .option('--arbitration <on|off>', 'enable or disable the arbitration service')
    .description('Change the locality, primary zone or arbitration setting of a tenant')
    .examples("tenant alter orders --locality 'F@zone1,F@zone2,F@zone3,R@zone4' --config server-1.yaml")
    .runOnServer(
      onEachTenant(async ({ api, output }, name: string, options: AlterOptions) => {
        const { arbitration, ...place } = options;
        if (arbitration !== undefined && arbitration !== 'on' && arbitration !== 'off')
          throw usageError('--arbitration must be on or off');
        const placement = placementOf(
          arbitration === undefined ? place : { ...place, arbitration: arbitration === 'on' },
        );
        if (Object.keys(placement).length === 0)
          throw usageError('specify --locality, --primary-zone or --arbitration');
        await api.call('tenant-alter', { name, ...placement }, output.progress);
        output.result({ ok: true, tenant: name }, `Tenant ${name} updated`);
      }),
    );

  withTarget(tenant.command('jobs'))
    .description('List running and finished locality changes')
    .examples('tenant jobs --config server-1.yaml')
    .runOnServer(async ({ api, output }) => {
      const jobs = await api.call('tenant-jobs', {});
      const rows = jobs.map(job => [
        String(job.id),
        job.tenant,
        job.type,
        job.status,
        job.locality,
        job.detail,
      ]);
      output.result(jobs, table(['ID', 'TENANT', 'TYPE', 'STATUS', 'TO', 'DETAIL'], rows));
    });

  withTarget(tenant.command('transfer-leader'))
    .argument('<name>')
    .requiredOption('--to <host:port>', 'cluster address of the new leader')
    .description('Move the leader of a tenant to another full replica')
    .examples('tenant transfer-leader orders --to 10.0.0.2:2885 --config server-1.yaml')
    .runOnServer(async ({ api, output }, name: string, options: { to: string }) => {
      await api.call('tenant-transfer-leader', { name, server: options.to });
      output.result(
        { ok: true, tenant: name, leader: options.to },
        `Leader of ${name} moved to ${options.to}`,
      );
    });

  withTarget(tenant.command('list'))
    .description('List tenants with their roles and sizes')
    .option('--dropped', 'list the dropped tenants instead')
    .addOption(
      new Option(
        '--changed-since <cursor>',
        `name the tenants whose data has changed, and print the next cursor; begin with ${firstCursor}`,
      ).conflicts('dropped'),
    )
    .examples('tenant list --config site-a.yaml', `tenant list --changed-since ${firstCursor} --json`)
    .runOnServer(async ({ api, output }, options: { dropped?: boolean; changedSince?: string }) => {
      if (options.changedSince !== undefined) return listChanged({ api, output }, options.changedSince);
      if (options.dropped === true) return listDropped({ api, output });
      const tenants = await api.call('tenant-list', {});
      const rows = tenants.map(info => [
        String(info.tenantId),
        info.name,
        info.role,
        info.status,
        info.databaseBytes === undefined ? '-' : bytesText(info.databaseBytes),
      ]);
      output.result(tenants, table(['ID', 'TENANT', 'ROLE', 'STATUS', 'SIZE'], rows));
    });

  addMove(tenant);
  addRemoval(tenant);

  addOpen(tenant);

  withTarget(tenant.command('checkpoint'))
    .argument('<name>')
    .description('Checkpoint the WAL into the database file')
    .examples('tenant checkpoint orders --config site-a.yaml')
    .runOnServer(async ({ api, output }, name: string) => {
      const lsn = await api.call('tenant-checkpoint', { name });
      output.result(
        { ok: true, tenant: name, checkpointLsn: lsn },
        `Tenant ${name} checkpointed up to LSN ${lsn}`,
      );
    });
}
