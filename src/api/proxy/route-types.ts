/** The route table: which servers make up each site, and where each tenant is served. Config servers publish it. */
import type { TenantRole } from '../../role/row.ts';

interface RouteServer {
  /** the node id */
  readonly id: string;
  /** host:port for MySQL clients; null until the server has reported it */
  readonly sqlAddress: string | null;
  /** Absent before release 0.4.0. */
  readonly peerAddress?: string | null | undefined;
  readonly zone: string;
  readonly region: string;
  /** an operator stopped it, or is deleting it: it should get no new work */
  readonly stopped: boolean;
}

export interface SiteRecord {
  /** unique, unlike the cluster name */
  readonly id: string;
  readonly clusterName: string;
  /** orders the records of one site: the root service's term, then a counter within it */
  readonly revision: readonly [number, number];
  /** base URLs */
  readonly configServers: readonly string[];
  /** The same URLs with the site's signature and public key. Absent before release 0.4.0. */
  readonly signed?:
    | { readonly urls: readonly string[]; readonly key: string; readonly signature: string }
    | undefined;
  /**
   * A site publishes the pin of its key if its peer ports serve proxies. A watcher keeps it only if it uses those ports, and then
   * `configServers` and each `sqlAddress` lead there.
   */
  readonly pin?: string | undefined;
  readonly servers: readonly RouteServer[];
  /** the servers that host the sys tenant; `address` is their cluster address */
  readonly rootService: readonly {
    readonly server: string;
    readonly address: string;
    readonly leader: boolean;
  }[];
}

interface RouteReplica {
  /** the id of a server of the same site */
  readonly server: string;
  readonly type: 'FULL' | 'READONLY';
  /** how stale a weak read is: 0 below one second, otherwise rounded up; null if unknown or if the replica cannot be read */
  readonly lagMs: number | null;
}

export interface TenantRoute {
  /** the id of the site */
  readonly site: string;
  /** unique within the site and never reused */
  readonly tenantId: number;
  /** a standby may have another name than its primary */
  readonly name: string;
  /** the incarnation: the same for a primary and all its standbys, and different for unrelated tenants of one name */
  readonly identity: string;
  readonly role: TenantRole;
  /** the leader accepted writes when it last reported */
  readonly writable: boolean;
  /** the role epoch; among sites that claim to be primary, the highest wins. 0: no leader has reported, and the role is unknown */
  readonly epoch: number;
  /** the id of the server that leads; null after the leader has stepped down. A crashed leader stays until it is replaced. */
  readonly leader: string | null;
  /** the leader's Paxos proposal id; comparable only within one site */
  readonly term: number;
  /** orders the reports within one term */
  readonly sequence: number;
  /** includes the leader */
  readonly replicas: readonly RouteReplica[];
  /** Learned through another site of the same tenant. Such a route is found by its identity, never by its name. */
  readonly indirect?: true;
  /** of an indirect route: its site's proxy key for this tenant, encrypted under the proxy key of a configured site */
  readonly sealedKey?: string;
}

/** Immutable. A record that did not change is the same object in the next table. */
export interface RouteTable {
  readonly sites: readonly SiteRecord[];
  readonly tenants: readonly TenantRoute[];
}

export interface RouteSource {
  /** The current table; empty until a config server has responded or the cache was read. */
  table(): RouteTable;
  /** Calls the listener after each change. Returns a function that unsubscribes. */
  onChange(listener: (table: RouteTable) => void): () => void;
  /** Reports that the table seems stale. Cheap and rate-limited; any news arrives through `onChange`. */
  refresh(): void;
}
