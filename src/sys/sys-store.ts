/**
 * Interface to the root service's metadata: tenants, role rows and journals, restore sources, archive
 * destinations, downstream standbys and events. These are rows in the sys tenant, durable and replicated like
 * any tenant's data. Every method resolves when its change is committed.
 *
 * `sys-tables.ts` implements it on the sys tenant's leader, and `sys-client.ts` forwards to that leader from
 * other nodes. Must never be called on a path that serves client statements.
 */
import type { LogPosition } from '../base/log-access.ts';
import type { RoleEpoch, Scn, TenantId, WallMicros } from '../base/scalars.ts';
import type { ArchivePromises } from '../role/fencing/archive-promise.ts';
import type { RoleStore } from '../role/ports.ts';
import type { RoleRow } from '../role/row.ts';
import type { JournalEntry, StepId } from '../role/steps.ts';
import type { SourceEnd } from '../standby/sync-status.ts';
import type { ArchiveDest } from './archive-dest.ts';
import type { ArchiveUsers, StoredArchiveId } from './archive-id-table.ts';
import type { StoreFailure } from './failed-store-table.ts';
import type { WakeInfo } from './cold-record.ts';
import type { HistoryQuery, NewHistoryEvent, StoredHistoryEvent } from './history-table.ts';
import type { TenantExcuses } from './open-decisions.ts';
import type { PastFailoverRow } from './past-failover-table.ts';
import type { PeerRoute } from './peer-route.ts';
import type { StoredToken } from './token-table.ts';

export interface StoredTenant {
  readonly id: TenantId;
  readonly name: string;
  readonly incarnation: string;
  readonly status: 'CREATING' | 'NORMAL' | 'DROPPING';
  readonly createTime: WallMicros;
  readonly pageBytes: number;
}

export interface StoredRestoreSource {
  readonly service: PeerRoute | null;
  readonly location: string | null;
  readonly delayMs: number;
}

export interface StoredArchiveDest extends Omit<ArchiveDest, 'endsEncryption'> {
  /** True in ARCHIVELOG mode. */
  readonly enabled: boolean;
  /** True if LOG_ARCHIVE_DEST_STATE is DEFER. */
  readonly deferred: boolean;
  /** An end of the archive that the log does not pass through. It means nothing once that end moves. */
  readonly forkedAt?: LogPosition | undefined;
  /** The role epoch in which an operator has ended the tenant's encryption. */
  readonly unencryptedIn?: number | undefined;
}

export interface StoredFollower {
  readonly site: string;
  readonly address: string;
  readonly route: PeerRoute;
}

/**
 * Includes the route from before its keys changed, because a standby has a new password only once it applies
 * that log.
 */
export interface KnownFollower extends StoredFollower {
  readonly former: PeerRoute | null;
}

export interface StoredEvent {
  readonly time: WallMicros;
  readonly module: string;
  readonly event: string;
  readonly detail: Readonly<Record<string, string | number | null>>;
}

/** What a source last reported: its end, its nodes and the primary's archive. */
export interface StoredSourceEnd extends SourceEnd {
  /** Null if it reported none. A stored row may lack this field. */
  readonly site?: SourceSite | null;
  readonly archive?: string | null;
}

/** The nodes reported by the site at `source`. A cluster may have moved away from that address since. */
export interface SourceSite {
  readonly source: string;
  readonly nodes: string;
  /** The site's id. A stored row may lack it. */
  readonly id?: string;
}

/** What a tenant needs to open. */
export interface TenantStartState {
  readonly epoch: RoleEpoch;
  readonly recoveryUntilScn: Scn;
  readonly restoreSource: StoredRestoreSource | null;
  readonly sourceEnd: StoredSourceEnd | null;
  readonly archiveDest: StoredArchiveDest | null;
  /** The site is enrolled for automatic failover, so the leader answers only within the site's lease. */
  readonly needsLease?: true;
  /** The tenant belongs to a group. */
  readonly isMember?: true;
  readonly isCold?: true;
  /** Servers exchange this field under its released name. */
  readonly thaw?: WakeInfo;
  readonly excused?: TenantExcuses | undefined;
}

