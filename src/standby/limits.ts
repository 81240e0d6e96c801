/** Fixed limits on queues, windows, loops and messages in `standby`. */

// --- connections between sites ---
/** Time limit from accepting a connection to a completed login. */
export const peerHandshakeTimeoutMs = 10_000;
/** Unauthenticated connections; any further one is closed immediately. */
export const peerHandshakesMax = 64;
/** A TLS handshake takes a few turns of the event loop, so a burst stays below `tlsHandshakesMax`. */
export const peerAcceptors = 8;
/** Total connections from remote sites. */
export const peerConnectionsMax = 1_024;
/** Outstanding requests per connection. */
export const peerRequestsMax = 16;
/** Default request timeout. */
export const peerRequestTimeoutMs = 15_000;
/** Log bytes read for one chunk; a single group may be larger. */
export const peerChunkBytes = 1_048_576;
/** Concurrent snapshot transfers. */
export const peerSnapshotsMax = 4;
/**
 * The most page hashes that a receiver may offer before a snapshot, in total and per request. Later pages are
 * always sent.
 */
export const deltaPagesMax = 8_388_608;
export const deltaBatchPages = 32_768;
/** How long either side may stall a snapshot transfer. It is limited because the source must retain log. */
export const peerSnapshotStillMs = 120_000;
/** The minimum standby backlog for compressing log, and the minimum size for compressing a snapshot chunk. */
export const compressedBacklogBytesMin = 2_097_152;
export const compressedPieceBytesMin = 262_144;
/**
 * The retry interval of an interrupted copy, and how long it retries without progress. A rewind keeps its
 * tenant busy meanwhile.
 */
export const copyRetryMs = 1_000;
export const copyResumeMs = { creation: 900_000, rewind: 30_000 } as const;
/** An idle connection is closed after this long. */
export const peerIdleMs = 300_000;
/** Log bytes a source may send ahead of what the standby has made durable. */
export const peerCreditBytes = 8_388_608;
/** Interval at which an idle source sends its log end; the standby responds with its positions. */
export const peerHeartbeatMs = 500;
/** Heartbeats whose travel times differ by no more than this do not count as delayed. */
export const heartbeatJitterMs = 100;
/** A shorter delay on the way cannot be measured, because a closed SCN trails its clock unevenly. */
export const transitIgnoredMs = 500;
/** A connection is closed after receiving nothing for this long. */
export const peerSilenceMs = 5_000;
/** How long log is retained for a new standby between the end of its snapshot and its first pull. */
export const snapshotHoldMs = 600_000;
/** The source stops retaining log for a downstream standby that lags by more than this. */
export const followerHoldBytesDefault = 1_073_741_824;
/** Interval at which a standby refreshes the node addresses of its source, starting at login. */
export const siteAddressAskMs = 5_000;
/** Nodes tried in one attempt to reach a tenant's leader at a site, including redirects. */
export const leaderHopsMax = 32;
/** A login that has woken a dormant tenant is repeated after this delay, which then doubles. */
export const wakingRetryMs = 100;

/** A source is unreachable after this long without a message. A relaying standby may lag by one heartbeat. */
export const sourceSilenceMicros = 3 * peerHeartbeatMs * 1_000;

// --- idle tenants ---
/** A tenant is idle when its closed SCN is this far past its last entry. */
export const idleAfterMicros = 1_500_000;
/**
 * A link heartbeat omits a tenant whose closed SCN lags the clock by more than this. The limits are for a
 * primary and for a standby that is a source.
 */
export const quietClosedLagMicrosMax = 1_000_000;
export const quietRelayedLagMicrosMax = 3_000_000;
/** Log that a subscription may send between two link heartbeats and stay quiet. */
export const quietBytesPerHeartbeatMax = 65_536;
/** Subscriptions that one link heartbeat wakes because they lag. It states the lag of the others. */
export const linkHeartbeatWakesMax = 32;
/**
 * How many awake subscriptions of a shared link repeat an unchanged heartbeat every `peerHeartbeatMs`. If
 * there are more, they take turns.
 */
