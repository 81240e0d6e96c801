/** Records of the route table with plausible defaults. */
import type { RouteLink } from '../../src/api/proxy/route-protocol.ts';
import type { SiteRecord, TenantRoute } from '../../src/api/proxy/route-types.ts';

export const site = (id: string, fields: Partial<SiteRecord> = {}): SiteRecord => ({
  id,
  clusterName: id,
  revision: [1, 1],
  configServers: [],
  servers: [{ id: 's1', sqlAddress: '127.0.0.1:2881', zone: 'zone1', region: 'r', stopped: false }],
  rootService: [],
  ...fields,
});

export const catalog = (id: string, tenantIds: number[], revision = 1) => ({
  site: site(id, { revision: [1, revision] }),
  tenantIds,
});

export const route = (siteId: string, fields: Partial<TenantRoute> = {}): TenantRoute => ({
  site: siteId,
  tenantId: 1002,
  name: 'orders',
  identity: 'first',
  role: 'PRIMARY',
  writable: true,
  epoch: 1,
  leader: 's1',
  term: 1,
  sequence: 1,
  replicas: [{ server: 's1', type: 'FULL', lagMs: 0 }],
  ...fields,
});

export const link = (tenantId: number, to: TenantRoute, fields: Partial<RouteLink> = {}): RouteLink => ({
  tenantId,
  site: site(to.site),
  route: to,
  ticket: `ticket of ${to.tenantId}`,
  key: null,
  expires: Number.MAX_SAFE_INTEGER,
  ...fields,
});
