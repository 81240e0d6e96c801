/** The metrics of the worker processes. They run the SQL, so the `process_*` metrics include them. */
import { Counter, Gauge, type Registry } from 'prom-client';
import type { CpuSeconds } from '../platform/process-usage.ts';

export interface WorkerMetricSources {
  readonly processes: () => number;
  /** By cause. */
  readonly lostProcesses: () => Readonly<Record<string, number>>;
  /** These three are of the server and its workers together. */
  readonly cpuSeconds: () => CpuSeconds;
  readonly residentBytes: () => number;
  readonly descriptors: () => number | undefined;
}

/** Call after `addServerMetrics`, whose `process_*` metrics it replaces. */
export function addWorkerMetrics(registry: Registry, sources: WorkerMetricSources): void {
  const gauge = (name: string, help: string, value: () => number): Gauge => {
    registry.removeSingleMetric(name);
    return new Gauge({
      name,
      help,
      registers: [registry],
      collect() {
        this.set(value());
      },
    });
  };
  const cpuCounter = (name: string, what: string, value: (seconds: CpuSeconds) => number): Counter => {
    registry.removeSingleMetric(name);
    return new Counter({
      name,
      help: `${what} CPU time of the server and its workers, in seconds.`,
      registers: [registry],
      collect() {
        this.reset();
        this.inc(value(sources.cpuSeconds()));
      },
    });
  };
  gauge('obstandby_worker_processes', "Processes that run the tenants' SQL.", sources.processes);
  new Counter({
    name: 'obstandby_worker_processes_lost_total',
    help: 'Worker processes that have ended unexpectedly, by cause.',
    labelNames: ['cause'],
    registers: [registry],
    collect() {
      this.reset();
      for (const [cause, count] of Object.entries(sources.lostProcesses())) this.inc({ cause }, count);
    },
  });
  cpuCounter('process_cpu_user_seconds_total', 'User', ({ user }) => user);
  cpuCounter('process_cpu_system_seconds_total', 'System', ({ system }) => system);
  cpuCounter('process_cpu_seconds_total', 'User and system', ({ user, system }) => user + system);
  gauge(
    'process_resident_memory_bytes',
    'Resident memory of the server and its workers.',
    sources.residentBytes,
  );
  if (sources.descriptors() !== undefined)
    gauge(
      'process_open_fds',
      'Open file descriptors of the server and its workers.',
      () => sources.descriptors() ?? Number.NaN,
    );
}
