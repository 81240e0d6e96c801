/**
 * Limits shared by several folders. Each comment says what is limited and in which unit. Other limits are in
 * the `limits.ts` of the folder that uses them.
 */

// --- server ---
export const configBytesMax = 1_048_576;
/** Maximum size of an API request body. */
export const httpBodyBytesMax = 1_048_576;
/** A script of the API, as JSON. A forwarded call carries it in one message. */
export const scriptBytesMax = 524_288;
export const uploadChunkBytesMax = 2_097_152;
/** One result of the API. The status of a full cluster lists every replica, at under 1 KB each. */
export const apiLineBytesMax = 268_435_456;

// --- MySQL front-end ---
/** Bytes of pipelined commands that a client may send before its socket is paused. */
export const pipelinedBytesMax = 1_048_576;
/** Response bytes buffered in a socket before the connection stops reading commands. */
export const answerBacklogBytesMax = 4_194_304;
/** A client that reads no response bytes for this long is disconnected (MySQL's net_write_timeout). */
export const answerStallMsMax = 60_000;

// --- archive ---
/** Log bytes held in memory by the archivers of all tenants together. */
export const archiveChunksBytesMax = 268_435_456;
/** Timeouts, per request and per operation, for testing an archive location while an operator waits. */
export const storePreflightRequestMs = 5_000;
export const storePreflightMs = 10_000;
/** Range of the backoff between retries of an object store request. */
export const storeBackoffMsMin = 50;
export const storeBackoffMsMax = 5_000;
/** Log retained for a lagging Optional archive. Beyond this, the log may be recycled unarchived. */
export const optionalHoldBytesDefault = 1_073_741_824;
/** Size of a base backup chunk before compression, and the number of chunks in one backup. */
export const backupPieceBytes = 8_388_608;
export const backupPiecesMax = 1_048_576;

// --- pages: capture, redo, WAL injection (all per worker thread, shared by its tenants) ---
export const snapshotPieceBytesMax = 1_048_576;
/** Bytes per second that each copy reads for `verify`. */
export const verifyRateMin = 1_048_576;
export const verifyRateDefault = 33_554_432;

// --- remote sites ---
/** A control request, a control response or any other JSON message. */
export const peerControlBytesMax = 1_048_576;
/** The largest flow-control credit that a source accepts. */
export const peerCreditBytesMax = 268_435_456;
/** How long log is retained for a disconnected standby, so that a short outage does not need the archive. */
export const followerHoldMs = 60_000;
/** Downstream standbys per tenant, including disconnected ones that may return. At most `roleProbesMax`. */
export const followersMax = 64;
/** Servers listed in a site's address, and the length of that address in characters. */
export const siteAddressesMax = 16;
export const siteAddressLengthMax = 1_024;

// --- connections ---
/** Concurrent TLS handshakes per listener (a new one evicts the oldest), and the timeout of each. */
export const tlsHandshakesMax = 64;
export const tlsHandshakeMs = 3_000;

// --- cluster members ---
export const nodeMessageBytesMax = 4_194_304;
/** Messages are batched into frames of up to this size. A larger message gets its own frame. */
export const nodeFrameBytes = 1_048_576;
export const nodeFrameMessagesMax = 16_384;
/** A JSON request, response or progress report. */
export const nodeJsonBytesMax = 1_048_576;
/** Size of one frame of a byte stream, and the stream's flow-control window. */
export const nodePieceBytes = 262_144;
export const nodeCreditBytes = 8_388_608;

// --- clog: entries, groups, blocks, streams ---
/** The whole body of one entry (a transaction's redo). It may span many groups. */
export const entryBodyBytesMax = 268_435_456;
/** One group, including its header. */
export const groupBytesMax = 1_048_576;
/** Size of a block file. The lower bound is for tests; the server configuration has a higher minimum. */
export const blockBytesMin = 16_384;
export const blockBytesMax = 1_073_741_824;
/** The longest lease that a leader may request. */
export const leaseMsMax = 4_000;
export const flushBytesMax = 4_194_304;
/** Buffers in one vectored write (the kernel accepts 1024). */
export const writeFragmentsMax = 1_000;
/** Eras retained in the proposal history. The oldest are dropped first. */
export const proposalErasMax = 128;
/** Fractions of the log disk quota above which blocks are recycled, and above which writes are rejected. */
export const recycleAtShare = 0.8;
export const refuseAtShare = 0.95;
/** Delay before retrying an open that failed for lack of file descriptors. */
export const descriptorRetryMs = 100;
export const metaImageBytesMax = 16_384;
/** Full (F) and read-only (R) replicas of one log stream. */
export const configMembersMax = 9;
export const configLearnersMax = 32;
/** Allowed numbers of F replicas for a log stream with an arbiter. */
export const arbitratedReplicas: readonly number[] = [2, 4];
/** Flashbacks listed in a configuration record. A replica that missed more than this may need a rebuild. */
export const configCutsMax = 8;

