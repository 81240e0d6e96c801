/**
 * The link to another node, which carries log stream messages and requests in both directions.
 *
 * The node with the lower id connects. The other only asks it to connect (a "knock"), so that a restarted
 * node need not wait for the next attempt. A lost link is reconnected with bounded backoff. Nothing sent on a
 * lost connection is resent: the log protocol repeats its own messages, and requests fail with an unknown
 * outcome.
 *
 * Log data has its own connection from the start: on a slow network the kernel buffers megabytes of it, and a
 * lease would expire while its renewal waits in that queue. The sender opens that connection, so each
 * direction has one. Until it exists, log goes over the link.
 */
import type { NetAddress } from '../base/address.ts';
import { backoffMs } from '../base/backoff.ts';
import type { ErrorCode } from '../base/catalogue.ts';
import { ObError } from '../base/errors.ts';
import { nodeFrameMessagesMax, nodeMessageBytesMax } from '../base/limits.ts';
import type { MonoMs, NodeId, WallMicros } from '../base/scalars.ts';
import type { NodeBatch, NodeMessage, StreamMessage } from '../codec/node-message.ts';
import type { Lane } from '../codec/palf-message.ts';
import type { Timer } from '../platform/clock.ts';
import { BulkQueue } from './bulk-queue.ts';
import { nodeNoticeWaitMs, nodeQueueBytesMax, nodeRetryMsMax, nodeRetryMsMin } from './limits.ts';
import type { StreamKey } from './member-net.ts';
import type { NodeChannel } from './node-channel.ts';
import { dialNode, shownAddress } from './node-dial.ts';
import type { NodePeer, NodePorts } from './node-ports.ts';
import { OutBatch } from './out-batch.ts';
import { type HandlerTable, type RequestHandler, Requests } from './requests.ts';

export interface LinkStatus {
  readonly id: NodeId;
  /** The node's address, or null if it is not known here. */
  readonly address: string | null;
  readonly connected: boolean;
  /** Log is sent to it over a separate connection. */
  readonly logConnected: boolean;
  readonly boot: string | null;
  /** The last error, which may no longer apply. */
  readonly problem: {
    readonly code: ErrorCode;
    readonly message: string;
    readonly at: WallMicros;
  } | null;
  readonly sentMessages: number;
  readonly sentFrames: number;
  readonly sentBytes: number;
  /** The messages dropped for lack of a connection, a full queue or their size. */
  readonly droppedMessages: number;
  readonly queuedBytes: number;
}

export interface LinkOwner {
  readonly handlers: HandlerTable<RequestHandler>;
  deliver(from: NodeId, messages: readonly StreamMessage[]): void;
  /** Called when the connection has ended. */
  ended(link: NodeLink): void;
  /** Another node has responded at this node's address. */
  readonly foundOther: (address: NetAddress) => void;
}

interface Connected {
  readonly channel: NodeChannel;
  readonly peer: NodePeer;
  readonly requests: Requests;
}

export class NodeLink {
  readonly id: NodeId;
  readonly #ports: NodePorts;
  readonly #owner: LinkOwner;
  readonly #purpose: 'link' | 'log';
  /** The separate link for log, or null before the first log message. */
  #log: NodeLink | null = null;
  #address: NetAddress | null = null;
  #connected: Connected | null = null;
  #since: MonoMs;
  readonly #batch = new OutBatch();
  readonly #bulk: BulkQueue;
  /** A flush is due at the end of this turn. */
  #isFlushDue = false;
  /** The tenant of the last message that caused a flush. */
  #lastTenant: number | undefined;
  #noticeTimer: Timer | null = null;
  #dialing = false;
  #failures = 0;
  #retry: Timer | null = null;
  #stopped = false;
  #problem: LinkStatus['problem'] = null;
  #sentMessages = 0;
  #sentFrames = 0;
  #sentBytes = 0;
  #droppedMessages = 0;

