/** Fixed limits of the operations on tenant groups. */

/** How long `group create` waits for the standbys of the members, and how often it looks. */
export const standbyWaitMs = 10_000;
export const standbyPollMs = 50;
/** Attempts to change the members' rows while something else changes them too. */
export const storeAttemptsMax = 8;
/** The delay before groups are rescanned for unfinished role changes: after finding some, and after none. */
export const recoveryPauseMs = 2_000;
export const recoveryIdleMs = 10_000;
