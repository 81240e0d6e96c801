/** Wires the dashboard's monitor, the metrics and the notifier to the components that they observe. */
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import type { Registry } from 'prom-client';
import { withReadiness } from '../../api/status/readiness.ts';
import { addColumnstoreMetrics } from '../../ops/columnstore-metrics.ts';
import { addCauseMetrics } from '../../ops/dashboard/cause-metrics.ts';
import { readHistory, writeHistory } from '../../ops/dashboard/history-file.ts';
import { LoadMeter, type LoadMeterOptions } from '../../ops/dashboard/load.ts';
import { PastFailovers } from '../../ops/dashboard/past-failovers.ts';
import { Monitor } from '../../ops/dashboard/monitor.ts';
import { addFailoverMetrics } from '../../ops/auto-failover/failover-metrics.ts';
import { addJobMetrics } from '../../ops/jobs/job-metrics.ts';
import { addServerMetrics, boundedFreeBytes, type ServerMetricSources } from '../../ops/metrics-server.ts';
import { addWorkerMetrics } from '../../ops/metrics-workers.ts';
import type { BusyTimes } from '../../ops/metrics.ts';
import { lookRootMs } from '../../ops/notify/limits.ts';
import { Notifier } from '../../ops/notify/notifier.ts';
import { siteLookOf } from '../../ops/notify/site-look.ts';
import { nodeDisk } from '../../platform/disk.ts';
import { CpuMeter } from '../../platform/process-usage.ts';
import { residentBytes } from '../../platform/resource-gauge.ts';
import { LoneCalls, type NodeCalls } from '../../rpc/node-calls.ts';
import type { Instruments } from '../instruments.ts';
import { postWebhook } from '../network/webhook.ts';
import type { createConfigServer } from './config-server.ts';
import type { TenantComponents } from './tenants.ts';

interface MonitoringOptions extends Pick<ServerMetricSources, 'identity' | 'connections'> {
  readonly parts: TenantComponents;
  readonly configServer: ReturnType<typeof createConfigServer>;
  /** Null on a standalone server. */
  readonly links: NodeCalls | null;
  readonly dataDirectory: string;
  readonly metrics: Registry;
  readonly instruments: Instruments;
  readonly sessionsOf: LoadMeterOptions['sessionsOf'];
}

export const busyTimes = ({ userTenants }: TenantComponents['registry']): BusyTimes =>
  new Map(
    userTenants.map(({ record, replica }) => [record.name, replica.hasEngine ? replica.engine.busyMs : 0]),
  );

/**
 * Normally only the root service's leader reports the site's causes. A server that cannot reach the root
 * service does not know that another server reports them, so it reports them itself.
 */
const speaksForSite = ({ control: { node }, host }: TenantComponents): boolean =>
  node.problem !== null || node.topology?.root === host.self;

export function startNotifier(parts: TenantComponents, monitor: Monitor): Notifier {
  const { clock, logger, onFatal, clusterName } = parts.host;
  return new Notifier({
    site: clusterName,
    url: () => parts.settings.notifyUrl,
    isReporter: () => speaksForSite(parts),
    look: async () => siteLookOf(await monitor.status(lookRootMs)),
    post: postWebhook,
    clock,
    logger,
    onFatal,
  });
}

export async function startMonitoring(options: MonitoringOptions): Promise<Monitor> {
  const { parts, configServer, links, dataDirectory, metrics, instruments, identity, connections } = options;
  const { clock, logger, self, siteNames, load, pool, siteLease } = parts.host;
  const { operations, node, jobs } = parts.control;
  const freeBytes = boundedFreeBytes(() => nodeDisk.freeBytes(dataDirectory), clock);
  addJobMetrics(metrics, jobs);
  addColumnstoreMetrics(metrics, () => parts.columnstores?.infos() ?? []);
  addFailoverMetrics(metrics, {
    info: () => {
      const info = parts.failover.recentInfo();
      return info && withReadiness(info, parts.site.unready);
    },
    holdsLease: () => siteLease.isHeld,
  });
  addServerMetrics(metrics, {
    identity,
    connections,
    freeBytes,
    isSaturated: () => load.isSaturated,
    onLoopDelay: listener => load?.onSample(listener),
  });
  const workers = (): number[] => pool.processes.map(({ pid }) => pid);
  const cpu = new CpuMeter(workers);
  addWorkerMetrics(metrics, {
    processes: () => workers().length,
    lostProcesses: () => pool.lostProcesses,
    cpuSeconds: () => cpu.seconds,
    residentBytes: () => residentBytes(workers()),
    descriptors: () => pool.budget?.resources.descriptors?.used,
  });
  const historyPath = join(dataDirectory, 'lag-history');
  const monitor = new Monitor({
    proxies: () => configServer.proxies.list(),
    registered: () => configServer.feed.routes.all().links,
    pastFailovers: new PastFailovers(parts.host.store),
    operations,
    lags: () => operations.lags(),
    siteNames: () => siteNames.all(),
    history: await readHistory(historyPath, logger),
    save: history => writeHistory(historyPath, history, logger),
    meter: new LoadMeter({
      takeWork: () => instruments.takeWork(),
      busyMs: () => busyTimes(parts.registry),
      cpuMs() {
        const { user, system } = cpu.seconds;
        return (user + system) * 1_000;
      },
      cores: availableParallelism(),
      freeBytes,
      sessionsOf: options.sessionsOf,
      servers: () => node.topology?.servers.map(({ nodeId }) => nodeId) ?? [self],
      calls: links ?? new LoneCalls(self),
      clock,
    }),
    clock,
    logger,
  });
  addCauseMetrics(metrics, {
    overview: () => monitor.overview(),
    isReporter: () => speaksForSite(parts),
    clock,
    logger,
  });
  return monitor;
}
