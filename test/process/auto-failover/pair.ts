/** Waits for the states of two sites with automatic failover. A site is anything with `call`. */
import { isAutoFailoverReady } from '../../../src/api/site/auto-failover-types.ts';
import { until } from '../../support/wait.ts';

export const stateOf = async site => (await site.call('site-status', {})).autoFailover;

/** Sets the modes, which a failover resets, and waits until all these tenants would fail over. */
export async function protect(primary, modes: Record<string, object>): Promise<void> {
  for (const [name, order] of Object.entries(modes))
    await until(`the protection of ${name}`, () => primary.call('tenant-protection', { name, ...order }));
  await untilReady(primary, Object.keys(modes).length);
}

export const untilReady = (site, tenants: number) =>
  until(
    'a failover is possible',
    () => stateOf(site),
    state =>
      isAutoFailoverReady(state) && state.takeovers[0].synchronous + state.takeovers[0].bounded === tenants,
  );

export const decisionsAt = async site =>
  (await site.call('event-list', { module: 'ROLE', limit: 1000 })).filter(
    ({ event }) => event === 'AUTO_FAILOVER_DECIDED',
  );
