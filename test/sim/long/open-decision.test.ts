/** A site whose restart checks get no response makes one decision for all its tenants. */
import { cpSync, rmSync } from 'node:fs';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { SiteInfo } from '../../../src/api/site/site-types.ts';
import { transitionMs } from '../../../src/base/limits.ts';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { must } from '../../../src/base/assert.ts';
import { ObError } from '../../../src/base/errors.ts';
import { isLeaderless } from '../../../src/base/silence.ts';
import { RolePeers } from '../../../src/replica/leader/role-peers.ts';
import { eagerReplicasMax } from '../../../src/replica/limits.ts';
import { type CommandResult, runCommand } from '../clusters/cli.ts';
import type { Site } from '../clusters/server.ts';
import { SiteRoles, type SiteRolesOptions } from '../clusters/site-roles.ts';
import { applyPatches, wrap } from '../patch.ts';

const run = (site: Site, command: string): Promise<CommandResult> =>
  runCommand(
    must(site.servers.find(({ serving }) => serving !== null)?.serving, 'a server'),
    command.split(' '),
  );

const saying = (exitCode: number, text: RegExp) => ({ exitCode, output: expect.stringMatching(text) });

const play = (options: SiteRolesOptions, script: (world: SiteRoles) => Promise<void>) =>
  new SiteRoles(options, async world => {
    await world.untilAll(world.a, 'are at rest', ({ cold, archive, log }) =>
      options.cools ? cold === true : (archive?.archivedLsn ?? log.endLsn) === log.endLsn,
    );
    // The watermark then lists the cold tenants.
    await world.scheduler.sleep(12_000);
    await script(world);
  }).run();

/** After `restart`, `status` calls a check without a response in progress for this long. */
const untilOverdueMs = transitionMs - 8_000;

/** The pause ends the run of `sys`, and the time in which a new leader needs no restart check. */
async function restart(world: SiteRoles, whileDown?: () => void): Promise<void> {
  world.kill(world.a);
  await world.scheduler.sleep(11_000);
  whileDown?.();
  await world.start(world.a);
  await world.scheduler.sleep(8_000);
}

const decisionsOf = async (world: SiteRoles) =>
  (await world.call<SiteInfo>(world.a, 'site-status')).openDecisions ?? [];

const coldCount = async (world: SiteRoles): Promise<number> =>
  (await world.call<TenantInfo[]>(world.a, 'tenant-list')).filter(({ cold }) => cold === true).length;

async function holdsUntilTheArchiveIsBack(world: SiteRoles, cools: boolean): Promise<void> {
  const { a, archive, scheduler } = world;
  archive.fail('silent', [a]);
  await restart(world);
  await scheduler.sleep(untilOverdueMs);
  const closed = await run(a, 'status');
  expect(closed).toEqual(saying(4, /3 tenants cannot open: .* archive file:.* obstandby tenant open --all/));
  expect(closed.output.match(/obstandby tenant open/g)).toHaveLength(1);

  expect(await run(a, 'tenant open --all')).toEqual(saying(0, /3 done\nThe site does without archive/));
  expect(await coldCount(world)).toBe(cools ? 3 : 0);
  expect(await world.write(a, 't0')).toBe(true);
  const { output } = await run(a, 'status');
  expect(output).toMatch(/The decision of .* to open all tenants without archive .* stands/);
  expect(output).not.toContain('cannot open');

  await restart(world);
  for (const name of ['t0', 't1']) expect(await world.write(a, name), name).toBe(true);
  if (a.servers.length > 1) {
    const root = must(
      a.servers.find(({ serving }) => serving?.parts.replicas.sys?.store),
      'the leader of sys',
    );
    root.kill();
    await world.mustWrite(a, 't2');
    await world.eventually(
      'another server has the decision',
      async () => (await decisionsOf(world)).length === 1,
    );
    await world.start(a);
  }

  archive.heal();
  await scheduler.sleep(8_000);
  expect(await decisionsOf(world), 'the decision has ended').toEqual([]);
  archive.fail('silent', [a]);
  await restart(world);
  await scheduler.sleep(untilOverdueMs);
  expect(await world.write(a, 't0')).toBe(false);
  expect(await run(a, 'status')).toEqual(saying(4, /obstandby tenant open --all/));
  archive.heal();
  for (const name of world.names) {
    await world.mustWrite(a, name);
    expect(await world.missing(a, name)).toEqual([]);
  }
}

