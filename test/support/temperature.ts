/** Runs a test of real servers with the settings of `init`, once with warm tenants and once with cold ones. */
import { parse } from 'yaml';
import type { LocalCluster } from '../../src/lab/local-cluster.ts';
import type { LocalSite } from '../../src/lab/local-site.ts';
import { firstConfigText } from '../../src/server/config/first-config.ts';
import { until } from './wait.ts';

export type Temperature = 'warm' | 'cold';

/** The sections that `init` writes, without an archive location. Cold tenants cool in seconds, not minutes. */
export function settingsOfInit(temperature: Temperature) {
  const { defaults, archive, jobs, log, role, tenant } = parse(
    firstConfigText({
      clusterName: 'unused',
      dataDirectory: 'unused',
      sysPasswordFile: 'unused',
      archive: null,
      isFirstSite: true,
      keep: '14d',
      libsql: false,
      host: '127.0.0.1',
      ports: { sql: 0, libsql: 0, peer: 0, cluster: 0, http: 0 },
    }),
  );
  return {
    defaults,
    archive,
    jobs,
    log,
    role,
    tenant: temperature === 'cold' ? { ...tenant, coolAfterMs: 1_500 } : tenant,
  };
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
