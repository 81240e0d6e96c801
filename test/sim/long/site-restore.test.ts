/**
 * `restore --all` on whole sites under virtual time. Site b loses its disks, and is rebuilt from the archive.
 */
import { cpSync, globSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { readHeads } from '../../../src/archive/catalogue/inventory.ts';
import { ArchiveReader } from '../../../src/archive/restore-reader.ts';
import { must } from '../../../src/base/assert.ts';
import { ObError } from '../../../src/base/errors.ts';
import { mustBeAbandoned } from '../../../src/ops/site/restore/archive-takeover.ts';
import { openHostStore } from '../../../src/replica/sites/host-store.ts';
import { StandbyArchiveSource } from '../../../src/standby/archive-source.ts';
import { runCommand } from '../clusters/cli.ts';
import type { Site } from '../clusters/server.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

const play = (script: (world: SiteRoles) => Promise<void>, servers = 1) =>
  new SiteRoles({ tenants: 3, sizes: [1, servers] }, async world => {
    await run(world.a, 'standby unfollow b');
    const { id } = world.b;
    await empty(world);
    for (const name of world.names) await run(world.a, `standby forget ${name} --site ${id}`);
    await script(world);
  }).run();

async function empty(world: SiteRoles): Promise<void> {
  const { b, scheduler } = world;
  world.kill(b);
  await scheduler.sleep(1);
  for (const { config } of b.servers) {
    rmSync(config.dataDirectory, { recursive: true });
    mkdirSync(config.dataDirectory);
  }
  scheduler.block(b.bootstrap());
  await world.start(b);
  await scheduler.sleep(5_000);
}

async function run(site: Site, line: string, expected = 0): Promise<string> {
  const { exitCode, output } = await runCommand(must(site.servers[0].serving, 'a server'), line.split(' '));
  expect(exitCode, `${line}\n${output}`).toBe(expected);
  return output;
}

const restore = ({ b, archive }: SiteRoles, options = '', expected = 0): Promise<string> =>
  run(b, `restore --all --from ${archive.location} ${options}`.trim(), expected);

const tenantsOf = (world: SiteRoles) => world.call<TenantInfo[]>(world.b, 'tenant-list');
const rolesOf = async (world: SiteRoles): Promise<string[]> =>
  (await tenantsOf(world)).map(({ name, role }) => `${name} ${role}`).sort();
const primaries = ['t0 PRIMARY', 't1 PRIMARY', 't2 PRIMARY'];
const archivePath = ({ archive }: SiteRoles): string => archive.location.replace('file://', '');

const directoriesOf = (world: SiteRoles): Promise<string[]> =>
  Promise.all(
    world.names.map(
      async name => `tenant-${(await world.call<TenantInfo>(world.a, 'tenant-show', { name })).incarnation}`,
    ),
  );

async function lose(world: SiteRoles): Promise<void> {
  await world.scheduler.sleep(25_000);
  world.kill(world.a);
}

test('a rehearsal only reads, and a takeover waits for the end of production', () =>
  play(async world => {
    const { a, b, scheduler } = world;
    await run(a, 'group create pair t0 t1');
    await scheduler.sleep(25_000);
    const costs = vi.spyOn(scheduler.costs, 'add');
    onTestFinished(() => costs.mockRestore());
    await restore(world);
    expect(await restore(world, '--take-over --primary-down', 3)).toContain('OBS_SITE_ARCHIVE_IN_USE');
    const calls = costs.mock.calls.flatMap(([kind, who, what]) =>
      kind === 'archive' && who === 'b1' ? what : [],
    );
    expect(calls).not.toEqual([]);
    expect(calls.filter(call => !/^(get|list|preflight read)/.test(call))).toEqual([]);
    expect(await run(a, `restore --all --from ${world.archive.location}`, 3)).toContain('has tenants');

    for (const name of world.names) await world.mustWrite(a, name);
    await run(a, 'tenant drop t2 --force');
    await lose(world);
    for (let repeats = 0; repeats < 2; repeats += 1) {
      expect(await restore(world, '--take-over --primary-down')).not.toContain('not restored');
      expect(await rolesOf(world)).toEqual(['t0 PRIMARY', 't1 PRIMARY']);
      await scheduler.sleep(25_000);
    }
    expect(await tenantsOf(world)).toMatchObject(
      Array(2).fill({ group: { name: 'pair' }, logMode: 'ARCHIVELOG' }),
    );
    expect([await world.missing(b, 't0'), await world.missing(b, 't1')]).toEqual([[], []]);
    await world.start(a);
    await scheduler.sleep(5_000);
    expect([await world.write(a, 't0'), await world.write(b, 't0')]).toEqual([false, true]);
  }));

test('a takeover sees a primary that delays its archive while a standby has the log', () =>
  new SiteRoles({ tenants: 1 }, async world => {
    const { host } = must(world.b.servers[0].serving, 'a server').parts;
    const store = await openHostStore(host, world.archive.location, 'read');
    const writeFor = async (seconds: number): Promise<void> => {
      for (let left = seconds * 2; left > 0; left -= 1)
        await Promise.all([world.mustWrite(world.a, 't0'), world.scheduler.sleep(500)]);
    };
    await writeFor(20);
    const heads = await readHeads(store, host.clock, await tenantsOf(world));
    const guard = mustBeAbandoned({ ...host, store }, heads, host.clock.now());
    await Promise.all([
      expect(guard).rejects.toMatchObject({ code: 'OBS_SITE_ARCHIVE_IN_USE' }),
      writeFor(15),
    ]);
  }).run());

test('a takeover at an earlier time gives the tenants of that time, also to the next restore', () =>
  play(async world => {
    const { a, b, scheduler } = world;
    scheduler.waitsForFiles = true;
    await run(a, 'token create leaked --tenant t0');
    await scheduler.sleep(1_000);
    const untilScn = Math.floor(must(a.servers[0].serving, 'a server').process.clock.wall());
    await scheduler.sleep(2_000);
    await world.mustWrite(a, 't0');
    for (const line of ['revoke leaked', 'create first', 'create second'])
      await run(a, `token ${line} --tenant t0`);
    for (const line of ['drop t1 --force', 'drop t2 --force', 'create t2', 'create later'])
      await run(a, `tenant ${line}`);
    await lose(world);
    await restore(world, `--until-scn ${untilScn}`);
    expect(await restore(world, '--take-over --primary-down', 3)).toContain(`to SCN ${untilScn}`);
    const unreadable = vi.spyOn(ArchiveReader.prototype, 'currentHead');
    onTestFinished(() => unreadable.mockRestore());
    unreadable.mockRejectedValue(new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest: 'it', why: 'it is down' }));
    expect(await restore(world, `--until-scn ${untilScn} --take-over --primary-down`, 4)).toContain(
      'its passwords',
    );
    expect(await world.write(b, 't0')).toBe(false);
    unreadable.mockRestore();
    for (const tokens of [['first', 'second'], ['second']]) {
      await restore(world, `--until-scn ${untilScn} --take-over --primary-down`);
      expect((await run(b, 'token list --tenant t0')).match(/leaked|first|second/g)).toEqual(tokens);
      await run(b, `token revoke ${tokens[0]} --tenant t0`);
      await world.mustWrite(b, 't1');
      await scheduler.sleep(25_000);
    }
    await empty(world);
    await restore(world, '--take-over --primary-down');
    expect(await rolesOf(world)).toEqual(primaries);
    const missing = await Promise.all(world.names.map(name => world.missing(b, name)));
    expect(missing.map(({ length }) => length)).toEqual([1, 0, 0]);
  }));

