/**
 * `obstandby switchover|failover|resume|rollback`: role changes. Each step is shown as it runs, and an
 * interrupted change can be resumed.
 */
import type { GroupOutcome } from '../../api/site/group-types.ts';
import type { OperationInput, OperationName, OperationResult } from '../../api/operations.ts';
import type { BatchReport } from '../../api/site/site-types.ts';
import { awaitsRevocation } from '../../api/status/advice.ts';
import { whyNotServing } from '../../api/status/serving.ts';
import { matchesGlob } from '../../api/tenant-batch.ts';
import type { StepReport } from '../../api/tenant-types.ts';
import { leaseWaitStep } from '../../base/catalogue/failover.ts';
import { isObError, ObError, reviveError } from '../../base/errors.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { shellWord } from '../../base/shell-word.ts';
import { certificateText } from '../../client/certificate-text.ts';
import { failedSteps } from '../../client/failed-steps.ts';
import { timeText } from '../../client/time-text.ts';
import {
  forEachTenant,
  type ManyTenants,
  reportOutcomes,
  type SelectionOptions,
  selectionOf,
  showProgress,
  withSelection,
} from '../batch/batch.ts';
import { showingCatchUp } from '../catch-up-progress.ts';
import type { CliCommand } from '../cli-command.ts';
import {
  type CommandContext,
  type CommonOptions,
  nullOnObError,
  type ServerCommand,
  withTarget,
} from '../command.ts';
import { exitCodes, usageError } from '../exit-codes.ts';
import { stepText } from '../output.ts';
import { failOverAsking } from '../primary-down.ts';
import { durationMs } from '../options/times.ts';
import { type Lines, paragraphs } from '../text/printable.ts';

/**
 * Runs a role change. A failure partway through is reported as OBS_CLI_ROLE_CHANGE_STOPPED, whatever its
 * cause, so that scripts know to resume or roll back.
 */
async function changeRole<Name extends OperationName>(
  api: ApiClient,
  operation: Name,
  input: OperationInput<Name> & { readonly name: string },
  progress: (report: StepReport) => void,
): Promise<OperationResult<Name>> {
  try {
    return await api.call(operation, input, progress);
  } catch (error) {
    if (!isObError(error)) throw error;
    const { stoppedAt, canRollBack } = error.details;
    if (stoppedAt === undefined) throw error;
    const tenant = input.name;
    const undo = canRollBack === true ? `To undo it: obstandby rollback ${tenant}. ` : '';
    const why = `${error.code}: ${error.message}`;
    const unaided = ' By default it also finishes or rolls back by itself once both sites respond.';
    const advice = `${error.hint}${operation === 'switchover' ? unaided : ''}`;
    throw new ObError('OBS_CLI_ROLE_CHANGE_STOPPED', { tenant, step: stoppedAt, why, undo, advice }, error);
  }
}

/** The server runs it, so it continues if this command is interrupted. */
async function changeRoles(
  { api, output }: CommandContext,
  { pattern, parallel }: ManyTenants,
  request: OperationInput<'site-role-change'>,
): Promise<number> {
  output.progress({
    step: request.kind,
    site: '',
    state: 'running',
    detail: 'no tenant has ended yet',
    ms: 0,
  });
  const run = (each: typeof request): Promise<OperationResult<'site-role-change'>> =>
    api.call('site-role-change', { ...each, pattern, parallel }, report => {
      const { ended, total, step } = report as BatchReport;
      showProgress(output, ended, total, step);
    });
  const outcomes = await (request.kind === 'failover' || request.kind === 'resume'
    ? failOverAsking(request, run, all => all)
    : run(request)
  ).catch((error: unknown) => {
    if (!isObError(error) || error.kind !== 'unknown' || request.planOnly === true) throw error;
    if (error.code === 'OBS_ROLE_WAITS_FOR_SPACE') throw error;
    const word =
      request.kind === 'failover'
        ? ' Add --primary-down only if resume asks for it and the primary is still down.'
        : '';
    const nextStep = `When the site responds again, run obstandby resume --all, or obstandby rollback --all.${word}`;
    throw new ObError(error.code, { ...error.details, nextStep }, error);
  });
  return reportOutcomes(output, outcomes);
}

const leaseWaitPollMs = 3_000;

