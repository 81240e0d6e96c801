/** A copy that is restored to an earlier time has the newest users of its origin, on whole sites. */
import { readdirSync, rmSync } from 'node:fs';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { must } from '../../../src/base/assert.ts';
import { ObError } from '../../../src/base/errors.ts';
import { scn } from '../../../src/base/scalars.ts';
import { restoreReserveBytes } from '../../../src/replica/limits.ts';
import { openHostStore } from '../../../src/replica/sites/host-store.ts';
import { LeaderCalls } from '../../../src/rpc/leader-calls.ts';
import { NewestUsers } from '../../../src/server/newest-users.ts';
import { readUserRows } from '../../../src/sql/users.ts';
import { runCommand } from '../clusters/cli.ts';
import { fillLog, untilRecycled } from '../clusters/recycling-runs.ts';
import type { Site } from '../clusters/server.ts';
import { SiteRoles, type SiteRolesOptions } from '../clusters/site-roles.ts';
import { applyPatches, wrap } from '../patch.ts';

async function run(site: Site, line: string): Promise<string> {
  const { exitCode, output } = await runCommand(must(site.servers[0].serving, 'a server'), line.split(' '));
  expect(exitCode, `${line}\n${output}`).toBe(0);
  return output;
}

/** For each replica. */
const tokensOf = (site: Site, name: string) =>
  Promise.all(
    site.servers.map(async ({ serving }) => {
      const users = await readUserRows(serving.parts.registry.get(name).engine);
      return users.map(([user]) => user.replace('__obs_token_', '')).join();
    }),
  );

/** Revokes the token `leaked` after the time of the copy. `before` runs before the restore. */
const restoreAfter = (
  before: (world: SiteRoles) => Promise<Site>,
  expected: string,
  { warning, ...options }: Partial<SiteRolesOptions> & { warning?: RegExp } = {},
) =>
  new SiteRoles({ tenants: 1, isLone: true, ...options }, async world => {
    const { a, scheduler } = world;
    scheduler.waitsForFiles = true;
    for (const token of ['leaked', 'kept']) await run(a, `token create ${token} --tenant t0`);
    await world.mustWrite(a, 't0');
    await scheduler.sleep(1_000);
    const untilScn = Math.floor(must(a.servers[0].serving, 'a server').process.clock.wall());
    const { incarnation } = await world.call<TenantInfo>(a, 'tenant-show', { name: 't0' });
    await scheduler.sleep(1_000);
    await world.mustWrite(a, 't0');
    const site = await before(world);
    const from = `${world.archive.location}?tenant=${incarnation}`;
    const output = await run(site, `restore copy --from ${from} --until-scn ${untilScn}`);
    if (warning === undefined) expect(output).not.toMatch(/revoked/);
    else expect(output).toMatch(warning);
    await scheduler.sleep(2_000);
    const everywhere = site.servers.map(() => expected);
    expect(await tokensOf(site, 'copy')).toEqual(everywhere);
    await run(site, 'failover copy');
    await run(site, 'token create new --tenant copy');
    await scheduler.sleep(2_000);
    expect(await tokensOf(site, 'copy')).toEqual(everywhere.map(each => each.replace('root', 'new,root')));
    await run(site, 'verify copy');
  }).run();

test('a revocation counts although it has not reached the archive', () =>
  restoreAfter(
    async ({ a }) => {
      await run(a, 'backup t0');
      await run(a, 'archive stop t0');
      await run(a, 'token revoke leaked --tenant t0');
      return a;
    },
    'kept,root',
    { sizes: [3, 1] },
  ));

const noLeader = new ObError('OBS_CLUSTER_NO_LEADER', { what: 't0', why: 'an election' });
const unknownCall = new ObError('OBS_NODE_BAD_REQUEST', { what: 'unknown operation' });
const unread = /t0 cannot be read, so .* revoked after .* still open the copy/;