test('a cluster that is killed again and again finishes the takeover', () =>
  play(async world => {
    const { b, scheduler } = world;
    await lose(world);
    const request = { from: world.archive.location, takeOver: true, force: true, parallel: 1 };
    const isAtWork = async (stage: (tenant: TenantInfo) => boolean) => (await tenantsOf(world)).some(stage);
    for (const stage of [
      ({ name }: TenantInfo) => name === 't1',
      ({ switchoverStatus }: TenantInfo) => switchoverStatus.includes('FLASHBACK'),
    ]) {
      const outcome = world.call(b, 'site-restore', request).catch(() => 'interrupted');
      for (let polls = 0; polls < 3_000 && !(await isAtWork(stage)); polls += 1) await scheduler.sleep(5);
      world.kill(b);
      expect(await outcome).toBe('interrupted');
      await world.start(b);
      await scheduler.sleep(5_000);
    }
    await restore(world, '--take-over --primary-down');
    expect(await rolesOf(world)).toEqual(primaries);
    for (const name of world.names) expect(await world.missing(b, name)).toEqual([]);
  }, 3));

test('without a catalogue, the last history of a name is restored, and opened only on request', () =>
  play(async world => {
    for (const line of ['drop t1 --force', 'drop t2 --force', 'create t2'])
      await run(world.a, `tenant ${line}`);
    const { incarnation } = await world.call<TenantInfo>(world.a, 'tenant-show', { name: 't2' });
    await lose(world);
    await world.scheduler.sleep(1);
    rmSync(join(archivePath(world), 'catalogue'), { recursive: true });
    expect(await restore(world, '', 4)).toContain('needs --include-uncertain');
    await restore(world, '--include-uncertain');
    expect(await restore(world, '--take-over --primary-down', 4)).toMatch(
      /presumably replaced[^]*no catalogue/,
    );
    await restore(world, '--take-over --primary-down --include-uncertain --except t1');
    expect(await rolesOf(world)).toEqual(['t0 PRIMARY', 't1 STANDBY', 't2 PRIMARY']);
    expect(await tenantsOf(world)).toContainEqual(expect.objectContaining({ incarnation }));
  }));

