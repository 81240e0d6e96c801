/** `obstandby sql`: a small SQL shell, so that the first steps need no MySQL client. */
import { createInterface } from 'node:readline';
import type { Connection } from 'mysql2/promise';
import { isWildcardHost, type NetAddress, netAddress, parseAddress } from '../../base/address.ts';
import { ObError } from '../../base/errors.ts';
import { firstToken, splitScript } from '../../base/sqlite-script.ts';
import { openMysqlSocket } from '../../client/mysql-socket.ts';
import { awakeTenant } from '../awake-tenant.ts';
import { type SelectionOptions, selectionOf, withSelection } from '../batch/batch.ts';
import type { CliCommand } from '../cli-command.ts';
import { type CommonOptions, passwordFrom, withTarget } from '../command.ts';
import { exitCodes, usageError } from '../exit-codes.ts';
import { type Output, table } from '../output.ts';
import { runOnTenants } from '../batch/sql-batch.ts';
import { connectTarget, trustAuthorities } from '../options/target.ts';

interface SqlOptions extends CommonOptions, SelectionOptions {
  readonly migration?: string;
  readonly execute?: string;
  readonly address?: string;
  readonly tls?: boolean;
  readonly user: string;
  readonly passwordFile?: string;
}

type Value = string | number | Buffer | null;

const cellText = (value: Value): string =>
  Buffer.isBuffer(value) ? `x'${value.toString('hex')}'` : String(value ?? 'NULL');

function report(error: unknown, output: Output): void {
  const { errno, message } = error as { errno?: number; message: string };
  output.error(new ObError('OBS_CLI_SQL', { number: errno, why: message }, error));
}

async function run(connection: Connection, sql: string, output: Output): Promise<boolean> {
  try {
    const [result, fields] = await connection.query({ sql, rowsAsArray: true });
    if (Array.isArray(result)) {
      const [columns, rows] = [fields.map(({ name }) => name), result as unknown as Value[][]];
      output.result(
        { columns, rows },
        table(
          columns,
          rows.map(row => row.map(cellText)),
        ),
      );
    } else output.result({ changes: result.affectedRows }, `OK, ${result.affectedRows} changed`);
    return true;
  } catch (error) {
    report(error, output);
    return false;
  }
}

/** A script stops at its first error; a terminal goes on. Returns the exit code. */
async function shell(
  connection: Connection,
  prompt: string,
  script: string | undefined,
  output: Output,
): Promise<number> {
  const isTerminal = script === undefined && process.stdin.isTTY === true;
  const lines =
    script === undefined
      ? createInterface({ input: process.stdin, prompt, ...(isTerminal ? { output: process.stderr } : {}) })
      : undefined;
  let pending = '';
  if (isTerminal) lines?.prompt();
  for await (const line of lines ?? [script]) {
    if (pending.trim() === '' && /^\s*\.?(quit|exit);?\s*$/.test(line ?? '')) break;
    const { statements, rest } = splitScript(`${pending}${line}\n`);
    pending = rest;
    for (const sql of statements)
      if (!(await run(connection, sql, output)) && !isTerminal) return exitCodes.failed;
    lines?.setPrompt(pending.trim() === '' ? prompt : '...> ');
    if (isTerminal) lines?.prompt();
  }
  const isDone = firstToken(pending) === undefined || (await run(connection, pending, output));
  return isDone ? exitCodes.done : exitCodes.failed;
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

export function addSql(program: CliCommand): void {
  withSelection(withTarget(program.command('sql')))
    .option('-e, --execute <sql>', 'run these statements instead of reading standard input')
    .option(
      '--migration <name>',
      'run the statements in one transaction, unless the tenant has applied this name',
    )
    .option('--address <host:port>', 'SQL address of a server or a proxy (default: the leader)')
    .option('--tls', 'use TLS (default: if the API does)')
    .option('--no-tls', 'do not use TLS')
    .option('--user <name>', 'user of the tenant', 'root')
    .option('--password-file <file>', "file containing the user's password (default: $OBSTANDBY_PASSWORD)")
    .description('Run SQL statements on one tenant or on many')
    .examples(
      "sql orders -e 'SELECT 1' --config site-a.yaml",
      "sql --all --migration add-notes -e 'ALTER TABLE orders ADD note TEXT'",
    )
    .run(async (output, given: string | undefined, options: SqlOptions) => {
      const selection = selectionOf(given, options);
      if (selection.kind === 'many' || options.migration !== undefined) {
        if (options.user !== 'root' || options.address !== undefined)
          throw usageError(
            '--all, a pattern and --migration run as root through the API, without --user or --address',
          );
        return runOnTenants({ api: connectTarget(options), output }, selection, options);
      }
      const { name } = selection;
      const { createConnection } = await import('mysql2/promise');
      const { tls, ...address } = await endpointOf(name, options);
      const password = passwordFrom(options) ?? '';
      const connection = await createConnection({
        ...openMysqlSocket(address, tls ? {} : undefined),
        user: `${options.user}@${name}`,
        password,
        // Tells the server that no driver has escaped anything in the text.
        connectAttributes: { _client_name: 'obstandby' },
        dateStrings: true,
        jsonStrings: true,
        supportBigNumbers: true,
      }).catch((error: unknown) => report(error, output));
      if (connection === undefined) return exitCodes.failed;
      // The next statement reports a lost connection.
      connection.on('error', () => {});
      try {
        return await shell(connection, `${name}> `, options.execute, output);
      } finally {
        connection.destroy();
      }
    });
}