describe.for([
  ['warm', false],
  ['cold', true],
] as const)('with %s tenants', ([, cools]) => {
  test.for([1, 3])('one decision opens a lone site of %i servers until its archive is back', size =>
    play({ tenants: 3, cools, isLone: true, sizes: [size, 1] }, world =>
      holdsUntilTheArchiveIsBack(world, cools),
    ),
  );

  test('a tenant that the decision has opened is fenced by a claim in the returning archive', () =>
    play({ tenants: 3, cools, isLone: true }, async world => {
      const { a, b, archive } = world;
      archive.fail('denied', [a]);
      for (const name of ['t0', 't1']) await world.claimAsThirdSite(b, name, a);
      await restart(world);
      expect(await run(a, 'tenant open --all')).toMatchObject({ exitCode: 0 });
      expect(await world.write(a, 't0')).toBe(true);
      archive.heal();
      await world.scheduler.sleep(20_000);
      for (const name of ['t0', 't1']) expect(await world.write(a, name), name).toBe(false);

      archive.fail('denied', [a]);
      await restart(world);
      expect(await run(a, 'tenant open --all')).toEqual(
        saying(4, /t0 +incomplete .*fenced.*\nt1 +incomplete .*fenced.*\nt2 +done/),
      );
      for (const name of world.names) expect(await world.write(a, name), name).toBe(name === 't2');
    }));

  test('a pair does without both witnesses, and its tenants are fenced when the promoted standby returns', () =>
    play({ tenants: 2, cools }, async world => {
      const { a, b, archive } = world;
      world.kill(a);
      await world.changeRoles(b, { kind: 'failover', overrides: ['primary'] });
      world.kill(b);
      archive.fail('silent', [a]);
      await restart(world);
      await world.scheduler.sleep(60_000);
      expect(await run(a, 'status')).toEqual(saying(4, /no response from site b and archive/));
      expect(await run(a, 'tenant open --all')).toEqual(saying(0, /without site b and archive/));
      expect(await world.write(a, 't0')).toBe(true);
      await world.start(b);
      await world.scheduler.sleep(20_000);
      for (const name of world.names) expect(await world.write(a, name), name).toBe(false);
      expect(await decisionsOf(world)).toMatchObject([{ sites: [] }]);
    }));

  test('a lost standby site is excused and forgotten by its name, also after a restart', () =>
    play({ tenants: 3, cools, hasArchive: false }, async world => {
      const { a, b } = world;
      world.kill(b);
      await restart(world);
      for (const command of ['tenant open --all', 'standby forget --all'])
        expect(await run(a, `${command} --site c`)).toEqual(saying(2, /no site is known as 'c'/));
      expect(await run(a, 'tenant open t0 --site b')).toEqual(saying(0, /1 done/));
      expect([await world.write(a, 't0'), await world.write(a, 't1')]).toEqual([true, false]);
      expect(await run(a, 'standby forget t0 --site b')).toEqual(
        saying(0, /^Site b unregistered from tenant t0$/),
      );
      expect(await run(a, 'standby forget t* --site b')).toEqual(saying(0, /1 skipped, 2 done/));
      expect(await run(a, 'standby forget --all --site b')).toEqual(saying(0, /3 skipped/));
      for (const name of world.names) await world.mustWrite(a, name);
      expect(await decisionsOf(world)).toEqual([]);
    }));
});

test('a site whose witnesses respond stores no decision, wakes no tenant, and forgets no standby', () =>
  play({ tenants: 2, cools: true }, async world => {
    const { a, b, archive } = world;
    for (const site of [a, b])
      expect(await run(site, 'tenant open --all')).toEqual(saying(0, /2 skipped\nNo decision/));
    expect(await run(a, 'tenant open x*')).toEqual(saying(1, /OBS_SITE_NO_MATCH/));
    archive.fail('silent', [a]);
    await restart(world);
    expect(await run(a, 'tenant open --all')).toMatchObject({ exitCode: 0 });
    expect((await decisionsOf(world)).flatMap(({ sites }) => sites)).toEqual([]);
    await world.scheduler.sleep(1_000);
    expect(await coldCount(world)).toBe(2);
    expect(await run(a, 'standby forget --all --site b')).toEqual(saying(3, /2 failed/));
  }));

