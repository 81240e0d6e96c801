/** `obstandby restore`: restores one tenant, or a whole site, from an archive. */
import type { TenantPlacement } from '../../api/cluster/cluster-types.ts';
import type { BatchReport } from '../../api/site/site-types.ts';
import { isObError, ObError } from '../../base/errors.ts';
import {
  type ManyTenants,
  reportOutcomes,
  type SelectionOptions,
  selectionOf,
  showProgress,
} from '../batch/batch.ts';
import type { CliCommand } from '../cli-command.ts';
import { type CommandContext, withTarget } from '../command.ts';
import { usageError } from '../exit-codes.ts';
import { placementOf, withPlacement } from '../options/placement.ts';
import { askingIfDown } from '../primary-down.ts';
import { restoreWarnings } from '../text/restore-warnings.ts';
import { type UntilOptions, untilReport, untilScnOf } from '../options/times.ts';
import { orWholePrefix } from '../whole-prefix.ts';

interface RestoreOptions extends TenantPlacement, UntilOptions, SelectionOptions {
  readonly from: string;
  readonly except?: string;
  readonly site?: string;
  readonly takeOver?: boolean;
  readonly primaryDown?: boolean;
  readonly force?: boolean;
  readonly includeUncertain?: boolean;
}

export function addRestore(program: CliCommand): void {
  withPlacement(withTarget(program.command('restore')))
    .argument('[tenant]', 'name of the new tenant, or a quoted pattern of archived tenants')
    .requiredOption(
      '--from <uri>',
      'archive with a base backup: file:///dir or s3://bucket/prefix; ?tenant=NAME (or its incarnation) selects one of several tenants',
    )
    .option('--until-scn <scn>', 'stop at this SCN (default: the end of the archive)')
    .option('--until-time <time>', 'stop at this time, e.g. 2026-12-18T15:13:00Z')
    .option('--all', 'restore every living tenant of the archive at an empty site; repeat it to continue')
    .option('--except <names>', 'with --all: leave out these tenants, separated by commas')
    .option(
      '--site <names>',
      'with --all: only the tenants and API tokens of these sites (names or ids, separated by commas)',
    )
    .option('--parallel <count>', 'with --all: tenants to work on at a time')
    .option('--take-over', 'with --all: fence the old site, open the tenants, and continue the archive')
    .option(
      '--primary-down',
      'with --take-over: assert that the old site has stopped; a script needs this, and a terminal asks',
    )
    .option('--force', 'with --take-over: go on even if the old site still writes to the archive')
    .option(
      '--include-uncertain',
      'with --all: accept tenants that may have been dropped or moved, or whose archive has lost its end',
    )
    .description(
      'Restore a tenant or a whole site from an archive, read-only until a failover or --take-over',
    )
    .examples(
      'restore orders_copy --from file:///mnt/archive/orders --until-time 2026-12-18T15:13:00Z --config site-b.yaml',
      'restore --all --from s3://backups/site-a --config site-c.yaml',
    )
    .runOnServer((context, given: string | undefined, options: RestoreOptions) => {
      const selection = selectionOf(given, options);
      if (!options.takeOver && options.primaryDown) throw usageError('--primary-down requires --take-over');
      if (!options.takeOver && options.force) throw usageError('--force requires --take-over');
      if (selection.kind === 'many') return restoreSite(context, selection, options);
      if (options.takeOver || options.includeUncertain)
        throw usageError('--take-over and --include-uncertain require --all or a pattern');
      if (options.site !== undefined) throw usageError('--site requires --all or a pattern');
      return restoreTenant(context, selection.name, options);
    });
}

async function restoreTenant(
  { api, output }: CommandContext,
  name: string,
  options: RestoreOptions,
): Promise<number> {
  const warnings = restoreWarnings(output);
  const request = { name, from: options.from, ...placementOf(options) };
  const { untilScn, exitCode } = await orWholePrefix(untilScnOf(options), until =>
    api.call('restore', { ...request, untilScn: until }, warnings.progress),
  );
  const bound = untilScn === undefined ? undefined : untilReport(untilScn);
  output.result(
    { ok: true, tenant: name, untilScn, untilTime: bound?.untilTime, ...warnings.fields() },
    `Tenant ${name} restored as a standby${bound === undefined ? '' : `, up to ${bound.text}`}. To make it writable: obstandby failover ${name}`,
  );
  return exitCode;
}

async function restoreSite(
  { api, output }: CommandContext,
  { pattern, parallel }: ManyTenants,
  options: RestoreOptions,
): Promise<number> {
  const { from, takeOver, force, includeUncertain, locality, primaryZone } = options;
  const [except, sites] = [options.except?.split(','), options.site?.split(',')];
  const choice = { from, pattern, except, sites, untilScn: untilScnOf(options) };
  const request = { ...choice, parallel, takeOver, force, includeUncertain, locality, primaryZone };
  const { tenants, warnings } = await askingIfDown(isConfirmed =>
    api.call('site-restore', { ...request, primaryDown: isConfirmed || options.primaryDown }, report => {
      const { ended, total, step } = report as BatchReport;
      showProgress(output, ended, total, step);
    }),
  ).catch((error: unknown) => {
    if (!isObError(error) || error.kind !== 'unknown') throw error;
    const nextStep = 'When the site responds again, repeat the command.';
    throw new ObError(error.code, { ...error.details, nextStep }, error);
  });
  const exitCode = reportOutcomes(output, tenants, ...warnings);
  if (!takeOver)
    output.note(
      'Nothing was taken over. Once the old site has stopped, repeat this with --take-over --primary-down.',
    );
  return exitCode;
}
