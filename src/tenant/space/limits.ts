/** The limits on the disk space that large transactions use. */

/** Large commits reserve only the space above this. The rest is for the ordinary writes of all tenants. */
export const floorBytes = 67_108_864;
/** With less free space, large commits are aborted although they have a reservation. */
export const abortBelowBytes = 33_554_432;
/**
 * A transaction's size is unknown until it commits. Until then it must leave this much free: the floor, and
 * the page cache that another writer may flush at any moment.
 */
export const unreservedFloorBytes = 134_217_728;
/** With less free space, the WAL and the log of a large transaction are given back as soon as it ends. */
export const shortDiskBytes = 1_073_741_824;
/** A `-wal` file with more unused space than this is truncated: on such a disk, and on any disk. */
export const shortDiskWalSpareBytesMax = 8_388_608;
export const walSpareBytesMax = 134_217_728;

// --- reservations ---
/** How long a large commit waits for its reservation. */
export const spaceWaitMs = 120_000;
/** The time that space takes to come back after a commit has ended. No commit is refused for it meanwhile. */
export const spaceReturnMs = 1_500;
/** How often the free space is measured while large commits run or wait. */
export const spaceReviewMs = 100;
/** How long a commit that has ended keeps its reservation for its checkpoint. */
export const giveBackMsMax = 30_000;

// --- a transaction before its commit ---
/** A transaction may grow its database by this share of the free disk space. */
export const growthDiskShare = 0.25;
/** On a small disk the share is larger, up to this many bytes. No commit beyond that share has room. */
export const smallDiskGrowthShare = 1 / 3;
export const smallDiskGrowthBytesMax = 268_435_456;
export const growthBytesMin = 33_554_432;
/** The resulting size is rounded up to this step. */
export const growthStepBytes = 16_777_216;
/** How long a measurement of the free space is used. */
export const freeDiskKeepMs = 1_000;
/** A running statement looks at the free space whenever it has added this much to the WAL. */
export const watchedWalBytes = 4_194_304;
/** The least time between two looks at the size of that WAL. */
export const watchIntervalMs = 5;
