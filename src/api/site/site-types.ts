/** Inputs and results of site-wide operations: pairing, the default archive, and bulk role changes. */
import { z } from 'zod';
import type { ProtectionPolicy } from '../../role/protection/policy.ts';
import { localityLengthMax } from '../../base/limits.ts';
import type { FailoverOverride } from '../../role/row.ts';
import type { AdviceCode } from '../status/advice.ts';
import type { AutoFailoverInfo } from './auto-failover-types.ts';
import type { InvitationOperations } from './invitation-types.ts';
import type { OpenDecisionInfo } from './open-types.ts';
import { protectionInput } from './protection-types.ts';
import type { CauseCode } from '../status/problem.ts';
import type { UnreadyTenant } from '../status/readiness.ts';
import type { Transition } from '../status/transitions.ts';
import { batchParallelDefault, batchParallelMax, type TenantOutcome } from '../tenant-batch.ts';
import type { LossCertificate, Progress, StepReport } from '../tenant-types.ts';

export const failoverOverrides = z
  .array(z.enum(['primary', 'archive', 'unapplied'] satisfies FailoverOverride[]))
  .max(3)
  .readonly();

const pattern = z.string().min(1).max(128).default('*');
const uri = z.string().min(1).max(2048);
const pairingName = z.string().min(1).max(128);

export const siteInputs = {
  roleChange: z.strictObject({
    kind: z.enum(['switchover', 'failover', 'resume', 'rollback']),
    pattern,
    planOnly: z.boolean().default(false),
    parallel: z.int().min(1).max(batchParallelMax).default(batchParallelDefault),
    maxLagMs: z.int().min(0).nullable().default(null),
    force: z.boolean().default(false),
    overrides: failoverOverrides.default([]),
  }),
  follow: z.strictObject({
    from: uri.nullable().default(null),
    /** A site credential with `from`, or an invitation without. */
    secret: z.string().max(4096).nullable().default(null),
    pattern,
    archive: uri.nullable().default(null),
  }),
  restore: z.strictObject({
    from: uri,
    pattern,
    except: z.array(z.string().max(128)).max(1_000).default([]),
    /** Names or ids. Without it, the tenants of all sites in the archive are restored. */
    sites: z.array(pairingName).min(1).max(64).optional(),
    untilScn: z.int().min(1).nullable().default(null),
    parallel: z.int().min(1).max(batchParallelMax).default(batchParallelDefault),
    locality: z.string().min(1).max(localityLengthMax).optional(),
    primaryZone: z.string().min(1).max(localityLengthMax).optional(),
    takeOver: z.boolean().default(false),
    /** The operator's word that the old site has stopped. A takeover needs this or `force`. */
    primaryDown: z.boolean().default(false),
    /** Takes over even if the old site still writes to the archive. */
    force: z.boolean().default(false),
    includeUncertain: z.boolean().default(false),
  }),
  pairing: z.strictObject({ site: pairingName }),
  policy: z.strictObject({ site: pairingName.optional(), ...protectionInput }),
  defaultArchive: z.strictObject({ dest: uri.nullable() }),
  acceptedArchive: z.strictObject({ dest: uri }),
};

export interface AcceptedArchive {
  readonly id: string;
  /** The id that the site knew for the location before. */
  readonly formerId: string | null;
  /** Present if the site had kept a failed test of the store's conditional writes, which is now cleared. */
  readonly hadFailedTest?: true;
  /** The unpaired sites with tenants at the location, which `status` no longer names. Absent if none. */
  readonly acceptedSites?: readonly string[];
}

export type SiteRoleChange = z.output<typeof siteInputs.roleChange> & {
  /** The same in each attempt of a command. The server that takes it adds this and the next field. */
  readonly commandId?: string;
  /** An earlier attempt was interrupted. */
  readonly isResent?: boolean;
};
export type FollowRequest = z.output<typeof siteInputs.follow>;
export type PolicyRequest = z.output<typeof siteInputs.policy>;

export interface PolicyOutcome {
  readonly site: string;
  readonly protection: ProtectionPolicy;
  /** The primaries of this site that keep a mode of their own. */
  readonly exceptions: readonly string[];
}

export type SiteRestoreRequest = z.output<typeof siteInputs.restore>;

export interface SiteRestoreOutcome {
  readonly tenants: readonly TenantOutcome[];
  readonly warnings: readonly string[];
}

export interface RoleChangeOutcome extends TenantOutcome {
  readonly certificate?: LossCertificate | null;
}

/** The progress report of a role change of many tenants. `step` is the tenant that has just ended. */
export interface BatchReport extends StepReport {
  readonly ended: number;
  readonly total: number;
  /** The step's `state` is `done`, but `detail` says what remains. */
  readonly isIncomplete?: true;
}

/** A batch's `onOutcome` that reports each tenant as a step. */
export const reportingTo =
  (progress: (report: BatchReport) => void) =>
  ({ tenant: step, state, detail, ms }: TenantOutcome, ended: number, total: number): void =>
    progress({
      step,
      site: '',
      state: state === 'failed' ? state : 'done',
      detail,
      ms,
      ended,
      total,
      ...(state === 'incomplete' && { isIncomplete: true }),
    });

