/** Fixed limits on queues, windows, loops and messages in `archive`. */

// --- archive ---
/** A segment is uploaded once it has this many log bytes, without waiting for the lag target. */
export const segmentTargetBytes = 8_388_608;
/**
 * Chunks of log and objects of at least this size use pooled buffers, which hold a segment plus one group.
 */
export const pooledBytesMin = 2_097_152;
export const pooledBufferBytes = segmentTargetBytes + 2_097_152;
export const segmentsInFlightMax = 4;
/** For this long, and up to this many segments, a batch replaces each stored segment with the next one. */
export const batchRefillMs = 1_000;
export const batchSegmentsMax = 64;
/** Log bytes in flight on the slowest link; a single group may be this large. */
export const flightBytesMin = 1_048_576;
export const compactionRunMin = 32;
export const compactedBytesMax = 16_777_216;
/** How long segments stay readable under their old names after a merge. */
export const retiredKeepMs = 600_000;
export const deletionsMax = 256;
/** Range for the number of manifests that a reader replays after the last full state. */
export const manifestWalkMin = 64;
export const manifestWalkMax = 1_024;
/** After a pause of this length, the next manifest of a small prunable chain has a full state. */
export const fullStatePauseMs = 3_600_000;
/** How long a role change reads the chain on from a known head, instead of folding it again. */
export const knownHeadMs = 60_000;
/** A claim builds on a head of this age without a new read. Its exclusive write detects a newer one. */
export const justReadMs = 1_000;
/** How long the checks of opening a store, or of folding a chain, also serve the steps that follow. */
export const checkKeptMs = 5_000;
/** How long one read of a bucket's id serves the writes that follow. For reads, `checkKeptMs` applies. */
export const idKeptForWritesMs = 1_000;
/** For this long after the flush before a seal, an archiver starts no work that would delay the seal. */
export const sealAwaitedMs = 1_000;
/** Manifests at multiples of this are never deleted. It is part of the format, and >= `manifestWalkMax`. */
export const manifestMilestone = 2_048;
/** See `chain/pruning-core.ts`. Each divides the next. They are part of the format. */
export const manifestGuardUnits: readonly number[] = [4, 16, 64, 256, manifestMilestone];
/** How long obsolete manifests are kept, so that slow readers still find them. */
export const oldManifestKeepMs = 600_000;
export const manifestDeletionsMax = 64;
/** Attempts to create the next manifest before the store is reported as unavailable. */
export const manifestRaceMax = 64;
export const archiveRoundsMax = 128;
export const archiveEpochsMax = 128;
/** Segments of abandoned histories kept for inspection. */
export const forkedSegmentsMax = 65_536;
export const piecesInFlightMax = 4;
/** An upload is handed to the socket in slices of this size, each of which counts as progress. */
export const uploadSliceBytes = 262_144;
/** The most that a socket buffers, and the slowest rate at which that is expected to drain. */
export const socketBufferBytes = 4_194_304;
export const uploadBytesPerSecondMin = 65_536;
export const probeWriters = 4;
/**
 * The rounds of that probe when a bucket is set up. A store that loses a third of its races passes them all
 * once in a thousand times.
 */
export const probeSetUpRounds = 17;
export const probeRacesAtOnce = 8;
/** How long a server relies on that probe of a store. */
export const probeKeptMs = 60_000;
export const keyFileBytesMax = 1_024;
/** Timeouts of one store request that makes no progress, and of the retries of one operation. */
export const storeRequestMsDefault = 15_000;
export const storeOperationMsDefault = 45_000;
/** A store that answers no request for this long counts as away, and how often a waiter looks for that. */
export const storeSilenceMs = 5_000;
export const silencePollMs = 250;
/** Size of an object or any other response from a store, such as a listing or an error. */
export const storeObjectBytesMax = 268_435_456;
/** Concurrent calls in the media process of one mount, each on its own thread, and their total size. */
export const mediaCallsMax = 32;
export const mediaBytesMax = 134_217_728;
/** A larger read or write goes to the thread pool, also on a local file system. */
export const directBytesMax = 262_144;
export const mediaProcessesMax = 8;
export const mediaIdleMs = 60_000;
/** How long log that contains only keep-alives may stay unarchived. */
export const idleArchiveMsDefault = 10_000;
export const archiverRetryMsMin = 200;
export const archiverRetryMsMax = 10_000;
/** A failing archiver is shown as INTERRUPTED after this long. */
export const archiverInterruptedMs = 15_000;
/** An archiver whose current request has had no result for this long is shown as INTERRUPTED. */
export const archiverStalledMs = 20_000;
/** The newest objects are inspected after this many batches, but within this range of intervals. */
export const inspectionBatches = 5;
export const inspectionMsMin = 5_000;
export const inspectionMsMax = 60_000;
/** Interval at which all segments and the newest base backup are inspected. */
export const fullInspectionMs = 3_600_000;
export const archiverWaitersMax = 1_024;
/** How long STOP and DEFER wait for their record to be stored. */
export const archiverStopMs = 5_000;

