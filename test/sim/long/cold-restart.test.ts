/** What cold tenants may cost a restarted cluster while its tenants in use recover, and afterwards. */
import { rmSync } from 'node:fs';
import { expect, onTestFinished, test, vi } from 'vitest';
import { CatalogueStore } from '../../../src/ops/catalogue/catalogue-store.ts';
import { Vouching } from '../../../src/ops/cold/vouching.ts';
import { JobStore } from '../../../src/ops/jobs/job-store.ts';
import { wakeMsMax } from '../../../src/replica/limits.ts';
import { tenantPaths } from '../../../src/replica/storage/tenant-paths.ts';
import { servingAt } from '../clusters/cold-sites.ts';
import { withSites } from '../clusters/wakes.ts';

test.for(['ends', 'never ends'])('work for cold tenants waits for a recovery that %s', outcome =>
  withSites(async sites => {
    const { a, scheduler } = sites;
    onTestFinished(() => void vi.restoreAllMocks());
    const updates = vi.spyOn(CatalogueStore.prototype, 'update');
    await sites.pair();
    await sites.populate(2);
    const { host, registry } = servingAt(a)[0].parts;
    const { id } = registry.replica('t0');
    const atStandby = servingAt(sites.b)[0].parts.host.pressure;
    let isRecovering = true;
    vi.spyOn(Object.getPrototypeOf(atStandby), 'backgroundLevel', 'get').mockImplementation(function () {
      return isRecovering && this !== atStandby ? 'behind' : 'calm';
    });
    const earlier = new Set(updates.mock.contexts);
    const [checks, loads] = [vi.spyOn(Vouching.prototype, 'check'), vi.spyOn(JobStore.prototype, 'load')];
    for (const server of a.servers) server.kill();
    rmSync(tenantPaths(host.dataDirectory, id).log, { recursive: true });
    for (const server of a.servers) server.start();
    await scheduler.until(() => servingAt(a).length === 3, 10_000);
    const parts = servingAt(a).map(each => each.parts);
    const statuses = parts.map(({ local }) => vi.spyOn(local, 'tenantInfo'));
    const announcements = parts.map(each => vi.spyOn(each.registry, 'announce'));
    const work = () => ({
      announcements: announcements.flatMap(({ mock }) => mock.calls).length,
      fileChecks: checks.mock.calls.length,
      scheduleLoads: loads.mock.calls.length,
      statuses: statuses.flatMap(({ mock }) => mock.calls).length,
    });

    await scheduler.sleep(15_000);
    expect(parts.some(({ control }) => control.node.leadsRoot)).toBe(true);
    expect(work()).toEqual({
      announcements: 0,
      fileChecks: 0,
      scheduleLoads: 0,
      statuses: 0,
    });
    // Dropped tenants and revoked tokens must not wait.
    expect(updates.mock.contexts.some(store => !earlier.has(store))).toBe(true);

    isRecovering = outcome !== 'ends';
    await scheduler.sleep(isRecovering ? wakeMsMax : 5_000);
    for (const [kind, count] of Object.entries(work())) expect(count, kind).toBeGreaterThan(0);
    expect(parts[0].registry.replica(id).failure?.code).toBe('OBS_REPLICA_LOG_MISSING');
  }),
);
