/** Connects the config server to the local replicas, the other servers and the listener for remote sites. */
import { z } from 'zod';
import { addressText } from '../../base/address.ts';
import { roleEpoch, sysTenantId, type TenantId } from '../../base/scalars.ts';
import type { TenantEntry } from '../../cluster/topology.ts';
import { tenantProxyKey } from '../../mysql/proxy-login.ts';
import type { ReadProgress } from '../../ops/config-server/cluster-relay.ts';
import { ConfigServer } from '../../ops/config-server/config-server.ts';
import { registerTimeoutMs } from '../../ops/config-server/limits.ts';
import type { LeaderState } from '../../ops/config-server/publisher.ts';
import type { LinkSource } from '../../ops/config-server/site-links.ts';
import { PeerLink } from '../../replica/leader/peer-link.ts';
import { LoneCalls } from '../../rpc/node-calls.ts';
import type { NodeLinks } from '../../rpc/node-links.ts';
import type { PeerDirectory, PeerTenant } from '../../standby/network/peer-tenant.ts';
import { joinAddresses, parseSiteAddress } from '../../standby/site-address.ts';
import { siteOps } from './paired-site.ts';
import type { TenantComponents } from './tenants.ts';
import type { ServerConfig } from '../config/schema.ts';
import type { DataDirectory } from '../directory/data-directory.ts';
import { openLinkKey, sealLinkKey } from '../security/link-keys.ts';

/** The control request with which sites exchange their links. */
const registerOp = 'register-routes';
/** A cold standby has no connection, so its site sends this among the requests about cold tenants. */
const coldRegistration = z.object({
  kind: z.literal('routes'),
  name: z.string().max(128),
  message: z.unknown(),
});

export function createConfigServer(
  parts: TenantComponents,
  directory: DataDirectory,
  links: NodeLinks | null,
  config: ServerConfig,
): ConfigServer {
  const { self, clusterName, clock, random, logger, onFatal } = parts.host;
  const server = new ConfigServer({
    self,
    clusterName,
    clock,
    random,
    logger,
    onFatal,
    scheme: config.http.tlsCertFile === null ? 'http' : 'https',
    pin: () => parts.site.proxyPin(),
    calls: links ?? new LoneCalls(self),
    key: directory.secretKey,
    fleets: parts.control.fleets,
    proxies: parts.control.proxies,
    isProxyTokenRequired: () => isProxyTokenRequired(parts, config),
    proxyKeys: {
      issue: identity => tenantProxyKey(parts.proxyKey, identity),
      seal: (identity, key) => sealLinkKey(parts.proxyKey, identity, key),
      open: (identity, sealed) => openLinkKey(parts.proxyKey, identity, sealed),
    },
    knownServers: directory.cluster?.servers.map(({ nodeId }) => nodeId) ?? [],
    topology: () => parts.control.node.topology,
    leaderState: tenant => coldState(parts, tenant) ?? leaderState(parts, tenant),
    isPutOff: id => parts.registry.replica(id as TenantId)?.kind === 'cold' && parts.cold.isRecovering(),
    progress: tenants => readProgress(parts, tenants),
    sourceOf: tenant => coldSourceOf(parts, tenant) ?? sourceOf(parts, tenant),
  });
  const touched = (tenant: TenantId): void => server.publisher.touched(tenant);
  parts.registry.onChange(touched);
  parts.registry.onCommit(touched);
  return server;
}

/** All proxies share the site's key, so a revoked proxy stays out only if the key alone lets no proxy in. */
export const isProxyTokenRequired = ({ site }: TenantComponents, { sql }: ServerConfig): boolean =>
  sql.proxyTokenRequired || site.keys.hasInvitedProxy;

/**
 * Adds the registration request to each tenant. Any user that may replicate is told the routes. Only one that
 * may change roles can register a site, because proxies send the tenant's clients there, and only such a user
 * gets the proxy keys.
 */
export function withRegistration(
  directory: PeerDirectory,
  { host, registry, site, control }: TenantComponents,
  { links }: ConfigServer,
): PeerDirectory {
  const ofColdTenants = (sys: PeerTenant): PeerTenant => ({
    ...sys,
    async control(op, body, peer) {
      const request = op === siteOps.cold ? coldRegistration.safeParse(body).data : undefined;
      if (request === undefined || !(await site.isPaired(peer.user))) return sys.control(op, body, peer);
      const id = await control.node.tenantId(request.name);
      if (id === sysTenantId) return false;
      links.receive(id, request.message);
      return links.message(id, true);
    },
  });
  return {
    ...directory,
    find(name) {
      const tenant = directory.find(name);
      if (tenant !== undefined && name === 'sys') return ofColdTenants(tenant);
      const userTenant = registry.find(name);
      if (tenant === undefined || userTenant === undefined) return tenant;
      return {
        ...tenant,
        async control(op, body, peer) {
          if (op !== registerOp) return tenant.control(op, body, peer);
          const isTrusted = await host.mayChangeRoles(userTenant.engine, peer.user);
          if (isTrusted) links.receive(userTenant.record.id, body);
          return links.message(userTenant.record.id, isTrusted);
        },
      };
    },
  };
}

