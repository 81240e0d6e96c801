/**
 * A tunnel: one connection between two servers that carries the short connections of many tenants, such as
 * their restart checks, role messages and repeated logins. What they write in one turn of the event loop
 * travels in one frame.
 *
 * It replaces only TCP and TLS. Each tenant runs its own login inside, and seals its frames with its own
 * keys, so authorisation, epochs and answers stay per tenant, and the tunnel itself is trusted with nothing.
 */
import { ObError } from '../../base/errors.ts';
import { tunnelPartsMax } from '../../codec/limits.ts';
import type { PeerMessage, PeerMessageOf } from '../../codec/peer-message.ts';
import type { Clock, Timer } from '../../platform/clock.ts';
import type { Connection } from '../../platform/net.ts';
import {
  moveRetryMs,
  peerHandshakeTimeoutMs,
  tunnelFrameBytes,
  tunnelIdleMs,
  tunnelQueuedBytesMax,
  tunnelTenantsMin,
} from '../limits.ts';
import { PeerChannel } from './peer-channel.ts';
import type { SourceLinkOptions } from './source-link.ts';

type Part = PeerMessageOf<'tunnel'>['parts'][number];

interface Listeners {
  onData?: (bytes: Uint8Array) => void;
  onClose?: (error: undefined) => void;
}

export class Tunnel {
  readonly #channel: PeerChannel;
  readonly #clock: Clock;
  /** Set at the server's end. */
  readonly #accept: ((connection: Connection) => void) | undefined;
  readonly #streams = new Map<number, Listeners>();
  #lastStream = 0;
  #unsent: Part[] = [];
  #unsentBytes = 0;
  #flush: Timer | null = null;
  #watch: Timer | null = null;
  #heardAt: number;

  constructor(channel: PeerChannel, clock: Clock, accept?: (connection: Connection) => void) {
    this.#channel = channel;
    this.#clock = clock;
    this.#accept = accept;
    this.#heardAt = clock.now();
    this.#closeWhenIdle();
  }

  /** Resolves with null if the server cannot be reached. */
  static async open({ net, clock, address, tls }: SourceLinkOptions): Promise<Tunnel | null> {
    const options = {
      timeoutMs: peerHandshakeTimeoutMs,
      isPooled: true,
      ...(tls === undefined ? {} : { tls }),
    };
    const connection = await net.connect(address, options).catch(() => null);
    if (connection === null) return null;
    const opened = Promise.withResolvers<Tunnel | null>();
    const channel: PeerChannel = new PeerChannel(connection, {
      onMessage: message => {
        tunnel.message(message);
        opened.resolve(tunnel);
      },
      onClosed: () => {
        tunnel.closed();
        opened.resolve(null);
      },
    });
    const tunnel = new Tunnel(channel, clock);
    channel.send({ kind: 'tunnel', parts: [] });
    return opened.promise;
  }

  get isOpen(): boolean {
    return this.#channel.open;
  }

  /** The other end responded recently, so a failure in the tunnel counts like that of a new connection. */
  get isFresh(): boolean {
    return this.isOpen && this.#clock.now() - this.#heardAt < tunnelIdleMs;
  }

  connect(): Connection {
    return this.#stream(this.#lastStream + 1);
  }

