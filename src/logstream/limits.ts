/** Fixed limits of the queues, windows, loops and messages in `logstream`. */

// --- clog: entries, groups, blocks, streams ---
/** Limits of a stream's tail cache, its size when idle, and how long log beyond the idle size is kept. */
export const tailBytesMax = 2_097_152;
export const tailGroupsMax = 512;
export const tailBytesIdle = 4_096;
export const tailKeepMs = 5_000;
/** Steps in which a block file is zero-filled ahead of the log. */
export const zeroFillBytesMin = 65_536;
export const zeroFillBytesMax = 4_194_304;
/** A write that waits for this many zeros gets them in large pieces. */
export const zeroFillLargeBytes = 524_288;
/** Bytes read from a block file in one call. */
export const blockReadBytes = 1_048_576;
/** Read positions cached so that a reader need not scan a block. */
export const readPositionsMax = 32;
/** The spacing of the sparse index of recently written log. A read scans less than this to find its group. */
export const landmarkSpacingBytes = 262_144;
/** Bytes that one read may request. */
export const readBytesMax = 67_108_864;
/** Named retention holds per log stream. */
export const logHoldsMax = 256;
/** Waiters for the committed end, and its listeners, per stream. */
export const committedWaitersMax = 65_536;
export const committedListenersMax = 256;
/** A log disk is reported as full if a write of this size does not fit, though smaller ones briefly may. */
export const writeRoomBytes = 65_536;
/** A durable write is in its server's record of durable ends after this long. */
export const durableEndsSaveMs = 1_000;
/** Delay before retrying a write to a full disk. */
export const diskFullRetryMs = 500;
/** Log bytes requested from another replica in one repair request. A single larger group is allowed. */
export const repairChunkBytes = 262_144;
/** The timeout of one round of repair requests, and the number of rounds. */
export const repairRoundMs = 700;
export const repairRoundsMax = 3;
/** Search rounds for log that an archive would otherwise never get. The replica with it may be restarting. */
export const searchRoundsMax = 90;
/** Concurrent repair requests that one log stream sends, and that it serves. */
export const repairAsksMax = 16;
export const repairServesMax = 4;
/** Wake-ups of log streams are rounded up to multiples of this, so that streams wake together. */
export const streamTickMs = 10;
/** A commit notice waits for the next push this long per busy stream on its server, up to the maximum. */
export const noticeDelayMsPerStream = 4;
export const noticeDelayMsMax = 100;
/** From this many busy streams on, log is batched within these limits for a follower that no commit needs. */
export const delayingStreamsMin = 12;
export const pushDelayMsMax = 100;
export const delayedPushBytesMax = 65_536;
/** A wake-up that comes this much too late shows that the event loop has stalled. */
export const loopStallMs = 50;
/** The adaptive limit on streams that a server has awake for recovery: initial value, maximum and minimum. */
export const electionsMin = 8;
export const electionsMax = 64;
export const electionsOverloaded = 3;
/** An election that takes this part of a lease shows that a voter is busy, and shrinks the limit. */
export const electionLeasesSlow = 0.1;
/**
 * Limits, in leases, on the time from an election until the stream is quiet. Above the first, the adaptive
 * limit shrinks. At the second, the stream's turn ends.
 */
export const settlingLeasesSlow = 2;
export const settlingLeasesMax = 6;
/** After a voter has supported one candidate, it ignores the first pre-vote of another for this long. */
export const supportKeptMs = 100;

// --- arbiter ---
/** Bytes of changes in one durable write of an arbiter's journal. */
export const arbiterBatchBytesMax = 4_194_304;
/** A journal smaller than this is not compacted. */
export const arbiterCompactBytesMin = 4_194_304;
/** An arbiter never writes a larger journal. */
export const arbiterJournalBytesMax = 2_147_483_647;
/** Log streams in one page of an arbiter's status response. */
export const arbiterPageStreams = 200;
