/** What is wrong with the background jobs, as `status` and the dashboard both report it. */
import type { JobInfo, JobList } from './job-types.ts';

export function jobSteps({ queue, jobs }: Pick<JobList, 'queue' | 'jobs'>): string[] {
  const { problem } = queue;
  return [
    ...(problem === null ? [] : [`Jobs are delayed: ${problem.message}. ${problem.hint}`]),
    ...jobs.flatMap(job => jobStep(job) ?? []),
  ];
}

function jobStep({ tenant, kind, failed, overdue, lastRun, activeRun }: JobInfo): string | null {
  const error = lastRun?.error ?? null;
  if (failed && error !== null)
    return `${tenant}: the ${kind} job failed: ${error.message}. ${error.hint} To retry: obstandby jobs run ${kind} ${tenant}`;
  if (!overdue) return null;
  const why = activeRun?.error ?? null;
  return `${tenant}: the ${kind} job is overdue${why === null ? '' : `: ${why.message}`}. To see what is running: obstandby jobs list`;
}
