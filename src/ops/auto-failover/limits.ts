/** The limits of automatic failover. Those that decide whether a lease is kept follow from the threshold. */
import type { StoreTiming } from '../../archive/store/deadline.ts';

/** The lease between two sites that have the short default threshold. */
export const shortPeerLeaseMs = 2_000;
/** The time limit of one renewal. A shorter one would drop answers that still extend the lease. */
export const renewalTimeoutMs = (thresholdMs: number): number => Math.min(15_000, thresholdMs / 2);
/** One at the archive takes at least two round trips, and is useless after a threshold. */
export const archiveRenewalTimeoutMs = (thresholdMs: number): number => 2 * renewalTimeoutMs(thresholdMs);
/**
 * Timeouts for a command's request to the observer or a server, and for one to the other site, which makes
 * such requests itself.
 */
export const controlCallMs = 5_000;
export const peerCommandMs = 30_000;
/** How long a command or a waiver waits for a grantor, and how often it looks. */
export const consentWaitMs = 8_000;
export const consentPollMs = 20;
/** How often `enable` repeats its checks while a new protection policy comes into force. */
export const policyPollMs = 1_000;
/** The delay before retrying a failed sys tenant change or pass over the tenants. It doubles for a pass. */
export const retryMs = 500;
export const retryMsMax = 30_000;
/** A pass lists the tenants of both sites, which must leave them time for fencing. */
export const retryMsPerUnfenced = 0.5;
/** The sites are apart when either has not renewed its lease with the other for this long. */
export const apartAfterMs = (thresholdMs: number): number => thresholdMs / 4;
/** Commits wait for a waiver, so it goes to the archive after this silence, whatever the threshold. */
export const waiverSilenceMs = 750;
/** While the sites are apart, each shows in the archive at this interval that it is alive. */
export const signOfLifeMs = (thresholdMs: number): number => Math.min(5_000, thresholdMs / 4);
/** Once the other site has been silent for this many thresholds, the archive is read less often. */
export const longSilenceThresholds = 5;
export const longSilenceRenewMs = (thresholdMs: number): number => Math.min(1_000, thresholdMs / 8);
/** While the sites are not apart, each only checks at this interval that the archive has their log. */
export const archiveRestMs = 150_000;
/** The same after a write has failed there, until one succeeds. */
export const archiveRetestMs = 5_000;
/** The entries that a new root service reads from the archive at once. */
export const leaseEntriesAtOnce = 32;
/** The time limits of the archive's requests. The next renewal replaces a failed one. */
export function archiveTiming(thresholdMs: number): StoreTiming {
  const requestMs = Math.max(2_500, renewalTimeoutMs(thresholdMs));
  return { requestMs, operationMs: 2 * requestMs };
}
/** How often a site checks whether it can give its assurance. */
export const assuranceReviewMs = 5_000;
/**
 * Automatic promotions wait this long after a manual failover, because the operator may be promoting further
 * tenants. Commands for single tenants run at their leaders, so the root service cannot tell when they end.
 */
export const manualQuietMs = 3_000;
export const promotionsParallel = 64;
export const reinstatementsParallel = 8;
/** How long the role rows are reused for `status` and for planning: a minimum, and an amount per tenant. */
export const rowsValidMs = 1_000;
export const rowsValidMsPerTenant = 2;
/** `status` waits this long for the other site's report, or for the round trips of a slow login. */
export const reportCallMs = 1_000;
export const reportRoundTrips = 5;
/** How long the metrics reuse the plan and the other site's report. */
export const reportValidMs = 30_000;
/** Tenants named for each reason in a report. */
export const namesMax = 5;
