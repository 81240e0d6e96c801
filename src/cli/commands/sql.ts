/** `obstandby sql`: a small SQL shell, so that the first steps need no MySQL client. */
import { Option } from 'commander';
import type { Connection } from 'mysql2/promise';
import { isWildcardHost, type NetAddress, netAddress, parseAddress } from '../../base/address.ts';
import { messageOf, ObError } from '../../base/errors.ts';
import { awakeTenant } from '../awake-tenant.ts';
import { type SelectionOptions, selectionOf, withSelection } from '../batch/batch.ts';
import type { CliCommand } from '../cli-command.ts';
import { type CommonOptions, passwordFrom, withTarget } from '../command.ts';
import { exitCodes, usageError } from '../exit-codes.ts';
import { amendRecords, runOnTenants, type ScriptOptions } from '../batch/sql-batch.ts';
import { connectTarget, trustAuthorities } from '../options/target.ts';
import { scriptInput } from '../script-input.ts';
import { logInWithinLimits } from '../sql-login.ts';
import { SqlShell, throwSqlError } from '../sql-shell.ts';

interface SqlOptions extends CommonOptions, SelectionOptions, ScriptOptions {
  readonly address?: string;
  readonly tls?: boolean;
  readonly user: string;
  readonly passwordFile?: string;
}

/** The given address, or the tenant's leader. The connection uses TLS if the API does, or with `--tls`. */
async function endpointOf(
  name: string,
  options: SqlOptions,
): Promise<NetAddress & { readonly tls: boolean }> {
  if (options.address !== undefined) {
    const address = parseAddress(options.address);
    if (address === undefined) throw usageError('--address must be host:port');
    const tls = options.tls === true;
    if (tls) trustAuthorities(options);
    return { ...address, tls };
  }
  const api = connectTarget(options, options.tls === true);
  const info = name === 'sys' ? null : await awakeTenant(api, name);
  const { host, port } = netAddress(info?.placement?.leaderSql ?? (await api.about()).sqlAddress);
  const apiHost = new URL(api.url).hostname.replace(/^\[|\]$/g, '');
  return {
    host: isWildcardHost(host) ? apiHost : host,
    port,
    tls: options.tls ?? api.url.startsWith('https:'),
  };
}

const accessDenied = 1045;
const tlsRequired = 3159;
/** A site that is receiving tenants gives this in place of a denial. */
const loginUndecided = 4038;

/** Without a password, root logs in by the API token. A wrong password stays an error. */
async function connect(name: string, options: SqlOptions): Promise<Connection> {
  const endpoint = await endpointOf(name, options);
  const logIn = (password: string): Promise<Connection> =>
    logInWithinLimits(endpoint, `${options.user}@${name}`, password);
  const password = passwordFrom(options) ?? '';
  try {
    return await logIn(password);
  } catch (error) {
    const { errno, message } = error as { errno?: number; message: string };
    if (errno === tlsRequired && options.tls === undefined) return connect(name, { ...options, tls: true });
    const isRefused = errno === accessDenied || (errno === loginUndecided && password === '');
    if (!isRefused || options.user !== 'root' || options.address !== undefined) throwSqlError(error);
    const denied = (advice: string): ObError =>
      new ObError('OBS_CLI_SQL', { number: errno, why: `${message}. ${advice}` }, error);
    if (name === 'sys') throw denied('To replace a forgotten password, run obstandby cluster reset-password');
    if (password !== '')
      throw denied('To log in by the API token, give neither OBSTANDBY_PASSWORD nor --password-file');
    const { secret } = await connectTarget(options, options.tls === true)
      .call('tenant-login', { name })
      .catch((refusal: unknown) => {
        throw denied(`The API token did not open the tenant either: ${messageOf(refusal)}`);
      });
    return logIn(secret).catch(throwSqlError);
  }
}

/** With `--address`, the command may have no access to the API, and is a MySQL client like any other. */
async function checkDialect(name: string, options: SqlOptions, what: string): Promise<void> {
  if (options.dialect !== undefined || options.address !== undefined || name === 'sys') return;
  const api = connectTarget(options, options.tls === true);
  const { isDialectInDoubt } = await api.call('tenant-migrations', { name });
  if (isDialectInDoubt === true) throw new ObError('OBS_SCRIPT_NO_DIALECT', { what, tenant: name });
}

export function addSql(program: CliCommand): void {
  withSelection(withTarget(program.command('sql')))
    .option('-e, --execute <sql>', 'run these statements instead of reading standard input')
    .option(
      '--migration <name>',
      'run the statements in one transaction, unless the tenant has applied this name',
    )
    .option('--plan', 'with --migration: run and check it, then roll it back')
    .option('--mark-applied', 'with --migration: record it as applied without running it')
    .option(
      '--replace-record',
      'with --migration: where it is recorded, record this text instead; nothing runs',
    )
    .option('--remove-record', 'with --migration: forget that it was applied; its changes stay')
    .addOption(
      new Option('--dialect <name>', "SQL dialect of the statements (default: each tenant's)").choices([
        'mysql',
        'sqlite',
      ]),
    )
    .option('--address <host:port>', 'SQL address of a server or a proxy (default: the leader)')
    .option('--tls', 'use TLS (default: if the API does, or the port requires it)')
    .option('--no-tls', 'do not use TLS')
    .option('--user <name>', 'user of the tenant', 'root')
    .option(
      '--password-file <file>',
      "file containing the user's password (default: $OBSTANDBY_PASSWORD; root needs none with an operate token)",
    )
    .description('Run SQL statements on one tenant or on many')
    .examples(
      "sql orders -e 'SELECT 1' --config site-a.yaml",
      "sql --all --migration add-notes -e 'ALTER TABLE orders ADD note TEXT'",
    )
    .run(async (output, given: string | undefined, options: SqlOptions) => {
      const selection = selectionOf(given, options);
      const { migration, plan, markApplied, replaceRecord, removeRecord } = options;
      const actions = [plan, markApplied, replaceRecord, removeRecord].filter(Boolean).length;
      if (actions > (migration === undefined ? 0 : 1))
        throw usageError(
          '--plan, --mark-applied, --replace-record and --remove-record require --migration, and exclude each other',
        );
      if (selection.kind === 'many' || migration !== undefined) {
        if (options.user !== 'root' || options.address !== undefined)
          throw usageError(
            '--all, a pattern and --migration run as root through the API, without --user or --address',
          );
        const context = { api: connectTarget(options), output };
        return migration !== undefined && (replaceRecord === true || removeRecord === true)
          ? amendRecords(context, selection, migration, options)
          : runOnTenants(context, selection, options);
      }
      const { name } = selection;
      const connection = await connect(name, options);
      // The next statement reports a lost connection.
      connection.on('error', () => {});
      try {
        if (options.dialect !== undefined)
          await connection.query(`SET ob_sql_dialect = '${options.dialect}'`).catch(throwSqlError);
        const shell = new SqlShell(connection, output, what => checkDialect(name, options, what));
        if (options.execute === undefined && process.stdin.isTTY) await shell.runTerminal(`${name}> `);
        else await shell.runScript(scriptInput(options.execute));
        return exitCodes.done;
      } finally {
        connection.destroy();
      }
    });
}