function leaderState(
  { registry, replicas }: TenantComponents,
  { tenantId, name }: TenantEntry,
): LeaderState | null {
  if (tenantId === sysTenantId) {
    const replica = replicas.sys?.replica;
    if (replica?.leads !== true) return null;
    return { role: 'PRIMARY', writable: true, epoch: 1, term: replica.log.state().proposalId, lagMs: 0 };
  }
  const userTenant = registry.find(name);
  const leadership = userTenant?.record.id === tenantId ? userTenant.leadership : null;
  if (userTenant === undefined || leadership === null) return null;
  const { role, epoch } = leadership.role.view().row;
  const lagSeconds = role === 'PRIMARY' ? 0 : (leadership.pull.status()?.lag.apply.seconds ?? null);
  return {
    role,
    epoch,
    writable: leadership.local.writable,
    term: userTenant.log.state().proposalId,
    lagMs: lagSeconds === null ? null : lagSeconds * 1_000,
  };
}

/** The route of a cold tenant names the server that would be elected. */
function coldState(
  { host, registry, cold }: TenantComponents,
  { tenantId }: TenantEntry,
): LeaderState | null {
  const standing = cold.local.standing(tenantId);
  if (standing?.speaker !== host.self) return null;
  const { role, epoch } = standing.entry;
  return {
    role,
    epoch,
    writable: role === 'PRIMARY' && !standing.isUnconfirmed,
    term: registry.replica(tenantId)?.cold?.proposalId ?? 0,
    lagMs: role === 'PRIMARY' || standing.isHeard ? 0 : null,
  };
}

/** A cold standby registers through the root service, so that proxies still learn of both sites. */
function coldSourceOf({ control, cold }: TenantComponents, name: string): LinkSource | null {
  const id = control.node.tenantNamed(name)?.tenantId;
  const standing = id === undefined ? null : cold.local.standing(id);
  if (standing?.isHeard !== true || standing.entry.role === 'PRIMARY') return null;
  const site = standing.entry.peer ?? '';
  return {
    site,
    state: String(standing.head.contacts[site]?.peerRun),
    exchange: message => cold.askSite(site, { kind: 'routes', name, message }),
  };
}

const readProgress = (
  { registry, cold }: TenantComponents,
  tenants: Iterable<number> = registry.ids(),
): ReadProgress =>
  [...tenants].flatMap(id => {
    const hosted = registry.replica(id as TenantId);
    const entry = hosted?.cold && cold.view.entries.get(hosted.id);
    if (entry !== undefined) return [[id, entry.end.scn]];
    const replica = hosted?.userTenant?.replica;
    return replica?.hasEngine === true ? [[id, replica.engine.state().readableScn]] : [];
  });

function sourceOf({ host, registry }: TenantComponents, tenant: string): LinkSource | null {
  const userTenant = registry.find(tenant);
  const leadership = userTenant?.leadership ?? null;
  const route = leadership?.route ?? null;
  if (userTenant === undefined || leadership === null || route === null) return null;
  // Nearly every role change step would cause a registration. The last step and the pull's login still do.
  const { pull } = leadership;
  if (leadership.role.view().row.switchoverStatus !== 'NORMAL' || pull.awaitsSource) return null;
  return {
    site: route.addresses.map(addressText).sort().join(),
    state: [...leadership.sourceAddresses, pull.status()?.status, pull.session.serial].join(),
    async exchange(message) {
      const { connection: open } = pull.session;
      if (open !== null) return open.control(registerOp, message, registerTimeoutMs);
      const addresses = joinAddresses(route.addresses, parseSiteAddress(pull.sourceNodes ?? '') ?? []);
      // Without an address and an epoch, this login has no effect on roles or fencing.
      const link = new PeerLink({
        host,
        localTenant: tenant,
        incarnation: userTenant.record.incarnation,
        isShort: true,
        mayWait: true,
      }).unlisted();
      const connection = await link.connect({ ...route, addresses }, roleEpoch(0), registerTimeoutMs);
      try {
        return await connection.control(registerOp, message, registerTimeoutMs);
      } finally {
        connection.close();
      }
    },
  };
}
