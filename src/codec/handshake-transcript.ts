/**
 * The transcript that handshake proofs are computed over, both between servers and between sites: every byte
 * of the hello and the challenge, each with its sender's nonce. Their contents cannot be altered, moved from
 * one to the other, or replayed. Each handshake defines its own proof and key. Pure.
 */

export const handshakeNonceBytes = 24;

export const drawNonce = (random: { bytes(count: number): Uint8Array }): string =>
  Buffer.from(random.bytes(handshakeNonceBytes)).toString('base64');

export function transcriptOf(helloPayload: Uint8Array, challengePayload: Uint8Array): Uint8Array {
  const head = Buffer.alloc(8);
  head.writeUInt32LE(helloPayload.length, 0);
  head.writeUInt32LE(challengePayload.length, 4);
  return Buffer.concat([head, helloPayload, challengePayload]);
}
