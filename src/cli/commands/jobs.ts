/** `obstandby jobs list|schedule|run|pause|resume|history`: background jobs. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Argument, Option } from 'commander';
import { jobSteps } from '../../api/status/job-attention.ts';
import {
  type JobInfo,
  type JobKind,
  type JobList,
  type JobRun,
  type JobSchedule,
  jobKinds,
} from '../../api/cluster/job-types.ts';
import { secondsText } from '../../base/quantities.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { scheduleText } from '../../client/schedule-text.ts';
import { timeText } from '../../client/time-text.ts';
import type { CliCommand } from '../cli-command.ts';
import { type CommonOptions, withTarget } from '../command.ts';
import { exitCodes, usageError } from '../exit-codes.ts';
import { type Output, table } from '../output.ts';
import { durationMs } from '../options/times.ts';
import type { Lines } from '../text/printable.ts';

const runPollMs = 200;

interface ScheduleOptions extends CommonOptions {
  readonly every?: string;
  readonly cron?: string;
  readonly off?: boolean;
  readonly default?: boolean;
  readonly timeZone?: string;
  readonly jitter?: string;
  readonly keep?: string;
}

const kindArgument = (): Argument => new Argument('<kind>', 'kind of job').choices(jobKinds);

export function addJobs(program: CliCommand): void {
  const jobs = program
    .command('jobs')
    .description('Schedule and inspect backups, retention, verification and restore tests');

  withTarget(jobs.command('list'))
    .argument('[tenant]', 'show only the jobs of this tenant')
    .description('Show the schedule, last run and next run of each job')
    .examples('jobs list --config site-a.yaml')
    .runOnServer(async ({ api, output }, tenant: string | undefined) => {
      const list = await api.call('jobs', { tenant: tenant ?? null });
      output.result(list, listText(list));
    });

  withTarget(jobs.command('schedule'))
    .addArgument(kindArgument())
    .argument('[tenant]', 'set the schedule of this tenant (default: the site default)')
    .option('--every <time>', 'run at this interval, e.g. 6h')
    .option('--cron <expression>', "run at these times, e.g. '30 2 * * *'")
    .option('--off', 'run only on request')
    .addOption(
      new Option('--default', 'use the site default again; for the site, the built-in schedule').conflicts([
        'jitter',
        'keep',
      ]),
    )
    .addOption(
      new Option('--time-zone <zone>', 'time zone of --cron (default: UTC)').conflicts([
        'every',
        'off',
        'default',
      ]),
    )
    .option('--jitter <time>', 'spread the tenants over this time after each occurrence')
    .option('--keep <time>', 'retention window of the retention job, e.g. 7d')
    .description('Set the schedule of a job for one tenant or for the site')
    .examples(
      "jobs schedule backup --cron '30 2 * * *' --time-zone Europe/Rome --jitter 30m --config site-a.yaml",
      'jobs schedule retention orders --every 1d --keep 14d --config site-a.yaml',
    )
    .runOnServer(
      async ({ api, output }, kind: JobKind, tenant: string | undefined, options: ScheduleOptions) => {
        const change = { kind, tenant: tenant ?? null, schedule: scheduleOf(options) };
        await api.call('job-schedule', change);
        const text = change.schedule === null ? 'the default' : scheduleText(change.schedule);
        output.result(
          { ok: true, ...change },
          `Schedule of the ${kind} job for ${tenant ?? 'the site'}: ${text}`,
        );
      },
    );

  withTarget(jobs.command('run'))
    .addArgument(kindArgument())
    .argument('<tenant>')
    .option('--detach', 'return when the run is queued')
    .description('Run a job now, and wait for its result')
    .examples('jobs run restore-test orders --config site-a.yaml')
    .runOnServer(async ({ api, output }, kind: JobKind, tenant: string, options: { detach?: boolean }) => {
      const queued = await api.call('job-run', { kind, tenant });
      const run = options.detach === true ? queued : await untilFinished(api, output, queued);
      const ok = run.state !== 'failed';
      const hint = ok || run.error === null ? [] : `  → ${run.error.hint}`;
      output.result({ ok, ...run }, [`${tenant}: ${kind} run ${run.id} ${resultText(run)}`, hint]);
      return ok ? exitCodes.done : exitCodes.failed;
    });

  for (const [command, description, done] of [
    ['pause', 'Stop starting scheduled runs; a running one finishes', 'paused'],
    ['resume', 'Start scheduled runs again; a missed run happens once', 'resumed'],
  ] as const)
    withTarget(jobs.command(command))
      .addArgument(new Argument('<kind>', 'kind of job').choices([...jobKinds, 'all']))
      .argument('[tenant]', 'only for this tenant (default: the whole site)')
      .description(description)
      .examples(
        `jobs ${command} all --config site-a.yaml`,
        `jobs ${command} backup orders --config site-a.yaml`,
      )
      .runOnServer(async ({ api, output }, kind: JobKind | 'all', tenant: string | undefined) => {
        const selection = { kind: kind === 'all' ? null : kind, tenant: tenant ?? null };
        await api.call(`job-${command}`, selection);
        output.result({ ok: true, ...selection }, `${tenant ?? 'Site'}: ${kind} jobs ${done}`);
      });

  withTarget(jobs.command('history'))
    .argument('[tenant]', 'show only the runs of this tenant')
    .addOption(new Option('--kind <kind>', 'show only this kind of job').choices(jobKinds))
    .option('--limit <count>', 'number of runs, at most 200', '20')
    .option('--before <run>', 'show only runs with a lower id')
    .description('Show recent runs, newest first')
    .examples('jobs history orders --kind backup --config site-a.yaml')
    .runOnServer(
      async (
        { api, output },
        tenant: string | undefined,
        options: { kind?: JobKind; limit: string; before?: string },
      ) => {
        const { kind = null, limit, before } = options;
        const filter = {
          tenant: tenant ?? null,
          kind,
          limit: count(limit),
          before: before === undefined ? null : count(before),
        };
        const runs = await api.call('job-history', filter);
        output.result({ runs }, historyText(runs));
      },
    );
}

function count(text: string): number {
  if (!/^\d+$/.test(text)) throw usageError(`'${text}' is not a whole number`);
  return Number(text);
}

function scheduleOf(options: ScheduleOptions): JobSchedule | null {
  const { every, cron, off, timeZone = 'UTC', jitter, keep } = options;
  if ([every, cron, off, options.default].filter(given => given !== undefined).length !== 1)
    throw usageError('specify exactly one of --every, --cron, --off and --default');
  if (options.default === true) return null;
  if (every !== undefined) durationMs(every);
  return {
    when: every ?? cron ?? 'off',
    timeZone,
    jitterMs: jitter === undefined ? 0 : durationMs(jitter),
    keepMs: keep === undefined ? null : durationMs(keep),
  };
}

/** Prints why the run waits, if it does. */
async function untilFinished(api: ApiClient, output: Output, queued: JobRun): Promise<JobRun> {
  const { id, tenant, kind } = queued;
  let noted = '';
  for (let run = queued; ;) {
    if (run.endTime !== null) return run;
    const waiting =
      run.state === 'queued' && (await api.call('jobs', { tenant, problemsOnly: true })).queue.problem;
    const why = (waiting || run.error)?.message ?? '';
    if (why !== '' && why !== noted) output.note(`Run ${id} is waiting: ${why}`);
    noted = why;
    await sleep(runPollMs);
    run = (await api.call('job-history', { tenant, kind, before: id + 1, limit: 1 }))[0] ?? run;
  }
}

