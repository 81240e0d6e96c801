/** Inputs and results of the operations that manage automatic failover between two paired sites. */
import { z } from 'zod';
import { operation } from '../operation-row.ts';
import type { SiteFinding } from './site-types.ts';

/** `short` is the default with the archive wherever a needless failover is rare, and costs only a pause. */
export const autoFailoverThresholdMs = {
  min: 2_000,
  default: 30_000,
  defaultWithArchive: 10_000,
  short: 3_000,
  max: 3_600_000,
} as const;
/** In place of an observer's address. */
export const archiveAsObserver = 'archive';
const autoFailoverIntervalDefaultMs = 600_000;

export const enableAutoFailoverInput = z.strictObject({
  /** The paired site; null if there is only one. */
  site: z.string().min(1).max(128).nullable().default(null),
  /**
   * The observer's host:port, as both sites reach it, or `archive` for the archive that they share. If this
   * and `secret` are omitted, the observer that this site invited is used.
   */
  observer: z.string().min(1).max(300).optional(),
  /** The content of the observer's `observer.secret`. */
  secret: z.string().min(1).max(256).optional(),
  others: z.enum(['block', 'leave', 'promote']),
  /**
   * The default with the archive is 3 s, or 10 s for a cluster, with `manual`, or if `others` is `promote`.
   * With an observer process it is 30 s.
   */
  thresholdMs: z.int().min(autoFailoverThresholdMs.min).max(autoFailoverThresholdMs.max).optional(),
  intervalMs: z.int().min(0).default(autoFailoverIntervalDefaultMs),
  reinstates: z.boolean().default(false),
  observeOnly: z.boolean().default(false),
  /** The sites hold their leases, but only an operator begins a failover. */
  manual: z.boolean().optional(),
  planOnly: z.boolean().default(false),
});
const disableInput = z.strictObject({
  /** Ends it at this site without the consent of the observer or the other site. */
  force: z.boolean().default(false),
  planOnly: z.boolean().default(false),
});

export type EnableAutoFailover = z.output<typeof enableAutoFailoverInput>;
export type DisableAutoFailover = z.output<typeof disableInput>;

/** What would happen to the primaries of one site if it were lost now. */
export const takeoverSchema = z.object({
  /** The names of the two sites. */
  from: z.string(),
  to: z.string(),
  /** Standbys at `to` that would be promoted: without loss, within their bound, and without a bound. */
  synchronous: z.int(),
  bounded: z.int(),
  unbounded: z.int(),
  /** The other primaries of `from`, by the reason why they would not fail over, with the first few names. */
  staying: z.array(z.object({ why: z.string(), count: z.int(), tenants: z.array(z.string()) })),
  /** Why no failover could happen now. Empty if one could. */
  obstacles: z.array(z.object({ subject: z.string(), problem: z.string(), nextStep: z.string() })).readonly(),
  /** `to` does not reach the observer, so a manual failover there would be refused too. */
  lacksObserver: z.literal(true).optional(),
  /** `to` cannot see which tenants `from` has degraded since they were last connected. Those would stay. */
  isUpperBound: z.literal(true).optional(),
});
export type Takeover = z.output<typeof takeoverSchema>;

export const promotedCount = ({ synchronous, bounded, unbounded }: Takeover): number =>
  synchronous + bounded + unbounded;

export const stayingCount = ({ staying }: Takeover): number =>
  staying.reduce((sum, { count }) => sum + count, 0);

export interface AutoFailoverInfo
  extends Pick<
    EnableAutoFailover,
    'observer' | 'others' | 'intervalMs' | 'reinstates' | 'observeOnly' | 'manual'
  > {
  readonly thresholdMs: number;
  /** `observer` is the location of the shared archive. */
  readonly usesArchive?: true;
  /** The other site's name. */
  readonly site: string;
  /** `starting`: a server has yet to learn of it. `ending`: it is being disabled. */
  readonly phase: 'starting' | 'on' | 'ending';
  /** Without its lease, this site's primaries acknowledge nothing, unless in observe-only mode. */
  readonly holdsLease: boolean;
  /** Whether the last renewal of the lease was answered there. */
  readonly reachesObserver: boolean;
  readonly reachesSite: boolean;
  /** The site that an automatic failover has replaced, until it is back and fenced. */
  readonly replaced: 'this' | 'other' | null;
  /** Present if this site has replaced the other one, and an operator began that. */
  readonly isByOperator?: true;
  /** Present if a site cannot use the observer. If neither can, it is about this one. */
  readonly observerFault?: { readonly isHere: boolean; readonly problem: string };
  /** Microseconds since 1970. */
  readonly failedOverAt: number | null;
  /** One entry per site whose primaries have a standby at the other, as far as the sites can connect. */
  readonly takeovers: readonly Takeover[];
  /** What needs attention apart from the obstacles of `takeovers`. */
  readonly findings: readonly SiteFinding[];
  /** The number of tenant copies that cannot serve or take over, if any. The last finding covers them. */
  readonly uncovered?: number;
  /** The tenants whose primary is still at the site that this one has replaced. Absent if there is none. */
  readonly leftBehind?: readonly { readonly tenant: string; readonly why: string }[];
}

/** Everything that stands in the way of an automatic failover, in either direction. */
export const failoverObstacles = ({ findings, takeovers }: AutoFailoverInfo): SiteFinding[] => [
  ...findings,
  ...takeovers.flatMap(({ obstacles }) => obstacles),
];

/** The step for a lost enrolment, which nothing else restores. */
export const enableAgain = 'Run obstandby auto-failover enable again.';

/** The step for the only obstacle that needs no operator. */
export const awaitCatchUp = 'Wait: each mode comes into force when its standby has caught up.';

/** The problem of a pair that has nothing to fail over. */
export const noStandbyProblem = 'no tenant has a standby at the other site';

/** Whether one of the two sites depends on the other for its lease. */
export const lacksObserver = ({ reachesObserver, observerFault }: AutoFailoverInfo): boolean =>
  !reachesObserver || observerFault !== undefined;

/**
 * Whether an automatic failover could happen now, whichever site with standbys were lost. Observe-only mode
 * would record it.
 */
export const isAutoFailoverReady = (info: AutoFailoverInfo): boolean =>
  failoverObstacles(info).length === 0 && info.takeovers.some(takeover => promotedCount(takeover) > 0);

export interface AutoFailoverOperations {
  /** Replaces earlier settings. With `planOnly`, runs every check and returns the effect they would have. */
  enableAutoFailover(request: EnableAutoFailover): Promise<AutoFailoverInfo>;
  /** `wasEnabled` is false if it was already off. `isPeerDone`: the other site disabled it too, or would. */
  disableAutoFailover(
    request: DisableAutoFailover,
  ): Promise<{ readonly wasEnabled: boolean; readonly site: string | null; readonly isPeerDone: boolean }>;
}

export const autoFailoverOperations = {
  'auto-failover-enable': operation({
    summary: 'Enable automatic failover between this site and a paired one, or change its settings.',
    input: enableAutoFailoverInput,
    changes: true,
    method: 'enableAutoFailover',
    parameters: request => [request],
    route: { runsAt: 'root', arity: 1, repeatable: true },
  }),
  'auto-failover-disable': operation({
    summary: 'Disable automatic failover at both sites.',
    input: disableInput,
    changes: true,
    method: 'disableAutoFailover',
    parameters: request => [request],
    route: { runsAt: 'root', arity: 1, repeatable: true },
  }),
};
