/** Shows that full load causes no automatic failover, then times one from the site's death to a write. */
import { setTimeout as sleep } from 'node:timers/promises';
import { isAutoFailoverReady } from '../../api/site/auto-failover-types.ts';
import { must } from '../../base/assert.ts';
import { Ledger } from '../ledger.ts';
import { LocalCluster } from '../local-cluster.ts';
import { LocalObserver } from '../local-observer.ts';
import { LocalProxy } from '../local-proxy.ts';
import type { LocalSite } from '../local-site.ts';
import { pairSites, sitePassword } from '../paired-sites.ts';
import { waitFor } from '../wait.ts';
import { type Bench, type BenchContext, type Figures, median, mustBeZero } from './bench.ts';

const thresholdMs = 5_000;
/** Tenants that have writers. */
const writtenMax = 20;
const writersPerTenant = 2;
const waitMs = 300_000;

const countEvents = async (site: LocalSite, name: string): Promise<number> =>
  (await site.api.call('event-list', { module: 'ROLE', limit: 1_000 })).filter(({ event }) => event === name)
    .length;

async function run(context: BenchContext): Promise<Figures> {
  const { directory, long, small, minutes } = context;
  const tenants = long ? 200 : small ? 4 : 20;
  await using first = await LocalCluster.make('site-a', directory, { servers: 1 });
  await using second = await LocalCluster.make('site-b', directory, { servers: 1 });
  await using observer = new LocalObserver('observer', directory);
  await using proxy = new LocalProxy(directory, { workers: 1 });
  await Promise.all([first.start(), second.start(), observer.start()]);
  const [primary, standby] = [must(first.servers[0], 'a server'), must(second.servers[0], 'a server')];
  context.note(`Creating, pairing and protecting ${tenants} tenants`);
  const names = await pairSites(primary, standby, tenants);
  for (const name of names) await primary.api.call('tenant-protection', { name, mode: 'maximum-protection' });
  const { address, secret } = observer;
  await primary.api.call('auto-failover-enable', { observer: address, secret, others: 'block', thresholdMs });
  await waitFor(
    'automatic failover',
    waitMs,
    async () => {
      const { autoFailover } = await standby.api.call('site-status', {});
      return autoFailover !== undefined && isAutoFailoverReady(autoFailover);
    },
    500,
  );
  await proxy.start([first, second]);

  const ledgers = names
    .filter((_, index) => index % Math.ceil(tenants / writtenMax) === 0)
    .map(
      name =>
        new Ledger(
          [{ name: 'proxy', sqlPort: proxy.sqlPort }],
          { user: `root@${name}`, password: sitePassword },
          50,
        ),
    );
  const sum = (count: (ledger: Ledger) => number): number =>
    ledgers.reduce((all, each) => all + count(each), 0);
  for (const ledger of ledgers) await ledger.prepare();
  for (const ledger of ledgers) ledger.start(writersPerTenant);
  try {
    const loadMs = (minutes ?? (long ? 10 : small ? 0.05 : 1)) * 60_000;
    context.note(`Full load for ${loadMs / 1_000} s`);
    await sleep(loadMs);
    const underLoad = {
      commitsPerSecond: sum(({ acknowledged }) => acknowledged.size) / (loadMs / 1_000),
      leasesLost: await countEvents(primary, 'AUTO_FAILOVER_LEASE_LOST'),
      failoversUnderLoad: await countEvents(standby, 'AUTO_FAILOVER_DECIDED'),
    };
    const killedAt = performance.now();
    await primary.kill();
    const sinceKill = (): number => (performance.now() - killedAt) / 1_000;
    const resumed = await Promise.all(
      ledgers.map(ledger => ledger.nextAcknowledgement(waitMs).then(sinceKill)),
    );
    await waitFor(
      'every promotion',
      waitMs,
      async () => (await countEvents(standby, 'AUTO_FAILOVER_PROMOTED')) > 0,
      250,
    );
    const allTenantsSeconds = sinceKill();
    await Promise.all(ledgers.map(ledger => ledger.stop()));
    let lostCommits = 0;
    for (const ledger of ledgers) lostCommits += ledger.missingFrom(await ledger.rows()).length;
    const notPromoted = (await standby.api.call('tenant-list', {})).filter(
      ({ role }) => role !== 'PRIMARY',
    ).length;
    const seconds = {
      firstSeconds: Math.min(...resumed),
      medianSeconds: median(resumed),
      lastSeconds: Math.max(...resumed),
    };
    return { tenants, ...underLoad, ...seconds, allTenantsSeconds, notPromoted, lostCommits };
  } finally {
    await Promise.all(ledgers.map(ledger => ledger.stop()));
  }
}

export const autoFailoverBench: Bench = {
  name: 'auto-failover',
  description:
    'full load, then the time until writes resume after the primary site is killed: 20 tenants, or 200 with --long',
  goals: {
    failoversUnderLoad: mustBeZero,
    lostCommits: mustBeZero,
    notPromoted: mustBeZero,
    lastSeconds: { atMost: 10 },
  },
  run,
};
