/** A third site follows whichever site of the pair is primary, and a read-only one can change nothing there. */
import { expect, test, vi } from 'vitest';
import { userOf } from '../../../src/ops/site/pairing/credential.ts';
import { invitedUser, parseInvitation } from '../../../src/ops/site/pairing/invitation-text.ts';
import { addressesOf, PeerLink } from '../../../src/replica/leader/peer-link.ts';
import { siteOps } from '../../../src/server/wiring/paired-site.ts';
import { joinSites } from '../clusters/equal-sites-runs.ts';
import { codeOf, signUp } from '../clusters/name-runs.ts';
import { findings, namesAt, run, show, succeed, untilFollowed } from '../clusters/site-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

const partsOf = site => site.servers[0].serving.parts;
const statusOf = (world, site) => world.call(site, 'site-status');
const pairedWith = async (world, site) =>
  (await statusOf(world, site)).pairings.map(each => each.site).sort();

/** The simulator has no TLS, so the invitation is redeemed directly. Returns what the invited site was given. */
async function invite(world, inviter, site, request) {
  const created = await world.call(inviter, 'invitation-create', { invitee: site.name, ...request });
  const invitation = parseInvitation(created.invitation);
  const claim = { kind: request.kind, claim: '1'.repeat(64), pin: partsOf(site).site.keys.pin };
  const given = await partsOf(inviter).site.control().redeem(invitedUser(invitation), claim, site.name);
  await world.call(site, 'standby-follow', { from: invitation.addresses, secret: given.secret });
  await world.untilAll(site, 'follow', ({ standby }) => standby?.syncStatus === 'NORMAL');
  return { ...given, from: invitation.addresses };
}

async function newSite(world, name) {
  const site = world.addSite(name);
  await site.bootstrap();
  await world.start(site);
  return site;
}

/** The pair a and b, and the third site c, which a has invited. */
const withThird = (kind, script, cools = false) =>
  new SiteRoles({ tenants: 2, isLone: true, hasArchive: false, cools }, async world => {
    await invite(world, world.a, world.b, { kind: 'site' });
    await joinSites(world, world.a);
    const c = await newSite(world, 'c');
    const given = await invite(world, world.a, c, { kind });
    await world.eventually('c knows b', async () => (await pairedWith(world, c)).length === 2);
    await script(world, c, given);
  }).run();

const kinds = ['site', 'reader'];

test.for(kinds)('a %s follows the pair through a switchover, and needs only its primary', kind =>
  withThird(kind, async (world, c) => {
    const { a, b, scheduler } = world;
    await succeed(b, 'switchover --all');
    await signUp(world, b, 'late');
    await untilFollowed(world, b, c, 'late');
    await scheduler.sleep(40_000);
    for (const site of [a, b, c]) expect(await findings(world, site), site.name).toEqual([]);
    // The policy is the pair's, although b now has two pairings.
    await succeed(b, 'protection --all maximum-availability');
    await succeed(a, 'switchover --all');
    await signUp(world, a, 'later');
    await untilFollowed(world, a, c, 'later');
    await scheduler.sleep(40_000);
    world.kill(b);
    for (const name of [...world.names, 'late', 'later']) await untilFollowed(world, a, c, name);
  }),
);

test.for(kinds)('a %s follows the pair through a failover and the replacement of its inviter', kind =>
  withThird(kind, async (world, c) => {
    const { a, b, scheduler } = world;
    await scheduler.sleep(5_000);
    world.kill(a);
    await succeed(b, 'failover --all --primary-down');
    await signUp(world, b, 'late');
    for (const name of [...world.names, 'late']) await untilFollowed(world, b, c, name);

    const next = world.addSite('d');
    next.servers[0].config.clusterName = 'a';
    await next.bootstrap();
    await world.start(next);
    await invite(world, b, next, { kind: 'site', invitee: 'a', replace: true });
    await scheduler.sleep(40_000);
    await succeed(next, 'switchover --all');
    await signUp(world, next, 'later');
    await scheduler.sleep(40_000);
    expect(await pairedWith(world, c)).toEqual(['a', 'b']);
    expect(await findings(world, c)).toEqual([]);
    world.kill(b);
    for (const name of [...world.names, 'late', 'later']) await untilFollowed(world, next, c, name);
  }),
);

test('a reader that has commits which a failover lost is reinstated from the new primary', () =>
  withThird('reader', async (world, c) => {
    const { a, b } = world;
    world.archive.fail('silent', [a]);
    world.network.partition(a.hosts, b.hosts);
    await untilFollowed(world, a, c, 't0');
    world.kill(a);
    await succeed(b, 'failover --all --force');
    await world.mustWrite(b, 't0');
    await world.eventually('c refuses the new log', async () => {
      return (await show(world, c, 't0')).standby.syncStatus === 'STANDBY LOG NOT MATCH';
    });
    expect((await run(c, 'reinstate t0')).output).toContain('t0 follows b1');
    await world.mustWrite(b, 't0');
    await world.eventually(
      'c lacks only the lost row',
      async () => (await world.missing(c, 't0')).length === 1,
    );
  }));

test.for(kinds)('an introduction does not bring back a %s that was removed', kind =>
  withThird(kind, async (world, c) => {
    const { b, scheduler } = world;
    await succeed(b, 'standby unfollow c');
    await succeed(c, 'standby unfollow b');
    await scheduler.sleep(60_000);
    expect(await pairedWith(world, c)).toEqual(['a']);
    // A site that has forgotten the removal asks again.
    const { thirdSites, pairings } = partsOf(world.a).site.control();
    const user = userOf(partsOf(c).site.control().pairings[0].secret);
    const meet = { kind: 'meet', partner: pairings[0].id, pin: '1'.repeat(32) };
    expect(await thirdSites.serve(user, meet, 'c')).toMatchObject({ access: null });
    expect(await pairedWith(world, b)).toEqual(['a']);
    expect(await statusOf(world, b)).not.toHaveProperty('readers');
  }),
);

