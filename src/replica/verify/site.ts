/**
 * A site's part of `verify`, run by the tenant's leader: lists the site's replicas and neighbouring sites,
 * and passes each request on to a replica or a neighbour. A cascaded standby is reached through its source,
 * which has credentials for it.
 *
 * Must never connect to an address that a request names: a request can only select a neighbour that this site
 * already knows.
 */
import { ObError } from '../../base/errors.ts';
import type { NodeId } from '../../base/scalars.ts';
import { toServer } from '../../rpc/call-table.ts';
import { joinAddresses, parseSiteAddress, siteAddressText } from '../../standby/site-address.ts';
import { replicaCalls } from '../calls.ts';
import type { TenantHost } from '../host.ts';
import { PeerLink, routesTo } from '../leader/peer-link.ts';
import type { TenantLeader } from '../leader/tenant-leader.ts';
import type { TenantReplica } from '../tenant-replica.ts';
import { loginMs, requestSlackMs } from './limits.ts';
import {
  type Neighbour,
  type ReplicaStep,
  type SiteRequest,
  type Survey,
  stepTimeoutMs,
  verifySiteOp,
} from './messages.ts';
import type { RangeHasher } from './range-hasher.ts';

export interface VerifySiteOptions {
  readonly host: TenantHost;
  readonly replica: TenantReplica;
  /** This is only read, so a verification can outlast the term: a leader that finds damage hands over. */
  readonly leader: TenantLeader;
  readonly hasher: RangeHasher;
}

const sourceId = 'source';
const downstreamId = (site: string, tenant: string): string => `${site}/${tenant}`;

export class VerifySite {
  readonly #options: VerifySiteOptions;

  constructor(options: VerifySiteOptions) {
    this.#options = options;
  }

  /** The response is not validated: it may come from another server or site. */
  request({ via: [next, ...via], target }: SiteRequest): Promise<unknown> {
    if (next !== undefined) return this.#relay(next, { via, target });
    return target === null ? this.#survey() : this.#runStep(target.node, target.step);
  }

  async #survey(): Promise<Survey> {
    const { host, replica, leader } = this.#options;
    const { row } = leader.role.view();
    const address = host.advertise();
    const serverOf = (node: NodeId): string =>
      (host.cluster === null ? address : host.cluster.endpointsOf(node)?.cluster) ?? node;
    return {
      site: host.siteId,
      name: host.clusterName,
      tenant: replica.tenant.name,
      address,
      role: row.role === 'PRIMARY' ? 'PRIMARY' : 'STANDBY',
      epoch: row.epoch,
      leader: host.self,
      replicas: this.#nodes().map(node => ({ node, server: serverOf(node) })),
      neighbours: await this.#neighbours(),
    };
  }

  #nodes(): NodeId[] {
    const { members, degraded, learners } = this.#options.replica.log.state().config;
    return [...new Set([...members, ...degraded, ...learners])];
  }

  async #neighbours(): Promise<Neighbour[]> {
    const { host, replica } = this.#options;
    const names = host.siteNames.all();
    const downstream = (site: string, tenant: string, address: string | null): Neighbour => ({
      id: downstreamId(site, tenant),
      site,
      name: names[site] ?? site,
      tenant,
      address,
    });
    const stored = (await host.store.followers(replica.tenant.id)).map(({ site, route, address }) =>
      downstream(site, route.tenant, address),
    );
    // No credentials are stored for a standby that advertises no address.
    const unlisted = host
      .followers(replica.tenant.incarnation)
      .filter(({ connected }) => connected)
      .map(({ site, localTenant }) => downstream(site, localTenant, null))
      .filter(({ id }) => !stored.some(each => each.id === id));
    return [...this.#source(), ...stored, ...unlisted];
  }

  /** A primary keeps the restore source that it had as a standby, but does not pull from it. */
  #source(): Neighbour[] {
    const { leader, replica } = this.#options;
    const { pull, role } = leader;
    if (role.view().row.role === 'PRIMARY' || pull.source === null) return [];
    const { service } = pull.source;
    const reported = parseSiteAddress(pull.sourceNodes ?? '') ?? [];
    const address = service === null ? null : siteAddressText(joinAddresses(service.addresses, reported));
    const tenant = service?.tenant ?? replica.tenant.name;
    return [{ id: sourceId, site: null, name: 'restore source', tenant, address }];
  }

  async #runStep(node: NodeId, step: ReplicaStep): Promise<unknown> {
    const { host, replica, hasher } = this.#options;
    if (node === host.self) return hasher.run(replica, step);
    if (host.cluster === null || !this.#nodes().includes(node)) throw new ObError('OBS_VERIFY_INTERRUPTED');
    const body = { tenantId: replica.tenant.id, step };
    const server = toServer(host.cluster.links, node);
    return replicaCalls.ask(server, 'replica.verify', body, { timeoutMs: stepTimeoutMs(step) });
  }

  async #relay(id: string, request: SiteRequest): Promise<unknown> {
    const { host, replica, leader } = this.#options;
    const address = (await this.#neighbours()).find(each => each.id === id)?.address ?? null;
    if (address === null) throw new ObError('OBS_VERIFY_INTERRUPTED');
    const { id: tenantId, name: localTenant, incarnation } = replica.tenant;
    const followers = await host.store.followers(tenantId);
    const known =
      id === sourceId
        ? [leader.route]
        : followers
            .filter(({ site, route }) => downstreamId(site, route.tenant) === id)
            .flatMap(({ route, former }) => [route, former]);
    const routes = routesTo(
      address,
      known.flatMap(route => route ?? []),
    );
    // Unlisted, or the neighbour would record this site as one of its standbys.
    const link = new PeerLink({ host, localTenant, incarnation, isUnlisted: true });
    const { epoch } = leader.role.view().row;
    const { connection } = await link.login(address, routes, epoch, loginMs);
    try {
      // Each hop waits longer than the next, so that the error names the copy that did not respond.
      const stepMs = request.target === null ? 0 : stepTimeoutMs(request.target.step);
      const timeoutMs = stepMs + requestSlackMs + request.via.length * 2 * loginMs;
      return await connection.control(verifySiteOp, request, timeoutMs);
    } finally {
      connection.close();
    }
  }
}
