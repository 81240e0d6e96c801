/** Fixed limits of the copy that a new primary keeps of its state at a failover, and of the SQL file. */

/** A larger database is not copied. */
export const forkBytesMax = 268_435_456;
/** The copy is neither made nor kept while less disk space than this is free. */
export const forkReserveBytes = 2_147_483_648;
export const forkKeepMs = 7 * 86_400_000;
/** The interval of the checks for whether the copy is still needed. */
export const forkCheckMs = 600_000;
/** The bytes of the file that one request covers. In base64 they must fit a control response. */
export const forkChunkBytes = 262_144;

/** The SQL file is read in pieces of this size. */
export const scriptChunkBytes = 262_144;
/** The default of `max_allowed_packet`. The new primary would refuse a statement of this size. */
export const scriptStatementBytesMax = 67_108_864;
/** The result travels in one message. The file names all differences. */
export const reportedDifferencesMax = 1_000;
/** How long one attempt at the file may take: five minutes, and two seconds for each megabyte compared. */
export const rescueMsMax = (bytes: number): number => Math.min(86_400_000, 300_000 + Math.ceil(bytes / 500));
