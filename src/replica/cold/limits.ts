/** Fixed limits and intervals of cold tenants. */

/** How often a server polls for cold record changes, and the root service for those of each paired site. */
export const coldPollMs = 500;
/** The time limit of one request about cold tenants. */
export const coldCallMs = 5_000;
/** A paired site counts as unreachable this long after its last response to a site poll. */
export const sitePollSilenceMs = 5_000;
/** Primaries cool without a site that has been silent this long. A restart takes less. */
export const awayAfterMs = 30_000;
/** A site whose release has no cold tenants logs each request, so it is asked this rarely. */
export const sitePollRefusedMs = 60_000;
/** The tokens that are kept for one paired site. */
export const sitePollTokensMax = 1_000_000;
export const coolingsAtOnceMax = 8;
/** How often a server with idle tenants works out which of them are in the warm set. */
export const rankingMs = 10_000;
/** The most recently used part of the warm set, in which tenants with a protection mode may stay too. */
export const protectedWarmShare = 0.25;
/** A login takes no longer than this, so a tenant that has been idle this long has none under way. */
export const stillMsMax = 10_000;
/**
 * The end of its log in which a cooling tenant looks for its last change. A role change adds about 300 bytes.
 */
export const changeSearchBytes = 16_384;
/** A tenant waits this long for an archive that it may open without, even if that was silent before. */
export const optionalArchiveMs = 2_000;
/** The cold replicas whose files a server examines at once. */
export const fileChecksAtOnceMax = 25;
/** Those of one request. It must end within `coldCallMs`, even if each turn of the event loop is slow. */
export const fileChecksPerCallMax = 50;
/** How long a handover waits for the site polls that renew its tenants' protection. */
export const rearmMsMax = 30_000;
/** A tenant whose record is still pending after this long is woken, because its leader has failed. */
export const pendingMsMax = 30_000;
/**
 * A tenant that is cold this long is woken to check its pages and archive. A site wakes one per gap. This
 * outlasts the rotation of the built-in jobs, whose wakes make the same checks.
 */
export const auditAfterMs = 56 * 86_400_000;
export const auditGapMs = 10_000;
/**
 * A server reads each cold replica's files once in this many hours. That is two weeks, so a server that is
 * down at a replica's turn still reads it within a month. It looks for due replicas at the second interval.
 */
export const scrubRotationHours = 336;
export const scrubPollMs = 60_000;
/** A watermark lists a woken tenant this long, by when its archiver has stored log or a marker of its own. */
export const closedTicketMs = 600_000;
/** A stored watermark this much older than expected shows that the archive was emptied or rolled back. */
export const watermarkLostMs = 60_000;
/** How long the status of cold standbys uses their archive's location before it reads that again. */
export const locationKeptMs = 60_000;
