/** The `obstandby proxy` commands that manage fleets of proxies through a site's API. */
import { Argument } from 'commander';
import type { CheckLogin } from '../../api/proxy/fleet-protocol.ts';
import type { FleetChange } from '../../api/proxy/fleet-types.ts';
import { type ProxyParameterName, proxyParameterNames } from '../../api/proxy/proxy-parameters.ts';
import {
  parameterTables,
  performanceTables,
  proxiesTable,
  requestTables,
  type TextTable,
} from '../../client/fleet-tables.ts';
import type { CliCommand, Exit } from '../cli-command.ts';
import {
  type CommandContext,
  type CommonOptions,
  passwordFrom,
  type ServerCommand,
  withTarget,
} from '../command.ts';
import { exitCodes, usageError } from '../exit-codes.ts';
import { table } from '../output.ts';
import { durationMs } from '../options/times.ts';
import { makeOutputPrivate } from '../private-output.ts';
import { type Lines, paragraphs } from '../text/printable.ts';

/** Of each table; `--json` has all. */
const rowsMax = 20;

interface Options extends CommonOptions {
  readonly plan?: boolean;
  readonly force?: boolean;
  readonly all?: boolean;
  readonly to: string;
  readonly user?: string;
  readonly passwordFile?: string;
  readonly url?: string;
  readonly urlTokenFile?: string;
  readonly tenant?: string;
  readonly since: string;
}

interface Call extends CommandContext {
  readonly options: Options;
  /** The command's arguments, the first of which is the fleet. */
  readonly words: readonly string[];
}

interface Change {
  readonly fleet: string;
  readonly planOnly: boolean;
}

function define(parent: CliCommand, syntax: string, description: string, example: string): ServerCommand {
  return withTarget(parent.command(syntax))
    .description(description)
    .examples(`proxy ${example} --config site-a.yaml`);
}

function act(command: ServerCommand, body: (call: Call) => Exit): void {
  command.runOnServer(context => body({ ...context, options: command.opts<Options>(), words: command.args }));
}

function change(command: ServerCommand, request: (change: Change, call: Call) => Promise<FleetChange>): void {
  act(
    command.option('--plan', 'check the request and print its steps, without changing anything'),
    async call => {
      const { output, options, words } = call;
      const result = await request({ fleet: words[0] ?? '', planOnly: options.plan === true }, call);
      const { planned, steps, unconfirmed, joinToken } = result;
      const lines = steps.map(step => `  ${planned ? '·' : '✓'} ${step}`);
      const summary = planned
        ? 'Plan only; nothing was changed.'
        : steps.length === 0
          ? 'Nothing to do.'
          : 'Done.';
      // A rolling operation has shown its steps as they ran.
      const isShown = !planned && ['restart', 'upgrade'].includes(command.name());
      if (joinToken !== undefined)
        output.note(
          'The join token works once, within a day. On the host of the proxy, run obstandby proxy join.',
        );
      if (unconfirmed.length > 0)
        output.note(`These proxies did not confirm the change: ${unconfirmed.join(', ')}`);
      output.result({ ok: true, ...result }, joinToken ?? [...(isShown ? [] : lines), summary]);
      return unconfirmed.length === 0 ? exitCodes.done : exitCodes.incomplete;
    },
  );
}

function tablesText(tables: readonly TextTable[], limit = rowsMax): Lines {
  const textOf = ({ title, header, rows }: TextTable): Lines => {
    if (rows.length === 0) return `${title}: none`;
    const titles = header.map(word => word.toUpperCase());
    const rest = rows.length > limit ? `… and ${rows.length - limit} more; use --json to see all` : [];
    return [title, table(titles, rows.slice(0, limit)), rest];
  };
  return paragraphs(tables.map(textOf));
}

export function addProxyFleet(proxy: CliCommand): void {
  act(define(proxy, 'list', 'List the fleets and their proxies, with versions and drift', 'list'), list);
  act(
    define(
      proxy,
      'forget <proxies...>',
      'Stop reporting proxies that were removed for good',
      'forget app3:2883',
    ),
    forget,
  );
  // The help lists all later commands under this heading. `list` and `forget` need no fleet.
  proxy.commandsGroup('Optional, for proxy fleets:');
  addFleetCommands(proxy.command('fleet').description('Create and delete fleets, and choose their clusters'));
  addMemberCommands(proxy);
  addParameterCommands(proxy);
  addRollingCommands(proxy);
  addReportCommands(proxy);
}