const secondText = (micros: number | null): string =>
  micros === null ? '-' : `${timeText(micros).slice(0, 19)}Z`;

function resultText({ state, detail, error }: JobRun): string {
  const text = error === null ? detail : `${error.code}: ${error.message}`;
  return text === '' ? state : `${state}: ${text}`;
}

function stateText({ paused, failed, overdue, activeRun }: JobInfo): string {
  const states = [paused && 'paused', failed && 'FAILED', overdue && 'OVERDUE', activeRun?.state ?? false];
  return states.filter(state => state !== false).join(', ');
}

function listText(list: JobList): Lines {
  const defaults = list.defaults.map(({ kind, schedule, paused }) => [
    kind,
    `${scheduleText(schedule)}${paused ? ' (paused)' : ''}`,
  ]);
  const rows = list.jobs
    .filter(({ schedule, activeRun, lastRun }) => schedule.when !== 'off' || (activeRun ?? lastRun) !== null)
    .map(job => [
      job.tenant,
      job.kind,
      scheduleText(job.schedule),
      job.lastRun === null ? '-' : `${secondText(job.lastRun.endTime)} ${job.lastRun.state}`,
      secondText(job.nextTime),
      stateText(job),
    ]);
  return [
    `Queue: ${list.queue.backend}`,
    '',
    table(['JOB', 'SITE DEFAULT'], defaults),
    '',
    table(['TENANT', 'JOB', 'SCHEDULE', 'LAST RUN', 'NEXT RUN', 'STATE'], rows),
    jobSteps(list),
  ];
}

const historyText = (runs: readonly JobRun[]): Lines =>
  table(
    ['RUN', 'TENANT', 'JOB', 'STARTED', 'TOOK', 'RESULT'],
    runs.map(run => [
      String(run.id),
      run.tenant,
      run.kind,
      secondText(run.startTime),
      run.startTime === null || run.endTime === null ? '-' : secondsText((run.endTime - run.startTime) / 1e6),
      resultText(run),
    ]),
  );