describe('a site that has been promoted since it was excused, and responds without a leader', () => {
  const restartBesideIt = () =>
    play({ tenants: 2, hasArchive: false, sizes: [1, 3] }, async world => {
      const { a, b } = world;
      world.kill(b);
      await restart(world);
      expect(await run(a, 'tenant open --all')).toEqual(saying(0, /without site b/));
      world.kill(a);
      await world.start(b);
      await world.changeRoles(b, { kind: 'failover', overrides: ['primary'] });
      await world.mustWrite(b, 't0');
      for (const server of b.servers.slice(1)) server.kill();
      await restart(world);
      for (const name of world.names)
        expect(await world.write(a, name), `W26: the old primary of ${name} accepts a write`).toBe(false);
      expect(await decisionsOf(world)).toEqual([]);
    });

  test('keeps the old primaries closed', restartBesideIt);

  test('catches the mutant that takes such a response for silence', async () => {
    const mistake = wrap(
      RolePeers.prototype,
      it => it.control,
      (real, address, request) =>
        real(address, request).catch(error => {
          throw isLeaderless(error) ? new ObError('OBS_PEER_UNREACHABLE', { address, why: '' }) : error;
        }),
    );
    onTestFinished(applyPatches([mistake]));
    await expect(restartBesideIt()).rejects.toThrow('W26');
  });
});

test('a pattern opens only its tenants', () =>
  play({ tenants: 11, cools: true, isLone: true }, async world => {
    world.archive.fail('denied', [world.a]);
    await restart(world);
    expect(await run(world.a, 'tenant open t1*')).toEqual(saying(0, /2 done/));
    await world.scheduler.sleep(untilOverdueMs);
    expect(await run(world.a, 'status')).toEqual(saying(4, /9 tenants cannot open.*to open 2 tenants/s));
    expect([await world.write(world.a, 't10'), await world.write(world.a, 't2')]).toEqual([true, false]);
    expect(await run(world.a, 'tenant open --all')).toEqual(saying(0, /9 done/));
    expect(await decisionsOf(world)).toMatchObject([{ tenants: null }]);
    await world.mustWrite(world.a, 't2');
  }));

test('dormant tenants open by the decision', () =>
  play({ tenants: eagerReplicasMax + 6, isLone: true }, async world => {
    const { a } = world;
    world.archive.fail('silent', [a]);
    world.kill(a);
    await world.start(a);
    const tenants = await world.call<TenantInfo[]>(a, 'tenant-list');
    expect(tenants.filter(({ dormant }) => dormant !== undefined)).not.toEqual([]);
    expect(await run(a, 'tenant open --all')).toEqual(saying(0, /70 done/));
    for (const name of world.names) expect(await world.write(a, name), name).toBe(true);
  }));

test('cold tenants that a failover has left at a site open by its decision', () =>
  play({ tenants: 3, cools: true }, async world => {
    const { a, b, archive, scheduler } = world;
    world.kill(a);
    await world.changeRoles(b, { kind: 'failover', overrides: ['primary'] });
    await scheduler.sleep(15_000);
    archive.fail('silent', [b]);
    await scheduler.sleep(30_000);
    expect((await run(b, 'status')).output).not.toContain('cannot open');
    world.kill(b);
    await world.start(b);
    await scheduler.sleep(transitionMs);
    expect(await run(b, 'status')).toEqual(saying(4, /3 tenants cannot open/));
    expect(await run(b, 'tenant open --all')).toEqual(saying(0, /3 done/));
    for (const name of world.names) {
      const began = scheduler.now;
      await world.mustWrite(b, name);
      expect(scheduler.now - began, name).toBeLessThan(15_000);
      expect(await world.missing(b, name)).toEqual([]);
    }
  }));

async function keepsAnOlderCopyClosed(world: SiteRoles): Promise<void> {
  const { a, archive } = world;
  const { dataDirectory } = must(a.servers[0], 'a server').config;
  await restart(world, () => cpSync(dataDirectory, `${dataDirectory}.old`, { recursive: true }));
  await world.mustWrite(a, 't0');
  await world.untilAll(a, 'are archived', info => info.archive?.archivedLsn === info.log.endLsn);
  await restart(world, () => {
    rmSync(dataDirectory, { recursive: true });
    cpSync(`${dataDirectory}.old`, dataDirectory, { recursive: true });
  });
  archive.fail('denied', [a]);
  await restart(world);
  await world.call(a, 'site-open');
  expect(await world.write(a, 't0'), 'the older copy stays closed').toBe(false);
}

test('an older copy stays closed when the archive that showed it is away, also after a restart', () =>
  play({ tenants: 2, isLone: true }, async world => {
    const { a } = world;
    await keepsAnOlderCopyClosed(world);
    expect(await run(a, 'tenant open --all')).toEqual(
      saying(4, /t0 +incomplete .*older copy.*To discard those commits/),
    );
  }));
