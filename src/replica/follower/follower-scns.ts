/**
 * Brings the closed SCNs of followers up to date, so that those of idle tenants follow the clock as their
 * leaders' do. One request to each leading server covers all followers before the metrics are collected, or
 * those that clients and proxies ask about.
 */
import { coalesced } from '../../base/coalesced.ts';
import { isSurvivable } from '../../base/errors.ts';
import type { NodeId, TenantId } from '../../base/scalars.ts';
import type { Clock } from '../../platform/clock.ts';
import { type RequestOf, type ResponseOf, toServer } from '../../rpc/call-table.ts';
import type { ClosedEnd } from '../../standby/closed-scn.ts';
import { replicaCalls } from '../calls.ts';
import type { ClusterPorts, ReplicaHost } from '../host.ts';
import { closedScnRefreshMs, followerScnsMax } from '../limits.ts';
import type { TenantRegistry } from '../lifecycle/tenant-registry.ts';

type Request = RequestOf<typeof replicaCalls, 'replica.closed-ends'>;
type Links = Pick<ClusterPorts['links'], 'request'>;
type ClosedEnds = ReadonlyMap<TenantId, ClosedEnd>;

/** Rows of tenant id, committed end and closed SCN, for the tenants that this server leads. */
export function serveClosedEnds(
  registry: Pick<TenantRegistry, 'ids' | 'replica'>,
  { tenants = [...registry.ids()] }: Request,
): ResponseOf<typeof replicaCalls, 'replica.closed-ends'> {
  return tenants.flatMap(tenant => {
    const replica = registry.replica(tenant)?.userTenant?.replica;
    if (replica === undefined || replica.leadership === null) return [];
    const { end } = replica.scns;
    return [[tenant, end.lsn, end.scn]];
  });
}

/** Empty if the server does not respond. */
async function fetchClosedEnds(links: Links, leader: NodeId, request: Request): Promise<ClosedEnds> {
  try {
    const ends = await replicaCalls.ask(toServer(links, leader), 'replica.closed-ends', request);
    return new Map(ends.map(([tenant, lsn, scn]) => [tenant, { lsn, scn }]));
  } catch (error) {
    if (!isSurvivable(error)) throw error;
    return new Map();
  }
}

/** Merges the concurrent requests of single followers. */
export class ClosedEndRequests {
  readonly #links: Links;
  readonly #clock: Pick<Clock, 'now'>;
  readonly #requests = new Map<NodeId, (tenant: TenantId) => Promise<ClosedEnds>>();
  /** The last response of each server. A tenant that asks again soon gets the same. */
  readonly #last = new Map<NodeId, { readonly ends: ClosedEnds; readonly until: number }>();

  constructor(links: Links, clock: Pick<Clock, 'now'>) {
    this.#links = links;
    this.#clock = clock;
  }

  async ask(leader: NodeId, tenant: TenantId): Promise<ClosedEnd | undefined> {
    const last = this.#last.get(leader);
    if (last?.ends.has(tenant) === true && this.#clock.now() < last.until) return last.ends.get(tenant);
    const ask =
      this.#requests.get(leader) ??
      coalesced((tenants: readonly TenantId[]) => this.#fetch(leader, tenants), followerScnsMax);
    this.#requests.set(leader, ask);
    return (await ask(tenant)).get(tenant);
  }

  async #fetch(leader: NodeId, tenants: readonly TenantId[]): Promise<ClosedEnds> {
    const until = this.#clock.now() + closedScnRefreshMs / 2;
    const ends = await fetchClosedEnds(this.#links, leader, { tenants: [...tenants] });
    this.#last.set(leader, { ends, until });
    return ends;
  }
}

export async function refreshFollowerScns(
  { cluster, self }: Pick<ReplicaHost, 'cluster' | 'self'>,
  { userTenants }: Pick<TenantRegistry, 'userTenants'>,
): Promise<void> {
  if (cluster === null) return;
  const replicas = new Map(userTenants.map(({ record, replica }) => [record.id, replica]));
  const leaders = new Set(userTenants.flatMap(({ log }) => log.state().leader ?? []));
  leaders.delete(self);
  const ask = async (leader: NodeId): Promise<void> => {
    for (const [tenant, end] of await fetchClosedEnds(cluster.links, leader, {}))
      replicas.get(tenant)?.scns.told(end);
  };
  await Promise.all([...leaders].map(ask));
}
