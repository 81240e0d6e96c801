/**
 * Packet I/O on one client socket: reads packets on demand, writes responses and upgrades to TLS. Limits both
 * pipelined input and the output buffered for a client that does not read. Does not interpret packets.
 *
 * Reading is lazy: bytes after the requested packet stay unparsed, because after an SSL request they belong
 * to TLS.
 */
import { Socket } from 'node:net';
import { type SecureContext, TLSSocket } from 'node:tls';
import { assert } from '../base/assert.ts';
import { answerBacklogBytesMax, answerStallMsMax, pipelinedBytesMax } from '../base/limits.ts';
import type { Clock } from '../platform/clock.ts';
import { SharedStream } from '../platform/multiplexer.ts';
import { Periodic } from '../platform/periodic.ts';
import type { SocketEnds } from '../platform/socket-owner.ts';
import { type ByteSocket, onChunk, stopReading } from '../platform/socket-reading.ts';
import { type Packet, PacketReader } from './packet-reader.ts';

const answerPieceBytes = 1_048_576;

interface Waiter {
  readonly resolve: (packet: Packet | undefined) => void;
  readonly reject: (error: unknown) => void;
}

export class PacketChannel {
  readonly #clock: Clock;
  readonly #reader: PacketReader;
  readonly #onClose: () => void;
  #socket: Socket | SharedStream;
  #waiter: Waiter | undefined;
  #closed = false;
  #ended = false;
  #paused = false;
  #receivedBytes = 0;

  /** `onClose` is called once when the socket closes, whichever side closed it. */
  constructor(
    socket: Socket | SharedStream,
    options: { payloadBytesMax: number; clock: Clock; onClose: () => void },
  ) {
    this.#socket = socket;
    this.#clock = options.clock;
    this.#onClose = options.onClose;
    this.#reader = new PacketReader(options.payloadBytesMax);
    if (socket instanceof Socket) socket.setNoDelay(true).setKeepAlive(true, 60_000);
    this.#watch(socket);
    socket.resume();
  }

  get remoteAddress(): string {
    return this.#addressed.remoteAddress ?? 'unknown';
  }

  get ends(): SocketEnds {
    const { localAddress, localPort, remoteAddress, remotePort } = this.#addressed;
    return { localAddress, localPort, remoteAddress, remotePort };
  }

  get #addressed(): Socket | SocketEnds {
    return this.#socket instanceof SharedStream ? this.#socket.ends : this.#socket;
  }

  get encrypted(): boolean {
    return this.#socket instanceof TLSSocket || this.#socket instanceof SharedStream;
  }

  get closed(): boolean {
    return this.#closed || this.#ended;
  }

  get receivedBytes(): number {
    return this.#receivedBytes;
  }

  /** Waiting for the client's next packet. */
  get idle(): boolean {
    return this.#waiter !== undefined;
  }

  set payloadBytesMax(bytes: number) {
    this.#reader.payloadBytesMax = bytes;
  }

  /** The next packet; undefined when the client is gone. Throws what `PacketReader.next` throws. */
  next(): Promise<Packet | undefined> {
    assert(this.#waiter === undefined, 'one reader a connection');
    return new Promise((resolve, reject) => {
      this.#waiter = { resolve, reject };
      this.#deliver();
      if (this.#waiter !== undefined && this.#paused) {
        this.#paused = false;
        this.#socket.resume();
      }
    });
  }

  /** Writes a response. If too much is buffered, returns a promise that waits for the client to read some. */
  send(bytes: Buffer): Promise<void> | undefined {
    if (this.closed) return undefined;
    if (bytes.length <= answerPieceBytes) this.#socket.write(bytes);
    else {
      // In pieces, so that progress shows while a slow client takes them.
      for (let at = 0; at < bytes.length; at += answerPieceBytes) {
        this.#socket.write(bytes.subarray(at, at + answerPieceBytes));
      }
    }
    return this.#socket.writableLength > answerBacklogBytesMax ? this.#drained() : undefined;
  }

  end(bytes?: Buffer): void {
    if (this.closed) return;
    this.#ended = true;
    if (bytes === undefined) this.#socket.end();
    else this.#socket.end(bytes);
    // A client that never closes its half must not keep the socket.
    this.#clock.after(1_000, () => this.destroy());
    this.#socket.resume();
    this.#settle();
  }

  destroy(): void {
    this.#ended = true;
    this.#socket.destroy();
    this.#settle();
  }

  /**
   * Stops reading and returns the socket, which the caller must destroy. Returns undefined while I/O is
   * buffered, or if the socket could not be stopped and was closed instead.
   */
  detach(): Socket | undefined {
    assert(
      this.#socket instanceof Socket && !this.encrypted && !this.closed,
      'only an open plain socket can change its owner',
    );
    if (this.#reader.bufferedBytes + this.#socket.readableLength + this.#socket.writableLength > 0)
      return undefined;
    this.#ended = true;
    const hasStopped = stopReading(this.#socket);
    this.#settle();
    return hasStopped ? this.#socket : undefined;
  }

  /** Answers the SSL request just read: everything from the next byte on is TLS. */
  startTls(secureContext: SecureContext): void {
    const plain = this.#socket;
    assert(plain instanceof Socket, 'a shared connection has TLS already');
    // The client may have sent its ClientHello in the same segment. The socket must stand still before those
    // bytes are put back, or they are delivered to nobody.
    plain.pause();
    plain.removeAllListeners('data');
    plain.removeAllListeners('close');
    const rest = this.#reader.takeRest();
    if (rest.length > 0) plain.unshift(rest);
    const secure = new TLSSocket(plain, { isServer: true, secureContext });
    secure.disableRenegotiation();
    this.#socket = secure;
    this.#watch(secure);
  }

  #watch(socket: ByteSocket): void {
    onChunk(socket, chunk => this.#received(chunk));
    // A broken connection is an ordinary end; `close` follows.
    socket.on('error', () => socket.destroy());
    socket.on('close', () => {
      if (this.#closed) return;
      this.#closed = true;
      this.#settle();
      this.#onClose();
    });
  }

  #received(chunk: Buffer): void {
    this.#receivedBytes += chunk.length;
    if (this.#ended) return;
    this.#reader.push(chunk);
    if (this.#waiter !== undefined) this.#deliver();
    else if (this.#reader.bufferedBytes > pipelinedBytesMax) {
      this.#paused = true;
      this.#socket.pause();
    }
  }

  #deliver(): void {
    const waiter = this.#waiter;
    if (waiter === undefined) return;
    if (this.closed) {
      this.#settle();
      return;
    }
    let packet: Packet | undefined;
    try {
      packet = this.#reader.next();
    } catch (error) {
      this.#waiter = undefined;
      waiter.reject(error);
      return;
    }
    if (packet === undefined) return;
    this.#waiter = undefined;
    waiter.resolve(packet);
  }

  #settle(): void {
    const waiter = this.#waiter;
    this.#waiter = undefined;
    waiter?.resolve(undefined);
  }

  #drained(): Promise<void> {
    return new Promise(resolve => {
      const socket: ByteSocket = this.#socket;
      let waiting = socket.writableLength;
      const done = () => {
        stallCheck.stop();
        socket.off('drain', done);
        socket.off('close', done);
        resolve();
      };
      const stallCheck = new Periodic(this.#clock, answerStallMsMax, () => {
        if (socket.writableLength >= waiting) {
          this.destroy();
          done();
        }
        waiting = socket.writableLength;
      }).start();
      socket.on('drain', done);
      socket.on('close', done);
    });
  }
}
