/** The watch of an archive, with the real signs of life of tenants that share a server. */
import { expect, test } from 'vitest';
import { PrimarySigns } from '../../../../src/replica/leader/primary-signs.ts';
import { SiteSightings } from '../../../../src/replica/sites/site-sightings.ts';
import { watchArchives } from '../../../../src/role/failover/primary-watch.ts';
import type { LastMessage } from '../../../../src/role/failover/signs-of-life.ts';

const tomorrow = 86_400_000_000;
const alive = { code: 'OBS_ROLE_PRIMARY_ALIVE' };

function server() {
  const clock = { ms: 1_000, now: () => clock.ms, wall: () => clock.ms * 1_000 };
  const sites = new SiteSightings(clock);
  let tenants = 0;
  /** Resolves with the time that one tenant's failover waited. */
  async function watch(archivedScn: () => number, lastMessage: LastMessage | null = null): Promise<number> {
    const life = new PrimarySigns({
      clock,
      sites,
      pull: { lastMessage, session: { connection: null } },
      archives: { completeHead: async () => ({ life: { scn: archivedScn(), renewMs: 0 } }) },
    });
    const ports = { life, timer: { sleep: (ms: number) => (clock.ms += ms) } };
    const head = { site: 'a', epoch: 1, log: { end: { scn: archivedScn() } } };
    const row = { tenant: 'shop', site: 'b', epoch: 1, openings: [] };
    const procedure = watchArchives({ row: () => row }, [{ name: `s3://bucket?tenant=t${tenants++}`, head }]);
    let next = procedure.next();
    while (next.done !== true) {
      const { port, method, parameters } = next.value;
      next = procedure.next(await ports[port][method](...parameters));
    }
    return next.value;
  }
  return { clock, watch };
}

test('the tenants of a dead site share one wait', async () => {
  const { watch } = server();
  expect(await watch(() => 50)).toBeGreaterThan(0);
  expect([await watch(() => 40), await watch(() => 50)]).toEqual([0, 0]);
});

test('a live tenant with later SCNs does not cut the watch of another short', async () => {
  const { clock, watch } = server();
  await expect(watch(() => tomorrow + clock.ms)).rejects.toMatchObject(alive);
  clock.ms += 60_000;
  await expect(watch(clock.wall)).rejects.toMatchObject(alive);
});

test('an archive is watched although SCNs that are ahead of the clock barely advance', async () => {
  const { clock, watch } = server();
  const lastMessage = { at: 0, scn: tomorrow };
  expect(await watch(() => tomorrow, lastMessage)).toBe(0);
  await expect(watch(() => tomorrow + clock.ms, lastMessage)).rejects.toMatchObject(alive);
});
