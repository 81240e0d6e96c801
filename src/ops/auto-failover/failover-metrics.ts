/** Metrics of automatic failover. Every server reports its lease, and the leader of `sys` the rest. */
import { Gauge, type Registry } from 'prom-client';
import { autoFailoverStates, failoverVerdict } from '../../api/status/failover-verdict.ts';
import type { AutoFailoverInfo } from '../../api/site/auto-failover-types.ts';

export interface FailoverMetricSources {
  /** Undefined unless it is enabled and this server leads the sys tenant. */
  readonly info: () => AutoFailoverInfo | undefined;
  readonly holdsLease: () => boolean;
}

export function addFailoverMetrics(registry: Registry, sources: FailoverMetricSources): void {
  const gauge = (name: string, help: string, labelNames: string[] = []): Gauge =>
    new Gauge({ name: `obstandby_auto_failover_${name}`, help, labelNames, registers: [] });
  const states = gauge('state', '1 for the state of automatic failover at this site.', ['state']);
  const unreachable = gauge('unreachable', '1 if this site cannot renew its lease with the party.', [
    'party',
  ]);
  const staying = gauge(
    'tenants_staying',
    'Tenants that an automatic failover would leave out, also for lack of a standby.',
  );
  const ready = gauge('tenants_ready', 'Tenants that would fail over now if their primary site were lost.');
  const last = gauge(
    'last_timestamp_seconds',
    'When the last automatic failover was decided; 0 if none was.',
  );
  const lease = new Gauge({
    name: 'obstandby_site_lease_held',
    help: '1 if this server holds the lease of its site, or needs none. At 0 its primaries acknowledge nothing.',
    registers: [registry],
    collect() {
      const info = sources.info();
      const verdict = info && failoverVerdict(info);
      lease.set(Number(sources.holdsLease()));
      for (const state of autoFailoverStates) states.set({ state }, Number(state === verdict?.state));
      unreachable.set({ party: 'observer' }, Number(info?.reachesObserver === false));
      unreachable.set({ party: 'site' }, Number(info?.reachesSite === false));
      staying.set(verdict?.staying ?? 0);
      ready.set(verdict?.readyFor ?? 0);
      last.set(info?.observeOnly === false ? (info.failedOverAt ?? 0) / 1e6 : 0);
    },
  });
  // Registered after the gauge that sets them.
  for (const each of [states, unreachable, staying, ready, last]) registry.registerMetric(each);
}
