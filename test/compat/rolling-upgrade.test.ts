/**
 * Upgrades a standby, a cluster, an observer and a proxy from the previous release, one process at a time, as
 * `docs/operate/upgrading.md` describes. Clients write throughout, and automatic failover stays enabled.
 */
import { afterAll, expect, test } from 'vitest';
import manifest from '../../package.json' with { type: 'json' };
import { Ledger } from '../../src/lab/ledger.ts';
import { LocalCluster } from '../../src/lab/local-cluster.ts';
import { LocalObserver } from '../../src/lab/local-observer.ts';
import { type LocalProcess, program } from '../../src/lab/local-process.ts';
import { LocalProxy } from '../../src/lab/local-proxy.ts';
import type { LocalSite } from '../../src/lab/local-site.ts';
import { mustSucceed, pairSites, sitePassword } from '../../src/lab/paired-sites.ts';
import { decisionsAt, untilReady } from '../process/auto-failover/pair.ts';
import { obstandby } from '../support/command.ts';
import { atEnd, connect, endAll, temporaryDirectory } from '../support/lone-site.ts';
import { settled } from '../support/settled.ts';
import { retryMs } from '../support/two-sites.ts';
import { deadlineMs, until } from '../support/wait.ts';
import { hasPreviousRelease, previousRelease, unpackPreviousRelease } from './previous-release.ts';
import { fillCompileCache } from '../support/compile-cache.ts';

const tenantCount = Number(process.env['OBS_UPGRADE_TENANTS'] ?? 3);
const writers = 4;
const thinkMs = 50;

afterAll(endAll);

/** Runs idempotent statements at the server that leads the tenant. Returns the rows of the last one. */
const query = (site: LocalCluster, tenant: string, ...statements: string[]) =>
  until(`${tenant} answers at ${site.name}`, () =>
    Promise.any(
      site.servers.map(async server => {
        const connection = await connect(server, tenant, { password: sitePassword });
        const results = Promise.all(statements.map(sql => connection.query(sql)));
        return (await results.finally(() => connection.destroy())).at(-1)[0];
      }),
    ),
  );

/**
 * One tenant is synchronous and written directly. Another is asynchronous and written through the proxy.
 * The rest are idle.
 */
async function startPreviousRelease() {
  const oldProgram = unpackPreviousRelease(temporaryDirectory());
  await fillCompileCache({}, oldProgram);
  const directory = temporaryDirectory();
  const rome = await LocalCluster.make('rome', directory);
  const oslo = await LocalCluster.make('oslo', directory, { servers: 1 });
  const observer = new LocalObserver('observer', directory);
  const proxy = new LocalProxy(directory, { workers: 1 });
  const servers = [...rome.servers, ...oslo.servers];
  for (const each of [...servers, observer, proxy]) {
    each.program = oldProgram;
    atEnd(() => each.kill());
  }
  await Promise.all([rome.start(), oslo.start(), observer.start()]);
  const tenants = await pairSites(rome.servers[0], oslo.servers[0], tenantCount);
  for (const name of tenants) {
    const table = 'CREATE TABLE IF NOT EXISTS owner (name VARCHAR(64) PRIMARY KEY)';
    await query(rome, name, table, `REPLACE INTO owner VALUES ('${name}')`);
  }
  await until(() => rome.call('tenant-protection', { name: tenants[0], mode: 'maximum-availability' }));
  const { address, secret } = observer;
  await until(() => rome.call('auto-failover-enable', { observer: address, secret, others: 'leave' }));
  await proxy.start([rome, oslo]);
  await settled(rome, oslo);
  const ledgers = [servers, [proxy]].map(
    (targets, index) =>
      new Ledger(targets, { user: `root@${tenants[index]}`, password: sitePassword }, retryMs),
  );
  for (const ledger of ledgers) {
    await ledger.prepare();
    ledger.start(writers, thinkMs);
    atEnd(() => ledger.stop());
  }
  return { rome, oslo, observer, proxy, servers, tenants, ledgers };
}

async function upgrade(running: LocalProcess, start: () => Promise<void>): Promise<void> {
  await running.stop();
  running.program = program;
  await start();
}

const upgradeServer = (server: LocalSite): Promise<void> => upgrade(server, () => server.start());