/** A failover can wait up to an hour for the other site's lease. This says so once, with the way out. */
async function notingLeaseWait<Result>(
  { api, output }: CommandContext,
  failover: Promise<Result>,
): Promise<Result> {
  let isRunning = true;
  const check = async (): Promise<void> => {
    const enrolment = (await api.call('site-status', {})).autoFailover;
    if (!isRunning || !enrolment || enrolment.observeOnly || enrolment.replaced !== null) return;
    const tenants = await api.call('tenant-list', {});
    if (!isRunning) return;
    if (!tenants.some(awaitsRevocation)) return void timer.refresh();
    output.note(`${leaseWaitStep} The threshold is ${enrolment.thresholdMs / 1_000} s.`);
  };
  const timer = setTimeout(() => void check().catch(nullOnObError), leaseWaitPollMs);
  try {
    return await failover;
  } finally {
    isRunning = false;
    clearTimeout(timer);
  }
}

type RoleOptions = CommonOptions & SelectionOptions & { readonly plan?: boolean };

export interface FailoverFlags extends RoleOptions {
  readonly maxLag?: string;
  readonly force?: boolean;
  readonly primaryDown?: boolean;
  readonly skipArchive?: boolean;
  readonly discardUnapplied?: boolean;
  readonly certificate?: boolean;
}

export const withFailoverOptions = (command: ServerCommand): ServerCommand =>
  command
    .option('--max-lag <time>', 'refuse if more than this much data could be lost, e.g. 2s')
    .option(
      '--primary-down',
      'assert that the primary has stopped; without automatic failover, a script needs this, and a terminal asks',
    )
    .option('--skip-archive', 'proceed even if the archive cannot be read or fenced')
    .option('--discard-unapplied', 'proceed even if received log could not be applied, and lose that log')
    .option(
      '--force',
      'skip every check, even if the primary is seen to be alive, or this site is sealed or fenced',
    )
    .option('--plan', 'run the checks, list the steps and show the possible loss without changing anything')
    .option('--certificate', 'print the loss certificate of the last failover');

export const guardsOf = (flags: FailoverFlags) => ({
  maxLagMs: flags.maxLag === undefined ? null : durationMs(flags.maxLag),
  force: flags.force === true,
  ...overridesOf(flags),
});

function overridesOf({ primaryDown, skipArchive, discardUnapplied }: FailoverFlags) {
  const given = { primary: primaryDown, archive: skipArchive, unapplied: discardUnapplied };
  const overrides = (['primary', 'archive', 'unapplied'] as const).filter(guard => given[guard] === true);
  return overrides.length === 0 ? {} : { overrides };
}

function nullIfDropped(error: unknown): null {
  if (isObError(error, 'OBS_SITE_TENANT_DROPPED')) return null;
  throw error;
}

