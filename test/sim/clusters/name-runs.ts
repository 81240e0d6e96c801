/** Scripts in which customers sign up around a site's role change. They check W21 and W22. */
import type { RoleChangeOutcome } from '../../../src/api/site/site-types.ts';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { isObError } from '../../../src/base/errors.ts';
import { Violation } from './history.ts';
import type { Site } from './server.ts';
import { type SiteRoles, unlessRefused } from './site-roles.ts';

function check(holds: boolean, what: string): void {
  if (!holds) throw new Violation(what);
}

export function signUp(
  world: SiteRoles,
  site: Site,
  name: string,
  template = 't0',
): Promise<{ token: string }> {
  world.scheduler.waitsForFiles = true;
  return world.call(site, 'tenant-sign-up', {
    name,
    template,
    secret: `the secret of the customer ${name}`,
  });
}

/** The code of the error, or `done`. */
export const codeOf = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => 'done',
    error => (isObError(error) ? error.code : Promise.reject(error)),
  );

/** Signs a customer up at a, and waits until the archive has it. */
export async function archivedCustomer(world: SiteRoles, name: string): Promise<void> {
  await signUp(world, world.a, name);
  await world.mustWrite(world.a, name);
  await world.eventually(
    `${name} has a backup`,
    async () => !!(await world.call(world.a, 'backup', { name })),
  );
  await world.scheduler.sleep(3_000);
}

/** Sign-ups are repeated during a failover, of a customer in the archive and of one that is lost. */
export async function repeatedSignUps(world: SiteRoles): Promise<void> {
  const { a, b, scheduler, archive } = world;
  world.kill(b);
  await archivedCustomer(world, 'archived');
  archive.cutOff = a.servers.map(({ serving }) => serving?.process);
  await signUp(world, a, 'lost');
  await world.mustWrite(a, 'lost');
  world.kill(a);
  archive.cutOff = [];
  await world.start(b);
  await world.eventually('the template is promoted', async () =>
    (await world.changeRoles(b, { kind: 'failover', overrides: ['primary'], pattern: 't0' })).every(
      ({ state }) => state !== 'failed',
    ),
  );
  await unlessRefused(signUp(world, b, 'archived'));
  const repeat = (name: string) =>
    world.eventually(`${name} signs up`, async () => !!(await signUp(world, b, name)));
  await Promise.all([
    world.changeRoles(b, { kind: 'failover', overrides: ['primary'], parallel: 1 }),
    repeat('archived'),
    repeat('lost'),
  ]);
  await world.mustWrite(b, 'archived');
  check((await world.missing(b, 'archived')).length === 0, 'W21: a new tenant has replaced an archived one');
  await world.start(a);
  await scheduler.sleep(20_000);
  await world.mustWrite(b, 'lost');
  check(!(await world.write(a, 'lost')), 'W21: two tenants of one name take writes');
}

/** Customers sign up from the templates that have not left yet. */
export async function signUpsDuringSwitchover(
  world: SiteRoles,
  a = world.a,
  b = world.b,
): Promise<RoleChangeOutcome[]> {
  world.network.siteLatencyMs = 100;
  const switchover = world.changeRoles(b, { kind: 'switchover', parallel: 1 });
  await world.scheduler.sleep(1_200);
  const names: string[] = [];
  const join = async (template: string): Promise<void> => {
    const name = `of-${template}`;
    if ((await codeOf(signUp(world, a, name, template))) === 'done') names.push(name);
  };
  await Promise.all(world.names.map(join));
  const outcomes = await switchover;
  check(names.length > 0, 'nobody has signed up during the switchover');
  const left = (await world.call<TenantInfo[]>(a, 'tenant-list')).filter(
    ({ name, role }) => name !== 'sys' && role === 'PRIMARY',
  );
  for (const { name } of left)
    check(
      outcomes.some(({ tenant, state }) => tenant === name && state !== 'done' && state !== 'skipped'),
      `W22: the switchover has left ${name} behind without naming it`,
    );
  return outcomes;
}
