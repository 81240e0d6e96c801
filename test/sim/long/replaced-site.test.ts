/** `invite site NAME --replace` puts a new machine in the place of a lost one. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { newCredential } from '../../../src/ops/site/pairing/credential.ts';
import { invitedUser, parseInvitation } from '../../../src/ops/site/pairing/invitation-text.ts';
import { Invitations } from '../../../src/ops/site/pairing/invitations.ts';
import { SiteStore } from '../../../src/ops/site/site-store.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { joinSites, untilBackedUp } from '../clusters/equal-sites-runs.ts';
import { signUp } from '../clusters/name-runs.ts';
import { findings, run, show, succeed } from '../clusters/site-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

/** The simulator has no TLS, so the invitation is redeemed directly, for a credential without pins. */
async function replace(world, survivor, name) {
  const secret = newCredential(new SimRandom(7));
  const { update } = SiteStore.prototype;
  const unpinned = each => (each.replaced === undefined ? each : { ...each, secret });
  const stored = vi.spyOn(SiteStore.prototype, 'update').mockImplementation(function (change) {
    return update.call(this, state => {
      const next = change(state);
      return next.pairings ? { ...next, pairings: next.pairings.map(unpinned) } : next;
    });
  });
  const invite = vi.spyOn(Invitations.prototype, 'invite');
  onTestFinished(() => invite.mockRestore());
  const created = await world.call(survivor, 'invitation-create', {
    kind: 'site',
    invitee: name,
    replace: true,
  });
  const invitation = parseInvitation(created.invitation);
  const claim = { kind: 'site', claim: '1'.repeat(64), pin: '1'.repeat(32) };
  await invite.mock.contexts
    .at(-1)
    .redeem(invitedUser(invitation), claim, name)
    .catch(error => {
      if (error.code !== 'OBS_INVITATION_USED') throw error;
    });
  stored.mockRestore();
  const newSite = world.addSite('c');
  await newSite.bootstrap();
  await world.start(newSite);
  const follow = () => world.call(newSite, 'standby-follow', { from: invitation.addresses, secret });
  await world.eventually('the new site follows', async () => !!(await follow()));
  return newSite;
}

const untilReady = (world, site, count) =>
  world.eventually('automatic failover is ready', async () => {
    const { output } = await run(site, 'auto-failover');
    return output.includes(`${count} tenants would fail over with no acknowledged commit lost`);
  });

/** The tenant t1 has a mode of its own. */
const protectedPair = (cools, script) =>
  new SiteRoles({ tenants: 2, hasArchive: false, cools }, async world => {
    await joinSites(world, world.a);
    await succeed(world.a, 'protection --all maximum-availability --standby-timeout 5s');
    await succeed(world.a, 'protection t1 maximum-availability --standby-timeout 7s');
    const enable = 'auto-failover enable --observer archive --others leave --threshold 8s --min-interval 1s';
    await world.eventually('it is enabled', async () => (await run(world.a, enable)).exitCode === 0);
    await untilReady(world, world.a, 2);
    if (cools) await world.untilCold();
    await script(world);
  }).run();

test.for([
  ['standby', false],
  ['primary', false],
  ['standby', true],
  ['primary', true],
])('the new site takes over like the %s that it replaces (cold tenants: %s)', ([role, cools]) =>
  protectedPair(cools, async world => {
    const [lost, survivor] = role === 'primary' ? [world.a, world.b] : [world.b, world.a];
    world.kill(lost);
    await world.scheduler.sleep(60_000);
    const newSite = await replace(world, survivor, lost.name);
    await signUp(world, survivor, 'acme');
    await untilBackedUp(world, survivor, 'acme');
    await untilReady(world, survivor, 3);
    expect((await world.call(newSite, 'site-status', {})).autoFailover).toMatchObject({
      thresholdMs: 8_000,
      intervalMs: 1_000,
    });
    expect((await show(world, survivor, 't1')).protection).toMatchObject({ timeoutMs: 7_000 });
    await world.scheduler.sleep(60_000);
    expect(await findings(world, survivor)).toEqual([]);

    world.kill(survivor);
    await world.start(survivor);
    await world.scheduler.sleep(60_000);
    const names = [...world.names, 'acme'];
    const primary = (await show(world, newSite, 't0')).role === 'PRIMARY' ? newSite : survivor;
    for (const name of names) await world.mustWrite(primary, name);
    await untilReady(world, primary, 3);
    world.kill(primary);
    const last = primary === newSite ? survivor : newSite;
    for (const name of names) {
      await world.mustWrite(last, name);
      expect(await world.missing(last, name), name).toEqual([]);
    }
  }),
);

test('the replaced machine cannot take over when it returns', () =>
  protectedPair(false, async world => {
    const { a, b, scheduler } = world;
    world.kill(b);
    await replace(world, a, b.name);
    await world.start(b);
    await scheduler.sleep(120_000);
    expect(await show(world, b, 't0')).toMatchObject({ role: 'STANDBY' });
    await world.mustWrite(a, 't0');
  }));

test('a site that responds, or that is still the primary of a tenant, is not given up', () =>
  new SiteRoles({ tenants: 1 }, async world => {
    const { a, b } = world;
    const refusal = async name => (await run(b, `invite site ${name} --replace`)).output;
    expect(await refusal('z')).toContain('not paired with z');
    expect(await refusal('a')).toContain('a still responds');
    world.kill(a);
    expect(await refusal('a')).toMatch(/a is still the primary of t0.*failover --all/s);
    expect((await run(b, 'invite site a')).output).toContain('invite site a --replace');
    await succeed(b, 'failover --all --primary-down');
    await world.call(b, 'invitation-create', { kind: 'site', invitee: 'a', replace: true });
    // Nothing changes until the invitation is used.
    await world.start(a);
    await world.untilAll(a, 'follow', ({ standby }) => standby?.syncStatus === 'NORMAL');
  }).run());