test("a reader's credential changes nothing at the pair, whatever its holder claims", () =>
  withThird('reader', async (world, c, given) => {
    const { a, b } = world;
    expect(Object.keys(given).sort()).toEqual(['from', 'secret']);
    await succeed(a, 'protection --all maximum-protection');
    await world.eventually('commits wait', async () => {
      return (await show(world, a, 't0')).protection.level === 'maximum-protection';
    });
    const before = await show(world, a, 't0');
    expect(before.followers.map(({ site }) => site)).toEqual([b.id]);

    // It poses as the standby, and reports a newer epoch.
    const host = { ...partsOf(c).host, siteId: b.id };
    const credential = { kind: 'password', user: userOf(given.secret), password: given.secret };
    const logIn = (tenant, epoch) =>
      new PeerLink({ host, localTenant: tenant, incarnation: null }).connect(
        { addresses: addressesOf(given.from), tenant, credential },
        epoch,
      );
    const [tenant, sys] = [await logIn('t0', before.roleEpoch + 1), await logIn('sys', 0)];
    expect(tenant.peer.archive).toBeNull();
    const roleOps = [
      'vouch',
      'heir-notice',
      'sibling-notice',
      'seal',
      'grant',
      'confirm',
      'cancel',
      'unseal',
    ];
    for (const op of [...roleOps, 'follow', 'fence-notice', 'report-suffix', 'protection'])
      expect(await codeOf(tenant.control(op, {})), op).toBe('OBS_SITE_READ_ONLY');
    const { list, catalogue, introduce, ...others } = siteOps;
    for (const op of Object.values(others))
      expect(await codeOf(sys.control(op, {})), op).toBe('OBS_SITE_READ_ONLY');
    const admit = { kind: 'admit', id: '1'.repeat(16), site: 'x', pin: '1'.repeat(32), replaced: [] };
    expect(await codeOf(sys.control(introduce, { ...admit, isReader: false }))).toBe('OBS_PEER_BAD_REQUEST');
    const recorded = vi.spyOn(partsOf(b).events, 'record');
    const met = await sys.control(introduce, {
      kind: 'meet',
      partner: b.id,
      pin: admit.pin,
      isReader: false,
    });
    expect(met.access.secret).toMatch(/^obread_/);
    expect(recorded).not.toHaveBeenCalled();
    const erased = { kind: 'erased', incarnation: before.incarnation, epoch: 9 };
    const changes = { id: b.id, link: null, after: 0, upTo: 1, end: 1, erasing: [], canCall: true };
    const { records } = await sys.control(catalogue, { ...changes, records: [erased] });
    expect(records).toMatchObject(world.names.map(() => ({ kind: 'tenant', archives: [] })));
    const protection = {
      mode: 'maximum-performance',
      maxLagMs: null,
      timeoutMs: 5_000,
      provisionalReads: false,
    };
    const request = { from: 'x1:1', pattern: '*', after: '', release: '0.9.0' };
    const listing = await sys.control(list, { ...request, protection: { ...protection, revision: 2 ** 52 } });
    expect(listing).toMatchObject({ archive: null, partners: [b.id] });

    for (const line of [
      'switchover t0',
      'failover t0 --force',
      'protection --all maximum-performance --standby a',
    ])
      expect((await run(c, line)).output, line).toContain('OBS_SITE_READ_ONLY');
    await world.scheduler.sleep(10_000);
    await untilFollowed(world, a, c, 't0');
    expect(await show(world, a, 't0')).toMatchObject({
      role: 'PRIMARY',
      roleEpoch: before.roleEpoch,
      protection: { level: 'maximum-protection' },
      followers: [{ site: b.id, connected: true }],
    });
    expect(await statusOf(world, a)).toMatchObject({
      pairings: [{ site: 'b' }],
      readers: ['c'],
      findings: [],
    });
    expect(await succeed(c, 'status')).toContain('Reads from a');

    // P6: with the standby gone, the reader still gets the log, and its acknowledgements confirm no commit.
    world.kill(b);
    const wrote = await Promise.race([world.write(a, 't0'), world.scheduler.sleep(20_000)]);
    expect(wrote).not.toBe(true);
  }));

test('the pair does not wait for a reader, which catches up with commits, drops and erasures', () =>
  withThird(
    'reader',
    async (world, c) => {
      const { a, b, scheduler } = world;
      for (const name of ['dropped', 'erased']) {
        await signUp(world, a, name);
        await untilFollowed(world, a, c, name);
      }
      await scheduler.sleep(60_000);
      expect(await show(world, a, 't0')).not.toMatchObject({ cold: true });
      world.kill(c);
      world.kill(a);
      await world.start(a);
      await world.mustWrite(a, 't0');
      await world.call(a, 'tenant-drop', { name: 'dropped', withStandbys: true });
      await world.call(a, 'tenant-drop', { name: 'erased', withStandbys: true });
      expect((await run(a, 'tenant erase erased --yes')).output).toContain('read-only site c');
      await world.untilAll(a, 'are cold', ({ cold }) => cold === true);
      await world.start(c);
      await world.eventually('c has caught up', async () => (await world.missing(c, 't0')).length === 0);
      await world.eventually('c has removed them', async () => (await namesAt(world, c)).length === 2);

      for (const site of [a, b]) await succeed(site, 'standby unfollow c');
      await world.mustWrite(a, 't0');
      await scheduler.sleep(30_000);
      expect(await world.missing(c, 't0')).toHaveLength(1);
    },
    true,
  ));
