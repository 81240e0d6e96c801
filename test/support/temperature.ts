/** Runs a test of real servers with the settings of `init`, once with warm tenants and once with cold ones. */
import type { LocalCluster } from '../../src/lab/local-cluster.ts';
import type { LocalSite } from '../../src/lab/local-site.ts';
import { until } from './wait.ts';

export type Temperature = 'warm' | 'cold';

/** Cold tenants cool within seconds. */
export function settingsOfInit(temperature: Temperature) {
  return { tenant: temperature === 'cold' ? { coolAfterMs: 1_500 } : {} };
}

/** In a cold run, waits until these sites' tenants are cold: all of them, or the named ones. */
export async function coolDown(
  temperature: Temperature,
  sites: readonly (LocalCluster | LocalSite)[],
  names?: readonly string[],
): Promise<void> {
  if (temperature === 'warm') return;
  const warmTenants = async () => {
    const lists = sites.map(site => ('api' in site ? site.api : site).call('tenant-list', {}));
    return (await Promise.all(lists))
      .flat()
      .filter(({ name, cold }) => !cold && (names?.includes(name) ?? true))
      .map(({ name, staysWarm }) => ({ name, staysWarm }));
  };
  await until('the tenants are cold', warmTenants, warm => warm.length === 0);
}
