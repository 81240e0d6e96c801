/** Fixed limits of the event history. */

/** Events that wait to be stored. Beyond this, the oldest remain only in the server's log. */
export const eventQueueMax = 2_000;
/** Events per call to the sys tenant, and characters per text. Together they keep a call within a message. */
export const eventBatchMax = 100;
export const eventTextMax = 400;
/** The pause between attempts to store events. */
export const eventRetryMs = 1_000;
/** How long a shutdown waits for events to be stored. */
export const eventStopMs = 500;
/** How long an event waits for others before they are archived. A role change has usually ended by then. */
export const eventArchiveDelayMs = 5_000;
/** Recorded events that `cluster-events` returns in addition to all degrades and upgrades. */
export const recordedServerEventsMax = 1_000;
/** Leader changes are collected until none occurs for `leaderQuietMs`, but for at most `leaderBatchMs`. */
export const leaderQuietMs = 1_000;
export const leaderBatchMs = 10_000;
/** More leader changes than this at once become one event, which names this many tenants. */
export const leaderEventsMax = 5;
/** How long a site keeps the digests of an erased tenant's names, for events that arrive late. */
export const erasedNamesKeptMs = 7 * 86_400_000;