// --- billed requests ---
/** A segment of up to this size may be stored inside its manifest. Readers of the chain download it too. */
export const inlineBytesMax = 65_536;
/** The head hint is written after this many batches. */
export const inlineHintBatches = 16;
/** A tenant that commits at shorter intervals than this does not go quiet in between. */
export const slowQuietMs = 8_000;
/** Under the longer lag, the newest objects are inspected after this many times that lag. */
export const longLagInspections = 5;
export const confirmationMsMin = 100;
/** How long the usual lag applies after a reader has asked for the log. */
export const longLagPauseMs = 30_000;
/** How often a server with beacons looks for such a request, and how long the reader waits for the log. */
export const callPollMs = 1_000;
export const callAwaitedMs = 15_000;

// --- idle tenants ---
/** The minimum time for collecting log on an overloaded server, unless a caller waits or a segment fills. */
export const overloadedCollectMs = 5_000;
/** An archiver goes quiet when its log has stood still for this long. */
export const archiverQuietMs = 2_000;
/** After a shorter pause than this, a quiet archiver continues from the head that it knows. */
export const shortQuietMs = 30_000;
/** Interval at which a watermark writer looks for notices and renews its watermark. */
export const watermarkRoundMs = 10_000;
/** The same after a failure. */
export const watermarkRetryMs = 3_000;
/** Minimum interval between two watermarks, when tenants wake or go quiet. */
export const publishGapMs = 1_000;
/** Interval at which standbys poll a watermark. */
export const watermarkPollMs = 1_000;
/** Once a server has this many idle tenants at a destination, watermark writes and polls slow down. */
export const crowdedTenants = 500;
export const crowdedRenewRounds = 3;
export const crowdedPublishGapMs = 5_000;
/** Lagging members that one round expels. Each then reads its archive. */
export const expelledPerRoundMax = 128;
/** Standbys stop relying on a watermark whose renewal is overdue by this much. */
export const watermarkLateMs = 10_000;
/** A closed SCN that is this far behind the clock does not follow it. */
export const closedScnStaleMs = 5_000;
/** The interval between a server's requests to audit its idle tenants at a destination, one at a time. */
export const quietAuditMs = 60_000;
export const deletedNoticesMax = 256;
export const markersReadMax = 4;
/** Range of the intervals at which a standby at the archived end looks for a marker. */
export const markerLookMsMin = 2_000;
export const markerLookMsMax = 10_000;
/** The interval for deleting dead writers' objects, and the watermark age that marks a writer as dead. */
export const watermarkSweepMs = 86_400_000;
export const deadWriterMs = 600_000;

// --- listing ---
export const listedKeysMaxDefault = 1_000;
/** The keys that a directory archive lists within one time limit. */
export const listedFilesPerCallMax = 200;
/** A page of the search for base backups, which needs only one key of each. */
export const listedBackupKeysMax = 64;
/** A listing fails after this many consecutive pages without a new key. */
export const emptyListPagesMax = 1_000;
/** A listing of a bucket's versions: its first page, its pages, and the version ids that a reader keeps. */
export const listedVersionsMin = 16;
export const versionPagesMax = 100_000;
export const knownVersionsMax = 100_000;
export const copiedObjectsAtOnce = 8;

// --- notification and polling ---
export const archiverNoticeMs = 5;
/** Interval at which a polling reader checks that the store still has the head it follows. */
export const readerRecheckMs = 5_000;
export const archivePollMs = 250;

/** Log that a restore reads at a time while it looks for the end of an adoption. */
export const adoptionScanBytes = 1_048_576;

/** The records in one object of the catalogue or the events. */
export const objectRecordsMax = 2_000;
/** How often a reader lists those objects while writers replace them. */
export const recordListingsMax = 8;
/** The number of smaller catalogue objects at which a writer merges them. */
export const catalogueSmallObjectsMax = 32;
/** The same for a catalogue that fits one object. */
export const smallCatalogueObjectsMax = 8;
/** The same for the events of one site. */
export const smallEventObjectsMax = 8;
/** The most sites whose reports are read at one location. */
export const siteReportsMax = 32;
