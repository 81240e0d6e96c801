/** Prometheus metrics of this server's columnstores. */
import { Gauge, type Registry } from 'prom-client';
import type { ColumnstoreInfo } from '../api/columnstore-types.ts';

const gauges: readonly { name: string; help: string; value: (info: ColumnstoreInfo) => number }[] = [
  {
    name: 'obstandby_columnstore_lag_seconds',
    help: 'Age of the data that queries of the columnstore on this server see; +Inf while it serves none.',
    value: ({ lagMs }) => (lagMs ?? Number.POSITIVE_INFINITY) / 1_000,
  },
  {
    name: 'obstandby_columnstore_unavailable_tables',
    help: 'Tables that the columnstore cannot copy exactly. Run obstandby status for the cause.',
    value: ({ unavailable }) => unavailable.length,
  },
  {
    name: 'obstandby_columnstore_table_loads',
    help: 'Times that the columnstore has loaded a whole table since the server started.',
    value: ({ loads }) => loads,
  },
];

/** `stores` returns them by tenant name. */
export function addColumnstoreMetrics(
  registry: Registry,
  stores: () => readonly (readonly [string, ColumnstoreInfo])[],
): void {
  for (const { name, help, value } of gauges) {
    const gauge: Gauge = new Gauge({
      name,
      help,
      labelNames: ['tenant'],
      registers: [registry],
      collect() {
        gauge.reset();
        for (const [tenant, info] of stores()) gauge.set({ tenant }, value(info));
      },
    });
  }
}