async function list({ api, output }: Call): Promise<undefined> {
  const { fleets, unmanaged } = await api.call('proxy-list', {});
  const tables = fleets.map(({ name, clusters, proxies, operation }) =>
    proxiesTable(
      `Fleet ${name}, for ${clusters.join(', ')}${operation === null ? '' : ` (running ${operation})`}`,
      proxies,
    ),
  );
  if (unmanaged.length > 0) tables.push(proxiesTable('In no fleet', unmanaged));
  const none = 'There are no fleets, and no proxy reports here. To start: obstandby proxy fleet create NAME';
  output.result(
    { ok: true, fleets, unmanaged },
    tables.length === 0 ? none : tablesText(tables, Number.POSITIVE_INFINITY),
  );
}

async function forget({ api, output, words }: Call): Promise<number> {
  const silent = new Set<string>();
  for (const proxy of words)
    for (const server of (await api.call('proxy-forget', { proxy })).unconfirmed) silent.add(server);
  const unconfirmed = [...silent];
  const rest = silent.size === 0 ? '' : ` Repeat this when these servers respond: ${unconfirmed.join(', ')}`;
  output.result({ ok: true, proxies: words, unconfirmed }, `Forgot ${words.join(', ')}.${rest}`);
  return silent.size === 0 ? exitCodes.done : exitCodes.incomplete;
}

function addFleetCommands(fleet: CliCommand): void {
  change(
    define(fleet, 'create <fleet>', 'Create an empty fleet that serves this cluster', 'fleet create web'),
    (request, { api }) => api.call('proxy-fleet-create', request),
  );
  change(
    define(
      fleet,
      'take-over <fleet> <proxies...>',
      'Create a fleet from running proxies, with the clusters and parameters of the first',
      'fleet take-over web app1:2883 app2:2883',
    ),
    (request, { api, words }) => api.call('proxy-fleet-take-over', { ...request, proxies: words.slice(1) }),
  );
  change(
    define(fleet, 'delete <fleet>', 'Stop the proxies of a fleet and delete it', 'fleet delete web').option(
      '--force',
      'even if proxies are running',
    ),
    (request, { api, options }) =>
      api.call('proxy-fleet-delete', { ...request, force: options.force === true }),
  );
  change(
    define(
      fleet,
      'connect <fleet>',
      'Add a connectable cluster',
      'fleet connect web --url http://oslo:2886 --url-token-file oslo.token',
    )
      .option(
        '--url <url>',
        'API address of a server of the cluster (default: the cluster that manages the fleet)',
      )
      .option('--url-token-file <file>', 'admin token of that cluster; it is used once and not stored'),
    (request, { api, options: { url, urlTokenFile } }) => {
      if ((url === undefined) !== (urlTokenFile === undefined))
        throw usageError('give --url and --url-token-file together');
      const site =
        url === undefined
          ? null
          : { url, secret: passwordFrom({ passwordFile: urlTokenFile })?.trim() ?? '' };
      return api.call('proxy-fleet-connect', { ...request, site });
    },
  );
  change(
    define(
      fleet,
      'disconnect <fleet> <cluster>',
      'Remove a connectable cluster',
      'fleet disconnect web oslo',
    ),
    (request, { api, words: [, cluster = ''] }) =>
      api.call('proxy-fleet-disconnect', { ...request, cluster }),
  );
}

function addMemberCommands(parent: CliCommand): void {
  change(
    define(parent, 'add <fleet> <proxy>', 'Add a proxy to a fleet, and print its join token', 'add web app3'),
    (request, { api, words: [, proxy = ''] }) => {
      makeOutputPrivate();
      return api.call('proxy-add', { ...request, proxy });
    },
  );
  change(
    define(parent, 'take-over <fleet> <proxy>', 'Add a running proxy to a fleet', 'take-over web app3:2883'),
    (request, { api, words: [, proxy = ''] }) => api.call('proxy-take-over', { ...request, proxy }),
  );
  change(
    define(
      parent,
      'delete <fleet> <proxy>',
      'Stop a proxy and remove it from its fleet',
      'delete web app3',
    ).option('--force', 'even if it is the last one'),
    (request, { api, options, words: [, proxy = ''] }) =>
      api.call('proxy-delete', { ...request, proxy, force: options.force === true }),
  );
}