export function addRoleChanges(program: CliCommand): void {
  withSelection(withTarget(program.command('switchover')))
    .option('--plan', 'run the checks and list the steps without changing anything')
    .option('--to-standby', 'only demote the primary; run at its site (archive transport)')
    .option('--to-primary', 'only promote the standby; run at its site (archive transport)')
    .description('Swap primary and standby without data loss; run at the standby site')
    .addHelpText(
      'after',
      '\nExamples:\n  obstandby switchover orders --plan --config site-b.yaml\n  obstandby switchover orders --config site-b.yaml\n  obstandby switchover --all --config site-b.yaml\n\nIf the sites share only an archive, run these in order:\n  obstandby switchover orders --to-standby --config site-a.yaml\n  obstandby switchover orders --to-primary --config site-b.yaml',
    )
    .runOnServer(
      async (
        { api, output },
        tenant: string | undefined,
        options: RoleOptions & { toStandby?: boolean; toPrimary?: boolean },
      ) => {
        const selection = selectionOf(tenant, options);
        const planOnly = options.plan === true;
        output.nameSites(await api.about());
        if (selection.kind === 'many') {
          if (options.toStandby !== true && options.toPrimary !== true)
            return changeRoles({ api, output }, selection, { kind: 'switchover', planOnly });
          const [operation, from] =
            options.toStandby === true
              ? (['switchover-to-standby', 'PRIMARY'] as const)
              : (['switchover-to-primary', 'STANDBY'] as const);
          const groups = new Map<string, Promise<GroupOutcome>>();
          const withGroup = async (group: string, name: string): Promise<readonly StepReport[]> => {
            const kind = from === 'PRIMARY' ? 'to-standby' : 'to-primary';
            const run = groups.get(group) ?? api.call('group-role-change', { name: group, kind, planOnly });
            groups.set(group, run);
            const own = (await run).members.find(member => member.tenant === name);
            if (own?.error !== undefined) throw reviveError(own.error);
            return own?.steps ?? [];
          };
          const tenants = selection.pattern === '*' ? '--all' : shellWord(selection.pattern);
          const next = `Next, run at the other site: obstandby switchover ${tenants} --to-primary`;
          return forEachTenant(
            { api, output },
            selection,
            async info => {
              const { name, role, switchoverStatus, group } = info;
              if (role !== from && switchoverStatus === 'NORMAL') {
                const why = role === 'PRIMARY' ? whyNotServing(info) : null;
                return why === null
                  ? { state: 'skipped', detail: `already ${role}` }
                  : { state: 'incomplete', detail: `it takes no writes here: ${why}` };
              }
              const steps =
                group?.members.every(member => matchesGlob(selection.pattern, member)) === true
                  ? await withGroup(group.name, name)
                  : await changeRole(api, operation, { name, verify: planOnly }, () => {}).catch(
                      nullIfDropped,
                    );
              if (steps === null)
                return {
                  state: 'skipped',
                  detail: 'it was dropped at its primary site; see obstandby status',
                };
              const failed = failedSteps(steps).map(stepText);
              return {
                state: planOnly ? 'planned' : failed.length > 0 ? 'incomplete' : 'done',
                detail: failed.join('; '),
              };
            },
            from === 'PRIMARY' && !planOnly ? next : undefined,
          );
        }
        const { name } = selection;
        if (options.toStandby === true || options.toPrimary === true) {
          const operation = options.toStandby === true ? 'switchover-to-standby' : 'switchover-to-primary';
          const steps = await showingCatchUp({ api, output }, name, progress =>
            changeRole(api, operation, { name, verify: planOnly }, progress),
          );
          const done =
            options.toStandby === true
              ? `Tenant ${name} is now a standby at this site. Next, run at the other site: obstandby switchover ${name} --to-primary`
              : `Tenant ${name} is now primary at this site`;
          output.result(
            { ok: true, tenant: name, steps },
            planOnly ? stepsText(steps) : endText(steps, done),
          );
          const isClosed =
            !planOnly && options.toPrimary === true && (await noteNextStep({ api, output }, name));
          return isClosed || incompleteSteps(steps) ? exitCodes.incomplete : exitCodes.done;
        }
        const outcome = await showingCatchUp({ api, output }, name, progress =>
          changeRole(api, 'switchover', { name, planOnly }, progress),
        );
        const text = planOnly
          ? stepsText(outcome.steps)
          : `Tenant ${name} is now primary at this site, epoch ${outcome.newEpoch}; log sealed at LSN ${outcome.sealedLsn}`;
        output.result({ ok: true, tenant: name, ...outcome }, text);
        const isClosed = !planOnly && (await noteNextStep({ api, output }, name));
        return isClosed || incompleteSteps(outcome.steps) ? exitCodes.incomplete : exitCodes.done;
      },
    );

  withFailoverOptions(withSelection(withTarget(program.command('failover'))))
    .description('Promote this standby after the primary has failed, and report what was lost')
    .examples(
      'failover orders --primary-down --max-lag 2s --config site-b.yaml',
      'failover --all --plan --config site-b.yaml',
    )
    .runOnServer(async ({ api, output }, tenant: string | undefined, options: FailoverFlags) => {
      const selection = selectionOf(tenant, options);
      const planOnly = options.plan === true;
      output.nameSites(await api.about());
      if (selection.kind === 'many') {
        if (options.certificate === true) throw usageError('--certificate takes a single tenant');
        const request = { kind: 'failover', planOnly, ...guardsOf(options) } as const;
        return notingLeaseWait({ api, output }, changeRoles({ api, output }, selection, request));
      }
      const { name } = selection;
      if (options.certificate === true) {
        const certificate = await api.call('certificate', { name });
        output.result({ ok: true, tenant: name, certificate }, certificateText(certificate).split('\n'));
        return exitCodes.done;
      }
      const request = { name, ...guardsOf(options), verify: planOnly };
      const failover = failOverAsking(request, each => changeRole(api, 'failover', each, output.progress));
      const outcome = await notingLeaseWait({ api, output }, failover);
      const text = planOnly ? stepsText(outcome.steps) : certificateText(outcome.certificate).split('\n');
      output.result({ ok: true, tenant: name, ...outcome }, text);
      const isClosed = !planOnly && (await noteNextStep({ api, output }, name));
      return isClosed || outcome.damage !== undefined ? exitCodes.incomplete : exitCodes.done;
    });

  withTarget(program.command('history'))
    .argument('<tenant>')
    .description('Show the latest role changes at this site, with their steps')
    .examples('history orders --config site-b.yaml')
    .runOnServer(async ({ api, output }, name: string) => {
      output.nameSites(await api.about());
      const changes = await api.call('role-history', { name });
      const texts = changes.map(({ startTime, kind, state, steps, automatic }) => [
        `${timeText(startTime)} ${automatic ? 'automatic ' : ''}${kind}: ${state}`,
        stepsText(steps),
      ]);
      output.result(
        { ok: true, tenant: name, changes },
        texts.length > 0 ? paragraphs(texts) : 'No role changes yet',
      );
    });

  for (const operation of ['resume', 'rollback'] as const) {
    const command = withSelection(withTarget(program.command(operation)));
    if (operation === 'resume')
      command.option(
        '--primary-down',
        'with --all or a pattern: assert that the primary of an interrupted failover is still down',
      );
    command
      .option('--plan', 'with --all or a pattern: list the unfinished role changes without changing anything')
      .description(
        operation === 'resume'
          ? 'Finish an interrupted role change'
          : 'Undo a switchover whose new primary has not opened yet',
      )
      .examples(`${operation} orders --config site-b.yaml`)
      .runOnServer(async ({ api, output }, tenant: string | undefined, options: FailoverFlags) => {
        const selection = selectionOf(tenant, options);
        const planOnly = options.plan === true;
        output.nameSites(await api.about());
        if (selection.kind === 'many')
          return changeRoles({ api, output }, selection, {
            kind: operation,
            planOnly,
            ...overridesOf(options),
          });
        if (planOnly) throw usageError('--plan requires --all or a pattern');
        if (options.primaryDown === true) throw usageError('--primary-down requires --all or a pattern');
        const { name } = selection;
        const steps = await changeRole(api, operation, { name }, output.progress);
        output.result(
          { ok: true, tenant: name, steps },
          steps.length === 0
            ? 'Nothing to do'
            : endText(
                steps,
                `Role change of ${name} ${operation === 'resume' ? 'completed' : 'rolled back'}`,
              ),
        );
        const isClosed =
          operation === 'resume' && steps.length > 0 && (await noteNextStep({ api, output }, name, true));
        return isClosed || incompleteSteps(steps) ? exitCodes.incomplete : exitCodes.done;
      });
  }
}

