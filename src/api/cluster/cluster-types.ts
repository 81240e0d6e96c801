/** Input and result types of the cluster operations: servers, replica placement, leaders and arbitration. */
import type { AccessMode } from '../../base/log-access.ts';
import type { Lsn, NodeId, Scn, TenantId, WallMicros } from '../../base/scalars.ts';
import type { DegradationPolicy } from '../../palf/inputs.ts';
import type { ColumnstoreInfo } from '../columnstore-types.ts';
import type { ArbitrationState } from './parameters.ts';
import type { LimitWarning } from '../status/limit-warnings.ts';
import type { ReplicaFailure, TenantInfo } from '../tenant-types.ts';

export interface ServerInfo {
  readonly id: number;
  readonly nodeId: NodeId;
  /** Identifies the server in statements and commands. */
  readonly address: string;
  readonly zone: string;
  readonly region: string;
  readonly status: 'ACTIVE' | 'INACTIVE' | 'DELETING';
  readonly stopTime: WallMicros | null;
  readonly createTime: WallMicros;
  readonly startTime: WallMicros | null;
  readonly version: string;
  readonly sqlAddress: string | null;
  readonly peerAddress: string | null;
  readonly httpAddress: string | null;
  /** The configured lease, or null if unknown. */
  readonly leaseMs: number | null;
  /** Whether the server leads the root service. */
  readonly isRoot: boolean;
}

/** One replica, as reported by the server that hosts it. */
export interface ReplicaInfo {
  readonly tenantId: TenantId;
  readonly stream: number;
  readonly nodeId: NodeId;
  readonly role: 'LEADER' | 'FOLLOWER';
  readonly type: 'FULL' | 'READONLY';
  readonly leader: NodeId | null;
  readonly proposalId: number;
  readonly configVersion: { readonly proposalId: number; readonly sequence: number };
  readonly accessMode: AccessMode;
  readonly members: readonly NodeId[];
  readonly learners: readonly NodeId[];
  /** The full replicas that are currently excluded from the commit quorum. */
  readonly degraded: readonly NodeId[];
  readonly arbiter: NodeId | null;
  /** The replica is damaged, being rebuilt, or not open. */
  readonly isImpaired: boolean;
  /** Present while the replica waits to open after a start (all positions are 0) or for its election turn. */
  readonly dormant?: true;
  /** Present while the tenant is cold. `role` and `leader` then show which replica would be elected. */
  readonly cold?: true;
  /** Present for some seconds after it was cold, unless it leads. */
  readonly waking?: true;
  /** Why the replica failed to open, or null. It stays closed until an operator acts. */
  readonly failure: TenantInfo['failure'];
  /** Present while a page of the replica fails its checksum. */
  readonly damage?: ReplicaFailure;
  /** Present for a C replica, whose `type` is READONLY. */
  readonly columnstore?: ColumnstoreInfo;
  readonly baseLsn: Lsn;
  readonly beginLsn: Lsn;
  readonly endLsn: Lsn;
  readonly endScn: Scn;
  readonly maxLsn: Lsn;
  readonly maxScn: Scn;
}

export interface PlacedTenant {
  readonly tenantId: TenantId;
  readonly name: string;
  readonly status: 'CREATING' | 'NORMAL' | 'DROPPING';
  readonly locality: string;
  /** Set while a locality change is in progress. */
  readonly previousLocality: string | null;
  readonly primaryZone: string;
  readonly arbitration: ArbitrationState;
  readonly replicas: readonly {
    readonly nodeId: NodeId;
    readonly type: 'FULL' | 'READONLY';
    readonly columnstore?: true;
  }[];
}

export interface TenantJob {
  readonly id: number;
  readonly tenantId: TenantId;
  readonly tenant: string;
  readonly type: string;
  readonly status: 'INPROGRESS' | 'SUCCESS' | 'CANCELED';
  readonly previousLocality: string;
  readonly locality: string;
  readonly detail: string;
  readonly startTime: WallMicros;
  readonly modifyTime: WallMicros;
}

export interface ClusterInfo {
  readonly clusterId: string;
  readonly clusterName: string;
  /** The server that received the request. */
  readonly self: NodeId;
  readonly servers: readonly ServerInfo[];
  readonly tenants: readonly PlacedTenant[];
  /** The arbitration service, as known to this server. */
  readonly arbiter: { readonly nodeId: NodeId; readonly address: string } | null;
  /** Whether this server can reach the arbiter. */
  readonly isArbiterActive?: boolean;
  /** The replicas of all reachable servers. */
  readonly replicas: readonly ReplicaInfo[];
  /** The limits and expiries that the reachable servers are near. Absent if there are none. */
  readonly limits?: readonly LimitWarning[];
  /** The unreachable servers. */
  readonly silent: readonly NodeId[];
  /** Why the root service is unreachable, or null. If set, this status may be stale. */
  readonly problem: string | null;
}

export interface TenantPlacement {
  readonly locality?: string;
  readonly primaryZone?: string;
  /** Enables or disables the arbitration service. */
  readonly arbitration?: boolean;
}

export interface BootstrapReport {
  readonly clusterId: string;
  readonly servers: readonly string[];
  /** The members that could not be reached. */
  readonly missing: readonly string[];
}

/** `left` describes remaining work for the operator, or is null. */
export interface ArbiterOutcome {
  readonly left: string | null;
}

/** The arbitration service as recorded by the root service. */
export interface ArbitrationRecords {
  readonly service: {
    readonly address: string;
    readonly nodeId: NodeId;
    readonly previousAddress: string | null;
    readonly createTime: WallMicros;
    readonly modifyTime: WallMicros;
  } | null;
  /** Why the arbiter is unavailable and what to do about it. Null if it responds. */
  readonly problem: string | null;
  readonly policy: DegradationPolicy;
  readonly tenants: readonly {
    readonly tenantId: TenantId;
    readonly tenant: string;
    readonly state: ArbitrationState;
    readonly timeoutMs: number;
    /** What the tenant is waiting for, or an empty string. */
    readonly detail: string;
  }[];
  readonly tasks: readonly {
    readonly id: number;
    readonly tenantId: TenantId;
    readonly tenant: string;
    readonly type: 'ADD REPLICA' | 'REMOVE REPLICA';
    readonly status: 'INPROGRESS' | 'SUCCESS' | 'CANCELED';
    readonly service: string;
    readonly detail: string;
    readonly startTime: WallMicros;
    readonly modifyTime: WallMicros;
  }[];
}

export interface ArbitrationInfo extends ArbitrationRecords {
  /** The arbiter's status as seen from each reachable server. */
  readonly servers: readonly { readonly nodeId: NodeId; readonly status: 'ACTIVE' | 'INACTIVE' }[];
  /** The arbiter's own record of each log stream. Empty if the arbiter is unreachable. */
  readonly streams: readonly {
    readonly tenantId: TenantId;
    readonly stream: number;
    readonly proposalId: number;
    readonly configVersion: { readonly proposalId: number; readonly sequence: number };
    readonly accessMode: AccessMode | null;
    readonly members: readonly NodeId[];
    readonly degraded: readonly NodeId[];
    readonly arbiter: NodeId | null;
  }[];
}

/** An entry in the server event history. */
export interface ServerEventInfo {
  /** Microseconds since 1970. */
  readonly time: number;
  readonly address: string;
  readonly tenantId: TenantId;
  readonly module: string;
  readonly event: string;
  readonly detail: Readonly<Record<string, string | number | null>>;
}
