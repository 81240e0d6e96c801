/** `token revoke` exits with 0 only if no paired site, archive or dropped tenant can bring the token back. */
import { expect, test } from 'vitest';
import type { Site } from '../clusters/server.ts';
import { play, run, succeed } from '../clusters/site-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

async function tokensAt(world: SiteRoles, site: Site, tenant?: string): Promise<string[]> {
  const listing = tenant ? world.call(site, 'tenant-token-list', { tenant }) : world.call(site, 'token-list');
  return ((await listing) as { name: string }[]).map(({ name }) => name);
}

const incomplete = (text: RegExp) => ({ exitCode: 4, output: expect.stringMatching(text) });

test('the revocation of an API token waits for the other site and the archive, or names them', () =>
  play(async world => {
    const { a, b } = world;
    for (const { serving } of world.servers) await serving?.parts.tokens.start();
    for (const name of ['first', 'second']) await succeed(a, `token create ${name}`);
    await world.scheduler.sleep(2_000);
    await succeed(b, 'switchover --all');
    await world.scheduler.sleep(6_000);
    await succeed(b, 'token revoke first');
    expect(await tokensAt(world, a)).toEqual(['second']);
    world.kill(a);
    await world.archive.become('unmounted');
    expect(await run(b, 'token revoke second')).toEqual(incomplete(/site a; archive file:/));
    await world.start(a);
    await world.eventually('a has revoked it', async () => (await tokensAt(world, a)).length === 0);
  }));

test('the revocation of a tenant token waits for a cold standby, or names its site', () =>
  new SiteRoles({ tenants: 2, cools: true }, async world => {
    const { a, b } = world;
    for (const name of ['first', 'second']) await succeed(a, `token create ${name} --all-tenants`);
    await world.untilCold();
    await succeed(a, 'token revoke first --tenant t0');
    expect(await tokensAt(world, b, 't0')).toEqual(['second']);
    await world.untilCold();
    world.kill(b);
    // A repeat finds no token at the primaries, and must still report the standbys.
    for (let round = 0; round < 2; round += 1)
      expect(await run(a, 'token revoke second --all-tenants')).toEqual(incomplete(/site b .* and 1 more/));
  }).run());

test('a dropped tenant comes back without the tokens that were revoked meanwhile', () =>
  play(async world => {
    const { a, b, scheduler } = world;
    for (const name of ['all', 'kept', 'one']) await succeed(a, `token create ${name} --all-tenants`);
    await succeed(a, 'tenant drop t0 --yes');
    await succeed(a, 'token revoke one --tenant t0');
    expect((await run(a, 'token revoke one --tenant typo')).exitCode).toBe(1);
    await succeed(a, 'tenant drop t1 --force');
    expect(await run(a, 'token revoke all --all-tenants')).toEqual(
      incomplete(/by: the standby of the dropped t1 at site b\./),
    );
    await succeed(a, 'tenant undrop t0');
    expect(await tokensAt(world, a, 't0')).toEqual(['kept']);
    await succeed(a, 'token create all --tenant t0');
    await succeed(b, 'failover t1 --force');
    await scheduler.sleep(3_000);
    expect(await tokensAt(world, a, 't0')).toEqual(['all', 'kept']);
    expect(await tokensAt(world, b, 't1')).toEqual(['kept', 'one']);
  }));
