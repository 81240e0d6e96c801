/** Fixed limits of pairing and of role changes of many tenants. */
import { promisesPerCallMax } from '../../replica/limits.ts';

/**
 * The interval between polls of the paired sites: a minimum, and an amount per tenant after a poll that has
 * planned, because a plan covers all tenants. An archive has no numbered changes, so each poll lists it.
 */
export const reconcileMs = 2_000;
export const reconcileMsPerTenant = { network: 2.5, archive: 10 };
/** For this long after a change, each poll reads the tenant's status and plans again. */
export const settleMs = 30_000;
/** How often the status of all tenants is read: at rest, and at most, as an amount per tenant. */
export const statusRoundMs = 30_000;
export const statusRoundMsPerTenant = 10;
/** If more tenants than this have changed or are unsettled, all are read. */
export const partialReadMax = 32;
/** How long a request for the site's status waits for a comparison that was skipped. */
export const reconcileRefreshMs = 1_000;
/**
 * How often a site reports its standbys in the archive that they follow, and how long a read is relied on.
 */
export const standbyReportMs = 15_000;
export const standbyReportReadMs = 10_000;
/** How many tenants look for their count of lost transactions per read of the reports, and how often. */
export const lossLookups = { perRead: 100, attemptsMax: 3 };
export const standbyReportRetry = { firstMs: 5_000, maxMs: 120_000 };
/** A tenant that is a standby at both sites for this long is reported. */
export const noPrimaryMs = 10_000;
/** Tenants set up concurrently. A source serves four snapshots at once, and one is left for other uses. */
export const reconcileParallel = 3;
/** The pause after a tenant's setup has failed doubles from `reconcileMs` up to this. */
export const reconcileRetryMsMax = 60_000;
/** A site may have as many readers besides. */
export const pairingsMax = 16;
/** The ended pairings that a site remembers, so that no introduction brings them back. */
export const endedPairingsMax = 256;
/** The old addresses that are kept for each paired site, and how often the servers are sent them. */
export const formerAddressesMax = 64;
export const movesMs = 2_000;
/** Tenants in one response to a paired site, and in all of its responses. */
export const listingPageMax = 2_000;
export const listingMax = 100_000;
/** The length of an obstacle's text, and the obstacles in one response that have theirs. */
export const problemLengthMax = 100;
export const problemsMax = 100;
/** The removed tenants that the numbered changes remember. */
export const goneTenantsMax = 10_000;
/** A login to a paired site, or one request to it. */
export const siteCallMs = 5_000;
/** A connection to a paired site that has had no response this long is tested before a long request. */
export const connectionTrustedMs = 3_000;
/** A request for its tenants. For a command, it collects the status of them all. */
export const listingCallMs = 30_000;
/** How long a failover of many tenants relies on one probe of their primary's site. */
export const probeValidMs = 10_000;
/** How long `resume` applies an interrupted failover's overrides, except `primary`, to unstarted tenants. */
export const overridesValidMs = 600_000;
/** How often `standby unfollow` checks whether the standbys of protected primaries have reconnected. */
export const standbyPollMs = 500;
export const invitationsMax = 64;
/** How long an expired invitation is listed. Until then, the machine that used it can repeat its command. */
export const invitationKeepMs = 604_800_000;
/** The use of an invitation, which may wait for a new server's first heartbeat. */
export const invitationCallMs = 45_000;
/** The invited proxies whose names a site remembers. */
export const admittedProxiesMax = 4_096;
/** The lost sites whose ids a pairing remembers, for the proxies and tenants that still name them. */
export const replacedSitesMax = 32;
/** A site keeps every TLS key, for machines that have missed a rotation. */
export const rotationsMax = 1_000;
/** The interval at which a server refreshes its copy of the TLS keys and pins. */
export const keyPollMs = 5_000;
/** How often a site failover polls each server for tenants in demand, and how long a server trusts a poll. */
export const demandPollMs = 50;
export const demandValidMs = 3_000;
/** The tenants in one response to that poll. */
export const demandNamesMax = 2_000;
/**
 * The promotions that may run ahead of their turn. Those that run together share each step's commit in `sys`.
 * A later one repeats these commits, and competes with the clients of the earlier ones (Z19).
 */
export const demandedParallel = 64;
/** Tenants whose protection setting the policy changes concurrently. The changes share sys tenant commits. */
export const policyParallel = 16;
/** The cold tenants whose roles change in one transaction, and in one request to the paired site. */
export const coldRolesPageMax = promisesPerCallMax;
/** How long a role change waits for a lapsed lease of `sys`. By then, another server would lead it. */
export const leaseReturnMs = 5_000;
/** The pause before a switchover repeats a failed request. The site poll reconnects within it. */
export const handoverRetryMs = 2_000;
/** A policy moves a protected tenant only to a standby that lacks at most this much log. */
export const policyMoveLagBytesMax = 1_048_576;
/** How often an archive promise is reviewed while neither site's message changes. */
export const promiseReviewMs = 10_000;

/** How often a new site tries again to store the id of its default archive. */
export const archiveSetUpRetryMs = 30_000;
/**
 * How often a site writes a new stamp, a growing number, to the archive that it shares with a paired site. A
 * copy of the archive that is older than this lacks the latest stamp, and so differs from the original.
 */
export const stampMs = 60_000;
/** A switchover stops asking idle primaries to cool after this many failures in a row. */
export const failedCoolingsMax = 3;
/** How long a command that has moved to the next root service waits for a change that it started earlier. */
export const runningChangeWaitMs = 60_000;
export const runningChangePollMs = 500;
/** How long a role change of many tenants waits at its end for the primaries that do not serve yet. */
export const servingWaitMs = 10_000;
export const servingPollMs = 1_000;
/** The unpaired sites that a site remembers as accepted. Another one replaces the oldest. */
export const acceptedSitesMax = 256;
/**
 * How long commits wait for a lost standby of a site that was invited with automatic failover. Only the
 * write of a waiver follows.
 */
export const invitedStandbyTimeoutMs = 1_000;
