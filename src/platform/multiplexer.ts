/**
 * Carries many byte streams over one TLS connection. Each behaves like a socket of its own. It has its own
 * credit, so a reader that pauses stops no other stream, and streams with a backlog take turns.
 *
 * The first stream begins with the connection. The dialling end may open more once a stream has been trusted,
 * so a stranger gets no more out of a connection than one attempt to log in.
 *
 * A frame is its kind (1 byte), its stream (6) and a count of bytes (3), which follow only in a data frame.
 * Frames are written at once: a TLS socket itself joins the writes that follow the first in a turn of the
 * event loop.
 */
import { EventEmitter } from 'node:events';
import type { TLSSocket } from 'node:tls';
import type { SocketEnds } from './socket-owner.ts';
import { type ByteSocket, onChunk } from './socket-reading.ts';

/** After `end`, its sender waits for `close`. Nothing follows `close`. */
const frameKind = { data: 0, credit: 1, open: 2, end: 3, close: 4 } as const;
const headBytes = 10;
/** The bytes of a stream that may be unread. Both ends must agree on it. */
export const creditBytes = 4_194_304;
const returnedCreditBytesMin = creditBytes / 4;
/** What a stream sends in one turn. */
export const pieceBytes = 65_536;
/** With this much in the socket's queue, streams keep their bytes and take turns. */
export const queuedBytesMax = 1_048_576;
/** Up to this, a copy costs less than a second write. */
const copiedBytesMax = 4_000;

interface MultiplexerOwner {
  /** Takes a stream that the other end has opened. The dialling end has none. */
  accept?(stream: SharedStream): void;
  trusted?(): void;
  /** The last stream has closed. */
  emptied(): void;
}

export class Multiplexer {
  readonly first: SharedStream;
  readonly ends: SocketEnds;
  receivedBytes = 0;
  readonly #socket: TLSSocket;
  readonly #owner: MultiplexerOwner;
  readonly #streams = new Map<number, SharedStream>();
  /** The streams with a backlog, in the order of their turns. */
  readonly #waiting = new Set<SharedStream>();
  #isTrusted = false;
  #lastId = 0;
  #partialHead: Buffer | undefined;
  /** The data frame that is being received. Its stream may have closed. */
  #reading: SharedStream | undefined;
  #unreadBytes = 0;