  constructor(ports: NodePorts, id: NodeId, owner: LinkOwner, purpose: 'link' | 'log' = 'link') {
    this.#ports = ports;
    this.id = id;
    this.#owner = owner;
    this.#purpose = purpose;
    this.#since = ports.clock.now();
    this.#bulk = new BulkQueue(ports.clock, {
      queuedBytes: () => this.#connected?.channel.queuedBytes ?? 0,
      send: (key, parts, bytes) => this.#add(key, parts, bytes),
    });
  }

  /** The node's address, or null for an unlisted node that connects by itself. */
  get address(): NetAddress | null {
    return this.#address;
  }

  /** The process at the other end, while connected. */
  get boot(): string | null {
    return this.#connected?.peer.boot ?? null;
  }

  get connected(): boolean {
    return this.#connected !== null;
  }

  get isSilent(): boolean {
    return this.#connected === null || this.#ports.watch.isSilent(this.#connected.channel);
  }

  /** Requests over the link, while connected. */
  get requests(): Requests | null {
    return this.#connected?.requests ?? null;
  }

  setAddress(address: NetAddress): void {
    const before = this.#address;
    this.#address = address;
    this.#log?.setAddress(address);
    if (before?.host !== address.host || before.port !== address.port) this.wake();
  }

  /** Skips the reconnect delay, because the node has been heard from or a caller needs it. */
  wake(): void {
    this.#failures = 0;
    this.#reach();
  }

  /**
   * Batches a message with the others of this turn, or a notice with those within `nodeNoticeWaitMs`. It may
   * be dropped.
   */
  send(key: StreamKey, parts: readonly Uint8Array[], lane: Lane): void {
    if (lane !== 'control' && this.#purpose === 'link') {
      this.#log ??= this.#logLink();
      if (this.#log?.connected === true) {
        this.#log.send(key, parts, lane);
        return;
      }
    }
    const batch = this.#batch;
    const channel = this.#connected?.channel;
    let bytes = 0;
    for (const part of parts) bytes += part.length;
    if (
      channel === undefined ||
      bytes > nodeMessageBytesMax ||
      batch.messages >= nodeFrameMessagesMax ||
      channel.queuedBytes + batch.bytes + this.#bulk.bytes + bytes > nodeQueueBytesMax
    ) {
      this.#droppedMessages += 1;
      return;
    }
    if (lane !== 'control' && this.#bulk.take(key, parts, bytes)) return;
    if (lane !== 'notice') return this.#add(key, parts, bytes);
    batch.add(key, parts, bytes);
    this.#flushSoon();
  }

  /**
   * A frame costs a MAC and a system call at both ends. While several tenants send, their messages wait for
   * the other events of this round of the event loop, and share one. A tenant that sends alone has nothing to
   * wait for.
   */
  #add(key: StreamKey, parts: readonly Uint8Array[], bytes: number): void {
    this.#batch.add(key, parts, bytes);
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    const { afterEvents = queueMicrotask } = this.#ports.clock;
    (key.tenantId === this.#lastTenant ? queueMicrotask : afterEvents)(() => this.#flush());
    this.#lastTenant = key.tenantId;
  }

  /** Takes a channel to the node. One that is there already is replaced: the other end has given it up. */
  attach(channel: NodeChannel, peer: NodePeer): void {
    const requests = new Requests(this.#ports, channel, peer, this.#owner.handlers);
    const before = this.#connected;
    const connected = { channel, peer, requests };
    this.#connected = connected;
    this.#since = this.#ports.clock.now();
    this.#retry?.cancel();
    this.#log?.wake();
    before?.channel.close(this.#closedError('replaced by a newer connection'));
    this.#ports.logger.info(
      { node: this.id, address: peer.address, purpose: this.#purpose },
      'connected to a server',
    );
    channel.handTo({
      onMessage: message => this.#message(connected, message),
      onClosed: error => this.#ended(connected, error),
    });
  }

  stop(why: string): void {
    this.#stopped = true;
    this.#retry?.cancel();
    this.#noticeTimer?.cancel();
    this.#flush();
    this.#log?.stop(why);
    this.#connected?.channel.close(this.#closedError(why));
  }

  /** Records an error for the status. */
  note(error: ObError): void {
    this.#problem = { code: error.code, message: error.message, at: this.#ports.clock.wall() };
    this.#ports.problems.note(this.id, error);
    if (error.code === 'OBS_NODE_OTHER_ID' && this.#address !== null) this.#owner.foundOther(this.#address);
  }

  status(): LinkStatus {
    return {
      id: this.id,
      address: this.#address === null ? null : shownAddress(this.#address),
      connected: this.connected,
      logConnected: this.#log?.connected ?? false,
      boot: this.boot,
      problem: this.#problem,
      sentMessages: this.#sentMessages,
      sentFrames: this.#sentFrames,
      sentBytes: this.#sentBytes,
      droppedMessages: this.#droppedMessages,
      queuedBytes: this.#batch.bytes + this.#bulk.bytes + (this.#connected?.channel.queuedBytes ?? 0),
    };
  }

  /** Null for a node that only connects by itself. */
  #logLink(): NodeLink | null {
    if (this.#address === null || this.#stopped) return null;
    const link = new NodeLink(this.#ports, this.id, { ...this.#owner, ended: () => {} }, 'log');
    link.setAddress(this.#address);
    return link;
  }

  /** The timer stays set if the notice goes with other log. Under load, cancelling it would cost more. */
  #flushSoon(): void {
    this.#noticeTimer ??= this.#ports.clock.after(nodeNoticeWaitMs, () => {
      this.#noticeTimer = null;
      this.#flush();
    });
  }

  #flush(): void {
    this.#isFlushDue = false;
    const { bytes, messages } = this.#batch;
    if (messages === 0) return;
    const frames = this.#batch.take();
    const channel = this.#connected?.channel;
    if (channel === undefined) {
      this.#droppedMessages += messages;
      return;
    }
    channel.sendBatches(frames);
    this.#sentMessages += messages;
    this.#sentFrames += frames.length;
    this.#sentBytes += bytes;
  }

  #message(connected: Connected, message: NodeMessage | NodeBatch): void {
    if (message.kind === 'batch') {
      this.#owner.deliver(this.id, message.messages);
    } else if (!connected.requests.message(message)) {
      const { address } = connected.peer;
      connected.channel.close(
        new ObError('OBS_NODE_PROTOCOL', { address, what: `unexpected ${message.kind} message` }),
      );
    }
  }

  #ended(connected: Connected, error: ObError): void {
    connected.requests.closed(error);
    if (this.#connected !== connected) return;
    this.#connected = null;
    this.#droppedMessages += this.#bulk.clear();
    const now = this.#ports.clock.now();
    // A node that accepts and closes at once must not be retried in a tight loop.
    if (now - this.#since >= nodeRetryMsMax) this.#failures = 0;
    this.#since = now;
    if (!this.#stopped) {
      this.note(error);
      this.#pause();
    }
    this.#owner.ended(this);
  }

  /** The node with the lower id connects. The other only knocks. */
  #reach(): void {
    const address = this.#address;
    if (this.#stopped || this.#dialing || address === null || this.connected) return;
    this.#retry?.cancel();
    this.#dialing = true;
    const isCaller = this.#purpose === 'log' || this.#ports.identity().node < this.id;
    const purpose = isCaller ? this.#purpose : 'knock';
    dialNode(this.#ports, { address, purpose, expects: this.id }, (channel, peer) => {
      if (purpose === 'knock') channel.close(this.#closedError('the connection request was delivered'));
      else if (this.#stopped || this.connected)
        channel.close(this.#closedError('the connection is not needed'));
      else this.attach(channel, peer);
    })
      .catch((error: ObError) => {
        if (!this.#stopped) this.note(error);
      })
      .finally(() => {
        this.#dialing = false;
        if (!this.connected) this.#pause();
      });
  }

  #pause(): void {
    this.#retry?.cancel();
    if (this.#stopped || this.#address === null) return;
    const pauseMs = backoffMs(this.#failures, nodeRetryMsMin, nodeRetryMsMax);
    this.#failures = Math.min(this.#failures + 1, 30);
    // Jitter keeps the two ends from reconnecting at the same time.
    const share = 0.5 + this.#ports.random.fraction() / 2;
    this.#retry = this.#ports.clock.after(pauseMs * share, () => this.#reach());
  }

  #closedError(why: string): ObError {
    return new ObError('OBS_NODE_CLOSED', { node: this.id, why });
  }
}
