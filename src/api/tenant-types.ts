/** Result and progress types of the tenant operations, shared by SQL, the HTTP API and the command line. */

import type { ArchiveFault } from '../archive/archiver/language.ts';
import type { ErrorKind } from '../base/error-kind.ts';
import type { AccessMode, ProposalEra } from '../base/log-access.ts';
import type { Lsn, RoleEpoch, Scn, TenantId, WallMicros } from '../base/scalars.ts';
import type { TenantUsage } from '../base/tenant-usage.ts';
import type {
  FailoverOverride,
  LossCertificate,
  SwitchoverStatus,
  TenantRole,
  UnfencedArchive,
} from '../role/row.ts';
import type { AutomaticOrder } from '../role/observer/eligibility.ts';
import type { StepReport } from '../role/steps.ts';
import type { StandbyLag, SyncStatus } from '../standby/sync-status.ts';
import type { ArbitrationState } from './cluster/parameters.ts';
import type { ProtectionInfo } from './site/protection-types.ts';
import type { AdviceCode } from './status/advice.ts';
import type { Obstacle } from './status/readiness.ts';

export type { RoleChange } from '../role/history.ts';
export type { LossCertificate } from '../role/row.ts';
export type { StepReport } from '../role/steps.ts';

export interface ReplicaFailure {
  readonly code: string;
  readonly kind: ErrorKind;
  readonly message: string;
  readonly hint: string;
}

/** What a standby's archive shows of its primary. */
export interface ArchivedLife {
  /**
   * `silent`: its next sign of life is overdue. `unreadable`: so it seems, but the archive does not respond.
   * `unknown`: there has been none since the link went down, or the next one is late.
   */
  readonly state: 'alive' | 'silent' | 'unreadable' | 'unknown';
  /** The time of its latest sign of life. */
  readonly time: WallMicros;
  /** The id of its site, if that is known. */
  readonly site?: string | undefined;
  /** The standby also has a network source, which does not respond. */
  readonly isLinkDown?: true;
  /** It has sealed its log for a switchover, and no site has taken over. */
  readonly isSealed?: true;
}

/** The outline of a loss certificate. */
interface FailoverInfo {
  readonly epoch: RoleEpoch;
  readonly time: WallMicros;
  /** Every commit up to this SCN was kept. */
  readonly keptScn: Scn;
  /** Null until the old primary has returned. */
  readonly lostTransactions: number | null;
  /** It was automatic, and has kept every acknowledged commit, also after `keptScn`. */
  readonly isCertified?: true | undefined;
}