// --- role manager and sys store ---
/** How far a remote site's role epoch may be ahead of the local one. */
export const roleEpochLeapMax = 1_000_000;
export const controlTextLengthMax = 1_024;
/** How long a sys store call is retried during a leader change, and the delay between attempts. */
export const sysCallMs = 10_000;
export const sysCallRetryMs = 100;
export const roleJournalsMax = 100;
/** How many of them the role history shows. */
export const roleHistoryMax = 20;

// --- cluster ---
export const archiveDestLengthMax = 4_096;
/** The largest archive lag target: two hours, as in OceanBase. */
export const archiveLagTargetMsMax = 7_200_000;
/** How long a switchover waits for the sealed end to be archived. */
export const archiveSealMs = 30_000;
/** How long a statement waits for the leader replica to open. */
export const admitWaitMs = 5_000;
/** The interval of a wait for something that raises no event, such as a lease or another site's state. */
export const admitPollMs = 5;

// --- sql dialect and views ---
export const sysRowsMax = 100_000;
export const sysEventsMax = 10_000;
/** Events that the history keeps of each module, such as audit records. */
export const historyPerModuleMax = 10_000;
/** The same while events wait for an archive that is unavailable. */
export const unarchivedPerModuleMax = 200_000;
/** How long a failover's loss is kept for the dashboard's front page. */
export const failoverShownMs = 604_800_000;
/** Degrades of one server within this time are listed as one event. */
export const degradeFoldMicros = 10_000_000;
export const apiTokensMax = 256;
/** How long a new tenant may take to open for writes. */
export const tenantOpenMs = 30_000;
/** A request for a tenant raises its rank for this long, which outlasts an election and a takeover. */
export const askedMs = 10_000;
/** For this long after a write, a standby or an archive may still lack it. */
export const writtenMs = 30_000;
export const dumpFileBytesMax = 2_147_483_647;

// --- root service: servers, locality, bootstrap ---
/** Timeouts for a query and for a command from the root service to a server. */
export const rootCallMs = 2_000;
export const rootOrderMs = 30_000;
/** Timeout for an operation forwarded to another server. Copying a large tenant takes hours. */
export const routedVerbMs = 86_400_000;
/** How long an operation searches for the server that must run it, to allow for an election. */
export const routedFindMs = 10_000;
export const localityLengthMax = 4_096;
/** Finished tasks and server events retained for the views. */
export const arbitrationTasksMax = 200;
export const serverEventsMax = 10_000;
/** Events that a server queues for the root service, and events per report or response. */
export const serverEventsWaitingMax = 1_000;
export const serverEventsReportMax = 100;

// --- arbiter ---
export const arbiterClustersMax = 256;
export const arbiterStreamsMax = 100_000;
/** A leader's closed SCN trails its wall clock by this much, since a later leader's clock may lag as much. */
export const closedScnMarginMs = 250;
/** A log whose SCN is further ahead of the clock was written under a wrong one. */
export const scnAheadMsMax = 5_000;
/** A server follows smaller steps of its system clock at once. */
export const clockStepMsMin = 1_000;
/** No step is accepted sooner without confirmation. */
export const clockHoldMsMin = 60_000;
/** For this long after a boot or an unconfirmed step, deletions go by the time from before it. */
export const clockDoubtMs = 600_000;
export const clockSaveMs = 600_000;
export const clockCorrectionsMax = 16;
/** Tenants in one group. */
export const groupMembersMax = 32;

/** An open database has two SQLite connections and four files of its own, and its log has a file. */
export const databaseDescriptors = 10;
/** The part of the descriptor limit that databases leave free. */
export const descriptorReserve = { share: 1 / 8, min: 24, max: 1_024 } as const;
export const spareDescriptors = 16;
/** At these shares of its memory, a server closes idle databases, refuses tenants and refuses connections. */
export const memoryShares = { tight: 0.8, full: 0.9, critical: 0.95 } as const;
export const databasesAlwaysAdmitted = 16;
export const connectionsAlwaysAdmitted = 64;
/** This many idle HTTP connections survive any shortage, so that probes and commands can send requests. */
export const idleConnectionsKept = 16;
export const evictionsAtOnce = 4;
export const budgetTiming = {
  checkMs: 1_000,
  /** The interval of measurements and evictions during a shortage. */
  reliefMs: 25,
  /** A database that has just opened gets this long to serve the request that opened it. */
  graceMs: 250,
  /** Until others have to wait, only databases that have been idle this long are closed. */
  idleMs: 2_000,
  /** The longest wait of a database for room. */
  waitMs: 20_000,
  /** `status` reports a refusal for this long. */
  reportMs: 10_000,
} as const;
/** The running statements, and the slow ones, that a tenant's page lists. */
export const shownStatementsMax = 10;
/** A start, a restart check or a role change that takes longer is no longer reported as in progress. */
export const transitionMs = 15_000;
/** Archived events cover a yearly audit, and the weeks that it takes. */
export const eventRetentionMsDefault = 400 * 86_400_000;