async function upgradeMember(cluster: LocalCluster, member: LocalSite): Promise<void> {
  const server = cluster.addressOf(member);
  await until(() => cluster.call('cluster-stop-server', { server }));
  await upgradeServer(member);
  await until(() => cluster.call('cluster-start-server', { server }));
  await untilHealthy(member, 'cluster', 'status');
}

/** Runs this checkout's command, whichever release the server runs. */
const untilHealthy = (server: LocalSite, ...command: string[]): Promise<unknown> =>
  until(
    `${command.join(' ')} at ${server.name}`,
    () => obstandby(server, ...command),
    ({ exitCode }) => exitCode === 0,
  );

const versionsAt = async (site: LocalCluster): Promise<string[]> =>
  (await site.call('cluster-status', {})).servers.map(({ version }) => version).sort();

test.runIf(hasPreviousRelease())(
  `a rolling upgrade from ${previousRelease.version}, with switchovers between the releases, loses no commit`,
  { timeout: 900_000 + tenantCount * 5_000 },
  async () => {
    const { rome, oslo, observer, proxy, servers, tenants, ledgers } = await startPreviousRelease();
    const [first, ...others] = rome.servers;
    const [standby] = oslo.servers;
    const [old, current] = [previousRelease.version, manifest.version];

    const step = async (what: string, act: () => Promise<unknown>): Promise<void> => {
      const startedMs = performance.now();
      await act();
      const gapsMs = await Promise.all(ledgers.map(ledger => ledger.downtimeSince(startedMs, deadlineMs)));
      console.log(`${what}: no commit for ${gapsMs.map(Math.round).join(' and ')} ms`);
      await settled(rome, oslo);
    };
    const switchOverAndBack = async (): Promise<void> => {
      for (const [from, to] of [
        [rome, oslo],
        [oslo, rome],
      ]) {
        await untilReady(from, 1);
        await step(`switchover to ${to.name}`, async () =>
          mustSucceed(await to.call('site-role-change', { kind: 'switchover' })),
        );
        expect(await to.call('tenant-list', {})).toMatchObject(tenants.map(() => ({ role: 'PRIMARY' })));
        expect(await from.call('tenant-list', {})).toMatchObject(tenants.map(() => ({ role: 'STANDBY' })));
      }
    };

    await step('upgrade of the standby', () => upgradeServer(standby));
    await expect.poll(() => versionsAt(oslo)).toEqual([current]);
    expect(await versionsAt(rome)).toEqual([old, old, old]);
    await untilHealthy(first, 'status');
    await switchOverAndBack();

    await step(`upgrade of ${first.name}`, () => upgradeMember(rome, first));
    await expect.poll(() => versionsAt(rome)).toEqual([old, old, current].sort());
    const lead = (name: string, server: LocalSite): Promise<unknown> =>
      until(() => rome.call('tenant-transfer-leader', { name, server: rome.addressOf(server) }));
    await step('new leaders of old replicas', async () => {
      for (const name of [tenants[0], 'sys']) await lead(name, first);
    });
    await step('upgrade of the observer', () => upgrade(observer, () => observer.start()));
    await switchOverAndBack();
    // The old release must be able to lead with what the new one has stored.
    await step('old leaders after new ones', async () => {
      for (const name of [tenants[0], 'sys']) await lead(name, others[0]);
    });
    await untilReady(rome, 1);

    for (const member of others) await step(`upgrade of ${member.name}`, () => upgradeMember(rome, member));
    await step('upgrade of the proxy', () => upgrade(proxy, () => proxy.run()));
    await expect.poll(() => versionsAt(rome)).toEqual([current, current, current]);
    await untilReady(rome, 1);
    await untilHealthy(first, 'status');
    expect([await decisionsAt(rome), await decisionsAt(oslo)]).toEqual([[], []]);

    for (const ledger of ledgers) {
      await ledger.stop();
      for (const { name, sqlPort } of servers)
        await until(`exactly the committed rows on ${name}`, async () => {
          const rows = await ledger.rowsAt(sqlPort);
          expect(ledger.missingFrom(rows), 'acknowledged rows that are missing').toEqual([]);
          expect(ledger.inventedIn(rows), 'rows that were refused or never sent').toEqual([]);
        });
    }
    for (const name of tenants)
      for (const site of [rome, oslo])
        expect(await query(site, name, 'SELECT name FROM owner')).toEqual([{ name }]);
  },
);
