/** `obstandby reinstate` and `obstandby drill`, for one tenant or for all that the command applies to. */
import type { DrillOutcome, ReinstateOutcome } from '../../api/site/rejoin-types.ts';
import { whyNotFollowing } from '../../api/tenant-batch.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { isObError } from '../../base/errors.ts';
import { bytesText } from '../../base/quantities.ts';
import { isWhole, reinstateLines } from '../../client/reinstate-text.ts';
import {
  forEachTenant,
  type ManyTenants,
  type SelectionOptions,
  selectionOf,
  withSelection,
} from '../batch/batch.ts';
import type { CliCommand } from '../cli-command.ts';
import { type CommandContext, type CommonOptions, withTarget } from '../command.ts';
import { exitCodes, usageError } from '../exit-codes.ts';
import { type SourceGiven, sourceText } from '../options/source-text.ts';

type Options = CommonOptions & SelectionOptions;

export function addRejoin(program: CliCommand): void {
  withSelection(withTarget(program.command('reinstate')))
    .option('--plan', 'compare the logs and report, without changing anything')
    .option('--from <host:port>', 'peer address of the primary, if this site does not know it')
    .option('--user <user@tenant>', 'user to log in to the primary as')
    .option('--password-file <file>', 'file containing that user’s password (default: $OBSTANDBY_PASSWORD)')
    .option(
      '--location <uri>',
      'archive of a primary that shares nothing else with this site, if not the tenant’s own',
    )
    .description('Save the diverged data of an old primary or standby, rewind it and follow the primary')
    .addHelpText('after', '\nExits with 4 if the SQL file does not restore all that was lost.')
    .examples('reinstate orders --plan --config site-a.yaml', 'reinstate --all --config site-a.yaml')
    .runOnServer(
      async (
        { api, output },
        tenant: string | undefined,
        options: Options & SourceGiven & { plan?: boolean },
      ) => {
        const selection = selectionOf(tenant, options);
        const isGiven = [options.from, options.user, options.passwordFile].some(each => each !== undefined);
        const source = isGiven || options.location !== undefined ? sourceText(options) : '';
        const input = { source, planOnly: options.plan === true };
        if (selection.kind === 'one') {
          const { name } = selection;
          const outcome = await api.call('reinstate', { name, ...input }, output.progress);
          const [first, ...rest] = reinstateLines(outcome, input.planOnly);
          const text = [`${name} ${first}`, rest.map(line => `  ${line}`)];
          const ok = isWhole(outcome);
          output.result({ ok, tenant: name, ...outcome }, text);
          return ok ? exitCodes.done : exitCodes.incomplete;
        }
        if (isGiven) throw usageError('--from names the primary of one tenant only');
        return reinstateMany({ api, output }, selection, input.planOnly, source);
      },
    );

  withSelection(withTarget(program.command('drill')))
    .option('--check <sql...>', 'SQLite queries whose first value must be neither 0 nor NULL')
    .description('Open a scratch copy of a standby for writes, check it and delete it')
    .addHelpText(
      'after',
      "\nExits with 4 if a check fails.\n\nExample:\n  obstandby drill orders --check 'SELECT count(*) FROM invoice' --config site-b.yaml",
    )
    .runOnServer(
      async ({ api, output }, tenant: string | undefined, options: Options & { check?: string[] }) => {
        const selection = selectionOf(tenant, options);
        const checks = options.check ?? [];
        if (selection.kind === 'one') {
          const { name } = selection;
          const outcome = await api.call('drill', { name, checks });
          const ok = hasPassed(outcome);
          const lines = [
            `${name}: ${drillText(outcome)}`,
            outcome.checks.map(check => `  ${checkText(check)}`),
          ];
          output.result({ ok, tenant: name, ...outcome }, lines);
          return ok ? exitCodes.done : exitCodes.incomplete;
        }
        return drillMany({ api, output }, selection, checks);
      },
    );
}

export function reinstateMany(
  { api, output }: CommandContext,
  selection: ManyTenants,
  planOnly: boolean,
  source = '',
): Promise<number> {
  return forEachTenant({ api, output }, selection, async info => {
    const { name, role, writesRefused, settling } = info;
    // An old primary that has just restarted does not know yet that it was replaced.
    if (role === 'PRIMARY' && writesRefused === null && !settling)
      return { state: 'skipped', detail: 'it is the primary' };
    const reason = whyNotFollowing(info);
    if (reason !== null) return { state: 'skipped', detail: reason };
    let outcome: ReinstateOutcome;
    try {
      outcome = outcomeWhileCold(info) ?? (await api.call('reinstate', { name, source, planOnly }));
    } catch (error) {
      const detail = await dropDetail(api, name, error);
      if (detail === null) throw error;
      return { state: 'skipped', detail };
    }
    const ended = isWhole(outcome) ? 'done' : 'incomplete';
    const state = outcome.action === 'none' ? 'skipped' : planOnly ? 'planned' : ended;
    return { state, detail: reinstateLines(outcome, planOnly).join('; '), ...outcome };
  });
}

/** A cold standby that hears its primary's site has all of the log, so it need not wake. */
function outcomeWhileCold({ cold, standby, databaseBytes = 0 }: TenantInfo): ReinstateOutcome | null {
  if (cold !== true || standby?.syncStatus !== 'NORMAL') return null;
  return {
    action: 'none',
    primary: null,
    forkLsn: null,
    lostTransactions: 0,
    databaseBytes,
    saved: null,
    transferredBytes: 0,
  };
}

/** Null unless the failure came from a drop. A site that returns removes some dropped tenants by itself. */
async function dropDetail(api: CommandContext['api'], name: string, error: unknown): Promise<string | null> {
  if (isObError(error) && error.details['wasDropped'] === true)
    return `dropped at its primary; to delete this copy: obstandby tenant drop ${name} --yes`;
  const isGone = await api.call('tenant-show', { name }).then(
    ({ status }) => status === 'DROPPING',
    (failure: unknown) => isObError(failure, 'OBS_SERVER_NO_SUCH_TENANT'),
  );
  return isGone ? 'dropped while this command ran' : null;
}

export function drillMany(
  { api, output }: CommandContext,
  selection: ManyTenants,
  checks: string[],
): Promise<number> {
  return forEachTenant({ api, output }, selection, async ({ name, role }) => {
    if (role === 'PRIMARY') return { state: 'skipped', detail: 'it is the primary' };
    const outcome = await api.call('drill', { name, checks });
    const failures = outcome.checks.filter(({ passed }) => !passed).map(checkText);
    const detail = [drillText(outcome), ...failures].join('; ');
    return { state: hasPassed(outcome) ? 'done' : 'incomplete', detail, ...outcome };
  });
}

const hasPassed = ({ checks }: DrillOutcome): boolean => checks.every(({ passed }) => passed);

function drillText({ firstWriteMs, atRisk }: DrillOutcome): string {
  const risk = atRisk === null ? 'unknown' : `${bytesText(atRisk.bytes)}, ${atRisk.ms} ms`;
  return `first write after ${firstWriteMs} ms; data at risk: ${risk}`;
}

const checkText = ({ sql, passed, result }: DrillOutcome['checks'][number]): string =>
  `${passed ? '✓' : '✗'} ${sql}: ${result}`;
