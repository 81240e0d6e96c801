/** What both sites of a pair say while its roles change, and while its bucket fails. Half its tenants are cold. */
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { commandsIn } from '../../../src/api/status/step-commands.ts';
import { transitionMs } from '../../../src/base/limits.ts';
import { overviewAt } from '../clusters/overview.ts';
import { checkedPage, withoutCauses } from '../clusters/page-checks.ts';
import { protect, untilArmed } from '../clusters/protected-runs.ts';
import { archivePath, run, succeed } from '../clusters/site-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

const pair = (name: string, script: (world: SiteRoles) => Promise<void>) =>
  test(name, () => {
    const world = new SiteRoles({ tenants: 2, cools: true, hasRoutes: true }, async () => {
      const { a, b, scheduler, network } = world;
      network.siteLatencyMs = 20;
      await protect(world, 'maximum-availability');
      await scheduler.sleep(5_000);
      await succeed(a, 'auto-failover enable --observer archive --others leave');
      await untilArmed(world, b);
      await world.untilCold();
      let isWriting = true;
      const write = async (): Promise<void> => {
        for (; isWriting; await scheduler.sleep(1_000))
          for (const site of world.sites) if (await world.write(site, 't0')) break;
      };
      write().catch(error => scheduler.fail(error));
      await scheduler.sleep(3_000);
      await script(world);
      isWriting = false;
    });
    world.scheduler.waitsForFiles = true;
    return world.run();
  });

pair('a switchover, a restart and the return of an old primary are only in progress', async world => {
  const { a, b, scheduler } = world;
  const switchOver = () => world.changeRoles(b, { kind: 'switchover' });
  expect(await withoutCauses(world, [a, b], switchOver)).toContain('A role change is in progress');
  await scheduler.sleep(transitionMs);

  world.kill(b);
  expect(await withoutCauses(world, [b], () => world.start(b))).toContain(
    'This site has just started, and is checking its tenants',
  );
  await scheduler.sleep(transitionMs);

  world.kill(b);
  await world.mustWrite(a, 't0');
  await scheduler.sleep(3_000);
  expect((await checkedPage(a)).causes).toMatchObject([
    {
      problem: 'This site has taken over from b by an automatic failover',
      nextStep: expect.stringMatching(/^Start b\./),
    },
  ]);
  await withoutCauses(world, [b], () => world.start(b), transitionMs + 5_000);
  for (const site of world.sites) expect(await checkedPage(site)).toMatchObject({ causes: [], findings: [] });
});

pair('a handover is in progress, until the site that has stopped is missed', async world => {
  const { a, b, scheduler } = world;
  const stopped = a.servers[0].stop();
  const lines = new Set<string>();
  for (; a.servers[0].serving !== null; await scheduler.sleep(20))
    lines.add((await run(b, 'status')).output.split('\n')[0]);
  await stopped;
  expect(lines).toContain('IN PROGRESS: A role change is in progress. No action is needed.');
  expect([...lines].join('\n')).not.toMatch(/CRITICAL|obstandby/);
  await scheduler.sleep(3_000);
  expect((await checkedPage(b)).causes).toMatchObject([{ problem: 'a has been unreachable' }]);
});

pair('both sites give one verdict and one cause if only the primary site loses the bucket', async world => {
  const { a, b, archive, scheduler } = world;
  archive.fail('denied', [a]);
  await world.eventually('archiving fails', async () => (await overviewAt(a)).causes?.length !== 0);
  expect((await checkedPage(a)).autoFailover?.state).toBe('not-possible');
  // The renewals of the lease notice it only in the second step.
  for (const ms of [5_000, 100_000]) {
    await scheduler.sleep(ms);
    const [here, there] = [await checkedPage(a), await checkedPage(b)];
    expect(here.causes).toMatchObject([{ problem: expect.stringMatching(/^Archiving has failed for t/) }]);
    expect(there.causes).toMatchObject([{ problem: 'a cannot use the archive' }]);
    for (const { autoFailover, survival } of [here, there])
      expect([autoFailover?.state, autoFailover?.readyFor, survival?.site.verdict]).toEqual([
        'not-possible',
        2,
        'partly',
      ]);
  }
});

test('an emptied archive is said to restore nothing, and its step is accepted', () => {
  const world = new SiteRoles({ tenants: 1, isLone: true }, async ({ a, scheduler }) => {
    await scheduler.sleep(5_000);
    for (const name of readdirSync(archivePath(world)))
      rmSync(join(archivePath(world), name), { recursive: true });
    await world.mustWrite(a, 't0');
    await world.eventually('archiving fails', async () => (await overviewAt(a)).causes?.length !== 0);
    const { causes = [], tenants } = await checkedPage(a);
    expect(causes).toMatchObject([{ risk: expect.stringContaining('not even to an earlier time') }]);
    const commands = commandsIn(causes[0]?.nextStep ?? '', null);
    expect(commands).toMatchObject([{ isComplete: true }]);
    expect(commandsIn(tenants[0]?.nextStep ?? '', null)).toEqual(commands);
    await succeed(a, commands[0].args.join(' '));
    await world.eventually(
      'it archives',
      async () => (await overviewAt(a)).survival?.mistake.verdict === 'yes',
    );
  });
  world.scheduler.waitsForFiles = true;
  return world.run();
});
