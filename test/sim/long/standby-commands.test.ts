/** The commands for one tenant and its standby, as a script would use them, on two simulated sites that are not paired. */
import { expect, test } from 'vitest';
import { runJson, succeedJson } from '../clusters/json-commands.ts';
import { run, show } from '../clusters/site-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

const from = server => `--from ${server.peerAddress} --user root@t0`;

const untilFollowing = (world, { site }) =>
  world.eventually(
    `${site.name} follows`,
    async () => (await show(world, site, 't0')).standby?.syncStatus === 'NORMAL',
  );

const play = script =>
  new SiteRoles({ tenants: 1, isLone: true, hasArchive: false }, async world => {
    const [[a], [b]] = [world.a.servers, world.b.servers];
    await succeedJson(b, `standby create t0 ${from(a)}`);
    await untilFollowing(world, b);
    await script(world, a, b);
  }).run();

const refusal = (exitCode, code) => ({ exitCode, body: { ok: false, error: { code } } });

test('tenants are created, listed, shown, checkpointed, opened and dropped', () =>
  play(async (_world, a) => {
    const done = { ok: true, tenant: 'short' };
    expect(await succeedJson(a, 'tenant create short')).toEqual(done);
    expect((await succeedJson(a, 'tenant list')).map(({ name }) => name).sort()).toEqual(['short', 't0']);
    expect((await runJson(a, 'status')).body).toMatchObject({
      server: { clusterName: 'a' },
      tenants: [{ name: 't0' }, { name: 'short' }],
    });
    expect((await runJson(a, 'status short')).body).toMatchObject({ role: 'PRIMARY', nextStep: null });
    expect((await succeedJson(a, 'tenant checkpoint short')).checkpointLsn).toBeGreaterThan(0);
    expect(await succeedJson(a, 'tenant open short')).toEqual(done);
    expect(await runJson(a, 'switchover short --to-standby')).toMatchObject(
      refusal(3, 'OBS_ROLE_NO_STANDBY'),
    );
    expect(await runJson(a, 'tenant drop short')).toMatchObject(refusal(3, 'OBS_CLI_UNCONFIRMED'));
    expect(await succeedJson(a, 'tenant drop short --force')).toEqual(done);
    expect(await runJson(a, 'status short')).toMatchObject(refusal(1, 'OBS_SERVER_NO_SUCH_TENANT'));
  }));

test('a standby gets another source and a bound, and says what to do without a source', () =>
  play(async (world, a, b) => {
    await succeedJson(b, 'standby source t0 --none');
    expect(await runJson(b, 'status t0')).toMatchObject({
      exitCode: 4,
      body: { nextStep: expect.stringContaining('obstandby standby source t0 --from') },
    });
    await succeedJson(b, `standby source t0 ${from(a)}`);
    for (const until of ['cancel', 'unlimited'])
      expect(await succeedJson(b, `standby recover t0 --${until}`)).toMatchObject({ until });
    await untilFollowing(world, b);
    const again = `standby create t0 ${from(a)} --if-not-exists`;
    await succeedJson(b, again);
    expect(await runJson(a, again)).toMatchObject(refusal(1, 'OBS_SERVER_TENANT_EXISTS'));
  }));

test('a failover is planned, and a finished switchover leaves nothing to resume or roll back', () =>
  play(async (world, a, b) => {
    const { steps } = await succeedJson(b, 'switchover t0 --plan');
    expect(steps).toContainEqual(
      expect.objectContaining({ step: 'T1', title: 'make the primary a standby' }),
    );
    await succeedJson(b, 'switchover t0');
    expect(await succeedJson(a, 'switchover t0')).toMatchObject({ ok: true, newEpoch: 3 });
    expect(await succeedJson(a, 'failover t0 --certificate')).toEqual({
      ok: true,
      tenant: 't0',
      certificate: null,
    });
    await untilFollowing(world, b);
    const forced = 'failover t0 --force --plan';
    expect((await run(b.site, forced)).output).toMatch(
      /done +b: F1 .* — the primary at site \S+ is alive: .*; at most \d+ ms of the primary's log is missing\n +planned +b: F2 /,
    );
    expect(await succeedJson(b, forced)).toMatchObject({
      certificate: null,
      steps: expect.arrayContaining([expect.objectContaining({ step: 'F7', state: 'planned' })]),
    });
    expect((await runJson(b, 'failover t0 --plan')).exitCode).toBe(3);
    expect((await runJson(a, 'rollback t0')).body).toMatchObject({
      error: { code: 'OBS_ROLE_NOTHING_TO_DO' },
    });
    expect(await succeedJson(a, 'resume t0')).toMatchObject({ ok: true });
  }));

test('a site is forgotten only if it is known and does not follow', () =>
  play(async (world, a, b) => {
    const forget = site => runJson(a, `standby forget t0 --site ${site}`);
    expect(await forget('b')).toMatchObject(refusal(3, 'OBS_SERVER_FOLLOWER_CONNECTED'));
    await succeedJson(b, 'standby source t0 --none');
    await world.eventually('no standby follows', async () =>
      (await show(world, a.site, 't0')).followers.every(({ connected }) => !connected),
    );
    expect(await forget('b')).toMatchObject({ exitCode: 0, body: { ok: true, site: b.site.id } });
    expect((await show(world, a.site, 't0')).followers).toEqual([]);
    expect(await forget(b.site.id)).toMatchObject(refusal(1, 'OBS_SERVER_NO_SUCH_FOLLOWER'));
    await succeedJson(b, `standby source t0 ${from(a)}`);
    await untilFollowing(world, b);
  }));

test('an old primary that another site left behind names the command that makes it a standby', () =>
  play(async (world, a, b) => {
    await succeedJson(b, 'standby source t0 --none');
    await world.mustWrite(a.site, 't0');
    world.kill(a.site);
    expect(await succeedJson(b, 'failover t0 --force')).toMatchObject({ certificate: { forced: true } });
    await world.start(a.site);
    await world.eventually('a knows', async () =>
      (await show(world, a.site, 't0')).nextStep?.includes('reinstate'),
    );
    expect(await runJson(a, 'status t0')).toMatchObject({
      exitCode: 4,
      body: { nextStep: expect.stringContaining('obstandby reinstate t0.') },
    });
    expect(await succeedJson(a, 'reinstate t0')).toMatchObject({ action: 'rewind' });
    await untilFollowing(world, a);
    expect((await runJson(a, 'status t0 --wait 1s')).body).toMatchObject({ role: 'STANDBY', nextStep: null });
    await succeedJson(a, 'switchover t0');
  }));
