/** The site's catalogue, drop, undrop and erase, on two whole sites under virtual time. */
import { cpSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { JobList } from '../../../src/api/cluster/job-types.ts';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { writeRecords } from '../../../src/archive/catalogue/objects.ts';
import { EpochFence } from '../../../src/archive/chain/epoch-fence.ts';
import { ObjectDirectory } from '../../../src/archive/file/object-directory.ts';
import { must } from '../../../src/base/assert.ts';
import { SiteCatalogue } from '../../../src/ops/catalogue/site-catalogue.ts';
import { SiteExchange } from '../../../src/ops/catalogue/site-exchange.ts';
import { openHostStore } from '../../../src/replica/sites/host-store.ts';
import { executeAt } from '../clusters/clients.ts';
import { SimObserver } from '../clusters/observer.ts';
import type { Site } from '../clusters/server.ts';
import { archivePath, findings, namesAt, play, run, show, succeed } from '../clusters/site-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

/**
 * The paths at both sites and in the archive that belong to the tenant or name it, other than the sys
 * tenants'.
 */
function traces(world: SiteRoles, { name, incarnation }: TenantInfo): string[] {
  return readdirSync(dirname(archivePath(world)), { recursive: true, withFileTypes: true }).flatMap(entry => {
    const path = join(entry.parentPath, entry.name);
    const isText = entry.isFile() && /catalogue|replica\.json/.test(path);
    const isNamed = isText && readFileSync(path, 'utf8').includes(`"${name}"`);
    return isNamed || path.includes(incarnation) || entry.name.split('-')[0] === name ? path : [];
  });
}

test('a dropped tenant leaves both sites, and comes back with its last commit and its settings', () =>
  play(
    async world => {
      const { a, b } = world;
      await succeed(a, 'jobs schedule backup t0 --every 3h');
      await succeed(a, 'protection t0 maximum-availability');
      await world.mustWrite(a, 't0');
      expect(await succeed(a, 'tenant drop t0 --yes')).toContain('tenant undrop t0');
      await world.scheduler.sleep(5_000);
      expect([await namesAt(world, b), await findings(world, b)]).toEqual([['t1'], []]);
      expect(await succeed(b, 'tenant list --dropped')).toContain('t0');

      await succeed(a, 'tenant undrop t0');
      await world.mustWrite(a, 't0');
      await world.eventually(
        't0 is protected',
        async () => (await show(world, a, 't0')).protection?.level === 'maximum-availability',
      );
      await world.scheduler.sleep(3_000);
      world.kill(a);
      await succeed(b, 'failover --all --primary-down');
      expect(await world.missing(b, 't0')).toEqual([]);
      await world.scheduler.sleep(3_000);
      const { jobs } = await world.call<JobList>(b, 'jobs', { tenant: 't0' });
      expect(jobs.find(({ kind }) => kind === 'backup')?.schedule.when).toBe('3h');
    },
    [3, 1],
  ));

test('an ordinary drop is refused while the last commits cannot be archived', () =>
  play(async world => {
    await world.archive.become('unmounted');
    await world.mustWrite(world.a, 't0');
    expect((await run(world.a, 'tenant drop t0 --yes')).output).toContain('OBS_SITE_REMOVAL_REFUSED');
    expect(await world.write(world.a, 't0')).toBe(true);
    expect(await succeed(world.a, 'tenant drop t0 --force')).toContain('may lack the last commits');
  }));

test('a site that was away learns from the archive what was dropped, replaced and created', () =>
  play(async world => {
    const { a, b } = world;
    world.kill(b);
    for (const line of ['drop t0 --force', 'drop t1 --yes', 'create t1', 'create new'])
      await succeed(a, `tenant ${line}`);
    const { incarnation } = await show(world, a, 't1');
    await world.scheduler.sleep(8_000);
    world.kill(a);
    await world.start(b);
    expect((await run(b, 'failover t0 --primary-down')).output).toContain('OBS_SITE_TENANT_DROPPED');
    expect((await run(b, 'reinstate --all --plan')).output).toMatch(/new +incomplete/);
    const outcomes = await world.changeRoles(b, { kind: 'failover', overrides: ['primary'] });
    expect(outcomes.map(({ tenant, state, error }) => `${tenant} ${error?.code ?? state}`).sort()).toEqual([
      'new done',
      't0 OBS_SITE_TENANT_DROPPED',
      't1 OBS_SITE_TENANT_DROPPED',
    ]);
    // Only the archive says that the earlier t1 was dropped, so its copy waits for the operator.
    expect(outcomes.find(({ tenant }) => tenant === 't1')?.detail).toContain('tenant drop t1 --force');
    await succeed(b, 'tenant drop t1 --force');
    await succeed(b, 'failover t1* --primary-down');
    expect(await show(world, b, 't1')).toMatchObject({ incarnation, role: 'PRIMARY' });
    await succeed(b, 'tenant undrop t0');
    expect(await world.missing(b, 't0')).toEqual([]);
    await world.start(a);
    await world.eventually(
      'the old primary gives way',
      async () => (await show(world, a, 'new')).role === 'STANDBY',
    );
  }));

test('an erase removes every file, and finishes at a server, a site and an archive that were away', () =>
  play(
    async world => {
      const { a, b } = world;
      world.kill(b);
      await world.archive.become('unmounted');
      await world.mustWrite(a, 't0');
      world.kill(a);
      await world.archive.become('available');
      await world.start(b);
      await world.eventually(
        'b takes over',
        async () => (await run(b, 'failover --all --primary-down')).exitCode === 0,
      );
      await world.start(a);
      const tenant = await show(world, b, 't0');
      await world.eventually('a saves its commit', async () => {
        await run(a, 'reinstate t0');
        return traces(world, tenant).some(path => path.includes('diverged'));
      });
      expect((await run(a, 'tenant erase t0 --yes')).output).toContain('is at b');
      expect((await run(b, 'tenant erase t0')).output).toContain('OBS_CLI_ERASE_UNCONFIRMED');
      expect(await world.write(b, 't0')).toBe(true);

      world.kill(a);
      b.servers.find(({ serving }) => !serving?.parts.control.node.leadsRoot)?.kill();
      await world.archive.become('unmounted');
      const { exitCode, output } = await run(b, 'tenant erase t0 --yes');
      expect([exitCode === 0, output.match(/^\w+(?= \S+ +pending)/gm)], output).toEqual([
        false,
        ['server', 'archive', 'site'],
      ]);
      world.kill(b);
      await world.archive.become('available');
      await Promise.all([world.start(a), world.start(b)]);
      await world.scheduler.sleep(60_000);
      expect([traces(world, tenant), await findings(world, b)]).toEqual([[], []]);
      expect(await world.missing(b, 't1')).toEqual([]);
    },
    [1, 3],
  ));

test('a stale primary does not bring back what its successor has dropped or erased', () =>
  play(async world => {
    const { a, b } = world;
    const erased = await show(world, a, 't1');
    world.kill(a);
    await succeed(b, 'failover --all --primary-down');
    await succeed(b, 'tenant drop t0 --yes');
    await run(b, 'tenant erase t1 --yes');
    await world.start(a);
    for (let round = 0; round < 100; round += 1) {
      expect([await world.write(a, 't0'), await world.write(a, 't1')]).toEqual([false, false]);
      await world.scheduler.sleep(200);
    }
    expect([await namesAt(world, b), traces(world, erased)]).toEqual([[], []]);
  }));

test('retention removes a dropped tenant after its window, unless another site has opened it', () =>
  play(async world => {
    const { a, b } = world;
    const [expiring, opened] = [await show(world, a, 't0'), await show(world, a, 't1')];
    await succeed(a, 'jobs schedule retention --every 1h --keep 60s');
    for (const name of world.names) await succeed(a, `tenant drop ${name} --force`);
    world.kill(a);
    await succeed(b, 'failover t1 --force');
    await world.scheduler.sleep(5_000);
    world.kill(b);
    await world.start(a);
    const isArchived = ({ incarnation }: TenantInfo) =>
      readdirSync(archivePath(world)).includes(`tenant-${incarnation}`);
    await world.scheduler.sleep(30_000);
    expect(isArchived(expiring)).toBe(true);
    await world.scheduler.sleep(40_000);
    expect([isArchived(expiring), isArchived(opened)]).toEqual([false, true]);
    expect((await run(a, 'tenant undrop t0')).output).toContain('no such dropped tenant');
    await world.start(b);
    await world.eventually('the standby is gone', async () => (await namesAt(world, b)).join() === 't1');
  }));

test('a paired standby crosses a gap through the archive, and fences that although it has its own', () => {
  const sites = new SiteRoles({ tenants: 1 }, async world => {
    const { a, b } = world;
    await world.call(b, 'archive-default', { dest: `${world.archive.location}-of-b?create=true` });
    world.kill(b);
    await world.scheduler.sleep(70_000);
    const serving = must(a.servers[0]?.serving, 'a server');
    const { log } = serving.parts.registry.get('t0');
    const needed = log.state().end.lsn;
    await executeAt(serving, 't0', 'CREATE TABLE filler (bytes)');
    await world.eventually('the log is recycled', async () => {
      await executeAt(serving, 't0', 'INSERT INTO filler VALUES (randomblob(150000))');
      await world.call(a, 'tenant-checkpoint', { name: 't0' });
      return log.state().beginLsn > needed;
    });
    await world.mustWrite(a, 't0');
    await world.start(b);
    await world.eventually('b has caught up', async () => (await world.missing(b, 't0')).length === 0);
    world.kill(a);
    const claims = vi.spyOn(EpochFence.prototype, 'claimEpoch');
    onTestFinished(() => claims.mockRestore());
    expect(await succeed(b, 'failover t0 --primary-down')).toContain(`${world.archive.location} is fenced`);
    expect(claims.mock.settledResults[0]).toMatchObject({ value: { kind: 'claimed' } });
  });
  for (const { config } of sites.a.servers) Object.assign(config.log, { diskBytesMax: 2_097_152 });
  return sites.run();
});

test('cold tenants are dropped and erased like any other', () =>
  new SiteRoles({ tenants: 2, cools: true }, async world => {
    const { a, b } = world;
    const erased = await show(world, a, 't1');
    await world.untilCold();
    await succeed(a, 'tenant erase t1 --yes');
    expect(traces(world, erased)).toEqual([]);
    await succeed(a, 'tenant drop t0 --force');
    world.kill(a);
    expect((await run(b, 'failover --all --primary-down')).output).toContain('OBS_SITE_TENANT_DROPPED');
    await succeed(b, 'tenant undrop t0');
    expect(await world.missing(b, 't0')).toEqual([]);
  }).run());

test('tokens move with the whole site, and a revocation reaches both', () =>
  play(async world => {
    const { a, b } = world;
    const tokensAt = async (site: Site) => {
      await world.scheduler.sleep(4_000);
      return (await world.call<{ name: string }[]>(site, 'token-list')).map(({ name }) => name);
    };
    for (const name of ['kept', 'leaked']) await world.call(a, 'token-create', { name, scope: 'read' });
    await tokensAt(a);
    world.kill(a);
    await succeed(b, 'failover t0 --primary-down');
    expect(await tokensAt(b)).toEqual([]);
    await succeed(b, 'failover --all --primary-down');
    expect(await tokensAt(b)).toEqual(['kept', 'leaked']);
    await world.start(a);
    await world.call(a, 'token-revoke', { name: 'leaked' });
    expect(await tokensAt(b)).toEqual(['kept']);
  }));

test('after an automatic failover, status leads to a tenant that only the archive has', () =>
  play(async world => {
    const { a, b, scheduler, network } = world;
    const observer = new SimObserver(scheduler);
    const terms = { observer: 'observer:2889', secret: 'secret'.repeat(8), others: 'promote' };
    await world.call(a, 'auto-failover-enable', { ...terms, thresholdMs: 5_000 });
    await scheduler.sleep(5_000);
    network.partition(a.hosts, b.hosts);
    await scheduler.sleep(30_000);
    await succeed(a, 'tenant create new');
    await scheduler.sleep(30_000);
    observer.cutOff.add(a.name);
    world.kill(a);
    await world.mustWrite(b, 't0');
    await scheduler.sleep(5_000);
    const finding = (await findings(world, b)).find(({ subject }) => subject === 'new');
    expect(finding?.nextStep).toContain('failover --all');
    expect(await succeed(b, 'failover --all --primary-down')).toMatch(/new +done/);
  }));

test('an erase removes only its own tenant from the replicas that a recovery has set aside', () =>
  play(async world => {
    const { a } = world;
    const folder = join(a.servers[0].config.dataDirectory, 'tenants');
    for (const name of world.names) {
      const { tenantId } = await show(world, a, name);
      cpSync(join(folder, String(tenantId)), join(folder, `unlisted.${name}`), { recursive: true });
    }
    for (const line of ['t0 --yes', 't1 --plan']) await succeed(a, `tenant erase ${line}`);
    expect(readdirSync(folder).filter(name => name.startsWith('unlisted'))).toEqual(['unlisted.t1']);
  }));

test('the catalogue costs no request while nothing changes, and is written again if it is lost', () =>
  play(async world => {
    const [lists, exchanges] = [
      vi.spyOn(ObjectDirectory.prototype, 'list'),
      vi.spyOn(SiteExchange.prototype, 'serve'),
    ];
    onTestFinished(() => void vi.restoreAllMocks());
    await world.mustWrite(world.a, 't0');
    await world.scheduler.sleep(60_000);
    expect([
      lists.mock.calls.filter(([prefix]) => prefix.startsWith('catalogue')),
      exchanges.mock.calls,
    ]).toEqual([[], []]);
    rmSync(join(archivePath(world), 'catalogue'), { recursive: true });
    await succeed(world.a, 'tenant create new');
    await world.scheduler.sleep(8_000);
    expect(traces(world, await show(world, world.a, 't0')).join()).toContain('/catalogue/');
  }));

test('idle warm tenants cause no plan at either site', () =>
  play(async world => {
    await succeed(world.a, 'protection t0 maximum-availability');
    await world.scheduler.sleep(70_000);
    const plans = vi.spyOn(SiteCatalogue.prototype, 'observe');
    onTestFinished(() => void vi.restoreAllMocks());
    await world.scheduler.sleep(65_000);
    expect(plans.mock.calls.length).toBe(0);
  }));

test('a primary is erased neither under the name of its standby, nor by a writer of its archive', () =>
  play(async world => {
    const { a, b, archive } = world;
    await succeed(a, `standby create twin --location ${archive.location}?tenant=t0`);
    expect((await run(a, 'tenant erase twin --yes')).output).toContain('it is a standby of t0');

    const { incarnation } = await show(world, a, 't1');
    const { host } = must(b.servers[0].serving, 'a server').parts;
    const store = await openHostStore(host, archive.location, 'write');
    await writeRecords(store, [{ kind: 'erased', incarnation, epoch: 2 }], () => 'stray');
    await run(b, 'failover --all --plan');
    await world.scheduler.sleep(10_000);
    expect([await world.write(a, 't0'), await world.write(a, 't1')]).toEqual([true, true]);
  }));

test('an erase spares a new tenant of the same name unless it is selected', () =>
  play(async world => {
    const { a } = world;
    const { incarnation } = await show(world, a, 't0');
    for (const line of ['drop t0 --yes', 'create t0']) await succeed(a, `tenant ${line}`);
    expect((await run(a, 'tenant erase t0 --yes')).output).toContain(`${incarnation} (dropped)`);
    await succeed(a, `tenant erase t0 --yes --incarnation ${incarnation}`);
    expect(await namesAt(world, a)).toContain('t0');
  }));

test('an ordinary operation logs few lines beside its audit records', () => {
  const lines: string[] = [];
  return new SiteRoles({ tenants: 1, trace: line => lines.push(line) }, async world => {
    const { a, b } = world;
    const check = async (site: Site, command: string): Promise<void> => {
      lines.length = 0;
      await succeed(site, command);
      await world.scheduler.sleep(10_000);
      const logged = lines.filter(line => line.includes('"tenant":"shop"'));
      if (command.includes('create')) expect(logged.join()).toContain(' b1 replica became leader');
      for (const server of ['a1', 'b1']) {
        const own = logged.filter(line => line.includes(` ${server} `) && !line.includes('cluster event'));
        expect.soft(own.length, own.join('\n')).toBeLessThanOrEqual(2);
      }
    };
    await check(a, 'tenant create shop');
    await check(b, 'switchover shop');
    world.kill(b);
    await check(a, 'failover shop --primary-down');
    await check(a, 'tenant drop shop --yes');
  }).run();
});
