/** Builds the config server's records from the topology and from what a leader knows. Pure. */
import type { SiteRecord, TenantRoute } from '../../api/proxy/route-types.ts';
import { addressText, isLocalHost, isWildcardHost, parseAddress } from '../../base/address.ts';
import { sysTenantId } from '../../base/scalars.ts';
import type { ServerEntry, TenantEntry, Topology } from '../../cluster/topology.ts';
import { tenantEntry } from '../../cluster/topology-copy.ts';

/**
 * Replaces a wildcard listen address with the host at which other servers or sites reach this server. If that
 * is unknown, the watcher fills it in.
 */
function reachable(text: string | null, server: ServerEntry): string | null {
  const address = parseAddress(text ?? '');
  if (address === undefined) return null;
  if (!isWildcardHost(address.host)) return text;
  const hosts = [server.address, server.peerAddress].flatMap(each => parseAddress(each ?? '')?.host ?? []);
  return addressText({ host: hosts.find(host => !isLocalHost(host)) ?? address.host, port: address.port });
}

/** Every server derives the same record from one revision of the topology. */
export function siteRecordOf(topology: Topology, clusterName: string, scheme: 'http' | 'https'): SiteRecord {
  const { servers, revision } = topology;
  const sysNodes = tenantEntry(topology, sysTenantId)?.replicas.map(({ node }) => node);
  return {
    id: topology.clusterId,
    clusterName,
    revision: [revision.epoch, revision.number],
    configServers: servers
      .flatMap(server => reachable(server.httpAddress, server) ?? [])
      .map(address => `${scheme}://${address}`)
      .filter(url => URL.canParse(url)),
    // A new standby does not concern a proxy, which finds the tenant at its primary.
    ...(topology.receives === 'tenants' && { isReceiving: true }),
    servers: servers.map(server => ({
      id: server.nodeId,
      sqlAddress: reachable(server.sqlAddress, server),
      peerAddress: server.peerAddress,
      zone: server.zone,
      region: server.region,
      stopped: server.stopTime !== null || server.status === 'DELETING',
    })),
    rootService: servers
      .filter(({ nodeId }) => sysNodes?.includes(nodeId))
      .map(({ nodeId, address }) => ({ server: nodeId, address, leader: nodeId === topology.root })),
  };
}

/** The route of a tenant whose leader has not reported. Any report replaces it. */
export const unreportedRoute = (
  site: string,
  tenant: TenantEntry,
  lagMsOf: (server: string) => number | null = () => null,
): TenantRoute => ({
  site,
  tenantId: tenant.tenantId,
  name: tenant.name,
  identity: tenant.incarnation,
  role: 'STANDBY',
  writable: false,
  epoch: 0,
  leader: null,
  term: 0,
  sequence: 0,
  replicas: tenant.replicas.map(({ node, type }) => ({
    server: node,
    type: type === 'F' ? 'FULL' : 'READONLY',
    lagMs: roundedLagMs(lagMsOf(node)),
  })),
  ...(tenant.supersedes && { supersedes: tenant.supersedes }),
});

const routeFields = ['name', 'identity', 'role', 'writable', 'epoch', 'leader', 'term'] as const;

/** Compares two routes of one tenant, apart from their sequence numbers. */
export const isSameRoute = (one: TenantRoute, other: TenantRoute): boolean =>
  routeFields.every(field => one[field] === other[field]) &&
  one.supersedes?.join() === other.supersedes?.join() &&
  one.replicas.length === other.replicas.length &&
  one.replicas.every(({ server, type, lagMs }, index) => {
    const replica = other.replicas[index];
    return server === replica?.server && type === replica.type && lagMs === replica.lagMs;
  });

/**
 * Rounds coarsely, so that a healthy replica causes no updates and a stalled one progressively fewer: 0, 2 s,
 * 3 s … 10 s, 20 s … 100 s, 200 s and so on.
 */
export function roundedLagMs(lagMs: number | null): number | null {
  if (lagMs === null) return null;
  if (lagMs < 1_000) return 0;
  const step = 10 ** Math.floor(Math.log10(lagMs));
  return Math.ceil(lagMs / step) * step;
}

/** The `Data` of ob-configserver's ObRootServiceInfo response. */
export function rootServiceInfo(site: SiteRecord, clusterId: number, wallMicros: number): object {
  return {
    ObClusterId: clusterId,
    ObRegionId: clusterId,
    ObCluster: site.clusterName,
    ObRegion: site.clusterName,
    ReadonlyRsList: [],
    RsList: site.rootService.map(({ server, address, leader }) => ({
      address,
      role: leader ? 'LEADER' : 'FOLLOWER',
      sql_port: parseAddress(site.servers.find(({ id }) => id === server)?.sqlAddress ?? '')?.port ?? 0,
    })),
    // The protocol expects a role for the whole cluster, but here only tenants have roles. The response
    // describes the root service, which is never a standby of another site.
    Type: 'PRIMARY',
    timestamp: wallMicros,
  };
}
