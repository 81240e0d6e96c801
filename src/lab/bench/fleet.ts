/**
 * The cost of idle tenants, and their recovery. Each tenant has a standby on another server, and either three
 * replicas and an archive, or one replica. Except for those that fill the warm set, it is in maximum
 * availability, and becomes cold within seconds. A figure that belongs to one server is that of the worst.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { must } from '../../base/assert.ts';
import type { ClusterLayout } from '../local-cluster.ts';
import type { LocalSite } from '../local-site.ts';
import { type Bench, type BenchContext, median, mustBeZero, percentile, secondsOf } from './bench.ts';
import { KeptData } from './fleet-data.ts';
import { FleetEvents } from './fleet-events.ts';
import { Fleet, secondsSince, spread } from './fleet-sites.ts';
import { cpuTicks, residentMiB, sumWithWorkers } from './machine.ts';

/** `settleMs`: until the servers have freed the memory of the tenants that became cold. */
const sizes = {
  small: { tenants: 6, coolOthersAfterMs: 1_000, settleMs: 0, restMs: 1_000, timeScale: 0.05 },
  usual: { tenants: 50, coolOthersAfterMs: 10_000, settleMs: 70_000, restMs: 60_000, timeScale: 1 },
  long: { tenants: 5_000, coolOthersAfterMs: 30_000, settleMs: 90_000, restMs: 120_000, timeScale: 1 },
};
const coldQueriesMax = 200;

