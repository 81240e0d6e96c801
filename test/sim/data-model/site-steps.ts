/** The steps of the model test that concern a whole site. None of them may change a tenant's data. */
import { Violation } from '../clusters/history.ts';
import type { Judge, Moment } from './judge.ts';
import { firstBackupMs, latest } from './model.ts';

/** Replication is asynchronous, so a site is lost only this long after its last change. */
const shippedMs = 6_000;

export async function switchOver(world: Judge): Promise<void> {
  await world.untilProtected();
  world.primary = world.standby;
  await world.repeat(world.primary, ['switchover', '--all']);
}

export async function failOver(world: Judge): Promise<void> {
  await world.untilProtected();
  await world.scheduler.sleep(shippedMs);
  await world.kill(world.primary);
  world.primary = world.standby;
  await world.repeat(world.primary, ['failover', '--all', '--primary-down']);
  await world.start(world.standby);
}

/** Both sites are down for a while. Unlike idle servers, they cost nothing to simulate. */
export async function outage(world: Judge, ms: number): Promise<void> {
  for (const site of world.sites) await world.kill(site);
  await world.scheduler.sleep(ms);
  for (const site of world.sites) await world.start(site);
}

/** Destroys both sites, looks at an earlier moment, and then rebuilds them from the archive. */
export async function restoreAll(world: Judge, moment: Moment): Promise<void> {
  await world.scheduler.sleep(firstBackupMs);
  await world.kill(world.standby);
  const words = ['restore', '--all', '--from', world.archive.location];
  await world.install(world.primary);
  await rehearse(world, words, moment);
  await world.install(world.primary);
  await world.repeat(world.primary, [...words, '--take-over', '--primary-down']);
  await world.pair();
  await world.audit();
}

/** The restore must have the tenants of that moment, apart from those that were erased since. */
async function rehearse(world: Judge, words: readonly string[], { time, states }: Moment): Promise<void> {
  const expected = [...states].flatMap(([name, { living: then }]) => {
    const { living, dropped } = world.stateOf(name);
    const now = [living, ...dropped].find(each => each?.history[0] === then?.history[0]);
    return then && now ? { name, file: latest(then).file, isKept: time >= now.keptFrom } : [];
  });
  await world.repeat(world.primary, [...words, '--until-scn', String(time)], async report => {
    if (report.wasInterrupted) return false;
    const restored = (await world.list(world.primary)).map(({ name }) => name);
    const extra = restored.filter(name => !expected.some(each => each.name === name));
    if (extra.length > 0) throw new Violation(`differs: the restore has brought back ${extra.join()}`);
    for (const { name, file, isKept } of expected) {
      const hasFailed = !report.tenants?.some(({ tenant, state }) => tenant === name && state === 'done');
      if (report.exitCode === 0 || !hasFailed)
        world.compare(`the restored ${name}`, file, await world.read(world.primary, name));
      else if (isKept) return false;
    }
    return true;
  });
}

/** Creates an API token, or revokes it if it exists. */
export async function changeApiToken(world: Judge): Promise<void> {
  const name = world.random.pick(['ci', 'deploy']);
  const isRevoking = world.apiTokens.delete(name);
  if (!isRevoking) world.apiTokens.add(name);
  await world.repeat(world.primary, ['token', isRevoking ? 'revoke' : 'create', name], async report => {
    if (report.exitCode !== 0) return /OBS_API_(TOKEN_EXISTS|NO_SUCH_TOKEN)/.test(report.output);
    for (const site of isRevoking ? world.sites : [])
      if ((await world.apiTokensAt(site)).includes(name))
        throw new Violation(`differs: site ${site.name} still has the revoked token ${name}`);
    return true;
  });
}
