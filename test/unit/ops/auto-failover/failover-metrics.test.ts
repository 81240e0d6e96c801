import { Registry } from 'prom-client';
import { expect, test } from 'vitest';
import { addFailoverMetrics } from '../../../../src/ops/auto-failover/failover-metrics.ts';
import {
  failoverInfo,
  failoverInfos,
  failoverPlan,
  justNow,
  staying,
} from '../../../support/failover-view.ts';

const sources = { current: undefined, isHeld: true };
const registry = new Registry();
addFailoverMetrics(registry, { info: () => sources.current, holdsLease: () => sources.isHeld });

/** The samples that are not 0. */
async function scrape(current, isHeld = true) {
  Object.assign(sources, { current, isHeld });
  return (await registry.metrics()).match(/(?<=^obstandby_(auto_failover_)?)(?!auto).* (?!0$).*$/gm);
}

test('each scrape shows the present state, and nothing once this server no longer leads', async () => {
  expect(await scrape(failoverInfo({}, failoverPlan([0], [staying('a'), staying('b')])))).toEqual([
    'site_lease_held 1',
    'state{state="ready"} 1',
    'tenants_staying 2',
    'tenants_ready 1',
  ]);
  expect(await scrape(failoverInfos['no-lease'], false)).toEqual([
    'state{state="no-lease"} 1',
    'unreachable{party="observer"} 1',
    'unreachable{party="site"} 1',
  ]);
  expect(await scrape(failoverInfos['failed-over'])).toContain(`last_timestamp_seconds ${justNow / 1e6}`);
  expect(await scrape(undefined)).toEqual(['site_lease_held 1']);
});

test('a failover that was only observed is not reported as one', async () => {
  expect(await scrape({ ...failoverInfos['observe-only'], failedOverAt: justNow })).toEqual([
    'site_lease_held 1',
    'state{state="observe-only"} 1',
  ]);
});
