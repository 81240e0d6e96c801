/** The command line of a bulk action: `TENANT|GLOB|--all`, progress bar, result table and exit code. */
import { missingOutcome } from '../../api/site/catalogue-types.ts';
import {
  type ActionResult,
  batchParallelDefault,
  batchParallelMax,
  isGlob,
  matchesGlob,
  outcomeSummary,
  runBatch,
  selectTenants,
  type TenantOutcome,
} from '../../api/tenant-batch.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { reviveError } from '../../base/errors.ts';
import { abridge, listAllOption } from '../text/abridge.ts';
import { awakeTenant } from '../awake-tenant.ts';
import { type CommandContext, nullOnObError, type ServerCommand } from '../command.ts';
import { exitCodeOf, exitCodes, usageError } from '../exit-codes.ts';
import { clearLiveLine, showLiveLine } from '../live-line.ts';
import { type Output, table } from '../output.ts';
import { inRounds } from './rounds.ts';

export interface SelectionOptions {
  readonly all?: boolean;
  readonly except?: string;
  readonly parallel?: string;
}

export interface ManyTenants {
  readonly kind: 'many';
  readonly pattern: string;
  /** Only these of the tenants that match. */
  readonly names?: readonly string[];
  readonly except?: readonly string[];
  readonly parallel: number;
}

export type Selection = { readonly kind: 'one'; readonly name: string } | ManyTenants;

export const withSelection = (command: ServerCommand): ServerCommand =>
  command
    .argument('[tenant]', "a tenant, or a quoted pattern such as 'shop-*'")
    .option('--all', 'every tenant of this site')
    .option(...listAllOption)
    .option('--parallel <count>', `tenants to work on at a time (default: ${batchParallelDefault})`);

/** Throws OBS_CLI_USAGE. */
export function selectionOf(tenant: string | undefined, options: SelectionOptions): Selection {
  if ((tenant === undefined) !== (options.all === true))
    throw usageError('specify exactly one of a tenant, a pattern and --all');
  const parallel = parallelOf(options);
  const except = options.except ? options.except.split(',') : [];
  if (tenant === undefined || isGlob(tenant))
    return { kind: 'many', pattern: tenant ?? '*', except, parallel };
  if (except.length > 0) throw usageError('--except requires --all or a pattern');
  return { kind: 'one', name: tenant };
}

/** Throws OBS_CLI_USAGE. */
export function parallelOf({ parallel: text = String(batchParallelDefault) }: SelectionOptions): number {
  const parallel = /^\d+$/.test(text) ? Number(text) : 0;
  if (parallel < 1 || parallel > batchParallelMax)
    throw usageError(`--parallel takes a number from 1 to ${batchParallelMax}`);
  return parallel;
}

/** `isNew`: the tenant was created while the command ran. `nextStep` is printed if any tenant is done. */
export async function forEachTenant(
  { api, output }: CommandContext,
  { pattern, names, except = [], parallel }: ManyTenants,
  action: (tenant: TenantInfo, isNew: boolean) => Promise<ActionResult>,
  nextStep?: string,
): Promise<number> {
  const matching = selectTenants(await api.call('tenant-list', {}), pattern);
  // With a misspelt name, the command would change the very tenant that it should leave alone.
  const unknown = except.find(name => !matching.some(tenant => tenant.name === name));
  if (unknown !== undefined) throw usageError(`--except names '${unknown}', which is not a selected tenant`);
  const isSelected = ({ name }: TenantInfo): boolean =>
    name !== 'sys' && matchesGlob(pattern, name) && (names?.includes(name) ?? true);
  const list = async (): Promise<TenantInfo[]> => (await api.call('tenant-list', {})).filter(isSelected);
  const ready = new Set(matching.flatMap(({ name, status }) => (status === 'CREATING' ? [] : name)));
  const whenAwake = async (tenant: TenantInfo): Promise<ActionResult> =>
    except.includes(tenant.name)
      ? { state: 'skipped', detail: 'left out by --except' }
      : action(await awakeTenant(api, tenant.name, tenant), !ready.has(tenant.name));
  const outcomes: TenantOutcome[] = [];
  const late = await inRounds(matching.filter(isSelected), list, async tenants => {
    outcomes.push(...(await runWithProgress(output, tenants, parallel, whenAwake)));
  });
  // The outcomes are reported even if the catalogue cannot be read.
  const missing = names === undefined ? await api.call('tenant-list-missing', {}).catch(nullOnObError) : null;
  const leftOut = (missing ?? []).filter(({ name }) => matchesGlob(pattern, name)).map(missingOutcome);
  const notes = nextStep !== undefined && outcomes.some(({ state }) => state === 'done') ? [nextStep] : [];
  return reportOutcomes(output, [...outcomes, ...late, ...leftOut], ...notes);
}