/** Counters of one server since it started, and what it holds now. */
function usageOf(server: LocalSite): Record<'ticks' | 'written' | 'MiB' | 'descriptors', number> {
  const pid = must(server.pid, 'a running server');
  return {
    ticks: cpuTicks(pid),
    written: sumWithWorkers(pid, each =>
      Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${each}/io`, 'utf8'))?.[1]),
    ),
    MiB: residentMiB(server),
    descriptors: sumWithWorkers(pid, each => readdirSync(`/proc/${each}/fd`).length),
  };
}
type Usage = ReturnType<typeof usageOf>;

interface Setup {
  readonly setupSeconds: number;
  readonly empty: readonly Usage[];
  readonly layouts: readonly ClusterLayout[];
}

async function setUp(fleet: Fleet, kept: KeptData<Setup> | null, context: BenchContext): Promise<Setup> {
  await fleet.start();
  const empty = fleet.servers.map(usageOf);
  const setupSeconds = await secondsOf(() => fleet.createTenants(text => context.note(text)));
  const setup = { setupSeconds, empty, layouts: fleet.sites.map(({ layout }) => layout) };
  if (kept === null) return setup;
  await Promise.all(fleet.sites.map(site => site.stop()));
  await kept.save(setup);
  return setup;
}

async function run(context: BenchContext): Promise<Record<string, number>> {
  const size = sizes[context.small ? 'small' : context.long ? 'long' : 'usual'];
  const tenants = context.tenants ?? size.tenants;
  const { directory, keep } = context;
  const servers = context.singleServer === true ? 1 : 3;
  const kept = keep === undefined ? null : new KeptData<Setup>(keep, tenants, servers);
  const earlier = await kept?.restore();
  const data = kept?.working ?? directory;
  const fleet = await Fleet.make({ ...size, tenants, servers, data, directory, layouts: earlier?.layouts });
  try {
    const { setupSeconds, empty } = earlier ?? (await setUp(fleet, kept, context));
    context.note(`Set up in ${setupSeconds.toFixed(0)} s${earlier ? ' by an earlier run' : ''}, in ${data}`);
    await fleet.start();
    await fleet.exemptRegulars();
    await fleet.fillWarmSet();
    await fleet.untilCold();
    await sleep(size.settleMs);
    const restMs = context.minutes === null ? size.restMs : context.minutes * 60_000;
    const figures = {
      tenants,
      setupSeconds,
      ...(await measureRest(fleet, { tenants, empty, restMs }, context)),
      ...(await measureColdQueries(fleet)),
    };
    context.note(JSON.stringify(figures));
    await fleet.fillWarmSet();
    await fleet.untilCold();
    return {
      ...figures,
      ...(await FleetEvents.run(fleet, size.timeScale, text => context.note(text))),
    };
  } finally {
    await fleet.end();
  }
}

async function measureRest(
  fleet: Fleet,
  { tenants, empty, restMs }: { tenants: number; empty: readonly Usage[]; restMs: number },
  context: BenchContext,
): Promise<Record<string, number>> {
  // A scrape costs CPU time and memory, so the requests are counted over a slightly longer time.
  const MiB = fleet.servers.map(residentMiB);
  const requestsBefore = await archiveRequests(fleet);
  const started = performance.now();
  const before = fleet.servers.map(usageOf);
  await sleep(restMs);
  const seconds = secondsSince(started);
  const perServer = fleet.servers.map((server, index) => {
    const [first, earlier, now] = [
      must(empty[index], 'usage'),
      must(before[index], 'usage'),
      usageOf(server),
    ];
    const figures = {
      cpuPercent: (now.ticks - earlier.ticks) / seconds,
      diskKBPerSecond: (now.written - earlier.written) / 1_000 / seconds,
      MiBPerTenant: (Math.min(now.MiB, MiB[index] ?? now.MiB) - first.MiB) / tenants,
      descriptorsPerTenant: (now.descriptors - first.descriptors) / tenants,
      residentMiB: now.MiB,
    };
    const text = Object.entries(figures).map(([name, value]) => `${name} ${value.toFixed(2)}`);
    context.note(`${server.name}: ${text.join(', ')}`);
    return figures;
  });
  const requests = (await archiveRequests(fleet)) - requestsBefore;
  const worst: Record<string, number> = {};
  for (const [name, value] of perServer.flatMap(figures => Object.entries(figures)))
    worst[name] = Math.max(value, worst[name] ?? value);
  return { ...worst, archiveRequestsPerTenantDay: (requests / tenants / secondsSince(started)) * 86_400 };
}

async function archiveRequests({ servers }: Fleet): Promise<number> {
  const texts = await Promise.all(servers.map(server => server.api.metrics()));
  return texts
    .flatMap(text => [
      ...text.matchAll(/^obstandby_archive_requests_total\{operation="(?!open)\w+"\} (\d+)$/gm),
    ])
    .reduce((sum, [, count]) => sum + Number(count), 0);
}

/** The login is timed too, because it is the login that wakes the tenant. */
async function measureColdQueries(fleet: Fleet): Promise<Record<string, number>> {
  const cold = await fleet.untilCold();
  await fleet.readRoutes();
  const times: number[] = [];
  const retriesBefore = fleet.retries;
  for (const name of spread(cold, coldQueriesMax)) {
    const started = performance.now();
    await fleet.query(name, ['SELECT COUNT(*) AS count FROM beat']);
    times.push(performance.now() - started);
  }
  return {
    coldQueryMs: median(times),
    coldQueryP99Ms: percentile(times, 0.99),
    coldQueryRetries: fleet.retries - retriesBefore,
  };
}

const gates = {
  lostCommits: mustBeZero,
  lostBeforeSwitchover: mustBeZero,
  switchoverErrors: mustBeZero,
  crowdErrors: mustBeZero,
};

export const fleetBench: Bench = {
  name: 'fleet',
  description:
    'cost, recovery and failovers of idle tenants with three replicas, a standby and an archive: 50, or --tenants',
  goals: {
    cpuPercent: { atMost: 3 },
    diskKBPerSecond: { atMost: 50 },
    MiBPerTenant: { atMost: 0.01, fromTenants: 5_000 },
    archiveRequestsPerTenantDay: { atMost: 10, fromTenants: 5_000 },
    coldQueryMs: { atMost: 20 },
    waitingClientSeconds: { atMost: 3 },
    siteRestartPauseSeconds: { atMost: 10 },
    healthySeconds: { atMost: 30 },
    dormantAfterKillMs: { atMost: 300 },
    dormantAfterRestartMs: { atMost: 300 },
    switchoverSeconds: { atMost: 30 },
    switchoverPauseSeconds: { atMost: 1 },
    autoFailoverFirstWriteMs: { atMost: 1_000 },
    autoFailbackFirstWriteMs: { atMost: 1_000 },
    failoverSeconds: { atMost: 15 },
    ...gates,
  },
  smallGoals: gates,
  run,
};
