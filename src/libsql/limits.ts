/** Fixed limits of the libSQL listener. */

export const httpConnectionsMax = 10_000;
export const streamsMax = 5_000;
/**
 * The total size of all clients' request bodies, responses and stored SQL texts. Small ones are exempt, so
 * that large ones cannot starve them.
 */
export const heldBytesMax = 268_435_456;
export const smallBytes = 65_536;
/** Objects and arrays per body. Parsing each blocks the event loop, and the smallest value takes 16 bytes. */
export const containersMax = (bodyBytes: number): number => 10_000 + bodyBytes / 16;
export const storedTextsMax = 1_024;
/** A baton carries its stream's stored SQL up to this size, leaving space in the request that returns it. */
export const batonTextsMax = (bodyBytesMax: number): number => Math.min(8_192, bodyBytesMax / 16);
export const batonLengthMax = 131_072;
/** Requests and steps that need no server would otherwise all run in one turn of the event loop. */
export const stepsPerTurn = 256;
/**
 * A larger transaction is not sent to the server whole. The command's other options take less than
 * `wholeOptionsBytes`.
 */
export const wholeBytesMax = 524_288;
export const wholeOptionsBytes = 128;
/** Any other transaction travels in pieces. One of fewer statements would save less than it costs. */
export const pieceStatementsMin = 3;
export const pieceStatementsMax = 1_000;
export const conditionDepthMax = 32;
/** Unused sessions are kept this long, because a client opens a new stream for each statement. */
export const spareSessionMs = 10_000;
export const spareSessionsPerTokenMax = 32;
export const spareSessionsMax = 1_000;
/** A login at the proxy waits for a leader, for up to its `holdMs`. */
export const loginMs = 120_000;
/** How long a client may take to send a request, and to stop reading a response. */
export const transferMs = 60_000;
/** Longer than clients and load balancers keep an idle connection, so that they close it first. */
export const keepAliveMs = 75_000;
/** How long open streams may continue when the listener stops. */
export const drainMs = 5_000;
/** How long a refused WebSocket stays open, so that its client can read the reason. */
export const refusedSocketMs = 2_000;