export function runWithProgress<Tenant extends { readonly name: string }>(
  output: Output,
  tenants: readonly Tenant[],
  parallel: number,
  action: (tenant: Tenant) => Promise<ActionResult>,
): Promise<TenantOutcome[]> {
  showProgress(output, 0, tenants.length, '');
  return runBatch(tenants, action, {
    parallel,
    now: () => performance.now(),
    onOutcome: ({ tenant }, ended, total) => showProgress(output, ended, total, tenant),
  });
}

const barWidth = 30;

/** A terminal gets a bar that is redrawn. A log gets a line for every tenth of the work. */
export function showProgress(output: Output, ended: number, total: number, tenant: string): void {
  if (output.json) return;
  const filled = Math.floor((ended / total) * barWidth);
  const bar = `[${'█'.repeat(filled).padEnd(barWidth, '·')}] ${ended}/${total}`;
  if (ended === total) clearLiveLine();
  else showLiveLine('batch', `${bar} ${tenant}`);
  const isTenth = Math.floor((ended * 10) / total) > Math.floor(((ended - 1) * 10) / total);
  if (!process.stderr.isTTY && total > 10 && ended > 0 && isTenth) output.note(bar);
}

/** Prints the table, with failures last where the operator sees them, and returns the exit code. */
export function reportOutcomes(
  output: Output,
  outcomes: readonly TenantOutcome[],
  ...warnings: string[]
): number {
  const failed = outcomes.filter(({ state }) => state === 'failed');
  const sorted = [...outcomes.filter(({ state }) => state !== 'failed'), ...failed];
  const { shown, rest } = abridge(output, sorted, ({ tenant, state, detail }) => ({
    name: tenant,
    text: `${state} ${detail}`,
    isUrgent: state === 'failed' || state === 'incomplete',
  }));
  const rows = shown.map(({ tenant, state, ms, detail }) => [tenant, state, `${ms} ms`, detail]);
  // One hint for each kind of failure: 200 tenants often fail for one reason.
  const hints = [...Map.groupBy(failed, ({ error }) => error?.code).values()].map(
    ([first, ...others]) =>
      `${first?.tenant}${others.length === 0 ? '' : ` and ${others.length} more`}: ${first?.error?.hint}`,
  );
  output.result({ ok: failed.length === 0, tenants: outcomes, ...(warnings.length > 0 && { warnings }) }, [
    table(['TENANT', 'RESULT', 'TIME', 'DETAIL'], rows),
    ...rest,
    outcomeSummary(outcomes),
    hints,
    warnings,
  ]);
  return batchExitCode(outcomes);
}

/**
 * An unknown outcome takes precedence. Otherwise a partial success is incomplete, and a total failure uses
 * the code of its errors.
 */
function batchExitCode(outcomes: readonly TenantOutcome[]): number {
  const codes = outcomes.flatMap(({ error }) => (error === undefined ? [] : exitCodeOf(reviveError(error))));
  // A role change that stopped at a step has changed something, whatever its error says.
  const hasStopped = outcomes.some(({ error }) => error?.details['stoppedAt'] !== undefined);
  if (hasStopped || codes.includes(exitCodes.unknown)) return exitCodes.unknown;
  if (outcomes.some(({ state }) => state === 'incomplete')) return exitCodes.incomplete;
  if (codes.length === 0) return exitCodes.done;
  return outcomes.some(({ state }) => state === 'done') ? exitCodes.incomplete : Math.max(...codes);
}
