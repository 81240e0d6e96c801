/** What the dashboard of a simulated site shows. */
import type { Overview } from '../../../src/api/status/overview-types.ts';
import { unlessFailed } from '../../../src/base/errors.ts';
import { overviewOf } from '../../../src/ops/dashboard/overview.ts';
import { PastFailovers } from '../../../src/ops/dashboard/past-failovers.ts';
import { call } from './cli.ts';
import { servingAt } from './cold-sites.ts';
import { Violation } from './history.ts';
import type { Site } from './server.ts';
import type { SiteRoles } from './site-roles.ts';

export async function overviewAt(at: Site): Promise<Omit<Overview, 'time' | 'intervalMs'>> {
  const [serving] = servingAt(at);
  const { host, control } = serving.parts;
  const [tenants, cluster, site = null, jobs = null] = await Promise.all([
    call(serving, 'tenant-list', {}),
    call(serving, 'cluster-status', {}),
    unlessFailed(call(serving, 'site-status', {})),
    unlessFailed(call(serving, 'jobs', { problemsOnly: true })),
  ]);
  const [time, siteNames] = [host.clock.wall() / 1_000, host.siteNames.all()];
  const proxies = control.proxies.list();
  const pastFailovers = await new PastFailovers(host.store).read(host.clock.wall());
  const status = { time, tenants, cluster, site, jobs, siteNames, proxies, pastFailovers };
  return overviewOf({ ...status, registered: [] }, () => [0]);
}

/** Waits until neither site has a finding or an alarming card, and the primaries survive a site's loss. */
export async function untilCalm(world: SiteRoles): Promise<void> {
  const complaints = async (site: Site): Promise<string[]> => {
    const { causes = [], findings = [], remoteSites, survival } = await overviewAt(site);
    return [
      ...[...causes, ...findings].map(({ problem }) => problem),
      ...remoteSites.flatMap(each =>
        each.connected < each.tenants ? `${each.role} ${each.name} is away` : [],
      ),
      ...(survival?.site.verdict === 'yes' ? [] : [`site: ${survival?.site.reasons[0]?.reason}`]),
    ].map(text => `${site.name}: ${text}`);
  };
  let left: string[] = [];
  for (const deadline = world.scheduler.now + 180_000; world.scheduler.now < deadline;) {
    await world.scheduler.sleep(2_000);
    left = [...(await complaints(world.a)), ...(await complaints(world.b))];
    if (left.length === 0) return;
  }
  throw new Violation(`two healthy sites have findings: ${left.join('; ')}`);
}
