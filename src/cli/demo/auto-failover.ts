/** Enables automatic failover between the demo's sites, for a synchronous tenant. */
import { archiveAsObserver, isAutoFailoverReady } from '../../api/site/auto-failover-types.ts';
import type { LocalCluster } from '../../lab/local-cluster.ts';
import type { LocalObserver } from '../../lab/local-observer.ts';
import { waitFor } from '../../lab/wait.ts';

const readyMs = 30_000;

export interface Failover {
  readonly primary: LocalCluster;
  readonly tenant: string;
  /** Null: the sites' shared archive. */
  readonly observer: LocalObserver | null;
  readonly thresholdMs?: number;
}

/** Resolves when a failover could happen. */
export async function enableAutoFailover({
  primary,
  tenant,
  observer,
  thresholdMs,
}: Failover): Promise<void> {
  await primary.call('tenant-protection', { name: tenant, mode: 'maximum-availability' });
  await primary.call('auto-failover-enable', {
    ...(observer === null
      ? { observer: archiveAsObserver }
      : { observer: observer.address, secret: observer.secret }),
    others: 'block',
    thresholdMs,
    intervalMs: 0,
  });
  await waitFor('automatic failover to be ready', readyMs, async () => {
    const { autoFailover } = await primary.call('site-status', {});
    return autoFailover !== undefined && isAutoFailoverReady(autoFailover);
  });
}
