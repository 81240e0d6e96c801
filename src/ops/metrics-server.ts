/** Gauges of the server as a whole, read at each scrape. */
import { createHistogram } from 'node:perf_hooks';
import { collectDefaultMetrics, Gauge, type Registry } from 'prom-client';
import { type Clock, sleep } from '../platform/clock.ts';
import { scrapeDiskWaitMs } from './limits.ts';

export interface ServerMetricSources {
  readonly identity: Readonly<Record<'version' | 'cluster_name' | 'zone', string>>;
  readonly connections: () => { readonly open: number; readonly max: number };
  /** Returns the free space on the file system of the data directory, or NaN. */
  readonly freeBytes: () => Promise<number>;
  readonly isSaturated: () => boolean;
  /** Subscribes to samples of how late the event loop runs a timer. */
  readonly onLoopDelay: (listener: (lateMs: number) => void) => void;
}

/** Node's delay monitor includes its own interval in every value, and alerts on these metrics expect that. */
const loopDelayBaseMs = 10;
/** prom-client cannot leave that monitor out, so it gets an interval at which it costs nothing. */
const unusedMonitorMs = 86_400_000;

/** Yields NaN for a stalled disk, which must neither fail a scrape nor add a blocked call per scrape. */
export function boundedFreeBytes(freeBytes: () => Promise<number>, clock: Clock): () => Promise<number> {
  let asking: Promise<number> | null = null;
  return () => {
    asking ??= freeBytes()
      .catch(() => Number.NaN)
      .finally(() => {
        asking = null;
      });
    return Promise.race([asking, sleep(clock, scrapeDiskWaitMs).then(() => Number.NaN)]);
  };
}

export function addServerMetrics(registry: Registry, sources: ServerMetricSources): void {
  const { identity, connections, freeBytes, isSaturated } = sources;
  const gauge = (name: string, help: string, value: () => number | Promise<number>): Gauge =>
    new Gauge({
      name,
      help,
      registers: [registry],
      async collect() {
        this.set(await value());
      },
    });
  new Gauge({
    name: 'obstandby_server_info',
    help: 'Always 1. Absent while the server waits to join a cluster or opens its replicas.',
    labelNames: Object.keys(identity),
    registers: [registry],
  }).set(identity, 1);
  gauge('obstandby_sql_connections', 'Open client connections.', () => connections().open);
  gauge(
    'obstandby_sql_connections_max',
    'Limit of client connections on this server.',
    () => connections().max,
  );
  gauge(
    'obstandby_server_saturated',
    '1 while the server holds back logins, new tenants and jobs because it lacks processor time.',
    () => Number(isSaturated()),
  );
  gauge(
    'obstandby_disk_free_bytes',
    'Free space on the file system of the data directory; NaN if it does not respond.',
    freeBytes,
  );
  collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: unusedMonitorMs });
  replaceLoopDelays(registry, sources.onLoopDelay);
}

/**
 * Feeds prom-client's statistics of the event loop's delay from samples that the server takes anyway. Its own
 * monitor would wake an idle server 100 times a second. Each scrape covers the time since the one before.
 */
function replaceLoopDelays(registry: Registry, onLoopDelay: ServerMetricSources['onLoopDelay']): void {
  const delays = createHistogram();
  onLoopDelay(lateMs => delays.record(Math.round((loopDelayBaseMs + lateMs) * 1e6)));
  const statistics: readonly (readonly [name: string, what: string, nanos: () => number])[] = [
    ['min', 'Minimum', () => delays.min],
    ['max', 'Maximum', () => delays.max],
    ['mean', 'Mean', () => delays.mean],
    ['stddev', 'Standard deviation', () => delays.stddev],
    ['p50', 'Median', () => delays.percentile(50)],
    ['p90', '90th percentile', () => delays.percentile(90)],
    ['p99', '99th percentile', () => delays.percentile(99)],
  ];
  const collect = (): void => {
    if (delays.count === 0) return;
    for (const { gauge, nanos } of gauges) gauge.set(nanos() / 1e9);
    delays.reset();
  };
  const gauges = statistics.map(([statistic, what, nanos]) => {
    const name = `nodejs_eventloop_lag_${statistic}_seconds`;
    registry.removeSingleMetric(name);
    const help = `${what} of the event loop's delay since the last scrape, sampled ten times a second.`;
    return { gauge: new Gauge({ name, help, registers: [registry], collect }), nanos };
  });
}
