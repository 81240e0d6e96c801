/** Fixed limits on queues, loops, waits and messages in `replica`. */

/**
 * Retry delays of a leader that cannot serve yet: short if a dependency is unreachable, long if an operator
 * must act.
 */
export const leadRetryMs = 100;
export const leadRetryHopelessMs = 5_000;
/** If a leader of the same log was serving this recently, its restart check still counts. */
export const heardLeaderMs = 10_000;
/** Interval at which a follower polls its leader, and the initial retry delay. */
export const leaderPollMs = 2_000;
export const leaderPollRetryMs = 100;
/** A follower that is being read asks its leader for the closed SCN at most this often. */
export const closedScnRefreshMs = 400;
/** An export waits this long for its replica to become current, and then warns of its age. */
export const exportCatchUpMs = 3_000;
/**
 * The timeout of a request for the closed SCNs of another server's leaders, and the tenants that one names.
 */
export const followerScnsWaitMs = 500;
export const followerScnsMax = 2_000;
/**
 * Interval at which the last contacts of quiet standbys are saved: at least this, and longer with many
 * tenants.
 */
export const contactsSaveMs = 10_000;
export const contactsSaveMsPerTenant = 20;
/**
 * Log that an archive or a standby lacks for this long counts as unshipped. Below `writtenMs`, which covers
 * the time until then.
 */
export const shippingWaitMs = 5_000;
/** Polls in flight from this server to one other. */
export const leaderPollsMax = 32;
/** A leader gets this many sweeps after a commit or a change, and more until it is quiet. */
export const sweepsAfterTouch = 5;
/** A log's block file is closed, and its tail cache dropped, when nothing was written for this long. */
export const logReleaseMs = 5_000;
/** Timeout of a request to another member that a client or a new leader waits for. */
export const memberRequestMs = 1_000;
/** Delay before a failed rebuild is retried. */
export const rebuildRetryMs = 1_000;
/** How long log is retained for a replica being rebuilt, and how often that hold is checked. */
export const rebuildHoldMs = 600_000;
export const rebuildWatchMs = 1_000;
/** Read size when counting a lost log suffix. */
export const suffixReadBytes = 4_194_304;
/**
 * Time limit for a new standby to pull the log that its snapshot needs. For an archive source, the limit
 * without progress.
 */
export const standbyPullMs = 3_600_000;
/** A restore ends rather than leave less disk space than this to the other tenants. */
export const restoreReserveBytes = 8_388_608;
/** The free disk space that a switchover needs at its target, and its wait for a server to report it. */
export const switchoverRoomBytes = 8_388_608;
export const freeSpaceWaitMs = 500;
/** How long a command waits for a role change that makes no progress with less free space than that. */
export const stalledChangeMs = 30_000;
/** Display names of remote sites that are cached. */
export const siteNamesMax = 1024;
/** Disk space that a restore test leaves free, and how long it waits for its scratch copy to close. */
export const scratchReserveBytes = 1_073_741_824;
export const scratchCloseMs = 10_000;
/** Page bytes in one redo record of an adopted database, and log bytes read at once for an export. */
export const transferChunkBytes = 4_194_304;
/** An adopted database of up to this size fits one request between servers, as base64. */
export const smallUploadBytesMax = 716_800;
/** An upload that has received nothing for this long is deleted. */
export const uploadIdleMs = 300_000;
/** Uploads that one server holds at once. */
export const uploadsMax = 64;
/** Exports that one server copies at once, and the disk space that they leave free. */
export const exportsMax = 16;
export const exportReserveBytes = 134_217_728;
/**
 * How long a source holds a standby's protection poll: in maximum performance, with a bounded RPO, and at
 * most while it renews a lease.
 */
export const protectionIdlePollMs = 3_600_000;
export const protectionPollMs = 10_000;
export const protectionRenewMs = 1_000;
/**
 * Interval at which a protected primary checks its timeouts, while a reply waits or its level is changing.
 */
