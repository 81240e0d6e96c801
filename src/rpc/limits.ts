/** Fixed limits of the queues, windows, loops and messages in `rpc`. */

// --- nodes of one cluster ---
/** Timeouts for connecting, and then for the handshake. A request with a shorter timeout shortens them. */
export const nodeConnectMs = 1_000;
export const nodeHandshakeMs = 3_000;
/** Connections with an unfinished handshake. At the limit, the oldest is closed. */
export const nodeHandshakesMax = 64;
/** Total connections with other nodes. */
export const nodeConnectionsMax = 1_024;
/** Bounds of the backoff for reconnecting to an unreachable node. */
export const nodeRetryMsMin = 20;
export const nodeRetryMsMax = 500;
/** A keep-alive is sent on a connection that has sent nothing for this long. */
export const nodePingMs = 500;
/** A connection that has received nothing for this long is closed. */
export const nodeSilenceMs = 3_000;
/** Bytes queued for one node, in the process or the kernel's buffer. Further messages are dropped. */
export const nodeQueueBytesMax = 67_108_864;
/** Parts up to this size are copied together, which is cheaper than a separate fragment. */
export const nodeCopyBytesMax = 2_048;
/** How long a commit notice waits to share a frame with log. A follower may show the commit this late. */
export const nodeNoticeWaitMs = 5;
/** Log messages from this size on wait for their turn at the connection. */
export const bulkMessageBytesMin = 65_536;
/** Limits bulk bytes per event loop turn, and ahead of a small message. A single message may be larger. */
export const bulkTurnBytes = 262_144;
/** How often a full connection is checked for room. */
export const bulkPollMs = 1;
/** Requests in progress on one connection, at each end. */
export const nodeRequestsMax = 256;
/** Concurrent connections opened for single requests. */
export const nodeCallsMax = 64;
/** The default request timeout. */
export const nodeRequestMsDefault = 15_000;
/** Byte streams served concurrently. */
export const nodeStreamsMax = 16;
/** How long the reader or the sender of a byte stream may stall. */
export const nodeStreamStillMs = 120_000;
/** Distinct connection errors remembered, and the minimum interval between log records for each. */
export const nodeRefusalsMax = 64;
export const nodeRefusalLogMs = 60_000;

// --- root service: servers, locality, bootstrap ---
/** Delay before asking all servers of a tenant for its leader again. */
export const leaderCallPauseMs = 100;