test('a tenant whose data the archive has lost is named, and does not stop the others', () =>
  play(async world => {
    const [, t1, t2] = await directoriesOf(world);
    await lose(world);
    await world.scheduler.sleep(1);
    for (const path of globSync(
      join(archivePath(world), `{tenants/t0,tenants/t1,${t1},${t2}/{round-*,backup,manifest}}`),
    ))
      rmSync(path, { recursive: true });
    expect(await restore(world, '--take-over --primary-down', 4)).toMatch(/t1 +failed[^]*t2 +failed/);
    expect(await rolesOf(world)).toEqual(['t0 PRIMARY']);
  }));

/** Writes twice more, and loses site a. Returns the objects of each tenant's first write. */
async function loseAfterWrites(world: SiteRoles): Promise<{ manifest: string; segment: string }[]> {
  const directories = await directoriesOf(world);
  const filesOf = (directory: string): string[] =>
    globSync(join(archivePath(world), directory, '{manifest/*,round-*/*/*/*}')).sort();
  await world.scheduler.sleep(25_000);
  const before = new Set(directories.flatMap(filesOf));
  for (let turn = 0; turn < 2; turn += 1) {
    for (const name of world.names) await world.mustWrite(world.a, name);
    await world.scheduler.sleep(3_000);
  }
  await lose(world);
  await world.scheduler.sleep(1);
  return directories.map(directory => {
    const added = filesOf(directory).filter(path => !before.has(path));
    // Inline log is lost with its manifest.
    return { manifest: added[0], segment: added.find(path => path.includes('/round-')) ?? added[0] };
  });
}

const lostRows = (world: SiteRoles): Promise<number[]> =>
  Promise.all(world.names.map(async name => (await world.missing(world.b, name)).length));

test('a copy with holes is opened at its whole prefixes on request, and continued', () =>
  play(async world => {
    const { b, scheduler, archive } = world;
    const [t0, t1, t2] = await loseAfterWrites(world);
    for (const path of [t0.manifest, t1.segment, t2.manifest]) renameSync(path, `${path}.away`);
    expect(await restore(world, '--take-over --primary-down', 4)).toMatch(
      /t0 .*include-uncertain.*manifest.*whole up to/,
    );
    expect(await lostRows(world)).toEqual([2, 2, 2]);
    expect(await run(b, `restore alone --from ${archive.location}?tenant=t0`, 4)).toContain('whole up to');
    await run(b, 'tenant drop alone --force');

    renameSync(`${t2.manifest}.away`, t2.manifest);
    expect(await restore(world, '--take-over --include-uncertain', 3)).toContain('OBS_ROLE_STOP_UNPROVEN');
    expect(await world.write(b, 't0')).toBe(false);
    for (let repeats = 0; repeats < 2; repeats += 1) {
      await restore(world, '--take-over --primary-down --include-uncertain');
      for (const name of world.names) await world.mustWrite(b, name);
      await scheduler.sleep(25_000);
    }
    expect(globSync(t0.manifest)).toEqual([]);
    await empty(world);
    await restore(world, '--take-over --primary-down');
    expect([await rolesOf(world), await lostRows(world)]).toEqual([primaries, [2, 2, 0]]);
  }));

test('a group stops at the hole of one member, and a rehearsal keeps log that is lost later', () =>
  play(async world => {
    await run(world.a, 'group create pair t0 t1');
    // The members have a common time only if what remains of t0 ends after the first backup of t1.
    await world.mustWrite(world.a, 't0');
    const [t0, t1, t2] = await loseAfterWrites(world);
    rmSync(t0.manifest);
    await restore(world, '', 4);
    rmSync(t2.manifest);
    await restore(world, '--take-over --primary-down --include-uncertain', 4);
    await run(world.b, 'failover t2 --force');
    expect([await rolesOf(world), await lostRows(world)]).toEqual([primaries, [2, 2, 0]]);

    const members = [t0, t1].map(({ manifest }, index) => ({
      name: `copy${index}`,
      from: `${world.archive.location}?tenant=${/tenant-([^/]+)/.exec(manifest)?.[1]}`,
    }));
    const restoreGroup = (bound: object) =>
      world.call(world.b, 'group-restore', { name: 'copies', members, ...bound });
    const untilScn = await restoreGroup({}).catch((error: ObError) => error.details['restorableScn']);
    expect(await restoreGroup({ untilScn })).toMatchObject({ untilScn });
  }));

