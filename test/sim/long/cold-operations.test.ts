/** Operations on a tenant that has changed its site while cold. */
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import type { LossCertificate, TenantInfo } from '../../../src/api/tenant-types.ts';
import { must } from '../../../src/base/assert.ts';
import { needsPrimaryDown } from '../../../src/base/catalogue/failover.ts';
import { ObError } from '../../../src/base/errors.ts';
import { ColdRoles } from '../../../src/ops/role-change/cold-roles.ts';
import { SiteStore } from '../../../src/ops/site/site-store.ts';
import { watermarkLostMs } from '../../../src/replica/cold/limits.ts';
import { RoleTarget } from '../../../src/replica/leader/role-target.ts';
import { ColdTable } from '../../../src/sys/cold-table.ts';
import { runCommand } from '../clusters/cli.ts';
import type { Site } from '../clusters/server.ts';
import { SiteRoles } from '../clusters/site-roles.ts';
import { applyPatches, wrap } from '../patch.ts';

const show = (world: SiteRoles, site: Site, name: string): Promise<TenantInfo> =>
  world.call(site, 'tenant-show', { name });

describe.for(['switchover', 'failover'] as const)('after a %s', kind => {
  /** The other site is lost, and `untilScn` is a time after that. */
  const play = (tenants: number, script: (world: SiteRoles, site: Site, untilScn: number) => Promise<void>) =>
    new SiteRoles({ tenants, cools: true }, async world => {
      const { a: other, b: site, scheduler } = world;
      await world.untilCold();
      // By then a missing watermark counts as a lost archive.
      await scheduler.sleep(watermarkLostMs);
      await world.untilCold();
      if (kind === 'failover') world.kill(other);
      await world.changeRoles(site, { kind, overrides: ['primary'] });
      world.kill(other);
      await scheduler.sleep(5_000);
      const { syncScn } = await show(world, site, 't0');
      await scheduler.sleep(25_000);
      scheduler.waitsForFiles = true;
      await script(world, site, syncScn);
    }).run();

  test('the archive is as complete as the status says, and the tenant stays cold', () =>
    play(2, async (world, site, untilScn) => {
      const { archive } = await show(world, site, 't0');
      expect(archive?.checkpointScn).toBeGreaterThan(untilScn);
      const from = `${world.archive.location}?tenant=t0`;
      await world.call(site, 'restore', { name: 'copy', from, untilScn: archive?.checkpointScn });
      const { output } = await runCommand(must(site.servers[0]?.serving, 'a server'), ['status', 't0']);
      expect(output).toMatch(/PRIMARY, NORMAL, epoch 2, cold\n.*APPEND/);
      expect(output).toMatch(/DOING, to LSN/);
      if (kind === 'switchover') expect(output).toContain('a at a1:2882: not connected');
      expect(await show(world, site, 't0')).toMatchObject({ cold: true });
    }));

  test('rewind, drop, undrop and erase work at the first attempt', () =>
    play(4, async (world, site, untilScn) => {
      await world.call(site, 'tenant-rewind', { name: 't0', untilScn });
      await world.call(site, 'tenant-drop', { name: 't1', force: true });
      await world.call(site, 'tenant-undrop', { name: 't1' });
      await world.call(site, 'tenant-erase', { name: 't2', planOnly: false });
      await world.start(world.a);
      await world.scheduler.sleep(20_000);
      const { archive, createTime } = await show(world, site, 't1');
      expect(archive?.restorableFromScn).toBeLessThan(Math.min(untilScn, createTime));
      for (const name of ['t0', 't1']) {
        await world.mustWrite(site, name);
        expect(await world.missing(site, name)).toEqual([]);
      }
      for (const name of world.names) expect(await world.write(world.a, name), name).toBe(false);
    }));
});

