/** The route table that config servers publish: each site's servers, and where each tenant is served. */
import type { TenantRole } from '../../role/row.ts';

interface RouteServer {
  /** The node id. */
  readonly id: string;
  /** The host:port for MySQL clients. Null until the server has reported it. */
  readonly sqlAddress: string | null;
  readonly peerAddress?: string | null | undefined;
  readonly zone: string;
  readonly region: string;
  /** An operator has stopped the server or is deleting it, so it should get no new work. */
  readonly stopped: boolean;
}

export interface SiteRecord {
  /** The id is unique, unlike the cluster name. */
  readonly id: string;
  readonly clusterName: string;
  /** Orders the records of one site: the root service's term, then a counter within that term. */
  readonly revision: readonly [number, number];
  /** The base URLs of the config servers. */
  readonly configServers: readonly string[];
  /** The same URLs with the site's signature and public key. */
  readonly signed?:
    | { readonly urls: readonly string[]; readonly key: string; readonly signature: string }
    | undefined;
  /**
   * A site publishes the pin of its key if its peer ports serve proxies. A watcher keeps it only if it uses
   * those ports, and then `configServers` and each `sqlAddress` lead there.
   */
  readonly pin?: string | undefined;
  /** A restore or a failover is bringing tenants to the site, or a watcher has only its first routes. */
  readonly isReceiving?: true | undefined;
  readonly servers: readonly RouteServer[];
  /** The servers that host the sys tenant. `address` is the cluster address. */
  readonly rootService: readonly {
    readonly server: string;
    readonly address: string;
    readonly leader: boolean;
  }[];
}

interface RouteReplica {
  /** The id of a server of the same site. */
  readonly server: string;
  readonly type: 'FULL' | 'READONLY';
  /**
   * The staleness of a weak read, rounded up, or 0 below one second. Null if it is unknown or the replica
   * cannot be read.
   */
  readonly lagMs: number | null;
}

export interface TenantRoute {
  /** The id of the site. */
  readonly site: string;
  /** The id is unique within the site and never reused. */
  readonly tenantId: number;
  /** A standby's name may differ from its primary's. */
  readonly name: string;
  /** The incarnation. A primary and all its standbys share it; unrelated tenants of the same name do not. */
  readonly identity: string;
  readonly role: TenantRole;
  /** Whether the leader was accepting writes when it last reported. */
  readonly writable: boolean;
  /**
   * The role epoch. Among sites that claim to be primary, the highest wins. 0 means that no leader has
   * reported and the role is unknown.
   */
  readonly epoch: number;
  /** The leader's server id, or null after it steps down. A crashed leader stays listed until replaced. */
  readonly leader: string | null;
  /** The leader's Paxos proposal id. It is comparable only within one site. */
  readonly term: number;
  /** Orders the reports within one term. */
  readonly sequence: number;
  /** All replicas, including the leader. */
  readonly replicas: readonly RouteReplica[];
  /** The tenants and sites whose claim to the name this tenant has ended (`base/succession.ts`). */
  readonly supersedes?: readonly string[] | undefined;
  /** The route was learned through another site of the tenant. It is looked up by identity, never by name. */
  readonly indirect?: true;
  /**
   * For an indirect route, its site's proxy key for this tenant, encrypted with the proxy key of a configured
   * site.
   */
  readonly sealedKey?: string;
}

/** Immutable. A record that did not change is the same object in the next table. */
export interface RouteTable {
  readonly sites: readonly SiteRecord[];
  readonly tenants: readonly TenantRoute[];
}

/** The least time between two calls of `RouteSource.refresh` that have an effect. */
export const refreshIntervalMs = 100;

export interface RouteSource {
  /** The current table; empty until a config server has responded or the cache was read. */
  table(): RouteTable;
  /** Calls the listener after each change. Returns a function that unsubscribes. */
  onChange(listener: (table: RouteTable) => void): () => void;
  /** Reports that the table seems stale. Cheap and rate-limited; any news arrives through `onChange`. */
  refresh(): void;
}