test('the standbys of a lost site poll in turns, and follow it when it returns', () =>
  play(async world => {
    const { a, b, scheduler } = world;
    for (let index = 3; index < 12; index += 1) await run(a, `tenant create t${index}`);
    await lose(world);
    await scheduler.sleep(60_000);
    await restore(world);
    await scheduler.sleep(5_000);
    const reads = vi.spyOn(StandbyArchiveSource.prototype, 'read');
    onTestFinished(() => reads.mockRestore());
    await scheduler.sleep(10_000);
    expect(reads.mock.calls.length).toBeLessThan(45);
    await world.start(a);
    await world.mustWrite(a, 't0');
    await world.eventually('t0 follows', async () => (await world.missing(b, 't0')).length === 0);
    await run(a, 'tenant erase t1 --yes');
    expect(await restore(world, '', 4)).toMatch(/t1 +incomplete .* tenant drop t1 --force/);
    expect(await world.missing(b, 't1')).toEqual([]);
    expect(await run(b, 'failover t1', 1)).toContain('OBS_SITE_TENANT_DROPPED');
    await run(b, 'tenant drop t1 --force');
    await restore(world);
    expect(await rolesOf(world)).not.toContain('t1 STANDBY');
  }));

test('a site that took over a copy of the archive leaves the original alone', () =>
  play(async world => {
    const { a, b, scheduler } = world;
    await run(a, 'group create pair t0 t1');
    await run(a, 'tenant drop t2 --yes');
    await scheduler.sleep(25_000);
    const [original, copy] = [archivePath(world), `${archivePath(world)}-copy`];
    cpSync(original, copy, { recursive: true });
    await run(b, `restore --all --from ${copy} --take-over --primary-down`);
    await scheduler.sleep(10_000);
    for (const line of [
      'group drop pair',
      'tenant drop t0 --yes',
      'tenant erase t0 --yes',
      'tenant undrop t2',
    ])
      await run(b, line);
    const namesIn = (path: string): string[] => globSync('*', { cwd: join(path, 'tenants') }).sort();
    expect([namesIn(original), namesIn(copy)]).toEqual([world.names, ['t1', 't2']]);
    await run(a, 'tenant undrop t2');
    for (const name of world.names) await world.mustWrite(a, name);
  }));

test('tenants that have left the archive are opened only on request', () =>
  new SiteRoles({ tenants: 4 }, async world => {
    const { a, b } = world;
    await run(b, `archive default ${world.archive.location}-of-b?create=true`);
    await run(a, 'archive stop t0');
    await run(b, 'switchover t1');
    await lose(world);
    await run(b, 'failover t2 --primary-down');
    await world.scheduler.sleep(10_000);
    await empty(world);
    expect(await restore(world, '--take-over --primary-down', 4)).toMatch(
      /t0 .*no longer archived.*\nt1 .*took it over.*\nt2 .*took it over/,
    );
    expect(await rolesOf(world)).toEqual(['t0 STANDBY', 't1 STANDBY', 't2 STANDBY', 't3 PRIMARY']);
    await restore(world, '--take-over --primary-down --include-uncertain');
    expect(await rolesOf(world)).toEqual([...primaries, 't3 PRIMARY']);
  }).run());

test('a takeover opens above the epochs of cold handovers, so its drops count', () =>
  new SiteRoles({ tenants: 2, cools: true }, async world => {
    const { a, b } = world;
    for (const site of [b, a]) {
      await world.untilCold();
      await world.changeRoles(site, { kind: 'switchover' });
    }
    await lose(world);
    await empty(world);
    await restore(world, '--take-over --primary-down');
    expect((await tenantsOf(world)).map(({ roleEpoch }) => roleEpoch)).toEqual([50, 50]);
    await world.start(a);
    expect(await world.write(a, 't1')).toBe(false);
    world.kill(a);
    await world.mustWrite(b, 't1');
    await run(b, 'tenant drop t0 --yes');
    await world.scheduler.sleep(15_000);
    await empty(world);
    await restore(world, '--take-over --primary-down');
    expect(await rolesOf(world)).toEqual(['t1 PRIMARY']);
    expect(await world.missing(b, 't1')).toEqual([]);
  }).run());

test('a failover from the archive alone fences the taker of cold handovers', () =>
  new SiteRoles({ tenants: 1, cools: true }, async world => {
    const { a, b } = world;
    for (const site of [b, a]) {
      await world.untilCold();
      await world.changeRoles(site, { kind: 'switchover' });
    }
    await lose(world);
    await empty(world);
    await world.call(b, 'standby-create', { name: 't0', source: `LOCATION=${world.archive.location}` });
    await run(b, 'failover t0 --primary-down');
    await world.mustWrite(b, 't0');
    await world.start(a);
    await world.untilAll(a, 'are fenced', ({ role }) => role === 'STANDBY');
    expect([await world.write(a, 't0'), await world.write(b, 't0')]).toEqual([false, true]);
    expect(await world.missing(b, 't0')).toEqual([]);
  }).run());
