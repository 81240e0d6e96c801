/** Prometheus metrics of background jobs. The server that runs the scheduler reports them. */
import { Counter, Gauge, type Registry } from 'prom-client';
import { jobKinds, jobOutcomes } from '../../api/cluster/job-types.ts';
import type { JobService } from './job-service.ts';

export function addJobMetrics(registry: Registry, jobs: JobService): void {
  const registers = [registry];
  const runs = new Counter({
    name: 'obstandby_job_runs_total',
    help: 'Finished runs of background jobs, counted by the server that ran the scheduler.',
    labelNames: ['job_kind', 'outcome'],
    registers,
  });
  for (const kind of jobKinds) for (const outcome of jobOutcomes) runs.inc({ job_kind: kind, outcome }, 0);
  jobs.onFinished = ({ kind, state }) => runs.inc({ job_kind: kind, outcome: state });

  const overdue = new Gauge({
    name: 'obstandby_jobs_overdue',
    help: 'Jobs whose run has not finished although the next one is due. 0 on servers that do not run the scheduler.',
    registers: [],
  });
  const failed = new Gauge({
    name: 'obstandby_jobs_failed',
    help: 'Jobs whose last run failed. 0 on servers that do not run the scheduler.',
    registers,
    collect() {
      const counts = jobs.problemCounts();
      failed.set(counts?.failed ?? 0);
      overdue.set(counts?.overdue ?? 0);
    },
  });
  // Registered second, so that one pass over the jobs sets both before either is rendered.
  registry.registerMetric(overdue);
}
