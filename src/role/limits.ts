/** Fixed limits on queues, loops, waits and messages in `role`. */

/** Cancelled operations kept in a role row. An older one is still rejected, because of its epoch. */
export const roleCancelledMax = 64;
/** Epoch starts listed in a role row and in a site description. */
export const roleOpeningsMax = 64;
/** Effects of one role change; more is treated as an endless loop. */
export const roleEffectsMax = 10_000;
/** Retries of a role row update that conflicts with a concurrent one. */
export const roleRebaseMax = 8;
/** Concurrent role commands and requests from remote sites, per tenant. */
export const roleProceduresMax = 64;
/** Sites contacted in one restart check or probe. */
export const roleProbesMax = 64;
/** Sites listed in a restart check request, which standbys forward to their downstream standbys. */
export const roleSitesMax = 256;
/**
 * How long a role change waits for a reachable site to elect a leader. Longer than an election, because
 * messages from the previous leader may still be in flight.
 */
export const leaderAwaitedMs = 15_000;
/** A sign of life may arrive this long after its sender died. */
export const signInFlightMs = 1_000;
/** The longest expected gap between two logins of a paired site, or two of its renewals at the observer. */
export const siteSignPeriodMs = 7_000;
/** The longest archive write interval that a failover waits for, and the time allowed for one write. */
export const archiveSignMsMax = 30_000;
export const archiveSignSlackMs = 3_000;
/** How often a failover looks for signs of life on the network, and in an archive. */
export const lifeWatchPollMs = 100;
export const archiveWatchPollMs = 500;
/** Delay between attempts to fence an archive after a forced failover, in units of `fenceRetryMs`. */
export const lateFencePauses = 2;
/** Default length of a synchronous standby's lease. */
export const protectionTimeoutDefaultMs = 10_000;
/**
 * With automatic failover, a shorter timeout applies only to a standby that has stalled while commits wait.
 * One that is idle, still connecting, or slow gets this long.
 */
export const standbyGraceMs = 5_000;
/** A leader that has not looked at its waiting replies for this long was stalled itself. */
export const ownStallMs = 500;
/**
 * After an automatic failover, claims, archivers and notices wait until no promotion on their server has made
 * a step for `lullMs`, but at most for `msMax`. The lull leaves the CPU to the clients' logins.
 */
export const promotionBatch = { lullMs: 2_000, msMax: 5_000 } as const;
/** A failover that begins this much later than it was due may have been overtaken, and reads the archive. */
export const promptFailoverSlackMs = 10_000;
/** A pending mode is raised when its standby is at most this far behind. */
export const armingLagMs = 1_000;
/** A gap of this length between two polls by a paired site does not count as silence. */
export const sitePollSlackMs = 2_000;
/** A reply awaits the standby for two timeouts (one to degrade, one for lease expiry) plus this margin. */
export const standbyWaitSlackMs = 10_000;
/** Longest delay of a commit whose standby is within its lag bound. */
export const slowdownMsMax = 100;
/** Degraded intervals kept in a role row; the event log has the older ones. */
export const degradedIntervalsMax = 16;
/** How often a seal checks that the standby's lease has ended, and how long it waits beyond the lease. */
export const leaseEndPollMs = 5;
export const leaseEndSlackMs = 5_000;
/** A site counts only this share of its lease, in case its clock is slower than a grantor's. */
export const siteLeaseShare = 0.9;
/** How often a manual failover polls for the lease's revocation, and how long it allows for it. */
export const revocationPollMs = 250;
export const revocationSlackMs = 15_000;
/** Waivers in one renewal of a site's lease, and at one grantor. */
export const waiversPerRenewalMax = 500;
export const waiversMax = 200_000;
/** The maximum rounds of proposals from group members. A failover needs two, and a changed row adds one. */
export const groupRoundsMax = 8;
/** The role changes in a row that a tenant may spend cold. */
export const unwrittenEpochsMax = 16;
/** A handover may skip the epochs that rolled-back switchovers have reserved, but no more than this. */
export const handoverEpochsMax = 16;
/** How far a cold tenant's epoch can be above that of its archive. Each site skips reserved epochs once. */
export const unclaimedEpochsMax = unwrittenEpochsMax + 2 * handoverEpochsMax;
/** The longest wait between attempts to finish such a role change, in retry intervals. */
export const deferredPausesMax = 5;
