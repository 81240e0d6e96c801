/** The types that describe an oceanbase.* view and the input from which its rows are built. */
import type { ArbitrationInfo, ClusterInfo, ServerEventInfo, TenantJob } from '../../api/cluster-types.ts';
import type { LossCertificate, TenantInfo } from '../../api/tenant-types.ts';
import type { Cell } from '../../base/cell.ts';
import type { SessionRow } from '../plan.ts';

/** The server these views are asked on; null where the front-end does not know it. */
export interface ServerRow {
  readonly ip: string;
  readonly sqlPort: number;
  readonly rpcPort: number;
  readonly zone: string;
  readonly version: string;
  /** microseconds since 1970 */
  readonly startTime: number | null;
}

export interface ViewInput {
  readonly tenants: readonly TenantInfo[];
  readonly sessions: readonly SessionRow[];
  readonly server: ServerRow | null;
  readonly certificates: readonly LossCertificate[];
  /** null where no view that is asked shows it */
  readonly cluster: ClusterInfo | null;
  readonly jobs: readonly TenantJob[];
  /** null where no view that is asked shows it */
  readonly arbitration: ArbitrationInfo | null;
  readonly events: readonly ServerEventInfo[];
}

export interface ViewDefinition {
  readonly name: string;
  /** `NAME type`, in OceanBase's order */
  readonly columns: readonly string[];
  /** per tenant: also as CDB_ view; the first column of its rows is then TENANT_ID */
  readonly perTenant: boolean;
  /** what is gathered from the servers for it alone */
  readonly needs?: 'cluster' | 'jobs' | 'events';
  /** beside that: the arbitration service; with `needs` */
  readonly needsArbitration?: boolean;
  /** what the sys tenant alone may see */
  readonly sysOnly?: boolean;
  readonly rows: (input: ViewInput) => readonly (readonly Cell[])[];
}

export interface ViewTable {
  readonly name: string;
  readonly columns: readonly string[];
  readonly sysOnly: boolean;
  /** DBA_ view of something every tenant has: only the own tenant's rows */
  readonly ownOnly: boolean;
  readonly needs: ViewDefinition['needs'] | null;
  readonly needsArbitration: boolean;
  readonly rows: ViewDefinition['rows'];
}
