/** The commands and queries that scripts about the site's catalogue share. */
import { expect } from 'vitest';
import type { SiteInfo } from '../../../src/api/site/site-types.ts';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { must } from '../../../src/base/assert.ts';
import { type CommandResult, runCommand } from './cli.ts';
import type { Site } from './server.ts';
import { SiteRoles } from './site-roles.ts';

export const play = (script: (world: SiteRoles) => Promise<void>, sizes: [number, number] = [1, 1]) =>
  new SiteRoles({ tenants: 2, sizes }, async world => {
    await world.scheduler.sleep(3_000);
    await script(world);
  }).run();

export const run = (site: Site, line: string): Promise<CommandResult> =>
  runCommand(must(site.servers.find(({ serving }) => serving)?.serving, 'a server'), line.split(' '));

export async function succeed(site: Site, line: string): Promise<string> {
  const { exitCode, output } = await run(site, line);
  expect(exitCode, output).toBe(0);
  return output;
}

export const show = (world: SiteRoles, site: Site, name: string) =>
  world.call<TenantInfo>(site, 'tenant-show', { name });
export const findings = async (world: SiteRoles, site: Site) =>
  (await world.call<SiteInfo>(site, 'site-status')).findings;
export const namesAt = async (world: SiteRoles, site: Site) =>
  (await world.call<TenantInfo[]>(site, 'tenant-list')).flatMap(({ name }) => (name === 'sys' ? [] : name));
export const archivePath = (world: SiteRoles): string => world.archive.location.replace('file://', '');

/** Runs one of the commands that `status` suggests for a tenant. */
export async function takeStep(world: SiteRoles, site: Site, name: string, line: string): Promise<void> {
  const steps = (await findings(world, site)).flatMap(each => (each.subject === name ? each.nextStep : []));
  expect(steps.join()).toContain(`obstandby ${line}`);
  await succeed(site, line);
}

export async function untilFollowed(
  world: SiteRoles,
  primary: Site,
  standby: Site,
  name: string,
): Promise<void> {
  await world.mustWrite(primary, name);
  await world.eventually(
    `${name} has a standby`,
    async () => (await world.missing(standby, name)).length === 0,
  );
}
