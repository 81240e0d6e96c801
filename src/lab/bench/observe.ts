/** The cost of watching a server with 1,000 tenants: a scrape, loading the dashboard, and keeping it open. */
import { setTimeout as sleep } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import { must } from '../../base/assert.ts';
import { fetchSafely } from '../../client/http-request.ts';
import { sampleMsWithoutViewers } from '../../ops/limits.ts';
import type { LocalSite } from '../local-site.ts';
import { type Bench, type BenchContext, type Figures, measureRounds, median } from './bench.ts';
import { cpuTicks } from './machine.ts';
import { rootPassword, startSite } from './primary-site.ts';

const scrapesPerRound = 5;
const parallelCreates = 4;

async function run(context: BenchContext): Promise<Figures> {
  const tenants = context.small ? 10 : 1_000;
  await using site = await startSite('observe', context.directory);
  await createTenants(site, tenants, context);
  const dashboardCpuPercent = await measureDashboardCpu(site, tenants, context);
  return {
    tenants,
    dashboardCpuPercent,
    ...(await measureScrapes(site, context)),
    pageKB: await measurePageKB(site),
    ...(await measureInteractive(site, context)),
  };
}

async function createTenants({ api }: LocalSite, count: number, context: BenchContext): Promise<void> {
  let next = 0;
  const create = async (): Promise<void> => {
    while (next < count) {
      const number = (next += 1);
      await api.call('tenant-create', { name: `tenant${number}`, rootPassword });
      if (number % 200 === 0) context.note(`Created ${number} of ${count} tenants`);
    }
  };
  await Promise.all(Array.from({ length: parallelCreates }, create));
}

async function get(site: LocalSite, path: string): Promise<Response> {
  const response = await fetchSafely(`http://${site.addresses.httpAddress}${path}`, {
    headers: { authorization: `Bearer ${site.token}` },
  });
  if (!response.ok) throw new Error(`GET ${path} returned ${response.status}`);
  return response;
}

async function pollAsPage(site: LocalSite, closed: AbortSignal): Promise<void> {
  while (!closed.aborted) {
    const response = await get(site, '/dashboard/overview?limit=50');
    await sleep(((await response.json()) as { intervalMs: number }).intervalMs);
  }
}

async function measureDashboardCpu(site: LocalSite, tenants: number, context: BenchContext): Promise<number> {
  // Whole periods of the sampling that goes on while no dashboard is open.
  const windowMs = sampleMsWithoutViewers(tenants) * (context.long ? 3 : 1);
  const percentOfCore = async (): Promise<number> => {
    const pid = must(site.pid, 'a running server');
    const before = cpuTicks(pid);
    await sleep(windowMs);
    return (cpuTicks(pid) - before) / (windowMs / 1_000);
  };
  const { cost } = await measureRounds(context, 'Percent of a core', async () => {
    const closed = await percentOfCore();
    const closing = new AbortController();
    const measuring = percentOfCore().finally(() => closing.abort());
    const [open] = await Promise.all([measuring, pollAsPage(site, closing.signal)]);
    return { closed, open, cost: open - closed };
  });
  return cost;
}

async function measureScrapes({ api }: LocalSite, context: BenchContext): Promise<Figures> {
  const times: number[] = [];
  let text = '';
  while (times.length < context.rounds * scrapesPerRound) {
    const started = performance.now();
    text = await api.metrics();
    times.push(performance.now() - started);
  }
  return { metricsMs: median(times), series: text.match(/^\w/gm)?.length ?? 0 };
}

/** The page's files as they are sent, and its first overview. */
async function measurePageKB(site: LocalSite): Promise<number> {
  const page = await get(site, '/');
  const paths = [...(await page.text()).matchAll(/(?:src|href)="([^"]+)"/g)].flatMap(
    ([, path]) => path ?? [],
  );
  const files = [page, ...(await Promise.all(paths.map(path => get(site, `/${path}`))))];
  const overview = await (await get(site, '/dashboard/overview?limit=50')).arrayBuffer();
  const bytes = files.reduce(
    (sum, { headers }) => sum + Number(headers.get('content-length') ?? Number.NaN),
    0,
  );
  return (bytes + gzipSync(overview, { level: 1 }).length) / 1_000;
}

/** Runs in the page, because Playwright may poll only every 500 ms. The page's clock starts at navigation. */
const firstTableMs = `new Promise((resolve, reject) => {
  setTimeout(() => reject(new Error('the page shows no tenants')), 30000);
  const look = () =>
    document.querySelector('tbody tr') ? setTimeout(() => resolve(performance.now())) : requestAnimationFrame(look);
  requestAnimationFrame(look);
})`;

/** Measures from opening a login URL, uncached, until the tenant table is painted and the page responds. */
async function measureInteractive({ api }: LocalSite, context: BenchContext): Promise<Figures> {
  await using browser = await import('../browser.ts')
    .then(({ launchBrowser }) => launchBrowser())
    .catch((error: unknown) => {
      const [why] = String(error).split('\n');
      context.note(`Skipping interactiveMs, which needs playwright-core and chromium in PATH: ${why}`);
      return null;
    });
  if (browser === null) return {};
  return await measureRounds(context, 'Dashboard', async () => {
    await using page = await browser.newPage();
    await page.goto((await api.loginUrl()).url, { waitUntil: 'commit' });
    return { interactiveMs: await page.evaluate<number>(firstTableMs) };
  });
}

export const observeBench: Bench = {
  name: 'observe',
  description: 'time of a scrape, and load time, size and CPU cost of the dashboard, with 1,000 tenants',
  goals: {
    metricsMs: { atMost: 100 },
    interactiveMs: { atMost: 1_000, optional: true },
    pageKB: { atMost: 300 },
    dashboardCpuPercent: { atMost: 2 },
  },
  shortRounds: 3,
  run,
};
