/**
 * W42 on whole sites. The primary's uplink fails: its tunnels refuse connections, and it loses the archive,
 * but it keeps its clients.
 */
import { describe, expect, onTestFinished, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { SiteControl } from '../../../src/ops/site/site-control.ts';
import { TenantHandlers } from '../../../src/ops/tenant-handlers.ts';
import { runCommand } from '../clusters/cli.ts';
import { Violation } from '../clusters/history.ts';
import { SiteRoles, type SiteRolesOptions } from '../clusters/site-roles.ts';
import { applyPatches, wrap } from '../patch.ts';

const run = ({ b, archive }: SiteRoles, line: string) =>
  runCommand(must(b.servers[0].serving, 'a server'), line.replace('URI', archive.location).split(' '));

/** Site B runs the command while site A is cut off, and again with the operator's word once A has stopped. */
const play = (line: string, options: Partial<SiteRolesOptions>, setUp?: string) =>
  new SiteRoles({ tenants: 2, ...options }, async world => {
    const { a, b, names, network, archive, scheduler } = world;
    if (setUp !== undefined) await runCommand(must(a.servers[0].serving, 'a server'), setUp.split(' '));
    await scheduler.sleep(25_000);
    if (options.cools === true) await world.untilCold();
    network.refuse(a.hosts, b.hosts);
    archive.fail('silent', [a]);
    await scheduler.sleep(15_000);
    const { exitCode, output } = await run(world, line);
    for (const name of exitCode === 0 ? names : [])
      if ((await world.write(b, name)) && (await world.write(a, name)))
        throw new Violation(`W42: the old primary acknowledged a write to ${name} after its successor`);
    expect([exitCode, output]).toEqual([
      3,
      expect.stringMatching(/OBS_ROLE_STOP_UNPROVEN[^]*--primary-down/),
    ]);

    world.kill(a);
    expect(await run(world, `${line} --primary-down`)).toMatchObject({ exitCode: 0 });
    await world.mustWrite(b, 't0');
  }).run();

const takeover = 'restore --all --from URI --take-over';

test.for([
  ['failover t0', {}],
  ['failover --all', {}],
  ['failover --all', { cools: true }],
  ['group failover pair', {}, 'group create pair t0 t1'],
  [takeover, { isLone: true }],
] as const)('%s needs the word of the operator: %o', ([line, options, setUp]) => play(line, options, setUp));

test('only --force takes over from a site that still writes to the archive', () =>
  new SiteRoles({ tenants: 1, isLone: true }, async world => {
    await world.scheduler.sleep(25_000);
    expect((await run(world, `${takeover} --primary-down`)).output).toMatch(
      /OBS_SITE_ARCHIVE_IN_USE[^]*--force/,
    );
    expect(await run(world, `${takeover} --force`)).toMatchObject({ exitCode: 0 });
    await world.mustWrite(world.b, 't0');
  }).run());

describe('the simulation notices', () => {
  test('a failover that takes refused connections for proof', async () => {
    const mutant = wrap(
      TenantHandlers.prototype,
      it => it.activateStandby,
      (real, name, options) => real(name, options.silent ? { ...options, overrides: ['primary'] } : options),
    );
    onTestFinished(applyPatches([mutant]));
    await expect(play('failover --all', {})).rejects.toThrow(/W42: /);
  });

  test('a takeover that takes a silent archive for proof', async () => {
    const mutant = wrap(
      SiteControl.prototype,
      it => it.restoreSite,
      (real, request, progress) => real({ ...request, primaryDown: true }, progress),
    );
    onTestFinished(applyPatches([mutant]));
    await expect(play(takeover, { isLone: true })).rejects.toThrow(/W42: /);
  });
});