const incompleteSteps = (steps: readonly StepReport[]): boolean => failedSteps(steps).length > 0;

/** The final message. Steps were already printed as they ended, so only failed ones are repeated. */
function endText(steps: readonly StepReport[], done: string): Lines {
  const failed = failedSteps(steps);
  return failed.length === 0 ? done : [done, 'Incomplete steps:', stepsText(failed)];
}

/**
 * Prints what a new primary still needs, such as an archive. True if it takes no writes: it has a damaged
 * page, or the command has repeated an earlier promotion that another site has overtaken. The promotion has
 * succeeded, so API errors are ignored.
 */
async function noteNextStep(
  { api, output }: CommandContext,
  name: string,
  mayBeDemoted = false,
): Promise<boolean> {
  const info = await api.call('tenant-show', { name }).catch(nullOnObError);
  if (info === null) return false;
  const isDemoted = mayBeDemoted && info.role === 'STANDBY' && info.fenced !== true;
  const why = info.damage?.message ?? (info.settling || isDemoted ? null : whyNotServing(info));
  if (why !== null)
    output.note(`${name}: ${info.damage === undefined ? 'it takes no writes here: ' : ''}${why}`);
  if (!info.settling && info.nextStep !== null) output.note(`${name}: ${info.nextStep}`);
  return why !== null;
}

const stepsText = (steps: readonly StepReport[]): Lines =>
  steps.map(step => `  ${step.state.padEnd(8)} ${step.site}: ${stepText(step)}`);
