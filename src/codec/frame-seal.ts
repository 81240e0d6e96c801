/**
 * The MAC of the frames in one direction of a connection: HMAC-SHA-256 over the frame's number, type and payload, under a key
 * derived from the handshake, truncated to 16 bytes. No frame can be forged, altered, replayed, dropped or reordered
 * undetected.
 *
 * Most frames are small, and creating a hash object costs more than hashing them. Small frames are therefore copied after the
 * padded key, and hashed with one call for each of HMAC's two passes (RFC 2104).
 */
import { createHmac, createSecretKey, hash, type KeyObject } from 'node:crypto';
import { assert } from '../base/assert.ts';

export const frameSealBytes = 16;

/** SHA-256's */
const blockBytes = 64;
const digestBytes = 32;
const headBytes = 9;
/** Above this copying costs more than a hash object. */
const copiedBytesMax = 16_384;
/** What is hashed in one call; only used inside of one. */
const scratch = Buffer.alloc(blockBytes + headBytes + copiedBytesMax);

export class FrameSeal {
  readonly #key: KeyObject;
  readonly #head = Buffer.alloc(headBytes);
  readonly #inner = Buffer.alloc(blockBytes, 0x36);
  /** with room for the inner digest */
  readonly #outer = Buffer.alloc(blockBytes + digestBytes, 0x5c);
  #next = 0;

  constructor(key: Uint8Array) {
    assert(key.length <= blockBytes, 'a key of a seal fits a block');
    this.#key = createSecretKey(key);
    for (const [at, byte] of key.entries()) {
      this.#inner[at] = byte ^ 0x36;
      this.#outer[at] = byte ^ 0x5c;
    }
  }

  next(type: number, payload: readonly Uint8Array[]): Buffer {
    this.#head.writeUInt32LE(this.#next >>> 0, 0);
    this.#head.writeUInt32LE(Math.floor(this.#next / 0x1_0000_0000), 4);
    this.#head.writeUInt8(type, 8);
    this.#next += 1;
    const bytes = payload.reduce((sum, part) => sum + part.length, 0);
    return bytes <= copiedBytesMax ? this.#ofLittle(payload) : this.#ofLarge(payload);
  }

  #ofLittle(payload: readonly Uint8Array[]): Buffer {
    let bytes = 0;
    for (const part of [this.#inner, this.#head, ...payload]) {
      scratch.set(part, bytes);
      bytes += part.length;
    }
    // Digests as text: as bytes each would get memory of its own outside the heap, which costs more than the hashing.
    this.#outer.write(hash('sha256', scratch.subarray(0, bytes), 'binary'), blockBytes, 'latin1');
    const seal = Buffer.allocUnsafe(frameSealBytes);
    seal.write(hash('sha256', this.#outer, 'binary'), 'latin1');
    return seal;
  }

  #ofLarge(payload: readonly Uint8Array[]): Buffer {
    const mac = createHmac('sha256', this.#key).update(this.#head);
    for (const part of payload) mac.update(part);
    return mac.digest().subarray(0, frameSealBytes);
  }
}