  constructor(socket: TLSSocket, owner: MultiplexerOwner) {
    const { localAddress, localPort, remoteAddress, remotePort } = socket;
    this.ends = { localAddress, localPort, remoteAddress, remotePort };
    this.#socket = socket;
    this.#owner = owner;
    this.first = this.#add(0);
    let failure: Error | undefined;
    socket.setKeepAlive(true, 60_000);
    socket.on('error', error => {
      failure = error;
      socket.destroy();
    });
    socket.on('end', () => socket.destroy());
    socket.on('close', () => {
      for (const stream of this.#streams.values()) stream.peerClosed(failure);
    });
    onChunk(socket, chunk => this.#received(chunk));
  }

  get isTrusted(): boolean {
    return this.#isTrusted;
  }

  get isEmpty(): boolean {
    return this.#streams.size === 0;
  }

  get isCongested(): boolean {
    return this.#socket.writableLength >= queuedBytesMax;
  }

  /** Only for the dialling end, when the connection is trusted and has not closed. */
  open(): SharedStream {
    this.sendFrame(frameKind.open, ++this.#lastId);
    return this.#add(this.#lastId);
  }

  trust(): void {
    if (this.#isTrusted) return;
    this.#isTrusted = true;
    this.#owner.trusted?.();
  }

  sendFrame(kind: number, id: number, count = 0, data?: Buffer): void {
    const socket = this.#socket;
    if (!socket.writable) return;
    const isCopied = data !== undefined && count <= copiedBytesMax;
    const frame = Buffer.allocUnsafe(isCopied ? headBytes + count : headBytes);
    frame[0] = kind;
    frame.writeUIntLE(id, 1, 6);
    frame.writeUIntLE(count, 7, 3);
    if (isCopied) frame.set(data, headBytes);
    if (isCopied || data === undefined) return void socket.write(frame, this.#giveTurns);
    socket.cork();
    socket.write(frame);
    socket.write(data, this.#giveTurns);
    socket.uncork();
  }

  awaitTurn(stream: SharedStream): void {
    this.#waiting.add(stream);
    this.#giveTurns();
  }

  remove(stream: SharedStream): void {
    this.#streams.delete(stream.id);
    this.#waiting.delete(stream);
    if (this.isEmpty) this.#owner.emptied();
  }

  fail(what: string): void {
    this.#socket.destroy(new Error(`the shared connection carried ${what}`));
  }

  /** Runs after every write. `drain` would never come while short frames keep the queue from emptying. */
  readonly #giveTurns = (): void => {
    if (this.#waiting.size === 0) return;
    this.#socket.cork();
    for (const stream of this.#waiting) {
      if (this.isCongested) break;
      this.#waiting.delete(stream);
      if (stream.sendPiece()) this.#waiting.add(stream);
    }
    this.#socket.uncork();
  };

  #add(id: number): SharedStream {
    const stream = new SharedStream(this, id);
    this.#streams.set(id, stream);
    return stream;
  }

  #received(received: Buffer): void {
    this.receivedBytes += received.length;
    const chunk = this.#partialHead === undefined ? received : Buffer.concat([this.#partialHead, received]);
    this.#partialHead = undefined;
    let at = 0;
    while (at < chunk.length && !this.#socket.destroyed) {
      if (this.#unreadBytes > 0) {
        const data = chunk.subarray(at, at + this.#unreadBytes);
        at += data.length;
        this.#unreadBytes -= data.length;
        this.#reading?.received(data);
      } else if (chunk.length - at >= headBytes) {
        this.#beginFrame(chunk.readUInt8(at), chunk.readUIntLE(at + 1, 6), chunk.readUIntLE(at + 7, 3));
        at += headBytes;
      } else {
        this.#partialHead = chunk.subarray(at);
        return;
      }
    }
  }

  /** A frame may cross the `close` of its stream, and is dropped then. */
  #beginFrame(kind: number, id: number, count: number): void {
    const stream = this.#streams.get(id);
    switch (kind) {
      case frameKind.data:
        this.#reading = stream;
        this.#unreadBytes = count;
        return;
      case frameKind.credit:
        return stream?.addCredit(count);
      case frameKind.end:
        return stream?.peerEnded();
      case frameKind.close:
        return stream?.peerClosed();
      case frameKind.open:
        if (this.#owner.accept === undefined || !this.#isTrusted || id <= this.#lastId)
          return this.fail('an unexpected stream');
        this.#lastId = id;
        return this.#owner.accept(this.#add(id));
      default:
        return this.fail('an unknown frame');
    }
  }
}

/** The accepting end. It keeps a connection without streams only if that is trusted. */
export function acceptStreams(socket: TLSSocket, accept: (stream: SharedStream) => void): void {
  const multiplexer: Multiplexer = new Multiplexer(socket, {
    accept,
    emptied: () => {
      if (!multiplexer.isTrusted) socket.destroySoon();
    },
  });
  accept(multiplexer.first);
}

/**
 * It is no `Duplex`, whose bookkeeping would slow every request. It cannot stay half open: once the other end
 * has ended and its bytes have been read, the stream closes.
 */
export class SharedStream extends EventEmitter implements ByteSocket {
  readonly id: number;
  writableLength = 0;
  readonly #multiplexer: Multiplexer;
  #backlog: Buffer[] = [];
  #credit = creditBytes;
  /** What has arrived during a pause. */
  #held: Buffer[] = [];
  #heldBytes = 0;
  /** The bytes that have been read since credit was last returned. */
  #readBytes = 0;
  #isPaused = false;
  #state: 'open' | 'ending' | 'ended' | 'destroyed' = 'open';
  #peerState: 'open' | 'ended' | 'closed' = 'open';
  #failure: Error | undefined;
  #onEnded: (() => void) | undefined;

  constructor(multiplexer: Multiplexer, id: number) {
    super();
    this.#multiplexer = multiplexer;
    this.id = id;
  }

  get ends(): SocketEnds {
    return this.#multiplexer.ends;
  }

  get isDestroyed(): boolean {
    return this.#state === 'destroyed';
  }

  /** Both ends call this when the accepting end has authenticated the dialling one. */
  trust(): void {
    this.#multiplexer.trust();
  }

  write(bytes: Buffer): void {
    if (this.#state !== 'open' || this.#peerState !== 'open' || bytes.length === 0) return;
    const isShort = this.writableLength === 0 && bytes.length <= Math.min(pieceBytes, this.#credit);
    if (isShort && !this.#multiplexer.isCongested) return this.#sendData(bytes);
    this.#backlog.push(bytes);
    this.writableLength += bytes.length;
    this.#multiplexer.awaitTurn(this);
  }

  /** The last bytes do not wait for turns: they may say why the stream ends, and `destroy` follows soon. */
  end(bytes?: Buffer, onEnded?: () => void): void {
    if (this.#state !== 'open') return;
    if (bytes !== undefined) this.write(bytes);
    this.#state = 'ending';
    this.#onEnded = onEnded;
    while (this.sendPiece());
  }

  destroy(error?: Error): void {
    if (this.#state === 'destroyed') return;
    this.#state = 'destroyed';
    this.#held = [];
    this.#dropBacklog();
    if (this.#peerState !== 'closed') this.#multiplexer.sendFrame(frameKind.close, this.id);
    this.#multiplexer.remove(this);
    setImmediate(() => {
      if (error !== undefined) this.emit('error', error);
      this.emit('close');
    });
  }

  pause(): void {
    this.#isPaused = true;
  }

  /** As with a socket, no data is emitted within this call. */
  resume(): void {
    this.#isPaused = false;
    if (this.#held.length > 0) queueMicrotask(() => this.#emitHeld());
  }

  /** The rest is for the multiplexer. Returns whether the stream wants another turn. */
  sendPiece(): boolean {
    const [bytes] = this.#backlog;
    if (bytes === undefined) {
      if (this.#state !== 'ending') return false;
      this.#state = 'ended';
      this.#multiplexer.sendFrame(frameKind.end, this.id);
      this.#onEnded?.();
      return false;
    }
    if (this.#credit === 0) return false;
    const piece = bytes.subarray(0, Math.min(pieceBytes, this.#credit));
    if (piece.length === bytes.length) this.#backlog.shift();
    else this.#backlog[0] = bytes.subarray(piece.length);
    this.writableLength -= piece.length;
    this.#sendData(piece);
    if (this.writableLength === 0) this.emit('drain');
    return this.writableLength > 0 || this.#state === 'ending';
  }

  addCredit(bytes: number): void {
    this.#credit += bytes;
    if (this.#credit > creditBytes) this.#multiplexer.fail('credit for bytes that were not sent');
    else if (this.writableLength > 0) this.#multiplexer.awaitTurn(this);
  }

  received(data: Buffer): void {
    if (this.#state === 'destroyed') return;
    if (!this.#isPaused && this.#held.length === 0) return this.#emitData(data);
    this.#held.push(data);
    this.#heldBytes += data.length;
    if (this.#heldBytes > creditBytes) this.#multiplexer.fail("bytes beyond a stream's credit");
  }

  peerEnded(): void {
    this.#peerLeft('ended');
  }

  peerClosed(failure?: Error): void {
    this.#failure ??= failure;
    this.#peerLeft('closed');
  }

  #peerLeft(state: 'ended' | 'closed'): void {
    this.#peerState = state;
    this.#dropBacklog();
    this.emit('drain');
    this.#closeIfRead();
  }

  #sendData(bytes: Buffer): void {
    this.#credit -= bytes.length;
    this.#multiplexer.sendFrame(frameKind.data, this.id, bytes.length, bytes);
  }

  #dropBacklog(): void {
    this.#backlog = [];
    this.writableLength = 0;
  }

  #emitData(data: Buffer): void {
    this.#readBytes += data.length;
    if (this.#readBytes >= returnedCreditBytesMin) {
      this.#multiplexer.sendFrame(frameKind.credit, this.id, this.#readBytes);
      this.#readBytes = 0;
    }
    this.emit('data', data);
  }

  #emitHeld(): void {
    while (!this.#isPaused) {
      const data = this.#held.shift();
      if (data === undefined) break;
      this.#heldBytes -= data.length;
      this.#emitData(data);
    }
    this.#closeIfRead();
  }

  #closeIfRead(): void {
    if (this.#peerState !== 'open' && this.#held.length === 0) this.destroy(this.#failure);
  }
}