export const stalledHeartbeatsMax = 64;
/** Log that a tenant receives on the shared link before it gets a connection of its own. */
export const sharedLinkBytesMax = 1_048_576;
/** Pulls from one server that have a connection of their own; any further ones use the shared link. */
export const separateSessionsMax = 128;
/** The delay after a failed move to another connection, and the bytes allowed there before confirmation. */
export const moveRetryMs = 5_000;
export const moveBacklogBytesMax = 4 * peerCreditBytes;
/** Pull logins at one server: those in progress (well below `peerHandshakesMax`), and those waiting. */
export const pullLoginsMax = 8;
export const pullLoginsWaitingMax = 65_536;
/**
 * Each login that finds its source dormant doubles the gap between the logins that may wait, up to this
 * limit.
 */
export const dormantLoginGapMs = 500;
/** A leader calls the standbys that are not connected after this long. */
export const standbyCallMs = { afterOpening: 150, afterTakeover: 1_500, afterCommit: 10_000 } as const;
/**
 * A tunnel opens when this many tenants log in at one server within `tunnelIdleMs`. It is not used after
 * being idle for that long.
 */
export const tunnelTenantsMin = 4;
export const tunnelIdleMs = 1_000;
/** A tunnel's frame is sent when it has this many bytes. The tunnel is closed when this many are unsent. */
export const tunnelFrameBytes = 16_384;
export const tunnelQueuedBytesMax = 16_777_216;
/**
 * The limit on concurrent restart check logins at one site. The total from all servers of a cluster stays
 * below `peerHandshakesMax`.
 */
export const checkLoginsMax = 4;
/** Delay between two attempts to reach a server that does not respond, for all standbys together. */
export const silentProbeGapMs = 50;
/** Source servers that are remembered. */
export const sourceServersMax = 1_024;

// --- standby ---
/** A shorter pause between two log entries is not worth a closed SCN. */
export const quietGapMicros = 50_000;
/** Length of a LOG_RESTORE_SOURCE value. */
export const restoreSourceLengthMax = 4_096;
/** Addresses in a LOG_RESTORE_SOURCE. */
export const restoreSourceAddressesMax = 16;
/** Log bytes of one raw write; a single group may be larger. */
export const rawWriteBytes = 4_194_304;
/** Log bytes read from an archive at once. */
export const archiveReadBytes = 4_194_304;
/** Log bytes per apply batch, which reads and writes each affected page once, and the batches in flight. */
export const applyBytes = 4_194_304;
export const appliesMax = 2;
/** Log that arrives within this interval is applied as one batch, since one group costs as much as many. */
export const applyGatherMs = 5;
/** The same interval on a Paxos follower. It makes weak reads staler, but delays no commit or strong read. */
export const followerApplyGatherMs = 40;
/**
 * With many busy tenants that interval grows, up to the maximum, until a server's apply batches are this far
 * apart on average.
 */
export const followerApplySpacingMs = 10;
export const followerApplyGatherMsMax = 500;
/** Such applies are due at multiples of this. */
export const followerApplySlotMs = 50;
/** Callers waiting for a standby to catch up. */
export const catchUpWaitersMax = 64;
/**
 * A group member that holds back log polls the other members this often, backing off to the maximum while
 * they make no progress.
 */
export const groupPollMs = 25;
export const groupPollMsMax = 500;
/**
 * After this long, the status names the member that delays the others. An idle member's archive advances
 * about every 10 s.
 */
export const groupStallMs = 30_000;
/** A paired standby begins to read its primary's archive after this long, so a restart costs no requests. */
export const fallbackAfterMs = 10_000;
/** How long a sign of life in that archive counts. A site with many idle tenants gives one every 30 s. */
export const fallbackAliveMs = 60_000;