/** What a server needs to know of a tenant whose replica it has not opened. */
export interface RoleSummary extends Pick<RoleRow, 'role' | 'switchoverStatus'> {
  readonly id: TenantId;
  /** Its commits wait for a standby, or its primary's or the other members of its group wait for it. */
  readonly isProtected: boolean;
}

export interface SysStore {
  /** Ordered by id. With `ids`, those of them that exist. */
  tenants(ids?: readonly TenantId[]): Promise<readonly StoredTenant[]>;
  /**
   * Reserves a name and an id; a repeat for the same incarnation gets the same row. Throws
   * OBS_SERVER_TENANT_EXISTS.
   */
  addTenant(tenant: Omit<StoredTenant, 'id' | 'status'>): Promise<StoredTenant>;
  updateTenant(
    id: TenantId,
    change: Pick<StoredTenant, 'status' | 'incarnation' | 'pageBytes'>,
  ): Promise<void>;
  removeTenant(id: TenantId): Promise<void>;

  insertRole(id: TenantId, row: RoleRow): Promise<void>;
  role(id: TenantId): Promise<RoleRow>;
  /** Returns one page of the tenants after that id, in order. */
  roleSummaries(after: TenantId): Promise<readonly RoleSummary[]>;
  /** `onStep` is called when the beginning of a step is durable. */
  roleStore(id: TenantId, onStep: (step: StepId) => void): RoleStore;
  /** The steps of the latest role changes, oldest first. */
  latestRoleJournals(id: TenantId): Promise<readonly JournalEntry[]>;
  /** With `leads`, first removes the tenant's cold record. Every leadership must begin with that. */
  startState(id: TenantId, leads?: boolean): Promise<TenantStartState>;

  setRestoreSource(id: TenantId, source: StoredRestoreSource | null): Promise<void>;
  setSourceEnd(id: TenantId, end: StoredSourceEnd): Promise<void>;
  setArchiveDest(id: TenantId, dest: StoredArchiveDest | null): Promise<void>;
  /** Sets `forkedAt` alone, and never undoes a concurrent change of the destination. */
  setArchiveFork(id: TenantId, forkedAt: LogPosition): Promise<void>;
  /** `place` is the `placeOf` a location. */
  archiveId(place: string): Promise<StoredArchiveId | null>;
  /** A bounded number of rows for a paired site: those of these places, and then the oldest. */
  archiveIds(first: readonly string[]): Promise<readonly StoredArchiveId[]>;
  /** Stores the row unless one of more authority exists, and returns the one in force. */
  offerArchiveId(offered: StoredArchiveId): Promise<StoredArchiveId>;
  archiveUsers(place: string): Promise<ArchiveUsers>;
  storeFailure(place: string): Promise<StoreFailure | null>;
  addStoreFailure(failure: StoreFailure): Promise<void>;
  /** Returns whether there was one. */
  clearStoreFailure(place: string): Promise<boolean>;
  followers(id: TenantId): Promise<readonly KnownFollower[]>;
  /** Stores the address and credentials of a site that logged in here. Throws OBS_SERVER_FOLLOWERS_FULL. */
  rememberFollower(id: TenantId, follower: StoredFollower): Promise<void>;
  /** True if the site was known. */
  forgetFollower(id: TenantId, site: string): Promise<boolean>;
  archivePromises(): Promise<readonly ArchivePromises[]>;

  /** Keeps the newest of all tenants' events, a bounded number. */
  addEvent(id: TenantId, event: StoredEvent): Promise<void>;
  events(id: TenantId): Promise<readonly StoredEvent[]>;

  apiTokens(): Promise<readonly StoredToken[]>;
  /** Adding the same token again changes nothing. Throws OBS_API_TOKEN_EXISTS, OBS_API_TOKENS_FULL. */
  addApiToken(token: StoredToken): Promise<void>;
  removeApiToken(hash: string): Promise<void>;

  addHistory(events: readonly NewHistoryEvent[]): Promise<void>;
  history(query: HistoryQuery): Promise<readonly StoredHistoryEvent[]>;
  degrades(query: HistoryQuery): Promise<readonly StoredHistoryEvent[]>;
  pastFailovers(afterId: number): Promise<readonly PastFailoverRow[]>;
}
