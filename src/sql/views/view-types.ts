/** The types that describe an oceanbase.* view and the input from which its rows are built. */
import type {
  ArbitrationInfo,
  ClusterInfo,
  ServerEventInfo,
  TenantJob,
} from '../../api/cluster/cluster-types.ts';
import type { LossCertificate, TenantInfo } from '../../api/tenant-types.ts';
import type { Cell } from '../../base/cell.ts';
import type { SessionRow } from '../plan.ts';

/** The server that runs the query. */
export interface ServerRow {
  readonly ip: string;
  readonly sqlPort: number;
  readonly rpcPort: number;
  readonly zone: string;
  readonly version: string;
  /** Microseconds since 1970. */
  readonly startTime: number | null;
}

export interface ViewInput {
  readonly tenants: readonly TenantInfo[];
  readonly sessions: readonly SessionRow[];
  readonly server: ServerRow | null;
  readonly certificates: readonly LossCertificate[];
  /** Null unless a view of the query needs it. */
  readonly cluster: ClusterInfo | null;
  readonly jobs: readonly TenantJob[];
  /** Null unless a view of the query needs it. */
  readonly arbitration: ArbitrationInfo | null;
  readonly events: readonly ServerEventInfo[];
}

export interface ViewDefinition {
  readonly name: string;
  /** `NAME type`, in OceanBase's order. */
  readonly columns: readonly string[];
  /** It also exists as a CDB_ view. Its rows begin with TENANT_ID, which only that view shows. */
  readonly perTenant?: true;
  /** Data that is fetched from the servers only if a view needs it. */
  readonly needs?: 'cluster' | 'jobs' | 'events';
  /** The view needs arbitration data in addition to `needs`. */
  readonly needsArbitration?: boolean;
  readonly sysOnly?: boolean;
  readonly rows: (input: ViewInput) => readonly (readonly Cell[])[];
}

export interface ViewTable {
  readonly name: string;
  readonly columns: readonly string[];
  readonly sysOnly: boolean;
  /** The view shows only the rows of the session's tenant. */
  readonly ownOnly: boolean;
  readonly needs: ViewDefinition['needs'] | null;
  readonly needsArbitration: boolean;
  readonly rows: ViewDefinition['rows'];
}