test('a failover reports the same loss and last contact, however late the tenant wakes', () =>
  new SiteRoles({ tenants: 3, cools: true }, async world => {
    const { a, b, scheduler } = world;
    await world.call(a, 'protection-policy', { mode: 'maximum-availability' });
    await world.untilAll(
      b,
      'are protected',
      ({ protection }) => protection?.level === 'maximum-availability',
    );
    await world.untilCold();
    await scheduler.sleep(20_000);
    world.kill(a);
    await scheduler.sleep(2_000);
    const lastContact = must((await show(world, b, 't0')).standby?.lag.datumTime, 'the last site poll');
    const planned = { detail: `no acknowledged commit is missing; ${needsPrimaryDown}` };
    expect(await world.changeRoles(b, { kind: 'failover', planOnly: true })).toMatchObject([
      planned,
      planned,
      planned,
    ]);
    const outcomes = await world.changeRoles(b, { kind: 'failover', overrides: ['primary'] });
    expect(outcomes.find(({ tenant }) => tenant === 't0')).toMatchObject({
      detail: 'primary here, epoch 2; no acknowledged commit is missing',
      certificate: { lastContact },
    });
    await scheduler.sleep(30_000);
    expect(await show(world, b, 't0')).toMatchObject({ cold: true });
    expect(await world.call<LossCertificate>(b, 'certificate', { name: 't0' })).toMatchObject({
      lastContact,
    });
  }).run());

test('a drop that arrives while the tenant opens after its failover is recorded', () =>
  new SiteRoles({ tenants: 2, cools: true }, async world => {
    const { a, b, scheduler } = world;
    await world.untilCold();
    world.kill(a);
    await world.changeRoles(b, { kind: 'failover', overrides: ['primary'] });
    await scheduler.sleep(3_000);
    const opening = Promise.withResolvers<void>();
    const slow = vi.spyOn(RoleTarget.prototype, 'changeMode');
    const holdAppend = async function (
      this: RoleTarget,
      ...call: Parameters<RoleTarget['changeMode']>
    ): Promise<void> {
      if (call[0] === 'APPEND') {
        opening.resolve();
        await scheduler.sleep(500);
      }
      await this.changeMode(...call);
      if (call[0] !== 'APPEND') slow.mockImplementationOnce(holdAppend);
    };
    slow.mockImplementationOnce(holdAppend);
    onTestFinished(() => slow.mockRestore());
    const waking = world.write(b, 't0');
    await opening.promise;
    await world.call(b, 'tenant-drop', { name: 't0', withStandbys: true });
    await waking;
    expect(await world.call(b, 'tenant-list-dropped')).toMatchObject([{ name: 't0', isArchived: true }]);
    await world.call(b, 'tenant-undrop', { name: 't0' });
    expect(await world.missing(b, 't0')).toEqual([]);
  }).run());

test('a repeated failover can skip an archive that the site has not read since its restart', () =>
  new SiteRoles({ tenants: 3, cools: true }, async world => {
    const { a, b, scheduler } = world;
    await world.untilCold();
    world.kill(a);
    await world.changeRoles(b, { kind: 'failover', overrides: ['primary'] });
    await scheduler.sleep(3_000);
    world.kill(b);
    scheduler.block(world.archive.become('unmounted'));
    await world.start(b);
    expect(await world.write(b, 't0')).toBe(false);
    await world.changeRoles(b, { kind: 'failover', overrides: ['primary', 'archive'] });
    // The first failover has opened the third tenant, which now owes an ordinary restart check.
    for (const name of ['t0', 't1']) {
      await world.mustWrite(b, name);
      expect(await world.missing(b, name)).toEqual([]);
    }
  }).run());

test("the new site notices a third site's claim without a client", () =>
  new SiteRoles({ tenants: 1, cools: true }, async world => {
    const { a, b } = world;
    await world.untilCold();
    await world.changeRoles(b, { kind: 'switchover' });
    world.kill(a);
    await world.claimAsThirdSite(b, 't0');
    await world.untilAll(b, 'wake', ({ cold }) => cold !== true);
    expect(await world.write(b, 't0')).toBe(false);
  }).run());

test('a handover whose response is lost is repeated, and wakes nothing', () =>
  new SiteRoles({ tenants: 2, cools: true }, async world => {
    const { a, b, scheduler } = world;
    await world.untilCold();
    let requests = 0;
    const loseFirst = wrap(
      ColdRoles.prototype,
      it => it.ask,
      async (real, peer, tenants) => {
        const tokens = await real(peer, tenants);
        if (tenants.length === 0 || ++requests > 1) return tokens;
        throw new ObError('OBS_PEER_UNREACHABLE', { address: peer, why: 'the response was lost' });
      },
    );
    onTestFinished(applyPatches([loseFirst]));
    const isOfTenant = await world.concerns(world.names);
    const costs = await scheduler.costs.during(async () => {
      const done = { state: 'done', detail: 'primary here, epoch 2' };
      expect(await world.changeRoles(b, { kind: 'switchover' })).toMatchObject([done, done]);
    });
    expect([requests, costs.filter(isOfTenant)]).toEqual([2, []]);
    expect([await world.write(a, 't0'), await world.write(b, 't0')]).toEqual([false, true]);
  }).run());

