/**
 * A failover of a whole site whose tenants are awake, with an archive so slow that the queue outlasts every
 * lease.
 */
import { expect, test } from 'vitest';
import type { SiteInfo } from '../../../src/api/site/site-types.ts';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { SiteRoles, unlessRefused } from '../clusters/site-roles.ts';

const request = { kind: 'failover', overrides: ['primary'], parallel: 1, maxLagMs: 4_000 } as const;

test('a tenant that a client waits for is promoted ahead of its turn', async () => {
  await new SiteRoles({ tenants: 4 }, async world => {
    const { a, b, scheduler } = world;
    world.kill(a);
    world.archive.latencyMs = 30;
    await scheduler.sleep(2_000);
    const failover = world.changeRoles(b, request);
    await scheduler.sleep(100);
    // The tenant with the oldest write is the last in the queue.
    expect(await world.write(b, 't0')).toBe(true);
    expect(await world.call(b, 'tenant-show', { name: 't1' })).toMatchObject({ role: 'STANDBY' });
    expect((await failover).map(({ state }) => state)).toEqual(['done', 'done', 'done', 'done']);
  }).run();
});

test('an interrupted failover is resumed as of its decision, and no client resumes it', async () => {
  await new SiteRoles({ tenants: 2 }, async world => {
    const { a, b, scheduler } = world;
    world.kill(a);
    world.archive.latencyMs = 100;
    const failover = unlessRefused(world.changeRoles(b, { ...request, maxLagMs: 20_000 }));
    // The command reads the archive's catalogue before it records itself.
    while ((await world.call<TenantInfo>(b, 'tenant-show', { name: 't1' })).switchoverStatus === 'NORMAL')
      await scheduler.sleep(20);
    world.kill(b);
    await failover;
    await scheduler.sleep(60_000);
    await world.start(b);
    expect(await world.write(b, 't0')).toBe(false);
    expect((await world.call<SiteInfo>(b, 'site-status')).interrupted).toEqual({
      kind: 'failover',
      tenants: 2,
    });
    // The operator's word does not carry over to the tenant that had not begun.
    expect(await world.changeRoles(b, { kind: 'resume' })).toMatchObject([
      { tenant: 't0', error: { code: 'OBS_ROLE_STOP_UNPROVEN' } },
      { tenant: 't1', state: 'done' },
    ]);
    await world.changeRoles(b, { kind: 'resume', overrides: ['primary'] });
    await world.mustWrite(b, 't0');
  }).run();
});
