/** What is wrong with the background jobs, as `status` and the dashboard both report it. */
import type { JobInfo, JobList } from '../cluster/job-types.ts';
import { type Problem, problemText } from './problem.ts';

export const jobSteps = (list: Pick<JobList, 'queue' | 'jobs'>): string[] => [
  ...queueProblems(list).map(problemText),
  ...list.jobs.flatMap(job => {
    const problem = jobProblem(job);
    return problem === null ? [] : `${job.tenant}: ${problemText(problem)}`;
  }),
];

export const queueProblems = ({ queue: { problem } }: Pick<JobList, 'queue'>): Problem[] =>
  problem === null ? [] : [{ problem: `Jobs are delayed: ${problem.message}`, nextStep: problem.hint }];

export function jobProblem({ tenant, kind, failed, overdue, lastRun, activeRun }: JobInfo): Problem | null {
  const error = (failed ? lastRun : activeRun)?.error;
  const why = error ? `: ${error.message}` : '';
  if (failed)
    return {
      problem: `the ${kind} job failed${why}`,
      ...(error && { summary: `the ${kind} job failed` }),
      nextStep: `${error ? `${error.hint} ` : ''}To retry: obstandby jobs run ${kind} ${tenant}`,
    };
  if (!overdue) return null;
  return {
    problem: `the ${kind} job is overdue${why}`,
    ...(error && { summary: `the ${kind} job is overdue` }),
    nextStep: 'To see what is running: obstandby jobs list',
  };
}
