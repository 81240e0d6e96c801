/** A server that missed its site's last changes recovers the cluster, and learns them from the archive. */
import { cpSync, globSync, renameSync, rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import type { Random } from '../../../src/platform/random.ts';
import { Survivor } from '../../../src/server/survivor/survivor.ts';
import type { WorkerPool } from '../../../src/tenant/main/worker-pool.ts';
import { createTable, executeAt } from '../clusters/clients.ts';
import { SimProcess } from '../clusters/process.ts';
import type { Server } from '../clusters/server.ts';
import { findings, run, show, succeed, takeStep, untilFollowed } from '../clusters/site-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

async function recover(
  { scheduler, network }: SiteRoles,
  { name, config }: Server,
  random: Random,
  planOnly = false,
) {
  await scheduler.sleep(0);
  const process = new SimProcess(scheduler, {} as WorkerPool, config.dataDirectory, () => 1);
  const { disk, clock } = process;
  scheduler.waitsForFiles = true;
  try {
    const net = network.netOf(name, process);
    using survivor = await Survivor.open(config, { disk, clock, random, net, logger: silentLogger });
    const tenants = await survivor.tenants();
    const account = await survivor.compareWithArchives();
    if (!planOnly) await survivor.continueAlone(tenants, account.ended);
    return account;
  } finally {
    scheduler.waitsForFiles = false;
    process.kill();
  }
}

test.each(['available', 'silent'] as const)(
  'a recovery accounts for the catalogue of an archive that is %s',
  state =>
    new SiteRoles({ tenants: 3, sizes: [3, 1], cools: true }, async world => {
      const { a, b, scheduler } = world;
      const survivor = must(a.servers[2], 'a server');
      const { random } = must(survivor.serving, 'a server').parts.host;
      const { incarnation } = await show(world, a, 't0');
      await succeed(a, 'token create leaked');
      const createInZone1 = async (name: string): Promise<void> => {
        await succeed(a, `tenant create ${name} --locality F@zone1`);
        await executeAt(must(a.servers[0].serving, 'a server'), name, createTable);
        await world.mustWrite(a, name);
      };
      await createInZone1('apart');
      await scheduler.sleep(10_000);
      await world.untilCold();
      survivor.kill();
      await scheduler.sleep(8_000);
      // Only the archive hears of what follows.
      world.kill(b);
      for (const line of ['tenant erase t0 --yes', 'token revoke leaked']) await run(a, line);
      await succeed(a, 'tenant drop t1 --yes');
      await createInZone1('new');
      await scheduler.sleep(10_000);
      world.kill(a);

      await world.archive.become('unmounted');
      expect((await recover(world, survivor, random, true)).unread).toEqual([
        expect.stringContaining('may reopen'),
      ]);
      await world.archive.become(state);
      const { ended, absent, warnings, unread } = await recover(world, survivor, random);
      expect([ended.size, absent.map(({ tenant }) => tenant), warnings.length, unread.length]).toEqual(
        state === 'available' ? [2, ['new'], 1, 0] : [0, [], 0, 1],
      );
      await world.archive.become('available');
      survivor.start();
      await world.start(b);
      await scheduler.sleep(15_000);
      await world.mustWrite(a, 't2');
      expect([await world.write(a, 't0'), await world.write(a, 't1')]).toEqual([false, false]);
      expect(await world.call(a, 'token-list')).toEqual([]);

      await takeStep(world, a, 't0', `tenant erase t0 --incarnation ${incarnation} --yes`);
      expect(globSync('tenants/*t0*', { cwd: survivor.config.dataDirectory })).toEqual([]);
      await takeStep(world, a, 't1', 'tenant drop t1 --force');
      await succeed(a, 'tenant undrop t1');
      await takeStep(world, a, 'new', 'tenant undrop new');
      await succeed(a, 'tenant drop apart --force');
      expect((await run(a, 'tenant undrop apart')).output).toContain('Tenant apart is back');
      for (const name of ['t1', 'new', 'apart']) await untilFollowed(world, a, b, name);
      expect(await findings(world, a)).toEqual([]);
    }).run(),
);

test('a server that starts from an older copy of its disk accounts for the catalogue too', () =>
  new SiteRoles({ tenants: 1, cools: true }, async world => {
    const { a, b, scheduler } = world;
    const { dataDirectory } = a.servers[0].config;
    const restartAfter = async (change: () => void): Promise<void> => {
      await scheduler.sleep(10_000);
      world.kill(a);
      await scheduler.sleep(1);
      change();
      await world.start(a);
      await scheduler.sleep(10_000);
    };
    const create = async (name: string): Promise<void> => {
      await succeed(a, `tenant create ${name}`);
      await executeAt(must(a.servers[0].serving, 'a server'), name, createTable);
      await world.mustWrite(a, name);
    };
    world.kill(b);
    await create('erased');
    const { incarnation } = await show(world, a, 'erased');
    await restartAfter(() => cpSync(dataDirectory, `${dataDirectory}.old`, { recursive: true }));
    await run(a, 'tenant erase erased --yes');
    await create('late');
    await restartAfter(() => {
      rmSync(dataDirectory, { recursive: true });
      renameSync(`${dataDirectory}.old`, dataDirectory);
    });
    expect(await world.write(a, 'erased')).toBe(false);
    await takeStep(world, a, 'late', 'tenant undrop late');
    expect(await world.missing(a, 'late')).toEqual([]);
    await world.start(b);
    await scheduler.sleep(10_000);
    await takeStep(world, a, 'erased', `tenant erase erased --incarnation ${incarnation} --yes`);
  }).run());
