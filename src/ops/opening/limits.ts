/** Fixed limits and intervals of a site's decision to open. */

/** A witness (a standby site or an archive) that takes longer than this to respond counts as away. */
export const witnessMs = 5_000;
export const witnessesAtOnceMax = 64;
/** The pause between two rounds of probes while a decision stands. */
export const witnessPollMs = 1_000;
/** The tenants whose witnesses are read from the sys tenant at once. */
export const witnessReadsMax = 500;
/** The decisions in force are part of the cold state that every server polls, so their number is limited. */
export const decisionsMax = 16;
export const openingPollMs = 500;
/** The command stops waiting for tenants once none has opened for this long. */
export const openingStallMs = 20_000;
