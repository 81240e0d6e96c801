/**
 * The messages of one authenticated session. They begin on the connection of its login, and can move to a
 * link and from there to another, without a new login.
 *
 * `move` is the client's last message on the old path, and `moved` is the server's. The client buffers what
 * it sends, and what arrives on the new path, until `moved` arrives. Must never lose or reorder a message.
 */
import { ObError } from '../../base/errors.ts';
import type { PeerMessage } from '../../codec/peer-message.ts';
import { moveBacklogBytesMax } from '../limits.ts';
import { type Link, LinkStream, type StreamOwner } from './link.ts';
import type { PeerChannel } from './peer-channel.ts';
import type { SourceLink } from './source-link.ts';

export interface SessionEvents {
  onMessage(message: PeerMessage): void;
  /** Called once, whatever ended the session. */
  onClosed(error: ObError): void;
}

interface Move {
  readonly to: LinkStream;
  readonly unsent: PeerMessage[];
  readonly early: PeerMessage[];
  earlyBytes: number;
  /** The source closed the session on the new path. This takes effect after the earlier messages. */
  closed: ObError | null;
  readonly done: (isMoved: boolean) => void;
}

/** The size charged for a buffered message, besides its log. */
const messageBytes = 256;

export class SessionChannel implements StreamOwner {
  readonly remoteAddress: string;
  readonly sameMachine: boolean;
  readonly #events: SessionEvents;
  #way: PeerChannel | LinkStream;
  #move: Move | null = null;
  #open = true;

  constructor(connection: PeerChannel, events: SessionEvents) {
    this.remoteAddress = connection.remoteAddress;
    this.sameMachine = connection.sameMachine;
    this.#way = connection;
    this.#events = events;
  }

  get open(): boolean {
    return this.#open;
  }

  /** Null while the session is on the connection of its login. A link watches for silence by itself. */
  get link(): Link | null {
    return this.#way instanceof LinkStream ? this.#way.link : null;
  }

  /** Bytes that came on the connection of the login. */
  get receivedBytes(): number {
    return this.#way instanceof LinkStream ? 0 : this.#way.receivedBytes;
  }

  /** When bytes last arrived on the connection that carries the session, or that carried it. */
  get heardAt(): number {
    return (this.#way instanceof LinkStream ? this.#way.link : this.#way).heardAt;
  }

  /** No-op when closed. */
  send(message: PeerMessage): void {
    if (this.#move !== null) this.#move.unsent.push(message);
    else if (this.#open) this.#way.send(message);
  }

  close(error: ObError): void {
    if (!this.#open) return;
    this.#open = false;
    const move = this.#move;
    this.#move = null;
    move?.to.close();
    move?.done(false);
    this.#way.close(error);
    this.#events.onClosed(error);
  }

  /**
   * The client's side of a move. Calls `done` before any message from the link is delivered, passing false if
   * the session did not move.
   */
  moveTo(link: SourceLink, done: (isMoved: boolean) => void): void {
    const to = this.#open && this.#move === null ? link.openStream(this) : undefined;
    if (to === undefined) {
      done(false);
      return;
    }
    this.#way.send({ kind: 'move', link: link.id, stream: to.id, binding: link.binding });
    this.#move = { to, unsent: [], early: [], earlyBytes: 0, closed: null, done };
  }

  /** The server's half. `link` is undefined if this server has none with the id that the client named. */
  acceptMove(link: Link | undefined, stream: number): void {
    const to = link?.attach(stream, this);
    const from = this.#way;
    from.send({ kind: 'moved', isMoved: to !== undefined });
    if (to === undefined) return;
    this.#way = to;
    this.#leave(from);
  }

  /** `from` is null for the connection of the login. */
  received(from: LinkStream | null, message: PeerMessage): void {
    const move = this.#move;
    if (move !== null && from === move.to) this.#holdEarly(move, message);
    else if (!this.#open || !this.#isWay(from)) return;
    else if (move !== null && message.kind === 'moved') this.#moved(move, message.isMoved);
    else this.#events.onMessage(message);
  }

  lost(from: LinkStream | null, error: ObError): void {
    if (this.#move !== null && from === this.#move.to) this.#move.closed = error;
    else if (this.#isWay(from)) this.close(error);
  }

  #isWay(from: LinkStream | null): boolean {
    return from === (this.#way instanceof LinkStream ? this.#way : null);
  }

  #holdEarly(move: Move, message: PeerMessage): void {
    move.early.push(message);
    move.earlyBytes += messageBytes + (message.kind === 'chunk' ? message.chunk.bytes.length : 0);
    if (move.earlyBytes > moveBacklogBytesMax) {
      const what = 'too many messages before a move was confirmed';
      this.close(new ObError('OBS_PEER_PROTOCOL', { address: this.remoteAddress, what }));
    }
  }

  #moved(move: Move, isMoved: boolean): void {
    const from = this.#way;
    this.#move = null;
    if (isMoved) this.#way = move.to;
    this.#leave(isMoved ? from : move.to);
    for (const message of move.unsent) this.send(message);
    move.done(isMoved);
    if (!isMoved) return;
    for (const message of move.early) this.received(move.to, message);
    if (move.closed !== null) this.close(move.closed);
  }

  #leave(way: PeerChannel | LinkStream): void {
    if (way instanceof LinkStream) way.link.release(way);
    else way.end(new ObError('OBS_PEER_CLOSED', { address: this.remoteAddress, why: 'moved to a link' }));
  }
}