  /** The channel's owner calls this for each message. */
  message(message: PeerMessage): void {
    if (message.kind !== 'tunnel') return this.#close(`unexpected ${message.kind} message in a tunnel`);
    this.#heardAt = this.#clock.now();
    for (const [id, data] of message.parts) {
      if (id > this.#lastStream && this.isOpen) this.#accept?.(this.#stream(id));
      if (data === null) this.#end(id);
      else this.#streams.get(id)?.onData?.(Buffer.from(data, 'base64'));
    }
  }

  /** The channel's owner calls this when it closes. */
  closed(): void {
    this.#watch?.cancel();
    this.#flush?.cancel();
    for (const id of this.#streams.keys()) this.#end(id);
  }

  #stream(id: number): Connection {
    const channel = this.#channel;
    const listeners: Listeners = {};
    this.#lastStream = id;
    this.#streams.set(id, listeners);
    const end = (): void => {
      if (this.#streams.has(id)) this.#send(id, null);
      this.#end(id);
    };
    return {
      remoteAddress: channel.remoteAddress,
      loopback: channel.loopback,
      sameMachine: channel.sameMachine,
      binding: channel.binding,
      get queuedBytes() {
        return channel.queuedBytes;
      },
      write: parts => {
        const bytes = Buffer.concat(parts);
        for (let at = 0; at < bytes.length && this.#streams.has(id); at += tunnelFrameBytes)
          this.#send(id, bytes.subarray(at, at + tunnelFrameBytes).toString('base64'));
      },
      onData: listener => {
        listeners.onData = listener;
      },
      onClose: listener => {
        listeners.onClose = listener;
      },
      end,
      destroy: end,
    };
  }

  /** As with a socket, the close is reported in a later turn than the last data. */
  #end(id: number): void {
    const listeners = this.#streams.get(id);
    this.#streams.delete(id);
    if (listeners !== undefined) this.#clock.after(0, () => listeners.onClose?.(undefined));
  }

  #send(id: number, data: string | null): void {
    this.#unsent.push([id, data]);
    this.#unsentBytes += data?.length ?? 0;
    if (this.#unsentBytes >= tunnelFrameBytes || this.#unsent.length === tunnelPartsMax) this.#sendFrame();
    else this.#flush ??= this.#clock.after(0, () => this.#sendFrame());
  }

  #sendFrame(): void {
    this.#flush?.cancel();
    this.#flush = null;
    this.#channel.send({ kind: 'tunnel', parts: this.#unsent });
    this.#unsent = [];
    this.#unsentBytes = 0;
    if (this.#channel.queuedBytes > tunnelQueuedBytesMax)
      this.#close('the other end of a tunnel does not read');
  }

  /** The client stops using a tunnel long before either end closes it. */
  #closeWhenIdle(): void {
    this.#watch = this.#clock.after(peerHandshakeTimeoutMs, () => {
      const isIdle = this.#streams.size === 0 && this.#clock.now() - this.#heardAt > 2 * tunnelIdleMs;
      if (isIdle) this.#close('the tunnel is idle');
      else this.#closeWhenIdle();
    });
  }

  #close(why: string): void {
    this.#channel.close(new ObError('OBS_PEER_CLOSED', { address: this.#channel.remoteAddress, why }));
  }
}

/** The client's tunnel to one server. It exists only while several tenants log in there close together. */
export class TunnelSlot {
  readonly #options: SourceLinkOptions;
  /** The tenants that have logged in since `#since`. */
  readonly #tenants = new Set<string>();
  #since = 0;
  #tunnel: Tunnel | null = null;
  /** The earliest time of the next attempt. It is infinite during one. */
  #openAt = 0;

  constructor(options: SourceLinkOptions) {
    this.#options = options;
  }

  /** The server has returned, so an attempt that failed while it was away no longer counts. */
  serverReturned(): void {
    if (Number.isFinite(this.#openAt)) this.#openAt = 0;
  }

  /** Null if this login should make a connection of its own. No login waits for a tunnel to open. */
  take(tenant: string): Tunnel | null {
    if (this.#tunnel?.isFresh === true) return this.#tunnel;
    const { clock } = this.#options;
    const now = clock.now();
    if (now - this.#since > tunnelIdleMs) {
      this.#since = now;
      this.#tenants.clear();
    }
    if (this.#tenants.add(tenant).size >= tunnelTenantsMin && now >= this.#openAt) {
      this.#openAt = Number.POSITIVE_INFINITY;
      void Tunnel.open(this.#options).then(tunnel => {
        this.#tunnel = tunnel;
        this.#openAt = tunnel?.isOpen === true ? 0 : clock.now() + moveRetryMs;
      });
    }
    return null;
  }
}
