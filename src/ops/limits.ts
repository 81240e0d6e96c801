/** Fixed limits of the HTTP API and of status reports. */

/** Interval at which a server compares its copy of the API tokens with the sys tenant. */
export const tokenPollMs = 2_000;
/** Time that a client has to complete a TLS handshake, and to send a request. */
export const httpHandshakeMs = 5_000;
export const httpRequestMs = 60_000;
/** Without a token, a body up to the first size is always read. All larger ones together share the second. */
export const anonymousBodyBytes = 8_192;
export const anonymousBodiesBytesMax = 33_554_432;
/** Keep-alive interval of a long call. HTTP clients time out after a few idle minutes. */
export const apiAliveMs = 30_000;
/** Tenants and bytes per page of a status report. The entry that crosses the byte limit is still included. */
export const nodeTenantsMax = 200;
export const nodeTenantsBytes = 262_144;
/**
 * The characters per part of a large result, which still fit in a message when escaped, and the number of
 * results that may wait for their callers.
 */
export const resultPartLength = 262_144;
export const largeResultsMax = 16;
/** Interval at which a restore or a new standby checks whether its other replicas are ready. */
export const copyPollMs = 100;

/** Next steps in one overview. The others are on the pages of their tenants. */
export const overviewStepsMax = 5;
/** The dashboard shows promotions that are further apart than this as separate failovers. */
export const failoverGapMs = 600_000;
/** How many of a failover's tenants with a loss it names. */
export const losingTenantsShownMax = 5;
/** The minimum interval between lag samples while no dashboard is open. Twice this is a gap in history. */
export const idleSampleMs = 10_000;
export const sampleMsWithoutViewers = (tenants: number): number => Math.max(idleSampleMs, tenants * 24);
/** The interval while a dashboard is open: a minimum, and an amount per tenant. */
export const watchedSampleMs = 1_000;
export const watchedSampleMsPerTenant = 5;
/**
 * The interval between saves of the lag history: a minimum, and an amount per tenant. A crash loses at most
 * one interval.
 */
export const historySaveMs = 60_000;
export const historySaveMsPerTenant = 1_000;
/** A server samples its own load at this interval, and keeps five minutes of samples. */
export const loadSampleMs = 5_000;
export const loadSamplesMax = 60;
export const busiestTenantsMax = 5;
/** A tenant that began no statement in a sample is listed among the busiest only from this load on. */
export const busyPercentMin = 1;
/** Timeout of a request for another server's load. It is longer than that server's wait for its disk. */
export const loadCallMs = 2_000;
/** Unused login codes, and how long each is valid. */
export const loginCodesMax = 64;
export const loginCodeMs = 600_000;
/** The lifetime of a dashboard session. */
export const sessionMs = 43_200_000;
/** The sessions of one token that a server remembers as logged out. */
export const endedSessionsMax = 1_024;
/** How long a scrape waits for the disk to report its free space. */
export const scrapeDiskWaitMs = 1_000;
/**
 * Limits for setting a protection mode: the wait for standby reports, the allowed standby lag, and the wait
 * for the mode to take effect.
 */
export const protectionReportMs = 5_000;
export const protectionStartLagMs = 5_000;
export const protectionEffectMs = 12_000;

/** The metric of causes is renewed after this many intervals of the dashboard. */
export const causeSampleIntervals = 20;
/** A scrape waits this long for the metric of causes to be renewed, and then reports the previous causes. */
export const causeScrapeMs = 250;
/**
 * `status` warns when the free disk space is below this, so that it warns before the alert at 2 GiB fires.
 */
export const lowDiskBytes = 3_221_225_472;