test.each([
  ['is waited for during an election', noLeader, 15_000, 'kept,root', undefined],
  ['that stays without a leader is named in a warning', noLeader, Infinity, 'kept,leaked,root', unread],
  ['whose leader lacks the call is named in a warning', unknownCall, Infinity, 'kept,leaked,root', unread],
])('an origin %s', (_, error, forMs, expected, warning) =>
  restoreAfter(
    async ({ a, scheduler }) => {
      await run(a, 'backup t0');
      await run(a, 'archive stop t0');
      await run(a, 'token revoke leaked --tenant t0');
      const endsAt = scheduler.now + forMs;
      const fails = wrap(
        LeaderCalls.prototype,
        it => it.ask,
        (real, ...call) => (call[2] === 'tenant.users' ? Promise.reject(error) : real(...call)),
      );
      onTestFinished(applyPatches([fails], () => scheduler.now < endsAt));
      return a;
    },
    expected,
    { warning },
  ),
);

test('the origin may be cold', () =>
  restoreAfter(
    async world => {
      await run(world.a, 'token revoke leaked --tenant t0');
      await world.untilCold();
      return world.a;
    },
    'kept,root',
    { cools: true, isLone: false },
  ));

test('a dropped origin has the revocations from before and after its drop', () =>
  restoreAfter(async ({ a }) => {
    await run(a, 'token revoke leaked --tenant t0');
    await run(a, 'tenant drop t0 --yes');
    await run(a, 'token revoke kept --tenant t0');
    return a;
  }, 'root'));

test('the origin may be only in the archive', () =>
  restoreAfter(async world => {
    await run(world.a, 'token revoke leaked --tenant t0');
    await world.scheduler.sleep(70_000);
    world.kill(world.a);
    return world.b;
  }, 'kept,root'));

test('without a base backup after a gap, the users are those before the gap', () =>
  restoreAfter(
    async world => {
      const { a, archive, scheduler } = world;
      const startArchive = async () => {
        await world.call(a, 'archive-dest', { name: 't0', dest: `LOCATION=${archive.location}` });
        await world.call(a, 'archive-start', { name: 't0' });
        await scheduler.sleep(70_000);
      };
      await run(a, 'token revoke leaked --tenant t0');
      await startArchive();
      await run(a, 'archive stop t0');
      await world.call(a, 'archive-dest', { name: 't0', dest: '' });
      const objects = () => readdirSync(new URL(archive.location), { recursive: true, encoding: 'utf8' });
      const beforeGap = new Set(objects());
      await fillLog(world, a, 't0');
      await world.untilAll(a, 'are cold', ({ cold }) => cold === true);
      await untilRecycled(world, 't0', [a]);
      await startArchive();
      world.kill(a);
      for (const key of objects().filter(each => each.includes('backup') && !beforeGap.has(each)))
        rmSync(new URL(`${archive.location}/${key}`), { recursive: true, force: true });
      return world.b;
    },
    'kept,root',
    { cools: true, hasArchive: false, warning: /revoked later: .* has no base backup/ },
  ));

test('the copy of the end of the archive stops at a signal, and does not start without space', () =>
  new SiteRoles({ tenants: 1, isLone: true }, async world => {
    world.scheduler.waitsForFiles = true;
    await run(world.a, 'backup t0');
    const { incarnation } = await world.call<TenantInfo>(world.a, 'tenant-show', { name: 't0' });
    const { host } = must(world.b.servers[0].serving, 'a server').parts;
    const store = await openHostStore(host, world.archive.location, 'read');
    const origin = { store, incarnation, until: scn(1), endScn: scn(2), readableUntil: null, gapScns: [] };
    const plan = (signal: AbortSignal) =>
      new NewestUsers(host).editFor(origin, null, { name: 'copy', signal, warn: expect.unreachable });

    const dropped = new Error('dropped');
    await expect(plan(AbortSignal.abort(dropped))).rejects.toBe(dropped);

    // The first check comes before the size of the backup is known.
    const disk = { ...host.disk, freeBytes: vi.fn() };
    disk.freeBytes.mockResolvedValueOnce(2 ** 40).mockResolvedValue(restoreReserveBytes + 1);
    const course = { name: 'copy', signal: new AbortController().signal, warn: expect.unreachable };
    await expect(new NewestUsers({ ...host, disk }).editFor(origin, null, course)).rejects.toMatchObject({
      code: 'OBS_RESTORE_NO_SPACE',
    });
    expect(readdirSync(`${host.dataDirectory}/transfers`)).toEqual([]);
    await store.close();
  }).run());
