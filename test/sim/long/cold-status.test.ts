/** What `status` says of tenants that are cold, or should be. */
// @module-tag shard2
import { expect, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { type CommandResult, runCommand } from '../clusters/cli.ts';
import type { Site } from '../clusters/server.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

const status = (site: Site, ...words: string[]): Promise<CommandResult> =>
  runCommand(must(site.servers[0]?.serving, 'a server'), ['status', ...words]);

test('a cold tenant is full by the limit of the site that has become its primary', () =>
  new SiteRoles({ tenants: 1, cools: true }, async world => {
    const { a, b } = world;
    await world.untilCold();
    world.kill(b);
    for (const { config } of b.servers) Object.assign(config.tenant, { sizeBytesMax: 4_096 });
    await world.start(b);
    await world.untilCold();
    for (const site of [a, b]) expect((await status(site)).output).not.toContain('is full');
    await world.changeRoles(b, { kind: 'switchover' });
    const output = expect.stringMatching(/epoch 2, cold.*t0: it is full.*4\.0 KiB/s);
    expect(await status(b, 't0')).toEqual({ exitCode: 4, output });
  }).run());
