/** `obstandby protection`: shows or sets a tenant's protection mode, or with `--all` a pairing's policy. */
import { Argument } from 'commander';
import {
  type ProtectionInfo,
  type ProtectionOrder,
  protectionModes,
} from '../../api/site/protection-types.ts';
import type { PolicyOutcome } from '../../api/site/site-types.ts';
import { protectionText } from '../../client/protection-text.ts';
import { siteIdOf } from '../../client/site-names.ts';
import { timeText } from '../../client/time-text.ts';
import { awakeTenant } from '../awake-tenant.ts';
import { forEachTenant, type SelectionOptions, selectionOf, withSelection } from '../batch/batch.ts';
import type { CliCommand } from '../cli-command.ts';
import { type CommandContext, type CommonOptions, withTarget } from '../command.ts';
import { usageError } from '../exit-codes.ts';
import { durationMs } from '../options/times.ts';
import type { Lines } from '../text/printable.ts';

interface ProtectionOptions extends CommonOptions, SelectionOptions {
  readonly provisionalReads?: boolean;
  readonly inherit?: boolean;
  readonly maxLag?: string;
  readonly standbyTimeout?: string;
  readonly standby?: string;
}

function report(name: string, info: ProtectionInfo | undefined): Lines {
  if (info === undefined) return `${name}: its leader does not report a protection mode`;
  return [
    `${name}: ${protectionText(info)}`,
    ...(info.standby === null ? [] : [`  standby site ${info.standby}, timeout ${info.timeoutMs} ms`]),
    ...(info.origin === 'tenant' ? ['  set for this tenant, so no policy changes it'] : []),
    ...info.degraded.map(
      ({ from, to }) => `  degraded from ${timeText(from)} until ${to === null ? 'now' : timeText(to)}`,
    ),
    ...(info.problem === null ? [] : [`  ${info.problem}`]),
  ];
}

const policyText = (site: string, policy: PolicyOutcome['protection'] | undefined): string =>
  policy === undefined
    ? `The pairing with ${site} has no protection policy.`
    : `Policy of the pairing with ${site}: ${protectionText(policy)}, timeout ${policy.timeoutMs} ms`;

async function showPolicies({ api, output }: CommandContext): Promise<void> {
  const policies = (await api.call('site-status', {})).pairings.map(({ site, protection }) => ({
    site,
    protection,
  }));
  const lines = policies.map(({ site, protection }) => policyText(site, protection));
  output.result({ ok: true, policies }, lines.length > 0 ? lines : 'This site is not paired.');
}

async function setPolicy(
  { api, output }: CommandContext,
  { standby, ...order }: ProtectionOrder,
): Promise<void> {
  const outcome = await api.call('protection-policy', { ...order, site: standby });
  const { site, protection, exceptions } = outcome;
  const lines = [
    policyText(site, protection),
    'It applies to present and future tenants at both sites. A mode is raised once its standby has caught up.',
  ];
  if (exceptions.length > 0)
    lines.push(
      `Exceptions with a mode of their own (${exceptions.length}): ${exceptions.slice(0, 10).join(', ')}`,
      'To end them: obstandby protection --all --inherit',
    );
  output.result({ ok: true, ...outcome }, lines);
}

function orderOf(given: string | undefined, options: ProtectionOptions): ProtectionOrder | undefined {
  const { maxLag, standbyTimeout, standby, provisionalReads, inherit } = options;
  const named = given ?? (maxLag === undefined ? undefined : 'bounded-rpo');
  if (named === undefined) {
    if ((standbyTimeout ?? standby ?? provisionalReads) === undefined) return undefined;
    throw usageError('--provisional-reads, --standby and --standby-timeout need a mode');
  }
  const mode = protectionModes.find(each => each === named);
  if (mode === undefined) throw usageError(`--all takes no tenant, and one of ${protectionModes.join(', ')}`);
  if (inherit === true) throw usageError('--inherit takes no mode');
  const [maxLagMs, timeoutMs] = [maxLag, standbyTimeout].map(text =>
    text === undefined ? text : durationMs(text),
  );
  return { mode, maxLagMs, timeoutMs, standby, provisionalReads };
}

async function run(
  context: CommandContext,
  first: string | undefined,
  second: string | undefined,
  options: ProtectionOptions,
): Promise<number | void> {
  const { api, output } = context;
  const [tenant, mode] = options.all === true && second === undefined ? [undefined, first] : [first, second];
  const selection = selectionOf(tenant, options);
  const order = orderOf(mode, options);
  if (options.all === true && options.inherit !== true)
    return order === undefined ? showPolicies(context) : setPolicy(context, order);
  const about = await api.about();
  output.nameSites(about);
  const standby = order?.standby === undefined ? undefined : siteIdOf(about, order.standby);
  const act = async (name: string): Promise<ProtectionInfo | undefined> => {
    if (options.inherit === true) return api.call('tenant-protection-inherit', { name });
    if (order === undefined) return (await awakeTenant(api, name)).protection;
    return api.call('tenant-protection', { name, ...order, standby });
  };
  if (selection.kind === 'many')
    return forEachTenant(context, selection, async ({ name, role }) => {
      const info = role === 'PRIMARY' ? await act(name) : undefined;
      return info
        ? { state: 'done', detail: protectionText(info) }
        : { state: 'skipped', detail: 'not a primary' };
    });
  const info = await act(selection.name);
  output.result({ ok: true, tenant: selection.name, ...info }, report(selection.name, info));
}

export function addProtection(program: CliCommand): void {
  withSelection(withTarget(program.command('protection')))
    .addArgument(new Argument('[mode]', 'omit it to show the mode and the level').choices(protectionModes))
    .option('--max-lag <duration>', 'bounded RPO: hold commits while the standby is further behind')
    .option('--standby-timeout <duration>', 'when maximum availability degrades (initially 10s)')
    .option('--standby <site>', 'the standby site to wait for, if several qualify')
    .option('--provisional-reads', 'results in a write transaction do not wait for the standby; its end does')
    .option('--no-provisional-reads', 'every strong read waits for the standby (the initial setting)')
    .option('--inherit', 'follow the policy that --all has set, instead of an own mode')
    .description('Show or set how far commits wait for a standby')
    .examples(
      'protection --all maximum-availability --config site-a.yaml',
      'protection orders maximum-protection --config site-a.yaml',
      'protection orders bounded-rpo --max-lag 2s --config site-a.yaml',
    )
    .runOnServer(run);
}
