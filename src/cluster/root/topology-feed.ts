/**
 * Brings the topology of a server up to date with the differences from the one that it has, in pages that fit
 * a message. A server whose topology is not among the last ones sent gets all tenants.
 */
import { ObError } from '../../base/errors.ts';
import { topologiesKept, topologyPageBytes, topologyPageTenants } from '../limits.ts';
import type { Revision, Topology, TopologyPage, TopologyPageRequest } from '../topology.ts';
import { tenantChanges } from '../topology-copy.ts';

const keyOf = ({ epoch, number }: Revision): string => `${epoch}.${number}`;

export class TopologyFeed {
  /** The topologies are kept in order of last use. */
  readonly #sent = new Map<string, Topology>();

  /** Null if the server is up to date. */
  firstPage(has: Revision | null, current: Topology): TopologyPage | null {
    const base = has === null ? undefined : this.#use(has);
    if (base === current) return null;
    this.#sent.set(keyOf(current.revision), current);
    for (const key of this.#sent.keys()) if (this.#sent.size > topologiesKept) this.#sent.delete(key);
    return pageOf(base ?? null, current, 0);
  }

  /** Throws OBS_CLUSTER_STALE_ORDER if either topology has been forgotten; the server then starts again. */
  nextPage({ base, revision, after }: TopologyPageRequest): TopologyPage {
    const [from, to] = [base === null ? null : this.#use(base), this.#use(revision)];
    if (from === undefined || to === undefined)
      throw new ObError('OBS_CLUSTER_STALE_ORDER', { what: 'continue to read the topology' });
    return pageOf(from, to, after);
  }

  #use(revision: Revision): Topology | undefined {
    const key = keyOf(revision);
    const topology = this.#sent.get(key);
    if (topology === undefined) return undefined;
    this.#sent.delete(key);
    this.#sent.set(key, topology);
    return topology;
  }
}

function pageOf(from: Topology | null, { tenants, ...head }: Topology, after: number): TopologyPage {
  for (let max = topologyPageTenants; ; max = Math.ceil(max / 2)) {
    const changes = tenantChanges(from?.tenants ?? [], tenants, after, max);
    if (max === 1 || Buffer.byteLength(JSON.stringify(changes)) <= topologyPageBytes)
      return { base: from?.revision ?? null, head, ...changes };
  }
}