/** The released JSON of a tenant's status. `status/tenant-state.ts` says which fields can be placeholders. */
export interface TenantInfo {
  readonly tenantId: TenantId;
  readonly name: string;
  /** The incarnation is the same at every site of this tenant, and never changes. */
  readonly incarnation: string;
  readonly createTime: WallMicros;
  readonly status: 'CREATING' | 'NORMAL' | 'RESTORE' | 'DROPPING';
  readonly role: TenantRole;
  readonly switchoverStatus: SwitchoverStatus;
  readonly roleEpoch: RoleEpoch;
  readonly syncScn: Scn;
  readonly replayableScn: Scn;
  readonly readableScn: Scn;
  readonly recoveryUntilScn: Scn;
  readonly logMode: 'ARCHIVELOG' | 'NOARCHIVELOG';
  /** Present if the tenant belongs to a group and its leader reports the group. */
  readonly group?: { readonly name: string; readonly members: readonly string[] };
  /** Absent unless the tenant's leader reports it. */
  readonly protection?: ProtectionInfo;
  /** Why the tenant failed to open, or null. If set, the role is the last known and all positions are 0. */
  readonly failure: ReplicaFailure | null;
  /** Present while the reporting replica has a page that fails its checksum. */
  readonly damage?: ReplicaFailure;
  /** The number of times that the reporting replica has found such damage since it opened. */
  readonly damagesFound?: number;
  /** Present at an old primary whose log may have transactions that the new primary lacks. */
  readonly fenced?: true;
  /** Why this primary refuses writes, or null. */
  readonly writesRefused: string | null;
  /**
   * Present at a primary that is closed, or would be if it woke, only because these witnesses of its restart
   * check do not respond: its archive, and standby sites by id. `isPending`: no request has failed yet.
   */
  readonly awaited?: {
    readonly archive: string | null;
    readonly sites: readonly string[];
    readonly isPending?: true;
  };
  /** What a witness has shown against opening this primary. No decision of the site opens it. */
  readonly objection?: string;
  /** Present at a primary stopped only because its server lacks the site's automatic failover lease. */
  readonly lacksLease?: true;
  /** Present while the tenant's SCNs are ahead of the clock of the server that reports it. */
  readonly aheadSeconds?: number;
  /** Present while one request has kept the tenant's worker for `tenant.stuckMs`. The text has no values. */
  readonly stuck?: { readonly seconds: number; readonly statement: string | null };
  /** Present for an hour after the tenant's work has ended a worker process. The text has no values. */
  readonly endedWorker?: {
    readonly why: string;
    readonly statement: string | null;
    readonly times: number;
    readonly secondsAgo: number;
  };
  readonly nextStep: string | null;
  /** Present with a next step, whose wording may change. */
  readonly nextStepCode?: AdviceCode;
  /** Present until the archive that a forced failover could not use has been fenced. */
  readonly unfencedArchive?: UnfencedArchiveInfo;
  /** The tenant has no leader yet, or its leader is about to accept writes. No action is required. */
  readonly settling: boolean;
  /**
   * Present while the tenant waits for its first request, or for its turn in the background. `unopened`:
   * since its server started; all positions are then 0. `unelected`: since its leader was lost.
   */
  readonly dormant?: 'unopened' | 'unelected';
  /** Present while the tenant is cold: no replica runs until requested. The other fields are current. */
  readonly cold?: true;
  /** Present for some seconds after it was cold, until it serves or follows. No action is required. */
  readonly waking?: true;
  /** Why an idle tenant has not become cold. The wording may change. */
  readonly staysWarm?: string;
  /** Present if a cold tenant is known to have no column families. */
  readonly lacksFamilies?: true;
  /**
   * The data has not changed after this SCN. The log may end later, after a role change. The status has it
   * only for a cold tenant.
   */
  readonly changeScn?: Scn;
  /** The size of the database, free pages included. Absent if it is not known. */
  readonly databaseBytes?: number | undefined;
  /** Present at least at a primary that has a size limit, or a token that expires. */
  readonly usage?: TenantUsage;
  readonly log: {
    readonly accessMode: AccessMode;
    readonly proposalId: number;
    readonly beginLsn: Lsn;
    readonly endLsn: Lsn;
    readonly endScn: Scn;
    readonly checksum: number;
    readonly proposalHistory: readonly ProposalEra[];
  };
  /** Absent if its role has never changed, and while its sealed log waits for an operator. */
  readonly roleChange?: {
    /** When the latest one began or ended, as far as this copy knows. */
    readonly time: WallMicros;
    /** At a primary, the id of the site that was primary before. */
    readonly from?: string | undefined;
  };
  /** The tenant's last failover to this site. It stays when the roles change again. */
  readonly failover?: FailoverInfo;
  readonly applied: { readonly lsn: Lsn; readonly checkpointLsn: Lsn };
  readonly standby: {
    /** The restore source without its secrets, or null. */
    readonly source: string | null;
    /** The id of the source's site, once the source has been reached. */
    readonly sourceSite?: string | undefined;
    /** The configured apply delay. */
    readonly applyDelayMs?: number;
    readonly transport: 'network' | 'archive' | null;
    readonly syncStatus: SyncStatus;
    readonly comment: string;
    readonly lag: StandbyLag;
    /** The archive that a paired primary has reported, if `source` names none. */
    readonly pairedArchive?: string;
    /** Present while it reads the archive. */
    readonly primaryLife?: ArchivedLife;
    /**
     * Its only source is an archive, which says that the tenant was dropped. It then has no primary to lag
     * behind.
     */
    readonly closed?: true;
    /** Present while it could not take over by a plain failover, even if the primary were lost. */
    readonly obstacle?: Obstacle;
  } | null;
  readonly archive: {
    readonly dest: string;
    readonly state: string;
    readonly roundId: number;
    readonly pieceId: number;
    readonly checkpointScn: Scn;
    /** Null (unknown) while no archiver runs: on a standby, or after archiving was stopped. */
    readonly archivedLsn: Lsn | null;
    readonly comment: string;
    /** Present while the archive requires operator action. */
    readonly fault?: ArchiveFault;
    /** The code of the error in `comment`. Only a cold tenant reports it. */
    readonly errorCode?: string;
    /** When the newest usable base backup completed. Null if there is none, absent if unknown here. */
    readonly lastBackupTime?: WallMicros | null;
    /**
     * Every later SCN up to `checkpointScn` can be restored, unless there is a fault. Null if unknown.
     * A stored status may have 0 if the archive has the whole log.
     */
    readonly restorableFromScn?: Scn | null;
    /**
     * Retention has something to delete once its window starts at this SCN or later. Null if it has nothing
     * before the next base backup. Absent if unknown.
     */
    readonly purgeableFromScn?: Scn | null | undefined;
    /** The effective lag target. Absent while no archiver runs. */
    readonly lagTargetMs?: number;
    /** Present while that is the longer target, because standbys have the log. A restore ends it. */
    readonly holdsLogBack?: true;
    /** The archiver's PUT and LIST requests, averaged over about five minutes. Present only for S3. */
    readonly requestsPerMinute?: number;
  } | null;
  /** The target placement. Null if only the local replica was queried. */
  readonly placement: {
    readonly locality: string;
    readonly previousLocality: string | null;
    readonly primaryZone: string;
    readonly arbitration: ArbitrationState;
    /** The leader's cluster address, or null if unknown. */
    readonly leader: string | null;
    readonly leaderSql: string | null;
  } | null;
  /** Standby sites that are connected, or that the restart check must contact before writes are accepted. */
  readonly followers: readonly {
    readonly address: string;
    readonly site: string;
    readonly connected: boolean;
    readonly ackedLsn: Lsn;
    /** A stored status may lack these three. */
    readonly ackedScn?: Scn;
    readonly appliedLsn?: Lsn;
    readonly appliedScn?: Scn;
    readonly ackedTime: WallMicros | null;
    /** Present while it is being created, and has not connected yet. */
    readonly isCopying?: true;
  }[];
}

