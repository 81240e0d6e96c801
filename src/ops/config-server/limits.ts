/** Fixed intervals and limits of the config server. */

/**
 * After a change of leader or role, a tenant's route is sampled once after each of these pauses. The first
 * pause lets a burst of changes share one sample. Sampling every 10 ms instead would double the timers
 * that a wake or a sign-up fires.
 */
export const changeSamplePausesMs: readonly number[] = [5, 20, 50, 150, 400];
/** The time limit of a request for the progress of another server's replicas. */
export const progressCallMs = 1_000;
/**
 * If a tenant's replicas had all caught up with the leader, and the leader has not advanced since, their lag
 * is measured again only at this interval.
 */
export const caughtUpSampleMs = 10_000;
/** The pause after a round grows by this much for each sampled tenant, up to the maximum. */
export const tenantSampleMsPerTenant = 1;
export const tenantSampleMsMax = 5_000;
/** Tenants that are sampled in one turn of the event loop. Their progress must fit one message. */
export const sampledAtOnceMax = 5_000;
/** Idle tenants that each round also samples, in rotation. */
export const sweptTenants = 100;
/**
 * A catalog is the site's record with its list of tenants. After one is published, the sample that follows a
 * change of leader or role publishes no other for this long, per tenant of the site.
 */
export const topologyMsPerTenant = 0.04;
/** Interval at which expired links are removed. */
export const pruneMs = 60_000;
/** Records in one response. It must fit a message between servers, together with the catalog. */
export const changesBytesMax = 262_144;
/** Watchers are told of this many changes at once, and of further ones at this interval. */
export const changeBurst = 40;
export const changeGapMs = 200;
/** Watch requests that are held at once. */
export const watchersMax = 4_096;
/** How long one server's watch request waits at another, and the bounds of its backoff. */
export const relayWaitMs = 10_000;
export const relayRetryMsMin = 50;
export const relayRetryMsMax = 500;
/**
 * A tenant registers with its source at every change and at an interval that grows with the number of
 * tenants, because each registration is a login, which opens the source's database.
 */
export const registerMsMin = 600_000;
export const registerMsMax = 43_200_000;
export const registerMsPerTenant = 10_000;
export const registerRetryMsMin = 500;
export const registerRetryMsMax = 30_000;
export const registerTimeoutMs = 3_000;
/** Concurrent registrations with one source. */
export const registrationsAtOnceMax = 4;
/**
 * If more registrations wait, each is followed by a pause: the source is busy taking over the tenants of a
 * failed server.
 */
export const registrationsUnpacedMax = 16;
export const registrationPauseMs = 200;
/** A link expires one to two periods after its last registration, so an idle table stays unchanged. */
export const linkPeriodMs = 86_400_000;
/** The most proxies that are listed, and how long one may be silent before it is marked. */
export const proxiesMax = 256;
export const proxySilenceMs = 10_000;