/** Where two of three decide. */
export interface ArchivePromiseInfo {
  /** A primary here restarts with an answer from either the paired site or this archive. */
  readonly restartArchive?: string;
  /** A failover here needs this archive, unless it skips it. */
  readonly failoverArchive?: string;
  /**
   * The paired site's archive has the id of this one, but may be a mirror or a copy. So a restart needs both
   * that site and the archive.
   */
  readonly unsharedArchive?: string;
}

interface PairingInfo extends ArchivePromiseInfo {
  /** The other site's name, or the archive. */
  readonly site: string;
  /** This site may only read from that one. */
  readonly isReadOnly?: true;
  /** The other site's id, once it has been reached. */
  readonly id?: string | undefined;
  /** The other site's peer addresses. Null for an archive-only pairing, and until a credential is used. */
  readonly from: string | null;
  readonly pattern: string;
  readonly archive: string | null;
  /** Where this site archives the tenants that it takes over. Absent if it has a default archive. */
  readonly inheritedArchive?: string;
  /** After an invitation, the pin of the TLS key that this site requires of the other. */
  readonly pin?: string;
  readonly protection?: ProtectionPolicy;
}

export interface SiteFinding {
  /** A tenant or a paired site. */
  readonly subject: string;
  readonly problem: string;
  readonly nextStep: string;
  /** Present if it is known what broke. */
  readonly cause?: CauseCode;
  /**
   * Present if the subject is a tenant without a copy here. It names the silent site that has the primary.
   */
  readonly onlyAt?: string;
  /** The code of the error with which background work fails. */
  readonly errorCode?: string;
  /** When the problem began, in microseconds since 1970. Absent if the root service has not seen that. */
  readonly since?: number;
  /** Present if the subject is a closed tenant, and this step replaces the one that its replica suggests. */
  readonly nextStepCode?: Extract<AdviceCode, 'superseded' | 'primary-elsewhere'>;
}

/** What a site that follows this site's archive last reported there. Tenants are named by incarnation. */
export interface ArchiveStandbyInfo {
  readonly site: string;
  readonly id: string;
  /** When it wrote the report, in microseconds since 1970. */
  readonly time: number;
  /** False if a newer report is overdue. */
  readonly isCurrent: boolean;
  /** The standbys that are in sync and could fail over, and the largest lag among them. */
  readonly ready: readonly string[];
  readonly lagSeconds: number;
  readonly unready: readonly string[];
}

export interface SiteInfo {
  /** The pin of this site's TLS key. */
  readonly pin?: string;
  readonly pairings: readonly PairingInfo[];
  /** The names of the read-only sites that may follow this one. Absent if there is none. */
  readonly readers?: readonly string[];
  readonly defaultArchive: string | null;
  /** The tenants that are waiting for their standby or archive to be set up here. */
  readonly pending: readonly string[];
  /** The last report of each copy to this site that is in progress. Absent if there is none. */
  readonly copies?: readonly (StepReport & { readonly tenant: string })[];
  /** The tenants whose move to or from another pair is making progress. Absent if there is none. */
  readonly moving?: readonly string[];
  readonly findings: readonly SiteFinding[];
  /** Differences in settings, which may be intended. */
  readonly advice?: readonly SiteFinding[];
  /** As of the last comparison with the paired sites. */
  readonly unready?: readonly UnreadyTenant[];
  /** Absent if no site reports standbys in this site's archive. */
  readonly archiveStandbys?: readonly ArchiveStandbyInfo[];
  /** The decisions to open without some witnesses that stand. Absent if there is none. */
  readonly openDecisions?: readonly OpenDecisionInfo[];
  /** A bulk role change that was interrupted. */
  readonly interrupted: { readonly kind: SiteRoleChange['kind']; readonly tenants: number } | null;
  /**
   * Present for some seconds after a role change of many tenants has begun here or finished a tenant, after
   * the root service's server has started, and after a paired site has returned.
   */
  readonly transition?: Transition;
  /** Absent unless automatic failover is enabled. */
  readonly autoFailover?: AutoFailoverInfo;
}

export interface SiteOperations extends InvitationOperations {
  site(): Promise<SiteInfo>;
  /** Returns the same credential for a `site` until it is revoked. `from` is this site's peer addresses. */
  issueCredential(options: {
    site: string;
  }): Promise<{ readonly secret: string; readonly from: string | null }>;
  /** Resolves when the pairing is stored; the standbys are then created in the background. */
  follow(request: FollowRequest): Promise<{ readonly site: string; readonly tenants: readonly string[] }>;
  /** Ends a pairing at this site and revokes its credential here. No tenant is dropped. */
  unpair(options: { site: string }): Promise<void>;
  restoreSite(request: SiteRestoreRequest, progress?: Progress): Promise<SiteRestoreOutcome>;
  rotateKey(): Promise<{ readonly pin: string }>;
  /** Resolves when the policy is stored; the tenants' modes then change in the background. */
  setProtectionPolicy(request: PolicyRequest): Promise<PolicyOutcome>;
  setDefaultArchive(options: { dest: string | null }): Promise<void>;
  /** Makes what a location holds now, even nothing, the archive that this site knows there. */
  acceptArchive(options: { dest: string }): Promise<AcceptedArchive>;
  /** A tenant's failure is reported in its outcome, not thrown. */
  changeRoles(request: SiteRoleChange, progress?: Progress): Promise<readonly RoleChangeOutcome[]>;
}
