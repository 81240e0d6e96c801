/**
 * Message framing on one connection. Before login, frames are small and unauthenticated. After login, every
 * frame ends with a MAC, with one key per direction. Confidentiality comes from TLS.
 *
 * The first invalid byte closes the connection, and only verified messages reach the listener. Must never
 * throw because of what the remote side does.
 */
import { isObError, ObError } from '../../base/errors.ts';
import {
  decodePeerMessage,
  encodePeerMessage,
  isHandshakeType,
  type PeerMessage,
  peerPayloadBytesMax,
} from '../../codec/peer-message.ts';
import { SealedFrames } from '../../codec/sealed-frames.ts';
import type { Clock } from '../../platform/clock.ts';
import type { Connection } from '../../platform/net.ts';
import type { ChannelKeys } from './handshake.ts';

export interface PeerChannelEvents {
  /** `payload` is the encoded form of `message`, without the MAC. */
  onMessage(message: PeerMessage, payload: Uint8Array): void;
  /** Called once, whatever closed the channel. */
  onClosed(error: ObError): void;
}

export class PeerChannel {
  /** Lowers the limit of every frame type, for a link that is not authenticated yet. */
  frameBytesMax = Number.POSITIVE_INFINITY;
  readonly #connection: Connection;
  readonly #frames: SealedFrames;
  readonly #events: PeerChannelEvents;
  #open = true;
  /** Reading is paused after a welcome until the keys are set, because the next frame carries a MAC. */
  #held = false;
  /** Counts the received bytes, so that the owner's timer can detect silence. */
  #receivedBytes = 0;
  #heardAt = 0;

  constructor(connection: Connection, events: PeerChannelEvents, clock?: Clock) {
    this.#connection = connection;
    this.#events = events;
    this.#frames = new SealedFrames({
      payloadBytesMax: (type, isSealed) => {
        const bytesMax = isSealed || isHandshakeType(type) ? peerPayloadBytesMax(type) : undefined;
        return bytesMax === undefined ? undefined : Math.min(bytesMax, this.frameBytesMax);
      },
      withoutSeal: 'a frame without a MAC',
      isReading: () => this.#open && !this.#held,
      onFrame: (type, payload) => this.#came(type, payload),
      onProblem: what => this.#broken(what),
    });
    connection.onData(bytes => {
      if (clock !== undefined) this.#heardAt = clock.now();
      this.#received(bytes);
    });
    connection.onClose(error =>
      this.#closed(
        new ObError('OBS_PEER_CLOSED', {
          address: connection.remoteAddress,
          why: error?.message ?? 'closed by the remote side',
        }),
      ),
    );
  }

  get remoteAddress(): string {
    return this.#connection.remoteAddress;
  }

  get loopback(): boolean {
    return this.#connection.loopback;
  }

  get sameMachine(): boolean {
    return this.#connection.sameMachine;
  }

  get binding(): string | undefined {
    return this.#connection.binding;
  }

  get open(): boolean {
    return this.#open;
  }

  get receivedBytes(): number {
    return this.#receivedBytes;
  }

  /** When the last bytes arrived, if the channel was given a clock. On a slow link a frame takes seconds. */
  get heardAt(): number {
    return this.#heardAt;
  }

  /** Bytes the other end has not taken. */
  get queuedBytes(): number {
    return this.#connection.queuedBytes;
  }

  /** Requires a MAC under this key on all frames received after the last unauthenticated one. */
  verifyWith(keys: ChannelKeys, from: 'client' | 'server'): void {
    this.#frames.verifyReceived(from === 'client' ? keys.fromClient : keys.fromServer);
    this.#held = false;
    this.#frames.drain();
  }

  /** Everything sent from now on carries a MAC under this key. */
  sealWith(keys: ChannelKeys, from: 'client' | 'server'): void {
    this.#frames.sealSent(from === 'client' ? keys.fromClient : keys.fromServer);
  }

  /** Sends at once if nothing is queued. Returns the payload bytes for a transcript. A no-op when closed. */
  send(message: PeerMessage): Uint8Array {
    const { type, payload } = encodePeerMessage(message);
    if (this.#open) this.#connection.write(this.#frames.encode(type, payload));
    return payload[0] ?? new Uint8Array();
  }

  /** Sends the error to the other end, then closes. */
  refuse(error: ObError, id = 0): void {
    this.send(errorMessage(id, error));
    this.end(error);
  }

  /** Closes after what is queued was sent. */
  end(error: ObError): void {
    this.#connection.end();
    this.#closed(error);
  }

  close(error: ObError): void {
    this.#connection.destroy();
    this.#closed(error);
  }

  #received(bytes: Uint8Array): void {
    if (!this.#open) return;
    this.#receivedBytes += bytes.length;
    this.#frames.push(bytes);
    this.#frames.drain();
  }

  #came(type: number, payload: Uint8Array): void {
    const message = decodePeerMessage(type, payload, this.frameBytesMax);
    if (message.kind === 'problem') {
      this.#broken(message.what);
      return;
    }
    if (message.kind === 'welcome') this.#held = true;
    this.#events.onMessage(message, payload);
  }

  /** The error is sent, because a site that is disconnected without one assumes that this site is down. */
  #broken(what: string): void {
    this.refuse(new ObError('OBS_PEER_PROTOCOL', { address: this.#connection.remoteAddress, what }));
  }

  #closed(error: ObError): void {
    if (!this.#open) return;
    this.#open = false;
    this.#events.onClosed(error);
  }
}

/** An error as it crosses the wire: code, text, and plain details. */
export function errorMessage(id: number, error: unknown): Extract<PeerMessage, { kind: 'error' }> {
  const told = isObError(error)
    ? error
    : new ObError('OBS_PEER_FAILED', { why: error instanceof Error ? error.message : 'unknown failure' });
  const details: Record<string, string | number | boolean | null> = {};
  for (const [key, value] of Object.entries(told.details)) {
    if (value !== undefined) details[key] = typeof value === 'string' ? value.slice(0, 2_048) : value;
  }
  return { kind: 'error', id, code: told.code, message: told.message.slice(0, 4_096), details };
}