export interface SwitchoverOutcome {
  readonly switchoverId: string;
  readonly newEpoch: RoleEpoch;
  readonly sealedLsn: Lsn;
  readonly sealedScn: Scn;
  readonly steps: readonly StepReport[];
}

type UnfencedArchiveInfo = Pick<UnfencedArchive, 'archive' | 'why'>;

/** A site that did not respond to a probe which began at `since`. */
export interface SilentSite {
  readonly addresses: string;
  readonly since: WallMicros;
}

export interface FailoverOptions {
  readonly maxLagMs: number | null;
  /** Skips every guard. */
  readonly force: boolean;
  readonly overrides?: readonly FailoverOverride[];
  readonly verify: boolean;
  /** With the `primary` override: the caller has its own check of the primary, so no sign of life counts. */
  readonly skipsProbe?: boolean;
  /** Set by a bulk failover, which probes the primary's site once for all tenants. */
  readonly silent?: SilentSite;
  /** When that failover was decided. The lag and the protection verdict are judged as of then. */
  readonly decidedAt?: WallMicros;
  /** Set by the root service once the lease of the primary's site is revoked. */
  readonly automatic?: AutomaticOrder;
}

export interface FailoverOutcome {
  /** Present if the failover was forced past an archive in which it could not claim its epoch. */
  readonly unfencedArchive?: UnfencedArchiveInfo;
  /** Present if the new primary has a damaged page, and therefore refuses statements. */
  readonly damage?: ReplicaFailure;
  /** Null if only the checks were run. */
  readonly certificate: LossCertificate | null;
  readonly steps: readonly StepReport[];
}

export type Progress = (report: StepReport) => void;

/** An operation on a group puts the member's name before the step. */
export const isWarning = ({ step }: StepReport): boolean => /(^| )warning$/.test(step);
