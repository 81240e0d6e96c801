/** `obstandby tenant drop|undrop|erase`, and the list of dropped tenants. */
import type { DroppedTenant, ErasedTenant } from '../../api/site/catalogue-types.ts';
import { matchesGlob, selectTenants } from '../../api/tenant-batch.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { timeText } from '../../client/time-text.ts';
import { awakeTenant } from '../awake-tenant.ts';
import {
  type ManyTenants,
  reportOutcomes,
  runWithProgress,
  type SelectionOptions,
  selectionOf,
  withSelection,
} from '../batch/batch.ts';
import type { CliCommand } from '../cli-command.ts';
import { type CommandContext, nullOnObError, withTarget } from '../command.ts';
import { exitCodes } from '../exit-codes.ts';
import { confirmDrop, confirmDropOfMany, confirmErase, lastCopy } from '../last-copy.ts';
import { table } from '../output.ts';
import { type Lines, paragraphs } from '../text/printable.ts';

interface Flags {
  readonly yes?: boolean;
  readonly force?: boolean;
  readonly ifExists?: boolean;
  readonly plan?: boolean;
  readonly abandon?: boolean;
  readonly incarnation?: string;
}

const keptUntil = ({ expireTime }: DroppedTenant): string =>
  expireTime === null ? 'it is erased' : timeText(expireTime);

export async function listDropped({ api, output }: CommandContext): Promise<void> {
  const dropped = await api.call('tenant-list-dropped', {});
  const rows = dropped.map(each => [
    each.name,
    each.incarnation,
    timeText(each.dropTime),
    each.expireTime === null ? '-' : timeText(each.expireTime),
    each.archive ?? 'none',
  ]);
  output.result(dropped, table(['TENANT', 'INCARNATION', 'DROPPED', 'EXPIRES', 'ARCHIVE'], rows));
}

async function drop(
  context: CommandContext,
  given: string | undefined,
  flags: Flags & SelectionOptions,
): Promise<number> {
  const selection = selectionOf(given, flags);
  if (selection.kind === 'many') return dropMany(context, selection, flags);
  const { api, output } = context;
  const { name } = selection;
  const info =
    flags.force === true
      ? await api.call('tenant-show', { name }).catch(nullOnObError)
      : (await api.call('tenant-list', {})).find(each => each.name === name);
  await dropOne(api, name, info, flags, output.note);
  output.result({ ok: true, tenant: name }, `Tenant ${name} dropped`);
  return exitCodes.done;
}

/** Unlike other commands on many tenants, it leaves out those that are created after it has listed them. */
async function dropMany(
  { api, output }: CommandContext,
  { pattern, parallel }: ManyTenants,
  flags: Flags,
): Promise<number> {
  const all = await api.call('tenant-list', {});
  const hasMatch = all.some(({ name }) => name !== 'sys' && matchesGlob(pattern, name));
  if (!hasMatch && flags.ifExists === true) return reportOutcomes(output, []);
  const tenants = selectTenants(all, pattern);
  const isAsked = flags.yes !== true && flags.force !== true;
  if (isAsked) {
    // Also with --json, because the question follows.
    console.error(`Tenants to drop: ${tenants.map(({ name }) => name).join(', ')}`);
    await confirmDropOfMany(tenants.length, pattern);
  }
  const confirmed = isAsked ? { ...flags, yes: true } : flags;
  const outcomes = await runWithProgress(output, tenants, parallel, async info => {
    const notes: string[] = [];
    await dropOne(api, info.name, info, confirmed, note => notes.push(note));
    return { state: 'done', detail: notes.join(' ') };
  });
  return reportOutcomes(output, outcomes);
}

