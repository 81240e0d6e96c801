/** Fixed limits of the operations on tenant groups. */

/** How long `group create` waits for the standbys of the members, and how often it looks. */
export const standbyWaitMs = 10_000;
export const standbyPollMs = 50;
/** Attempts to change the members' rows while something else changes them too. */
export const storeAttemptsMax = 8;
/** The pause before the groups are searched again for unfinished role changes: if there were some, and if not. */
export const recoveryPauseMs = 2_000;
export const recoveryIdleMs = 10_000;