function addParameterCommands(parent: CliCommand): void {
  act(
    define(
      parent,
      'parameters <fleet>',
      'List the parameters of a fleet, and their history',
      'parameters web',
    ),
    async ({ api, output, words: [fleet = ''] }) => {
      const result = await api.call('proxy-parameters', { fleet });
      output.result({ ok: true, ...result }, tablesText(parameterTables(result)));
    },
  );
  change(
    define(parent, 'set <fleet>', 'Set a parameter on all proxies of a fleet', 'set web holdMs 20000')
      .addArgument(new Argument('<parameter>').choices(proxyParameterNames))
      .argument('<value>', 'as JSON'),
    (request, { api, words: [, parameter, value = ''] }) =>
      api.call('proxy-set', { ...request, parameter: parameter as ProxyParameterName, value }),
  );
  change(
    define(
      parent,
      'refresh <fleet> [proxy]',
      'Give drifted proxies the parameters of their fleet',
      'refresh web',
    ),
    (request, { api, words: [, proxy = null] }) => api.call('proxy-refresh', { ...request, proxy }),
  );
}

function addRollingCommands(parent: CliCommand): void {
  const rolling = (name: string, description: string, example: string): ServerCommand =>
    define(parent, `${name} <fleet> [proxy]`, description, example)
      .option('--all', 'every proxy of the fleet, one at a time')
      .option('--user <user@tenant>', 'also check each proxy by logging in as this user and running a query')
      .option('--password-file <file>', 'password of --user (default: $OBSTANDBY_PASSWORD)');
  change(
    rolling(
      'restart',
      'Restart proxies, and hand their sessions over to the new workers',
      'restart web --all',
    ),
    (request, call) =>
      call.api.call('proxy-restart', { ...request, ...rollingOf(call) }, call.output.progress),
  );
  change(
    rolling(
      'upgrade',
      'Switch proxies to an installed version, and roll back if one fails',
      'upgrade web --all --to 0.9.0',
    ).requiredOption('--to <version>', "a subdirectory of each proxy's versionsDirectory"),
    (request, call) =>
      call.api.call(
        'proxy-upgrade',
        { ...request, ...rollingOf(call), version: call.options.to },
        call.output.progress,
      ),
  );
}

function rollingOf({ options, words: [, proxy] }: Call): { proxy: string | null; login: CheckLogin | null } {
  const { all = false, user } = options;
  if (all === (proxy !== undefined)) throw usageError('name one proxy, or give --all');
  const login = user === undefined ? null : { user, password: passwordFrom(options) ?? '' };
  return { proxy: proxy ?? null, login };
}

function addReportCommands(parent: CliCommand): void {
  const selectionOf = ({ options, words: [fleet = '', proxy] }: Call) => ({
    fleet,
    proxy: proxy ?? null,
    minutes: Math.ceil(durationMs(options.since) / 60_000),
  });
  const print = (
    { output }: Call,
    result: { unreachable: readonly string[] },
    tables: TextTable[],
  ): number => {
    const { unreachable } = result;
    if (unreachable.length > 0) output.note(`No figures from: ${unreachable.join(', ')}`);
    output.result({ ok: true, ...result }, tablesText(tables));
    return unreachable.length === 0 ? exitCodes.done : exitCodes.incomplete;
  };
  act(
    define(
      parent,
      'performance <fleet> [proxy]',
      'Show load and response time, by proxy and by minute',
      'performance web --since 10m',
    ).option('--since <duration>', 'how far back, up to 24h', '1h'),
    async call => {
      const result = await call.api.call('proxy-performance', selectionOf(call));
      return print(call, result, performanceTables(result));
    },
  );
  act(
    define(
      parent,
      'requests <fleet> [proxy]',
      'Show statements by digest, slow and failed requests, and the reasons for disconnects',
      'requests web --tenant orders',
    )
      .option('--tenant <name>', 'only this tenant')
      .option('--since <duration>', 'how far back, up to 1h', '30m'),
    async call => {
      const tenant = call.options.tenant ?? null;
      const result = await call.api.call('proxy-requests', { ...selectionOf(call), tenant });
      return print(call, result, requestTables(result));
    },
  );
}
