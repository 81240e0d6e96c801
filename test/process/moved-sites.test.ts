/**
 * Sites that restart at new addresses, and what `status` says of them. The tests share the sites and run in
 * order.
 */
import { mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { proxyReportPath } from '../../src/api/proxy/route-protocol.ts';
import { RouteWatcher } from '../../src/client/route-watcher.ts';
import { freePort } from '../../src/lab/free-port.ts';
import { LocalSite } from '../../src/lab/local-site.ts';
import { untilFollowing } from '../../src/lab/paired-sites.ts';
import { nodeClock } from '../../src/platform/clock.ts';
import { silentLogger } from '../../src/platform/logger.ts';
import { obstandby } from '../support/command.ts';
import { settled } from '../support/settled.ts';
import { until } from '../support/wait.ts';

describe('paired sites', () => {
  let directory: string, archive: string, a: LocalSite, b: LocalSite;

  async function move(...sites: LocalSite[]): Promise<void> {
    await Promise.all(sites.map(site => site.kill()));
    for (const site of sites) {
      for (const port of ['SQL', 'PEER', 'HTTP'])
        site.setEnvironment(`OBSTANDBY_${port}_PORT`, String(await freePort()));
      await site.start();
    }
  }
  const follow = () =>
    obstandby(
      b,
      'standby',
      'follow',
      '--from-config',
      a.configFile,
      '--match',
      'shop',
      '--archive',
      `file://${archive}`,
    );
  const isRepointed = () =>
    until(
      'the standby streams from the new address',
      () => b.api.call('tenant-show', { name: 'shop' }),
      ({ standby }) => standby.source.includes(a.addresses.peerAddress) && standby.transport === 'network',
    );

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'obstandby-moved-'));
    archive = join(directory, 'archive');
    // Site b reaches the archive through a link, so it can lose the archive while site a keeps it.
    const location = join(directory, 'export');
    mkdirSync(location);
    symlinkSync(location, archive);
    a = new LocalSite('a', directory, process.env, { archive: { location } });
    b = new LocalSite('b', directory);
    await Promise.all([a.start(), b.start()]);
    for (const name of ['shop', 'single'])
      await a.api.call('tenant-create', { name, rootPassword: 'secret' });
    await follow();
    const source = `SERVICE=${a.addresses.peerAddress} USER=root@single PASSWORD=secret`;
    await b.api.call('standby-create', { name: 'single', source });
    await untilFollowing(b, 2);
  });
  afterAll(async () => {
    await Promise.all([a.kill(), b.kill()]);
    rmSync(directory, { recursive: true, force: true });
  });

  test('standbys, with or without the pairing, and watchers of routes follow a primary that moves', async () => {
    const sites = [{ urls: [`http://${a.addresses.httpAddress}`], token: a.token }];
    const watcher = new RouteWatcher({
      sites,
      cacheFile: null,
      ignoreLocalConfig: true,
      clock: nodeClock,
      logger: silentLogger,
    });
    onTestFinished(() => watcher.stop());
    await watcher.start();
    await until(() => watcher.table().sites.length === 2);
    await move(a);
    await isRepointed();
    await settled(a, b);
    await until(() => watcher.table().sites[0].servers[0].sqlAddress === a.addresses.sqlAddress);
    expect((await obstandby(b, 'failover', 'single')).body.error.code).toBe('OBS_ROLE_PRIMARY_ALIVE');
  });

  test('the restart check finds a standby that moved while its primary was down', async () => {
    await a.kill();
    await move(b);
    await a.start();
    await settled(a, b);
    const { followers } = await a.api.call('tenant-show', { name: 'single' });
    expect(followers).toMatchObject([{ address: b.addresses.peerAddress, connected: true }]);
  });

  test('one command reconnects sites that moved together', async () => {
    for (const site of [b, a]) await site.api.call('tenant-drop', { name: 'single', force: true });
    await move(a, b);
    expect((await follow()).exitCode).toBe(0);
    await isRepointed();
    await settled(a, b);
  });

  test("the primary's status reports a standby whose failover its archive would block", async () => {
    const status = (exitCode: number, verdict: string) =>
      until(
        `status answers ${verdict}`,
        () => obstandby(a, 'status'),
        result => result.exitCode === exitCode && result.body.survival.site.verdict === verdict,
      );
    await status(0, 'yes');
    renameSync(archive, `${archive}-away`);
    expect((await status(4, 'partly')).body.findings).toMatchObject([
      { tenant: 'shop', commands: [{ args: ['status', 'shop'], isElsewhere: true }] },
    ]);
    renameSync(`${archive}-away`, archive);
    await status(0, 'yes');
  });

  test('status and the dashboard both report the two primaries that a proxy sees', async () => {
    const report = {
      name: 'proxy:1',
      workers: 1,
      sessions: 0,
      held: 0,
      twoPrimaries: ['shop'],
      blocklist: [],
    };
    await until('both have the finding', async () => {
      await fetch(`http://${a.addresses.httpAddress}${proxyReportPath}`, {
        method: 'POST',
        headers: { authorization: `Bearer ${a.token}`, 'content-type': 'application/json' },
        body: JSON.stringify(report),
      });
      const { health, findings } = await a.api.overview();
      expect(health).toBe('critical');
      expect(await obstandby(a, 'status')).toMatchObject({ exitCode: 4, body: { findings } });
    });
  });
});
