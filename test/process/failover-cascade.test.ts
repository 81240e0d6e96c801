/**
 * Three real sites: after a switchover the third one still follows the old primary. A failover there, beside
 * the new primary, must end with one that takes writes as soon as the sites reach each other.
 */
import { expect, test } from 'vitest';
import { LocalSite } from '../../src/lab/local-site.ts';
import { killedBy, restart } from '../support/role-kill.ts';
import { infoOf, isWritable, query, tenant, type TwoSites, withTwoSites } from '../support/two-sites.ts';
import { until } from '../support/wait.ts';

async function withThreeSites(
  work: (sites: TwoSites & { readonly c: LocalSite }) => Promise<void>,
  followed: 'a' | 'b' = 'a',
): Promise<void> {
  await withTwoSites({}, async sites => {
    const { directory } = sites;
    const c = new LocalSite('site-c', directory, process.env);
    try {
      await c.start();
      await c.api.call('standby-create', { name: tenant, source: sites.sourceTo(sites[followed]) });
      await work({ ...sites, c });
    } finally {
      await c.kill();
    }
  });
}

const signal = (site: LocalSite, name: 'SIGSTOP' | 'SIGCONT'): void => {
  if (site.pid === undefined) throw new Error(`${site.name} does not run`);
  process.kill(site.pid, name);
};

test('a failover at a site that slept through the last switchover ends with one primary, and an exact certificate', async () => {
  await withThreeSites(async ({ a, b, c }) => {
    // Both may open under one epoch: then the greater id stays.
    const ids = await Promise.all([b, c].map(async site => (await site.api.about()).siteId));
    const [next, late] = String(ids[0]) < String(ids[1]) ? [b, c] : [c, b];
    await query(a, 'CREATE TABLE kept (n INTEGER PRIMARY KEY)');
    const { endLsn } = (await infoOf(a)).log;
    await until(
      'the site has the table',
      () => infoOf(late),
      ({ log }) => log.endLsn >= endLsn,
    );
    signal(late, 'SIGSTOP');
    await next.api.call('switchover', { name: tenant });
    await query(next, 'INSERT INTO kept VALUES (1)');
    await a.kill();
    signal(late, 'SIGCONT');
    await until(
      'the site that was stopped takes the failover',
      // Forced, because the seal may have reached its socket while it was stopped.
      () => late.api.call('failover', { name: tenant, force: true }),
    );
    await query(next, 'INSERT INTO kept VALUES (2)');
    await query(late, 'INSERT INTO kept VALUES (3)');

    await a.start();
    const certificate = await until(
      'the certificate is complete',
      () => late.api.call('certificate', { name: tenant }),
      found => found !== null && found.lostTransactions !== null,
    );
    // What the old primary had passed on of the new one's may have been on its way when the site was stopped.
    const kept = await Promise.all([next, late].map(site => query(site, 'SELECT n FROM kept WHERE n < 3')));
    expect(certificate?.lostTransactions).toBe(Number(kept[0]?.length) - Number(kept[1]?.length));
    expect(certificate?.lostTransactions).toBeGreaterThan(0);
    expect(await isWritable(next)).toBe(false);
    expect(await isWritable(late)).toBe(true);
  });
});

test('after a switchover the third site follows the new primary, and is not promoted beside it', async () => {
  await withThreeSites(async ({ a, b, c }) => {
    const { siteId: retired } = await a.api.about();
    await b.api.call('switchover', { name: tenant });
    await until(
      'the third site follows the new primary',
      () => infoOf(c),
      ({ standby }) => standby?.source?.includes(b.addresses.peerAddress) === true,
    );
    await a.kill();
    await query(b, 'CREATE TABLE later (n INTEGER PRIMARY KEY)');
    await until(
      'the third site has what was written since',
      () => query(c, 'SELECT count(*) AS n FROM later'),
      rows => rows.length === 1,
    );
    await expect(c.api.call('failover', { name: tenant })).rejects.toMatchObject({
      code: 'OBS_ROLE_PRIMARY_ALIVE',
    });
    expect(await isWritable(b)).toBe(true);

    // Telling the third site of the switchover has not made the old primary one that it must hear from.
    await b.api.call('standby-forget', { name: tenant, site: retired });
    await b.kill();
    await b.start();
    await until('the new primary serves again', () => isWritable(b), Boolean);
  });
});

test('a third site is not promoted beside the successor of a primary that died in the switchover', async () => {
  await withThreeSites(async ({ a, b, c }) => {
    await a.kill();
    await restart(a, 'S6');
    await until('the primary serves again', () => isWritable(a), Boolean);
    await killedBy(a, () => b.api.call('switchover', { name: tenant }));
    // What it was told outlasts its process.
    await c.kill();
    await c.start();
    await expect(c.api.call('failover', { name: tenant })).rejects.toMatchObject({
      code: 'OBS_ROLE_HEIR_ALIVE',
    });
    await b.api.call('failover', { name: tenant, overrides: ['primary'] });
    await expect(c.api.call('failover', { name: tenant })).rejects.toMatchObject({
      code: 'OBS_ROLE_HEIR_ALIVE',
    });
    expect(await Promise.all([b, c].map(site => isWritable(site)))).toEqual([true, false]);
  });
});

test('a standby of a standby that has lost the primary lags as much, and is not promoted as if it did not', async () => {
  await withThreeSites(async ({ a, b, c }) => {
    const lagOf = async (site: LocalSite): Promise<number> =>
      (await infoOf(site)).standby?.lag.apply.seconds ?? Number.NaN;
    await until(
      'the primary is heard through the standby',
      () => lagOf(c),
      seconds => seconds === 0,
    );
    await a.kill();
    await until(
      'the lag grows',
      () => lagOf(c),
      seconds => seconds > 6,
    );
    expect((await infoOf(c)).standby).toMatchObject({ syncStatus: 'NORMAL', transport: 'network' });
    expect(await lagOf(b)).toBeGreaterThan(6);
    await b.kill();
    const failover = c.api.call('failover', { name: tenant, maxLagMs: 6_000 });
    await expect(failover).rejects.toMatchObject({ code: 'OBS_ROLE_LAG_EXCEEDED' });
  }, 'b');
});
