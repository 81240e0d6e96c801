/** The front-end as a server has it: real engine, real log, the whole dialect. One tenant, `acme`. */
import type { TenantInfo } from '../../src/api/tenant-types.ts';
import { usualCollation } from '../../src/base/collations.ts';
import { tenantId } from '../../src/base/scalars.ts';
import { noReplica, type ReplicaReport } from '../../src/mysql/proxy-frames.ts';
import { nodeClock } from '../../src/platform/clock.ts';
import { nodeRandom } from '../../src/platform/random.ts';
import { storeTenantCollation } from '../../src/sql/database-statements.ts';
import type { TenantAccess } from '../../src/sql/directory.ts';
import type { MysqlFrontEndOptions } from '../../src/sql/front-end.ts';
import { createStatementServices } from '../../src/sql/statement-services.ts';
import { createInitialUsers } from '../../src/sql/users.ts';
import type { EngineLimits } from '../../src/tenant/engine-limits.ts';
import type { WorkerPool } from '../../src/tenant/main/worker-pool.ts';
import { rootPassword, startTestFrontEnd, type TestFrontEnd } from './front-end.ts';
import { TenantSite } from './tenant-site.ts';

export interface WholeFrontEnd extends TestFrontEnd {
  readonly site: TenantSite;
  readonly tenant: TenantAccess;
  /** What probes are told; a test may change it. */
  readonly report: ReplicaReport;
}

export async function startWholeFrontEnd(
  options: Partial<MysqlFrontEndOptions> = {},
  limits: Partial<EngineLimits> = {},
  pool?: WorkerPool,
): Promise<WholeFrontEnd> {
  const site = await TenantSite.open({ engine: { limits }, pool });
  const session = site.engine.openSession({ internal: true });
  await createInitialUsers(session, rootPassword, nodeRandom);
  await session.close();
  await storeTenantCollation(site.engine, usualCollation);
  const services = createStatementServices({ clock: nodeClock, viewTimeoutMs: 5_000, server: () => null });
  const report = {
    ...noReplica(null),
    identity: 'acme',
    leads: true,
    primary: true,
    writable: true,
    epoch: 1,
  };
  const acme: TenantAccess = {
    id: tenantId(1002),
    name: 'acme',
    get engine() {
      return site.engine;
    },
    info: () => ({ name: 'acme' }) as unknown as TenantInfo,
    writable: () => site.engine.state().mode === 'leader',
    admit: () => undefined,
    status: () => report,
  };
  const started = await startTestFrontEnd({
    directory: { find: name => (name === 'acme' ? acme : undefined) },
    services,
    ...options,
  });
  return {
    ...started,
    site,
    tenant: acme,
    report,
    async stop() {
      await started.stop();
      services.close();
      await site.close();
    },
  };
}
