/** The verdict on automatic failover, and the causes after one, account for every tenant at both sites. */
import { expect, test } from 'vitest';
import { runCommand } from '../clusters/cli.ts';
import { servingAt } from '../clusters/cold-sites.ts';
import { SimObserver } from '../clusters/observer.ts';
import { enable, protect, untilArmed } from '../clusters/protected-runs.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

const run = async (site, line) => (await runCommand(servingAt(site)[0], line.split(' '))).output;

test('a tenant that would stay is counted before a failover, and is critical after it', () =>
  new SiteRoles({ tenants: 2 }, async world => {
    const { a, b, scheduler } = world;
    new SimObserver(scheduler);
    await protect(world, 'maximum-availability');
    await enable(world);
    await untilArmed(world, b);
    expect(await run(a, 'auto-failover')).toContain('is enabled, and ready.');

    await run(a, 'protection t1 maximum-performance');
    // The pairing is not mutual, so a creates no standby of this tenant.
    await world.call(b, 'tenant-create', { name: 'alone' });
    await scheduler.sleep(10_000);
    for (const site of world.sites) {
      const report = await run(site, 'auto-failover');
      expect(report).toContain('is enabled, and ready for 1 of 3 tenants.');
      expect(report).toContain('1 tenant would stay (alone): it has no standby at a');
      expect(await run(site, 'status')).toContain('Automatic failover: ready for 1 of 3 tenants');
    }

    world.kill(a);
    await world.mustWrite(b, 't0');
    await scheduler.sleep(5_000);
    const status = await run(b, 'status');
    expect(status).toMatch(/^CRITICAL: The failover from a has not promoted t1 .* for 1 tenant\./);
    expect(status).not.toContain('are served');

    await world.start(a);
    await world.eventually('t1 is written again', async () => !(await run(b, 'status')).includes('CRITICAL'));
    await world.mustWrite(a, 't1');
  }).run());