async function dropOne(
  api: ApiClient,
  name: string,
  info: TenantInfo | null | undefined,
  flags: Flags,
  note: (text: string) => void,
): Promise<void> {
  const { force = false, ifExists = false } = flags;
  let isConfirmed = flags.yes === true;
  if (info && !force && !isConfirmed) {
    const why = lastCopy((await awakeTenant(api, name, info).catch(nullOnObError)) ?? info);
    if (why !== null) await confirmDrop(name, why);
    isConfirmed = why !== null;
  }
  if (force && info?.protection?.isAwaited === true)
    note(
      `Warning: the primary's commits wait for this standby. To release them, run obstandby protection ${name} maximum-performance at the primary.`,
    );
  await api.call('tenant-drop', { name, force, ifExists, ...(isConfirmed && { withStandbys: true }) });
  const all = await api.call('tenant-list-dropped', { name }).catch(nullOnObError);
  const dropped = all?.find(({ incarnation }) => incarnation === info?.incarnation);
  if (dropped?.archive === null) note('It had no archive, so it cannot be undropped.');
  else if (dropped !== undefined) {
    if (!dropped.isArchived) note('Warning: its archive may lack the last commits.');
    note(
      `Its archive is kept until ${keptUntil(dropped)}. To bring it back: obstandby tenant undrop ${name}`,
    );
  }
}

const erasureText = (name: string, tenants: readonly ErasedTenant[]): Lines =>
  paragraphs(
    tenants.map(({ incarnation, isLiving, places }) => {
      const rows = places.map(({ place, state, detail }) => [place, state, detail]);
      return [
        `${name} (${isLiving ? 'in use' : 'dropped'}, incarnation ${incarnation})`,
        table(['PLACE', 'STATE', 'DETAIL'], rows),
      ];
    }),
  );

async function erase({ api, output }: CommandContext, name: string, flags: Flags): Promise<number> {
  const { incarnation = null, abandon = false } = flags;
  if (flags.plan === true || flags.yes !== true) {
    const tenants = await api.call('tenant-erase', { name, incarnation, planOnly: true });
    const text = [
      erasureText(name, tenants),
      'Exported files, and tenants that were restored under other names, are not erased.',
    ];
    if (flags.plan === true) {
      output.result({ ok: true, tenant: name, tenants }, text);
      return exitCodes.done;
    }
    output.note(text);
    await confirmErase(name);
  }
  const tenants = await api.call('tenant-erase', { name, incarnation, abandon, planOnly: false });
  const left = tenants.flatMap(({ places }) => places).filter(({ state }) => state !== 'done');
  const rest = left.some(({ state }) => state === 'pending')
    ? 'The site keeps trying the pending places, and obstandby status shows them until then.'
    : 'The places marked manual are left to you.';
  const ok = left.length === 0;
  output.result({ ok, tenant: name, tenants }, [
    erasureText(name, tenants),
    ok ? `Tenant ${name} erased` : rest,
  ]);
  return ok ? exitCodes.done : exitCodes.incomplete;
}

export function addRemoval(tenant: CliCommand): void {
  withSelection(withTarget(tenant.command('drop')))
    .option('--if-exists', 'succeed if the tenant does not exist')
    .option('--yes', 'drop without confirmation, also the standbys at paired sites; all checks apply')
    .option(
      '--force',
      'drop without confirmation, even if the tenant has standbys, is a synchronous standby or cannot be archived',
    )
    .description('Archive the last commits of a tenant, and delete it from every server of this cluster')
    .examples('tenant drop orders --yes --config site-a.yaml', "tenant drop 'trial-*'")
    .runOnServer(drop);

  withTarget(tenant.command('undrop'))
    .argument('<name>')
    .option('--incarnation <id>', 'which tenant of that name (default: the last one dropped)')
    .description('Bring a dropped tenant back from its archive')
    .examples('tenant undrop orders --config site-a.yaml')
    .runOnServer(async ({ api, output }, name: string, { incarnation }: Flags) => {
      const { notes } = await api.call('tenant-undrop', { name, incarnation }, output.progress);
      const lines = [`Tenant ${name} is back`, ...notes.map(note => `Warning: ${note}`)];
      output.result({ ok: true, tenant: name, notes }, lines);
      return notes.length === 0 ? exitCodes.done : exitCodes.incomplete;
    });

  withTarget(tenant.command('erase'))
    .argument('<name>')
    .option(
      '--incarnation <id>',
      'which tenant of that name (default: the only one, or all if none is in use)',
    )
    .option('--plan', 'show what would be deleted')
    .option('--yes', 'erase without confirmation')
    .option('--abandon', 'do not keep trying the places that cannot be reached now')
    .description('Delete a tenant for good from all paired sites, its archives and its saved copies')
    .examples('tenant erase orders --plan --config site-a.yaml')
    .runOnServer(erase);
}
