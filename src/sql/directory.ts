/**
 * The interface through which the front-end looks up tenants, implemented by the composition root. A tenant
 * that is being dropped is not found. A tenant that is still opening is found, and its engine reports why it
 * cannot serve yet.
 */
import type { TenantInfo } from '../api/tenant-types.ts';
import type { Cell } from '../base/cell.ts';
import type { TenantId } from '../base/scalars.ts';
import type { ReplicaReport } from '../mysql/proxy-frames.ts';
import type { TenantEngine } from '../tenant/engine.ts';
import type { RowsAnswer } from './plan.ts';
import type { WholeDoubles } from './whole-doubles.ts';

/** To `use` a tenant, which is the default, puts it in demand. To `watch` it has no effect on it. */
export type TenantInterest = 'use' | 'watch';

export interface TenantAccess {
  readonly id: TenantId;
  readonly name: string;
  readonly engine: TenantEngine;
  info(): TenantInfo;
  /** Returns the status that a proxy uses for routing. To `use` it also has a follower renew its SCN. */
  status(interest?: TenantInterest): Omit<ReplicaReport, 'stalledMs'>;
  /** The SCN of the last entry visible to readers, or 0 without a database. `status` has a closed SCN. */
  entryScn?(): number;
  /** True for a primary in APPEND that is not draining. Otherwise transactions start as read-only. */
  writable(): boolean;
  /** The site has no lease for automatic failover, so a write would be committed but not acknowledged. */
  lacksLease?(): boolean;
  /** The rule for a tenant that has not stored one. Null at startup until the root service responds. */
  inheritedWholeDoubles?(): WholeDoubles | null;
  /**
   * A statement that must see the newest may run here: undefined at once, or when this replica has opened.
   * Rejects with who leads.
   */
  admit(): Promise<void> | undefined;
  /** `Pressure.pace`. */
  pace?(): Promise<void> | undefined;
  /** Runs a query on a columnstore replica at this site. Absent where the tenant can have none. */
  queryColumnstore?(
    query: { readonly sql: string; readonly parameters: readonly Cell[]; readonly rowsMax: number },
    options: { readonly timeoutMs: number; readonly signal: AbortSignal },
  ): Promise<Pick<RowsAnswer, 'columns' | 'rows'> & { readonly scn: number }>;
}

/** The SCN for read-your-writes. Unlike a closed SCN, it is met at once by any replica that has the entry. */
export const entryScnOf = (tenant: TenantAccess): number => tenant.entryScn?.() ?? tenant.status().scn;

interface WakingTenant {
  /** The tenant's incarnation. */
  readonly identity: string;
  /** For `early-login.ts`. */
  readonly logins: string | undefined;
  /** How much longer than usual a request may wait for it. */
  readonly waitMsMax: number;
}

export interface TenantDirectory {
  /** `sys` finds the sys tenant. Throws OBS_SERVER_TENANT_CLOSED for a tenant that is here and not open. */
  find(tenantName: string, interest?: TenantInterest): TenantAccess | undefined;
  /**
   * Call before a login. Opens a dormant tenant and waits for the end of its wake. Throws
   * OBS_SERVER_OVERLOADED for a new session of a tenant that is already open.
   */
  wake?(tenantName: string, isOpenSession?: boolean): Promise<void>;
  /** Call after a login has succeeded. The tenants that were visited last stay warm. */
  noteVisit?(tenantName: string): void;
  /** Returns the tenant during its wake here, and the restart check that follows. It begins no wake. */
  waking?(tenantName: string): WakingTenant | undefined;
  /**
   * Calls `listener` when a tenant's status may have changed, until the returned function is called. Neither
   * a lease nor a stalled worker has such an event.
   */
  onChange?(listener: (tenantName: string) => void): () => void;
  /** Whether a login that is refused now may be valid for a tenant that is still on its way. */
  awaitsTenants?(): boolean;
  /** The time from the loss of a site until its automatic failover begins, if this site is enrolled. */
  failoverMs?(): number | undefined;
  /** Whether a role change of the tenant is running here, or waits its turn in a failover of the site. */
  isChangingRole?(tenantName: string): boolean;
}
