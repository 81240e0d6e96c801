/** `obstandby tenant create|alter|jobs|transfer-leader|drop|list|open|checkpoint`: manages tenants. */
import { type Command, Option } from 'commander';
import { isObError, ObError } from '../../base/errors.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { type CommonOptions, passwordFrom, runOnServer, withTarget } from '../command.ts';
import { confirmDrop, lastCopy } from '../last-copy.ts';
import { table } from '../output.ts';
import { placementOf, withPlacement } from '../placement.ts';
import { addExport, adoptFiles } from './tenant-files.ts';

interface CreateOptions extends CommonOptions {
  readonly ifNotExists?: boolean;
  readonly pageBytes?: string;
  readonly fromSqlite?: string;
  readonly dialect?: 'mysql' | 'sqlite';
  readonly autoVacuum?: boolean;
  readonly passwordFile?: string;
  readonly locality?: string;
  readonly primaryZone?: string;
  readonly arbitration?: boolean;
}

interface AlterOptions {
  readonly locality?: string;
  readonly primaryZone?: string;
  readonly arbitration?: string;
}

/** The command that connects to the new tenant. The address is omitted if the leader is not known yet. */
async function connectText(api: ApiClient, name: string, hasPassword: boolean): Promise<string> {
  const info = await api.call('tenant-show', { name }).catch((error: unknown) => {
    if (isObError(error)) return null;
    throw error;
  });
  const [, host, port] = /^(.*):(\d+)$/.exec(info?.placement?.leaderSql ?? '') ?? [];
  const at = host === undefined ? '' : `-h ${host.replace(/^\[(.*)\]$/, '$1')} -P ${port} `;
  const connect = `mysql ${at}-u root@${name}`;
  return hasPassword
    ? `${connect} -p`
    : `${connect}\nNEXT: root has no password, so anyone who can reach this port can log in. To set one: ALTER USER root IDENTIFIED BY '…'`;
}

