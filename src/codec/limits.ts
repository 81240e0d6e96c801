/** Fixed limits of the queues, windows, loops and messages in `codec`. */

/** Log bytes in one segment: the target size plus one maximum-size group, or a compacted block. */
export const segmentRawBytesMax = 134_217_728;
export const manifestBytesMax = 268_435_456;
/** Bytes in one part of a redo body; a larger body has several parts. */
export const redoPartBytesMax = 1_048_576;
export const peerHandshakeFrameBytesMax = 4_096;
/** Size of a log or snapshot chunk on the wire: one read or one group, plus its header. */
export const peerChunkFrameBytesMax = 2_097_152;
export const peerErasMax = 4_096;
export const nodeHandshakeFrameBytesMax = 4_096;
export const roleEntryBytesMax = 65_536;
/** Size of an arbiter's state for one log stream. With short names and few replicas it is about 1 KiB. */
export const arbiterImageBytesMax = 16_384;
/** The size of a message between replicas: its log, or one maximum-size group, plus its header. */
export const palfMessageBytesMax = 2_162_688;
/** Size of a config record in a message, with all its members and learners. */
export const palfRecordBytesMax = 16_384;
/** Orders in one heartbeat of the lease between two servers, and unacknowledged answers in one grant. */
export const serverLeaseOrdersMax = 1_024;
export const serverLeaseAnswersMax = 65_536;
/** Writes of different connections in one frame of a tunnel between sites, and the size of that frame. */
export const tunnelPartsMax = 256;
export const tunnelFrameBytesMax = 65_536;
