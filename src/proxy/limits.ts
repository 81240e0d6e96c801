/** Fixed limits and intervals of the proxy. */

/** The least time between two probes of a server. */
export const probeGapMs = 20;
/** While requests wait for a leader, a server that is down or holds no probe is polled this often. */
export const probePollMs = 100;
/** Otherwise their tenants are named this often, which keeps them in demand and tests the server. */
export const probeHoldMs = 500;
/** The tenants in one probe whose replicas were not open. More would slow the server that is opening them. */
export const probedUnopenedMax = 64;
/** No user has a longer name. Such a login gets no early check, so that it cannot bloat a probe. */
export const probedUserLengthMax = 256;
/**
 * Probe timeouts after which the connection to a hung server is replaced: the network may have dropped it.
 */
export const hungReconnectTimeouts = 5;
/**
 * How long the route table may lack a tenant or its primary before a client is told so, and the polling
 * interval.
 */
export const unknownTenantWaitMs = 1_000;
export const unknownTenantPollMs = 100;
/** The most that a running role change adds to a hold. The libSQL port waits 120 s for its login. */
export const roleChangeWaitMsMax = 100_000;
/** How long a tenant's servers are still probed after its last session has ended. */
export const watchLingerMs = 60_000;
/**
 * How long the lag of a tenant's replicas is measured after a read that a replica may serve, and after its
 * first login or a SHOW statement.
 */
export const lagAfterReadMs = 60_000;
export const lagAfterLookMs = 5_000;
/** The time for each of two probes that measure the lag again. At the first, followers ask their leader. */
export const lagProbeMs = 50;
/** How long a session reads from the leader after it could not log in to a replica. */
export const replicaRetryMs = 1_000;
/**
 * The least time between two logins of an idle session at one leader, so that a failure cannot repeat itself.
 */
export const attachRetryMs = 1_000;
/**
 * Probe intervals for which two sites must both accept writes. Reports of one switchover can overlap for one
 * interval.
 */
export const twoPrimariesIntervals = 3;
/** Connection ids of proxied sessions are random in this range, above those that a server counts up. */
export const connectionIdMin = 2 ** 30;
/** The commands and responses that are kept to replay a transaction: for one, and for all of a worker. */
export const recordBytesMax = 1_048_576;
export const recordsBytesMax = 67_108_864;
/** The memory of a recorded command besides its bytes. */
export const recordedStepBytes = 256;
/** How often one transaction is replayed. */
export const replaysMax = 5;
/** How often a worker that is being replaced looks for idle sessions that it could not hand over yet. */
export const handOverPollMs = 50;
/** How long a new worker waits for each cluster to answer a query. */
export const checkMs = 10_000;
/**
 * Between two reports, a worker digests this many statements, then one in `sampleWeight`, and never more than
 * the maximum.
 */
export const exactDigestsPerReport = 50;
export const sampleWeight = 128;
export const digestsPerReportMax = 2_000;
/** The sign-ups that a proxy passes on to one pair at a time. */
export const signUpsMax = 1_000;
/** How long a sign-up may take. Transient errors are reported before a client's attempt of 10 s has ended. */
export const signUpMs = 60_000;
export const signUpPatienceMs = 8_000;
/** How long a sign-up waits for the routes of its template and of every pair, if there are several. */
export const signUpRoutesMs = 3_000;
/** How long a template's new primary may refuse its sign-up tokens. */
export const tokenMoveMs = 5_000;
