/**
 * The MAC of the frames in one direction of a connection: HMAC-SHA-256 over the frame's number, type and
 * payload, under a key derived from the handshake, truncated to 16 bytes. No frame can be forged, altered,
 * replayed, dropped or reordered undetected.
 *
 * Node has no one-shot HMAC, and an `Hmac` object for every frame costs about 8 % of the commit rate with a
 * synchronous standby. A small frame therefore takes one `hash` call for each of HMAC's two passes (RFC
 * 2104). A test compares both paths with `createHmac`.
 */
import { createHmac, createSecretKey, hash, type KeyObject } from 'node:crypto';
import { assert } from '../base/assert.ts';

export const frameSealBytes = 16;

/** The block and digest sizes are those of SHA-256. */
const blockBytes = 64;
const digestBytes = 32;
const headBytes = 9;
/** Above this size, copying costs more than an `Hmac` object. */
const copiedBytesMax = 16_384;
/** The input of the inner hash. All connections share it, because it is used synchronously. */
const scratch = Buffer.alloc(blockBytes + headBytes + copiedBytesMax);

export class FrameSeal {
  readonly #key: KeyObject;
  readonly #head = Buffer.alloc(headBytes);
  readonly #inner = Buffer.alloc(blockBytes, 0x36);
  /** The outer padded key, followed by room for the inner digest. */
  readonly #outer = Buffer.alloc(blockBytes + digestBytes, 0x5c);
  #next = 0;

  constructor(key: Uint8Array) {
    assert(key.length <= blockBytes, 'a MAC key fits in one block');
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
    return bytes <= copiedBytesMax ? this.#macSmallFrame(payload) : this.#macLargeFrame(payload);
  }

  #macSmallFrame(payload: readonly Uint8Array[]): Buffer {
    let bytes = 0;
    for (const part of [this.#inner, this.#head, ...payload]) {
      scratch.set(part, bytes);
      bytes += part.length;
    }
    // A digest in bytes would get its own memory outside the heap, which costs more than the hashing.
    this.#outer.write(hash('sha256', scratch.subarray(0, bytes), 'binary'), blockBytes, 'latin1');
    const seal = Buffer.allocUnsafe(frameSealBytes);
    seal.write(hash('sha256', this.#outer, 'binary'), 'latin1');
    return seal;
  }

  #macLargeFrame(payload: readonly Uint8Array[]): Buffer {
    const mac = createHmac('sha256', this.#key).update(this.#head);
    for (const part of payload) mac.update(part);
    return mac.digest().subarray(0, frameSealBytes);
  }
}
