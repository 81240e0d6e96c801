/**
 * All connections of this process to the other nodes of its cluster: log messages, requests and byte streams.
 * It listens, knows the other nodes' addresses, and decides which connections to admit.
 *
 * A node that has the cluster secret is trusted to state its own id. If two processes claim the same id, the
 * one already connected stays. Invalid data closes only the connection it arrived on.
 */
import type { NetAddress } from '../base/address.ts';
import { assert } from '../base/assert.ts';
import { ObError } from '../base/errors.ts';
import type { LogStreamId, NodeId, TenantId } from '../base/scalars.ts';
import type { NodePurpose, StreamMessage } from '../codec/node-message.ts';
import type { Lane } from '../codec/palf-message.ts';
import type { Clock } from '../platform/clock.ts';
import type { Logger } from '../platform/logger.ts';
import type { ClientTls, Net, ServerTls } from '../platform/net.ts';
import type { Random } from '../platform/random.ts';
import { type ByteStream, IncomingByteStream, type StreamHandler, serveStream } from './byte-stream.ts';
import { ChannelWatch } from './channel-watch.ts';
import { nodeCallsMax, nodeRequestMsDefault, nodeStreamsMax } from './limits.ts';
import type { MemberNet, StreamKey } from './member-net.ts';
import type { ListenerHost } from './node-accept.ts';
import type { NodeChannel } from './node-channel.ts';
import { dialNode, shownAddress } from './node-dial.ts';
import { nodeSecretKey } from './node-handshake.ts';
import { type LinkStatus, NodeLink } from './node-link.ts';
import { NodeListener } from './node-listener.ts';
import type { NodePeer, NodePorts } from './node-ports.ts';
import { type NodeProblem, ProblemLog } from './problem-log.ts';
import { askHere, HandlerTable, type RequestHandler, type RequestOptions, Requests } from './requests.ts';

export interface NodeLinksOptions {
  readonly net: Net;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly self: NodeId;
  readonly listen: NetAddress;
  /** Returns this node's advertised host:port, or null to use the listen address. */
  readonly advertise: () => string | null;
  /** Returns this node's cluster. While that is null, only single requests are possible. */
  readonly cluster: () => string | null;
  readonly secret: string;
  /** The cluster's name, by which an arbiter selects it. */
  readonly clusterName?: string;
  /** Receives messages for streams without a handler. By default they are counted and dropped. */
  readonly onStray?: (from: NodeId, message: StreamMessage) => void;
  /** Returns whether the server has yet to register some of its handlers. */
  readonly isStarting?: () => boolean;
  readonly tls?: { readonly server: ServerTls; readonly client: ClientTls };
  /** Called on a broken invariant or a disk failure in a handler. The process must exit. */
  readonly onFatal: (error: unknown) => void;
}

export interface NodeAddress {
  readonly id: NodeId;
  readonly address: NetAddress;
}

export interface NodeLinksStatus {
  readonly self: NodeId;
  readonly boot: string;
  readonly nodes: readonly LinkStatus[];
  /** The errors by node and code, the latest last. */
  readonly problems: readonly NodeProblem[];
  /** Counts the messages for unknown streams or to unknown nodes. */
  readonly strayMessages: number;
}

type MessageHandler = (from: NodeId, payload: Uint8Array) => void;

export class NodeLinks implements MemberNet {
  readonly #options: NodeLinksOptions;
  readonly #ports: NodePorts;
  readonly #links = new Map<NodeId, NodeLink>();
  readonly #streams = new Map<TenantId, Map<LogStreamId, MessageHandler>>();
  readonly #requests: HandlerTable<RequestHandler>;
  readonly #streamHandlers: HandlerTable<StreamHandler>;
  readonly #watch: ChannelWatch;
  readonly #boot: string;
  readonly #listener: NodeListener;
  #onOtherNode: ((expected: NodeAddress) => void) | undefined;
  #onDisconnected: (() => void) | undefined;
  #stopped = false;
  #calls = 0;
  #streamsServed = 0;
  #strayMessages = 0;

