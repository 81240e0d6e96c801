/**
 * The frames of one connection, in both directions: splits received bytes into frames and verifies their
 * MACs. A direction is unauthenticated until it has a key; from the next frame on, each frame ends with a
 * MAC. The channel interprets the frames and handles invalid ones.
 *
 * Must never deliver an unverified frame, or deliver frames re-entrantly: bytes that arrive while a frame is
 * being handled are processed by the loop that is already running.
 */
import { timingSafeEqual } from 'node:crypto';
import { assert } from '../base/assert.ts';
import { encodeFrameHeader, FrameReader } from './frame.ts';
import { FrameSeal, frameSealBytes } from './frame-seal.ts';

export interface SealedFramesOptions {
  /** Returns a type's limit without the MAC, or undefined to reject it. `isSealed`: frames have MACs. */
  readonly payloadBytesMax: (type: number, isSealed: boolean) => number | undefined;
  /** The error message for a frame that is too short to hold its MAC. */
  readonly withoutSeal: string;
  /** While this is false, received bytes stay buffered. It stays false once the channel is closed. */
  readonly isReading: () => boolean;
  readonly onFrame: (type: number, payload: Uint8Array) => void;
  /** No frame after it can be trusted: the channel closes. */
  readonly onProblem: (what: string) => void;
}

export class SealedFrames {
  readonly #options: SealedFramesOptions;
  readonly #reader: FrameReader;
  #sending: FrameSeal | undefined;
  #receiving: FrameSeal | undefined;
  #draining = false;

  constructor(options: SealedFramesOptions) {
    this.#options = options;
    this.#reader = new FrameReader(type => {
      const isSealed = this.#receiving !== undefined;
      const limit = options.payloadBytesMax(type, isSealed);
      return limit === undefined || !isSealed ? limit : limit + frameSealBytes;
    });
  }

  get sealsSent(): boolean {
    return this.#sending !== undefined;
  }

  sealSent(key: Uint8Array): void {
    assert(this.#sending === undefined, 'what is sent gets its key once');
    this.#sending = new FrameSeal(key);
  }

  /** Requires a MAC on every frame after the last one delivered. */
  verifyReceived(key: Uint8Array): void {
    assert(this.#receiving === undefined, 'what is received gets its key once');
    this.#receiving = new FrameSeal(key);
  }

  /** Returns the next frame's header, unchanged payload and MAC. The caller must send every such frame. */
  encode(type: number, payload: readonly Uint8Array[]): Uint8Array[] {
    const parts = this.#sending === undefined ? payload : [...payload, this.#sending.next(type, payload)];
    return [encodeFrameHeader(type, parts), ...parts];
  }

  push(bytes: Uint8Array): void {
    this.#reader.push(bytes);
  }

  /** Delivers every complete buffered frame. */
  drain(): void {
    if (this.#draining) return;
    this.#draining = true;
    try {
      while (this.#options.isReading() && this.#takeFrame());
    } finally {
      this.#draining = false;
    }
  }

  #takeFrame(): boolean {
    const frame = this.#reader.next();
    if (frame === undefined) return false;
    if (frame.kind === 'problem') return this.#broken(frame.what);
    let payload = frame.payload;
    if (this.#receiving !== undefined) {
      if (payload.length < frameSealBytes) return this.#broken(this.#options.withoutSeal);
      const seal = payload.subarray(payload.length - frameSealBytes);
      payload = payload.subarray(0, payload.length - frameSealBytes);
      if (!timingSafeEqual(seal, this.#receiving.next(frame.type, [payload]))) {
        return this.#broken('a frame that failed authentication');
      }
    }
    this.#options.onFrame(frame.type, payload);
    return true;
  }

  #broken(what: string): false {
    this.#options.onProblem(what);
    return false;
  }
}
