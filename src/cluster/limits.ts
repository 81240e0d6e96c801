/** Fixed limits of the queues, windows, loops and messages in `cluster`. */

/** Size bounds of the cluster secret file. */
export const clusterSecretBytesMin = 32;
export const clusterSecretBytesMax = 4_096;
/** The interval between a server's heartbeats to the root service, and the heartbeat timeout. */
export const heartbeatMs = 1_000;
export const serverSilenceMs = 3_000;
/** Interval between warnings that a server's lease setting differs from that of the root service leader. */
export const leaseDiffersLogMs = 60_000;
/** Below this free space, a server leads only streams that no other can, until it has twice as much. */
export const leaderDiskRoomBytes = 33_554_432;
/** Below this free space, logs retain only what is needed, so that the databases can still grow. */
export const logDiskRoomBytes = 1_073_741_824;
/** Interval at which the root service probes unreachable servers. */
export const silentServerProbeMs = 2_000;
/** User tenants in one cluster. */
export const tenantsMax = 20_000;
/**
 * Tenants and bytes in one page of topology changes, and the topologies from which the root service can send
 * changes.
 */
export const topologyPageTenants = 500;
export const topologyPageBytes = 262_144;
export const topologiesKept = 64;
/** Replicas in one heartbeat. */
export const reportedReplicasMax = 500;
/** Tenants whose rows are read in one query. */
export const tenantRowsBatchMax = 500;
/** The limit of concurrent replica moves. A move that has exceeded the time no longer counts. */
export const movesAtOnceMax = 32;
export const moveCountsMs = 60_000;
/** Leader transfers that STOP SERVER has in progress. */
export const transfersAtOnceMax = 64;
/** Tenants that a message names. */
export const namedTenantsMax = 20;
/** How long a command waits for a leader transfer, and the interval between its attempts. */
export const leaderTransferMs = 30_000;
export const leaderTransferPauseMs = 1_000;
/** How long the guards of a drop, `standby forget` and `standby unfollow` wait for a standby to reconnect. */
export const standbyReturnMs = 5_000;
/** How long STOP SERVER and ALTER TENANT wait before they report that their work continues. */
export const stopServerMs = 20_000;
export const localityWaitMs = 600_000;
/**
 * Replicas that a locality may specify. During a change, a log stream has the replicas of both localities: up
 * to 2 × `readonlyReplicasMax` + `fullReplicasMax` learners (`configLearnersMax`), and one or two voters more
 * than `fullReplicasMax` (`configMembersMax`).
 */
export const fullReplicasMax = 7;
export const readonlyReplicasMax = 12;
/** The full replicas of a new sys tenant, and of a tenant that is created without a locality. */
export const sysReplicasMax = 5;
export const defaultReplicasMax = 3;
/** How often a locality task checks a learner's progress, and how long it waits after a rejection. */
export const localityCatchUpPollMs = 200;
export const localityRetryMs = 1_000;
/** Finished tasks kept for the views. */
export const rootJobsMax = 200;
/** A learner may be promoted when it lags its leader by at most this many bytes. */
export const promoteLagBytesMax = 1_048_576;
/** How long a command waits for the arbiter to be set or removed before reporting that work continues. */
export const arbitrationWaitMs = 60_000;
/** The largest `arbitration_timeout`, which in effect disables automatic degrading. */
export const arbitrationTimeoutMsMax = 2_592_000_000;
/** How often a server with an arbitrated log stream probes the other servers, and the timeout of a probe. */
export const arbitrationProbeMs = 500;
export const arbitrationProbeTimeoutMs = 1_000;
/** A server that is unreachable for this long is dead, if a third node shows this one is not isolated. */
export const probeSilenceMs = 2_000;
/** Interval at which the root service repeats its adoption request to the arbiter. */
export const readoptMs = 5_000;