  constructor(options: NodeLinksOptions) {
    const { net, clock, random, logger, self, tls, listen, clusterName = null } = options;
    this.#options = options;
    this.#requests = new HandlerTable(options);
    this.#streamHandlers = new HandlerTable(options);
    this.#boot = random.uuid();
    this.#watch = new ChannelWatch(clock);
    this.#ports = {
      net,
      clock,
      random,
      logger,
      tls: tls ?? null,
      secretKey: nodeSecretKey(options.secret),
      clusterName,
      watch: this.#watch,
      problems: new ProblemLog(clock, logger),
      identity: () => ({
        node: self,
        boot: this.#boot,
        cluster: options.cluster(),
        address: options.advertise() ?? this.#listeningAt(),
      }),
      onFatal: options.onFatal,
    };
    this.#listener = new NodeListener({
      net,
      ports: { clock, random, watch: this.#watch, self },
      listen,
      ...(tls === undefined ? {} : { tls: tls.server }),
      hostOf: () => this.host,
      onFailed: (from, error) => this.#ports.problems.note(from, error),
    });
  }

  /**
   * Listens, and resolves with the bound address or rejects with the system's error. A shared listener
   * replaces this.
   */
  start(): Promise<NetAddress> {
    return this.#listener.open();
  }

  /** The handlers through which a listener passes connections to this cluster. */
  get host(): ListenerHost {
    return {
      ports: this.#ports,
      refusal: (peer, purpose) => this.#refusal(peer, purpose),
      adopt: (channel, peer, purpose) => this.#adopt(channel, peer, purpose),
    };
  }

  /** Stops listening and closes every connection. Pending requests fail as lost. */
  async stop(): Promise<void> {
    this.#stopped = true;
    const closing = this.#listener.close();
    for (const link of this.#links.values()) link.stop('this server is shutting down');
    this.#watch.closeAll('this server is shutting down');
    await closing;
  }

  /** Sets the nodes of the cluster. Connections to them are opened and kept, and others are closed. */
  setNodes(nodes: readonly NodeAddress[]): void {
    if (this.#stopped) return;
    const listed = new Set<NodeId>();
    for (const { id, address } of nodes) {
      if (id === this.#options.self) continue;
      listed.add(id);
      this.#link(id).setAddress(address);
    }
    for (const link of this.#links.values()) {
      if (listed.has(link.id) || link.address === null) continue;
      this.#links.delete(link.id);
      link.stop('it is no longer a member of this cluster');
    }
  }

  /** Calls `listener` whenever an attempt to connect finds another node at the expected one's address. */
  onOtherNode(listener: (expected: NodeAddress) => void): void {
    this.#onOtherNode = listener;
  }

  onDisconnected(listener: () => void): void {
    this.#onDisconnected = listener;
  }

  connected(id: NodeId): boolean {
    return this.#links.get(id)?.connected ?? false;
  }

  isSilent(id: NodeId): boolean {
    return this.#links.get(id)?.isSilent ?? false;
  }

  status(): NodeLinksStatus {
    return {
      self: this.#options.self,
      boot: this.#boot,
      nodes: [...this.#links.values()].map(link => link.status()),
      problems: this.#ports.problems.view(),
      strayMessages: this.#strayMessages,
    };
  }

  send(to: NodeId, key: StreamKey, parts: readonly Uint8Array[], lane: Lane = 'control'): void {
    const link = this.#links.get(to);
    if (link === undefined) this.#strayMessages += 1;
    else link.send(key, parts, lane);
  }

  onMessages(key: StreamKey, handler: MessageHandler): () => void {
    let streams = this.#streams.get(key.tenantId);
    if (streams === undefined) {
      streams = new Map();
      this.#streams.set(key.tenantId, streams);
    }
    const ofTenant = streams;
    assert(!ofTenant.has(key.stream), 'the messages of a stream have one handler');
    ofTenant.set(key.stream, handler);
    return () => {
      if (ofTenant.get(key.stream) === handler) ofTenant.delete(key.stream);
      if (ofTenant.size === 0 && this.#streams.get(key.tenantId) === ofTenant) {
        this.#streams.delete(key.tenantId);
      }
    };
  }

  /**
   * Asks a node and resolves with its answer. Throws what its handler threw; OBS_NODE_UNREACHABLE,
   * OBS_NODE_UNKNOWN and OBS_NODE_BUSY when nothing was asked; OBS_NODE_TIMEOUT and OBS_NODE_LOST when it may
   * have been done.
   */
  async request(to: NodeId, op: string, body: unknown, options: RequestOptions = {}): Promise<unknown> {
    if (to === this.#options.self) return askHere(this.#ports, this.#requests, op, body, options);
    const link = this.#links.get(to);
    if (link === undefined) throw new ObError('OBS_NODE_UNKNOWN', { node: to });
    if (link.requests !== null) return link.requests.ask(op, body, options);
    // The link is down: a connection for this request alone finds out whether the node is.
    return this.#call(this.#addressOf(link), to, op, body, options);
  }

  /** Asks whichever node is at an address, over a connection of its own. */
  requestAt(address: NetAddress, op: string, body: unknown, options: RequestOptions = {}): Promise<unknown> {
    return this.#call(address, null, op, body, options);
  }

  /** One handler a name, until the returned function is called. */
  onRequest(op: string, handler: RequestHandler): () => void {
    return this.#requests.add(op, handler);
  }

  /** Asks a node for a byte stream, over a connection of its own. Resolves when the node begins. */
  async openStream(to: NodeId, op: string, body: unknown): Promise<ByteStream> {
    const link = this.#links.get(to);
    if (link === undefined) throw new ObError('OBS_NODE_UNKNOWN', { node: to });
    const address = this.#addressOf(link);
    const dial = { address, purpose: 'stream', expects: to } as const;
    const stream = await dialNode(
      this.#ports,
      dial,
      (channel, peer) => new IncomingByteStream(channel, this.#ports.clock, peer, op, body),
    );
    await stream.opened();
    return stream;
  }

  onStream(op: string, handler: StreamHandler): () => void {
    return this.#streamHandlers.add(op, handler);
  }

  async #call(
    address: NetAddress,
    expects: NodeId | null,
    op: string,
    body: unknown,
    options: RequestOptions,
  ): Promise<unknown> {
    const { timeoutMs = nodeRequestMsDefault } = options;
    if (this.#stopped || this.#calls >= nodeCallsMax) {
      throw new ObError('OBS_NODE_BUSY', {
        what: 'the number of requests without a link',
        limit: nodeCallsMax,
      });
    }
    this.#calls += 1;
    try {
      const startedAt = this.#ports.clock.now();
      const dial = { address, purpose: 'call', expects, withinMs: timeoutMs } as const;
      const { channel, requests } = await dialNode(this.#ports, dial, (made, peer) =>
        this.#serve(made, peer),
      );
      const leftMs = Math.max(1, timeoutMs - (this.#ports.clock.now() - startedAt));
      try {
        return await requests.ask(op, body, { ...options, timeoutMs: leftMs });
      } finally {
        channel.close(
          new ObError('OBS_NODE_CLOSED', { node: expects ?? shownAddress(address), why: 'answered' }),
        );
      }
    } finally {
      this.#calls -= 1;
    }
  }

  /** A connection for requests only. */
  #serve(channel: NodeChannel, peer: NodePeer): { channel: NodeChannel; requests: Requests } {
    const requests = new Requests(this.#ports, channel, peer, this.#requests);
    channel.handTo({
      onMessage: message => {
        if (requests.message(message)) return;
        const what = `unexpected ${message.kind} message`;
        channel.close(new ObError('OBS_NODE_PROTOCOL', { address: peer.address, what }));
      },
      onClosed: error => requests.closed(error),
    });
    return { channel, requests };
  }

  /** Returns the reason to refuse an authenticated node, if there is one. */
  #refusal(peer: NodePeer, purpose: NodePurpose): ObError | undefined {
    const address = peer.remoteAddress;
    if (this.#stopped)
      return new ObError('OBS_NODE_CLOSED', { node: this.#options.self, why: 'it is shutting down' });
    if (purpose === 'link' && peer.node > this.#options.self) {
      return new ObError('OBS_NODE_PROTOCOL', { address, what: 'a link from the node with the higher id' });
    }
    const link = this.#links.get(peer.node);
    if (link === undefined || link.boot === null || link.boot === peer.boot) return undefined;
    // If the first process has died silently, its connection times out soon and the new one is admitted.
    const error = new ObError('OBS_NODE_DUPLICATE_ID', { node: peer.node, address });
    link.note(error);
    return error;
  }

  #adopt(channel: NodeChannel, peer: NodePeer, purpose: NodePurpose): void {
    switch (purpose) {
      case 'link':
        this.#link(peer.node).attach(channel, peer);
        break;
      case 'log':
        this.#takeLog(channel, peer);
        break;
      case 'knock':
        this.#links.get(peer.node)?.wake();
        channel.finish(
          new ObError('OBS_NODE_CLOSED', { node: peer.node, why: 'the connection request was received' }),
        );
        break;
      case 'call':
        this.#serve(channel, peer);
        break;
      case 'stream':
        serveStream(this.#ports, channel, peer, this.#streamHandlers, () => this.#enterStream());
        break;
    }
  }

  /** A connection over which log comes, and nothing else. */
  #takeLog(channel: NodeChannel, { node, address }: NodePeer): void {
    channel.handTo({
      onMessage: message => {
        if (message.kind === 'batch') this.#deliver(node, message.messages);
        else {
          const what = `unexpected ${message.kind} message on a log connection`;
          channel.close(new ObError('OBS_NODE_PROTOCOL', { address, what }));
        }
      },
      onClosed: () => {},
    });
  }

  #link(id: NodeId): NodeLink {
    let link = this.#links.get(id);
    if (link === undefined) {
      link = new NodeLink(this.#ports, id, {
        handlers: this.#requests,
        deliver: (from, messages) => this.#deliver(from, messages),
        foundOther: address => this.#onOtherNode?.({ id, address }),
        ended: ended => {
          // An unlisted node that connected by itself is forgotten.
          if (ended.address === null && this.#links.get(id) === ended) this.#links.delete(id);
          if (!this.#stopped) this.#onDisconnected?.();
        },
      });
      this.#links.set(id, link);
    }
    return link;
  }

  #deliver(from: NodeId, messages: readonly StreamMessage[]): void {
    const { onStray } = this.#options;
    for (const message of messages) {
      const { tenantId, stream, payload } = message;
      const handler = this.#streams.get(tenantId)?.get(stream);
      if (handler === undefined && onStray === undefined) {
        this.#strayMessages += 1;
        continue;
      }
      try {
        if (handler !== undefined) handler(from, payload);
        else onStray?.(from, message);
      } catch (error) {
        this.#options.onFatal(error);
      }
    }
  }

  #enterStream(): () => void {
    if (this.#streamsServed >= nodeStreamsMax) {
      throw new ObError('OBS_NODE_BUSY', { what: 'the number of byte streams', limit: nodeStreamsMax });
    }
    this.#streamsServed += 1;
    return () => {
      this.#streamsServed -= 1;
    };
  }

  #addressOf(link: NodeLink): NetAddress {
    if (link.address !== null) return link.address;
    throw new ObError('OBS_NODE_UNREACHABLE', { node: link.id, address: '(unknown)', why: 'no address' });
  }

  #listeningAt(): string | null {
    const { address } = this.#listener;
    return address === null ? null : shownAddress(address);
  }
}