export const protectionTickMs = 200;
/** How long a planned leader transfer waits for the standby to confirm the last commits. */
export const transferStandbyWaitMs = 1_000;
/** Disk space that `reinstate` and a drill leave free. */
export const rejoinReserveBytes = 134_217_728;
/** How long `reinstate` waits for a restarted primary to learn that it was replaced. */
export const fenceWaitMs = 10_000;
/** How long `reinstate` waits for a cold primary to wake and open, and how often it asks. */
export const primaryWake = { waitMs: 10_000, retryMs: 250 };
/** How long it waits for a new primary's first log in an archive, and how often it looks. */
export const archivedPrimaryWait = { waitMs: 15_000, retryMs: 1_000 };
/** How long a request for a loss certificate waits for the old primary's count in an archive. */
export const lossReportWaitMs = 2_000;
/** Log applied to a copy of a database between two turns of the event loop. */
export const copyRedoBytes = 1_048_576;
/** Time limit of one SQL check of a drill, and the length of its reported result. */
export const drillCheckMs = 600_000;
export const drillResultLengthMax = 500;
/** Unchanged replicas that a periodic task looks at in each round. */
export const sweptReplicas = 50;
/** Leaderships that one server begins at once, and leaders that it returns to their primary zone at once. */
export const takeoversAtOnceMax = 64;
export const returnsAtOnceMax = 16;
/** A server with more replicas than this is ready before it has opened them, and opens them on demand. */
export const eagerReplicasMax = 64;
/** A server that starts with this many replicas has a start phase, which ends within the time limit. */
export const startPhaseReplicasMin = 8;
export const startPhaseMsMax = 15_000;
export const startPhasePollMs = 100;
/** The databases of followers that open at once after that phase. */
export const lateOpensMax = 2;
/** Wakes for clients that a server runs at once, including those that hold no slot. */
export const clientWakesMax = 64;
/** Replicas that a server opens at once as it starts, or for other servers. */
export const openingsAtOnce = 8;
/** The wakes that each lane of `open-queue.ts` runs at once without delay, by the server's pressure. */
export const wakeSlots = {
  clients: { calm: 4, busy: 4, behind: 4 },
  guests: { calm: 16, busy: 4, behind: 1 },
  background: { calm: 1, busy: 1, behind: 0 },
} as const;
/** A lane that has begun no wake for this long begins one more, up to the maximum. */
export const extraWakeMs = { calm: 25, busy: 2_000, behind: 5_000 } as const;
export const wakeSlotsMax = 16;
/** The time limit of one stage of a wake, and of all stages after its queue. */
export const wakeStageMs = 5_000;
export const wakeMsMax = 60_000;
/** A wait for a replica also tests its condition this often, because a lease ends without an event. */
export const waitRecheckMs = 250;
/**
 * A replica counts as in use before a restart if it was written this shortly before the server's last write.
 * This exceeds the minute for which the archive may lack log with the settings of `init`.
 */
export const inUseBeforeStartMs = 75_000;
/** Replica directories that a starting server reads at once. */
export const startFileReadsMax = 16;
/** Interval between the retries of a server's role managers. */
export const roleRetryGapMs = 20;
/** The interval at which a site renews its lease for automatic failover, and a server its share of it. */
export const siteLeaseRenewMs = (thresholdMs: number): number => Math.min(1_000, thresholdMs / 20);
/** The same for a server that lacks the lease, and the time limit of its request. */
export const siteLeaseRetryMs = 100;
export const siteLeaseCallMs = 2_000;
/** The time limit for having a waiver stored by the observer or the other site. */
export const waiverCallMs = 10_000;
/** The promises that one request asks the root service about. */
export const promisesPerCallMax = 500;
/** `status` waits this long for a server to report its condition. */
export const conditionCallMs = 500;

/** Replay waits at most this long for a columnstore to take its snapshot. */
export const replayPauseMsMax = 250;
/** Changed pages that are remembered for a columnstore. Beyond this it compares all pages. */
export const watchedPagesMax = 1_048_576;
/** `status` takes a restart check that has run this long for one that gets no response. */
export const slowRestartCheckMs = 3_000;

/** How long a standby's status relies on one read of its site's archive promises. */
export const promisesKeptMs = 10_000;
