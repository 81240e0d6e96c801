/**
 * The MAC of the frames in one direction of a connection: HMAC-SHA-256 over the frame's number, type and
 * payload, under a key derived from the handshake, truncated to 16 bytes. No frame can be forged, altered,
 * replayed, dropped or reordered undetected.
 */
import { createHmac, createSecretKey, type KeyObject } from 'node:crypto';

export const frameSealBytes = 16;

export class FrameSeal {
  readonly #key: KeyObject;
  readonly #head = Buffer.alloc(9);
  #next = 0;

  constructor(key: Uint8Array) {
    this.#key = createSecretKey(key);
  }

  next(type: number, payload: readonly Uint8Array[]): Buffer {
    this.#head.writeUInt32LE(this.#next >>> 0, 0);
    this.#head.writeUInt32LE(Math.floor(this.#next / 0x1_0000_0000), 4);
    this.#head.writeUInt8(type, 8);
    this.#next += 1;
    const mac = createHmac('sha256', this.#key).update(this.#head);
    for (const part of payload) mac.update(part);
    // A digest in bytes would get its own memory outside the heap, which costs more than the hashing.
    return Buffer.from(mac.digest('binary').slice(0, frameSealBytes), 'binary');
  }
}