test.for(['switchover', 'failover'] as const)('a %s outlasts lapses of the sys lease', kind =>
  new SiteRoles({ tenants: 3, cools: true }, async world => {
    const { a, b } = world;
    await world.untilCold();
    if (kind === 'failover') world.kill(a);
    const refused = new Set<string>();
    const lapse = (target, name: string) =>
      wrap(
        target.prototype,
        it => it[name],
        async (real, ...call) => {
          if (refused.has(name)) return real(...call);
          refused.add(name);
          throw new ObError('OBS_LOG_LEASE_LOST', { stream: 1 });
        },
      );
    const patches = [lapse(ColdTable, 'standing'), lapse(ColdTable, 'rewrite')];
    onTestFinished(applyPatches([...patches, lapse(SiteStore, 'roles'), lapse(SiteStore, 'update')]));
    const outcomes = await world.changeRoles(b, { kind, overrides: ['primary'] });
    expect([outcomes.map(({ state }) => state), refused.size]).toEqual([['done', 'done', 'done'], 4]);
    for (const name of world.names) await world.mustWrite(b, name);
  }).run(),
);

/** Delays each page of orders, as thousands of other tenants would. */
function delayPages({ scheduler }: SiteRoles, ms: number): void {
  const slow = wrap(
    ColdTable.prototype,
    it => it.rewrite,
    (real, ...call) => scheduler.sleep(ms).then(() => real(...call)),
  );
  onTestFinished(applyPatches([slow]));
}

test('Z6: an order that is stored after the lease has ended has the verdict of its command', () =>
  new SiteRoles({ tenants: 2, cools: true }, async world => {
    const { a, b, scheduler } = world;
    const mode = 'maximum-availability';
    await world.call(a, 'protection-policy', { mode });
    await world.untilAll(b, 'are protected', ({ protection }) => protection?.level === mode);
    await world.untilCold();
    await scheduler.sleep(20_000);
    world.kill(a);
    delayPages(world, 15_000);
    const outcomes = await world.changeRoles(b, { kind: 'failover', overrides: ['primary'] });
    expect(outcomes.map(each => each.certificate?.protection?.verdict)).toEqual(['certified', 'certified']);
  }).run());

test('a tenant in demand does not wait for the orders of the others', () =>
  new SiteRoles({ tenants: 4, cools: true }, async world => {
    const { a, b, scheduler } = world;
    await world.untilCold();
    await scheduler.sleep(15_000);
    await world.untilCold();
    world.kill(a);
    await scheduler.sleep(15_000);
    delayPages(world, 20_000);
    const failover = world.changeRoles(b, { kind: 'failover', overrides: ['primary'] });
    await scheduler.sleep(3_000);
    // No order is stored yet. This tenant has the latest write, so it would have checked the old site.
    expect(await world.write(b, 't3')).toBe(true);
    await scheduler.sleep(22_000);
    // This one has an undecided order.
    expect(await world.write(b, 't1')).toBe(true);
    expect((await failover).map(({ state }) => state)).toEqual(['done', 'done', 'done', 'done']);
    expect(await show(world, b, 't0')).toMatchObject({ cold: true, role: 'PRIMARY' });
    for (const name of world.names) {
      await world.mustWrite(b, name);
      expect(await world.missing(b, name)).toEqual([]);
    }
  }).run());

test('a switchover does not wake a tenant that has cooled since it was listed', () =>
  new SiteRoles({ tenants: 2, cools: true }, async world => {
    const { a, b, scheduler } = world;
    await world.untilCold();
    await world.mustWrite(a, 't0');
    await world.eventually('t0 wakes', async () => (await show(world, b, 't0')).cold !== true);
    const slow = wrap(
      SiteStore.prototype,
      it => it.roles,
      real => scheduler.sleep(30_000).then(real),
    );
    onTestFinished(applyPatches([slow]));
    const done = { state: 'done', detail: 'primary here, epoch 2' };
    expect(await world.changeRoles(b, { kind: 'switchover' })).toMatchObject([done, done]);
    expect(await show(world, b, 't0')).toMatchObject({ cold: true });
    expect([await world.write(a, 't0'), await world.write(b, 't0')]).toEqual([false, true]);
    expect(await world.missing(b, 't0')).toEqual([]);
  }).run());