export function addTenant(program: Command): void {
  const tenant = program.command('tenant').description('Create and manage tenants');

  withPlacement(withTarget(tenant.command('create')))
    .argument('[name]', 'with --from-sqlite: defaults to the file name, and is a prefix for a directory')
    .addOption(
      new Option(
        '--from-sqlite <path>',
        'adopt a SQLite database, a dump, or every database of a directory',
      ).conflicts(['pageBytes', 'autoVacuum']),
    )
    .addOption(
      new Option('--dialect <name>', 'SQL dialect of an adopted tenant (default: sqlite)').choices([
        'sqlite',
        'mysql',
      ]),
    )
    .option('--if-not-exists', 'succeed if the tenant already exists')
    .option('--page-bytes <n>', 'SQLite page size: a power of two from 512 to 65536')
    .option('--auto-vacuum', 'shrink the database file on each commit that frees pages')
    .option(
      '--password-file <file>',
      "file containing the password of the tenant's root user (default: $OBSTANDBY_PASSWORD)",
    )
    .option('--arbitration', 'use the arbitration service; requires exactly 2 or 4 full replicas')
    .description('Create a primary tenant, empty or from a SQLite database')
    .addHelpText(
      'after',
      "\nExamples:\n  OBSTANDBY_PASSWORD=s3cret obstandby tenant create orders --config site-a.yaml\n  obstandby tenant create orders --locality 'F@zone1,F@zone2,F@zone3' --primary-zone zone1 --config server-1.yaml",
    )
    .action(async (name: string | undefined, options: CreateOptions, command: Command) => {
      const { fromSqlite } = options;
      if (fromSqlite !== undefined)
        return runOnServer(options, context => adoptFiles(context, name, fromSqlite, options));
      if (name === undefined) return command.error("error: missing required argument 'name'");
      if (options.dialect !== undefined)
        return command.error(
          'error: --dialect requires --from-sqlite; for another tenant, use SET GLOBAL ob_sql_dialect',
        );
      return runOnServer(options, async ({ api, output }) => {
        const rootPassword = passwordFrom(options);
        await api.call('tenant-create', {
          name,
          ifNotExists: options.ifNotExists === true,
          ...(options.pageBytes === undefined ? {} : { pageBytes: Number(options.pageBytes) }),
          ...(options.autoVacuum === true ? { autoVacuum: true } : {}),
          ...(rootPassword === undefined ? {} : { rootPassword }),
          ...placementOf(options),
        });
        // An existing tenant keeps its users and passwords.
        const isProtected = options.ifNotExists === true || (rootPassword ?? '') !== '';
        output.result(
          { ok: true, tenant: name },
          `Tenant ${name} is ready. To connect: ${await connectText(api, name, isProtected)}`,
        );
        return 0;
      });
    });

  addExport(tenant);

  withTarget(tenant.command('alter'))
    .argument('<name>')
    .option(
      '--locality <text>',
      'replica placement, e.g. F@zone1,F@zone2,R@zone3; pass the previous value to cancel a change',
    )
    .option('--primary-zone <text>', 'preferred leader zones, e.g. zone1;zone2,zone3')
    .option('--arbitration <on|off>', 'enable or disable the arbitration service')
    .description('Change the locality, primary zone or arbitration setting of a tenant')
    .addHelpText(
      'after',
      "\nExample:\n  obstandby tenant alter orders --locality 'F@zone1,F@zone2,F@zone3,R@zone4' --config server-1.yaml",
    )
    .action(async (name: string, options: CommonOptions & AlterOptions) =>
      runOnServer(options, async ({ api, output }) => {
        const { arbitration, ...place } = options;
        if (arbitration !== undefined && arbitration !== 'on' && arbitration !== 'off')
          throw new ObError('OBS_CLI_USAGE', { what: '--arbitration must be on or off' });
        const placement = placementOf(
          arbitration === undefined ? place : { ...place, arbitration: arbitration === 'on' },
        );
        if (Object.keys(placement).length === 0)
          throw new ObError('OBS_CLI_USAGE', { what: 'specify --locality, --primary-zone or --arbitration' });
        await api.call('tenant-alter', { name, ...placement }, step => output.progress(step));
        output.result({ ok: true, tenant: name }, `Tenant ${name} updated`);
        return 0;
      }),
    );

  withTarget(tenant.command('jobs'))
    .description('List running and finished locality changes')
    .addHelpText('after', '\nExample:\n  obstandby tenant jobs --config server-1.yaml')
    .action(async (options: CommonOptions) =>
      runOnServer(options, async ({ api, output }) => {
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
        return 0;
      }),
    );

  withTarget(tenant.command('transfer-leader'))
    .argument('<name>')
    .requiredOption('--to <host:port>', 'cluster address of the new leader')
    .description('Move the leader of a tenant to another full replica')
    .addHelpText(
      'after',
      '\nExample:\n  obstandby tenant transfer-leader orders --to 10.0.0.2:2885 --config server-1.yaml',
    )
    .action(async (name: string, options: CommonOptions & { to: string }) =>
      runOnServer(options, async ({ api, output }) => {
        await api.call('tenant-transfer-leader', { name, server: options.to });
        output.result(
          { ok: true, tenant: name, leader: options.to },
          `Leader of ${name} moved to ${options.to}`,
        );
        return 0;
      }),
    );

  withTarget(tenant.command('list'))
    .description('List tenants and their roles')
    .addHelpText('after', '\nExample:\n  obstandby tenant list --config site-a.yaml')
    .action(async (options: CommonOptions) =>
      runOnServer(options, async ({ api, output }) => {
        const tenants = await api.call('tenant-list', {});
        const rows = tenants.map(info => [String(info.tenantId), info.name, info.role, info.status]);
        output.result(tenants, table(['ID', 'TENANT', 'ROLE', 'STATUS'], rows));
        return 0;
      }),
    );

  withTarget(tenant.command('drop'))
    .argument('<name>')
    .option('--if-exists', 'succeed if the tenant does not exist')
    .option(
      '--force',
      'drop without confirmation, even if the tenant is primary, has standbys or is a synchronous standby',
    )
    .description('Delete a tenant and its data from every server of this cluster')
    .addHelpText('after', '\nExample:\n  obstandby tenant drop orders --force --config site-a.yaml')
    .action(async (name: string, options: CommonOptions & { force?: boolean; ifExists?: boolean }) =>
      runOnServer(options, async ({ api, output }) => {
        if (options.force !== true) {
          const info = (await api.call('tenant-list', {})).find(each => each.name === name);
          const why = info === undefined ? null : lastCopy(info);
          if (why !== null) await confirmDrop(name, why);
        } else if (
          (await api.call('tenant-show', { name }).catch(() => null))?.protection?.isAwaited === true
        ) {
          output.note(
            `Warning: the primary's commits wait for this standby. To release them, run obstandby protection ${name} maximum-performance at the primary.`,
          );
        }
        await api.call('tenant-drop', {
          name,
          force: options.force === true,
          ifExists: options.ifExists === true,
        });
        output.result({ ok: true, tenant: name }, `Tenant ${name} dropped`);
        return 0;
      }),
    );

  withTarget(tenant.command('open'))
    .argument('<name>')
    .description(
      'Retry a tenant that failed to open, or skip the restart check of a primary (only if you are sure that no other site was promoted)',
    )
    .addHelpText('after', '\nExample:\n  obstandby tenant open orders --config site-a.yaml')
    .action(async (name: string, options: CommonOptions) =>
      runOnServer(options, async ({ api, output }) => {
        await api.call('tenant-open', { name });
        output.result({ ok: true, tenant: name }, `Tenant ${name} is open`);
        return 0;
      }),
    );

  withTarget(tenant.command('checkpoint'))
    .argument('<name>')
    .description('Checkpoint the WAL into the database file')
    .addHelpText('after', '\nExample:\n  obstandby tenant checkpoint orders --config site-a.yaml')
    .action(async (name: string, options: CommonOptions) =>
      runOnServer(options, async ({ api, output }) => {
        const lsn = await api.call('tenant-checkpoint', { name });
        output.result(
          { ok: true, tenant: name, checkpointLsn: lsn },
          `Tenant ${name} checkpointed up to LSN ${lsn}`,
        );
        return 0;
      }),
    );
}
