/** Gauges of the server as a whole, read at each scrape. */
import { collectDefaultMetrics, Gauge, type Registry } from 'prom-client';
import { type Clock, sleep } from '../platform/clock.ts';
import { scrapeDiskWaitMs } from './limits.ts';

export interface ServerMetricSources {
  readonly identity: Readonly<Record<'version' | 'cluster_name' | 'zone', string>>;
  readonly connections: () => { readonly open: number; readonly max: number };
  /** Returns the free space on the file system of the data directory, or NaN. */
  readonly freeBytes: () => Promise<number>;
  readonly isSaturated: () => boolean;
}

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
  collectDefaultMetrics({ register: registry });
}
