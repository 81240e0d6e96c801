/** Fixed limits of the queues, windows, loops and messages in `palf`. */

/** If at least this many payload bytes remain, a body is split across groups instead of padding. */
export const splitBytesMin = 2_048;
/** Groups closed but not yet durable. */
export const windowGroupsMax = 2_048;
/** Bytes ordered but not yet durable. A single larger entry is accepted when the window is empty. */
export const windowBytesMax = 134_217_728;
/** Log operations other than appends waiting for their durable write. */
export const metaRepliesMax = 1_024;
/** Groups, and their bytes, sent to one replica and not yet acknowledged as durable. */
export const pushGroupsMax = 1_024;
export const pushBytesInFlightMax = 33_554_432;
/** Log bytes in one message between replicas. A single larger group is sent alone. */
export const pushBytesMax = 1_048_576;
/** End positions of committed groups that a replica keeps for log matching. */
export const committedEndsMax = 64;
/** A write counts at least with this part of its age, however well other writes on its disk progress. */
export const stuckWriteShare = 0.25;
/** Leases for which a leader waits for its disk while the disks of the other members are slow too. */
export const sharedStallLeases = 4;
/** Leases for which a new leader waits for the layer above before it goes quiet. */
export const takeoverLeasesMax = 4;
/** Unacknowledged orders to another server at which further offers to quiesce are put off. */
export const serverLeaseOffersMax = 2_048;
/** Leases without a quiet stream or an offer after which heartbeats to a server stop. */
export const serverLeaseIdleLeases = 10;
/** Quiet streams that are woken per heartbeat for a server that has returned. */
export const absentWakesMax = 128;
/**
 * The number of quiet leaders notified per heartbeat that the lease with a follower's server has expired. The
 * second limit applies to an overloaded server.
 */
export const expiredWithdrawalsMax = 32;
export const lateWithdrawalsMax = 4;
/**
 * Quiet leaders resume their terms only if the lease between two servers is renewed within this time. It is
 * below `heardLeaderMs`: after that another site may have been promoted, and only a new term runs the restart
 * check.
 */
export const serverLeaseGapMsMax = 8_000;
/** Patience is this multiple of the longest recent delay. */
export const patiencePerDelay = 4;
export const patienceMsMax = 3_600;
export const patienceHalfLifeMs = 5_000;
